package cli

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

func (a *app) logCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:   "log",
		Short: "Examine the log of a stopped node",
		Long:  "Look into the log of a stopped node, without changing it. DIR is a node's data directory, or one group's ledger in it.",
		Example: `  logmesh log stat ~/.local/share/logmesh
  logmesh log verify ~/.local/share/logmesh --group main
  logmesh log dump node2 --from 100 --to 120`,
	}, a.logStat(), a.logVerify(), a.logDump())
}

// onLedger makes the body of a command that reads a stopped ledger.
func onLedger(cmd *cobra.Command, do func(dir string) error) *cobra.Command {
	var group string
	cmd.Args = exactArgs("DIR")
	cmd.ValidArgsFunction = directories
	cmd.Flags().StringVar(&group, "group", "", "`name` of the group, if DIR is a node's data directory (default: the node's group)")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		dir, err := ledgerDir(args[0], group)
		if err != nil {
			return err
		}
		err = do(dir)
		var damage *ledger.DamageError
		switch {
		case errors.Is(err, ledger.ErrInUse):
			return hinted(err, "stop the node first")
		case errors.As(err, &damage):
			return hinted(err, "`logmesh log verify` lists all damage")
		}
		return err
	}
	return cmd
}

func ledgerDir(dir, group string) (string, error) {
	if _, err := os.Stat(dir); err != nil {
		return "", err
	}
	groups := filepath.Join(dir, groupdir.GroupsDir)
	if !exists(groups) {
		return dir, nil // not a node's directory: a ledger's
	}
	group = groupName(group, dir)
	dir = groupdir.Path(dir, group)
	if !exists(dir) {
		return "", hinted(fmt.Errorf("no group %q in %s", group, groups), "name another with --group")
	}
	return dir, nil
}

func (a *app) logStat() *cobra.Command {
	return onLedger(&cobra.Command{Use: "stat DIR", Short: "Summarize the log"}, func(dir string) error {
		st, damage := ledger.Stat(vfs.Default, dir)
		if st.Peer == "" && damage != nil {
			return damage
		}
		row, flush := a.facts()
		row("peer", "%s", st.Peer)
		row("raft id", "%v", st.RaftID)
		row("group", "%v", st.Group)
		row("log", "%v", st.LogID)
		for _, r := range st.Before {
			row("", "%v until the recovery at index %d", r.Log, r.Index)
		}
		row("blocks", "%d, up to index %d, root %v", st.Head.Blocks, st.Head.Last, st.Head.Root)
		if st.Begin.Index > 0 {
			row("begins", "behind index %d; older entries were deleted", st.Begin.Index)
		}
		if st.Missing > 0 {
			row("missing", "%d blocks, damaged; fetched when the node starts", st.Missing)
		}
		row("files", "%s", show.Size(st.Bytes))
		row("members", "%d, of them %d voters", len(st.Config.Members), st.Config.Voters())
		if st.Removed != 0 {
			row("removed", "from the group, at index %d", st.Removed)
		}
		if st.Lost != "" {
			row("incomplete", "%s", st.Lost)
		}
		if st.RaftView {
			row("raft view", "%d to %d, %d entries in no block", st.First, st.Last, st.Tail)
			row("committed", "%d, term %d", st.Hard.Commit, st.Hard.Term)
			row("applied", "%d, by Raft", st.Applied)
		}
		row("stopped", "%s", map[bool]string{true: "cleanly", false: "not cleanly"}[st.Stopped])
		return errors.Join(flush(), damage)
	})
}

func (a *app) logVerify() *cobra.Command {
	return onLedger(&cobra.Command{
		Use: "verify DIR", Short: "Find damage",
		Long: `Read the whole log and the rows, and list all damage, with the index where it starts. The command
fails if there is any.

After its next start, the node finds the same damage in the background and repairs it, with blocks or
rows from other members. If data is lost that no other member has, the node raises an alert or refuses
to start, and says what to do.`,
	}, func(dir string) error {
		found := 0
		report := func(damage error) {
			found++
			line, _, _ := strings.Cut(damage.Error(), "\n") // the database adds details
			_, _ = fmt.Fprintln(a.out, line)                // the exit status counts
		}
		err := groupdir.Verify(dir, func(d *ledger.DamageError) { report(d) })
		if err == nil {
			err = groupdir.VerifyRows(dir, report)
		}
		if err != nil {
			return err
		}
		if found > 0 {
			places := "1 place"
			if found > 1 {
				places = fmt.Sprintf("%d places", found)
			}
			return hinted(fmt.Errorf("%s is damaged, in %s", dir, places), "start the node: it repairs itself, or says what is lost and how to come back with an empty directory")
		}
		a.say("no damage in %s", dir)
		return nil
	})
}

func (a *app) logDump() *cobra.Command {
	var from, to uint64
	cmd := onLedger(&cobra.Command{
		Use: "dump DIR", Short: "List entries",
		Long: "List entries, one a line: index, term, kind, block (or tail), length, first bytes in hexadecimal.",
	}, func(dir string) error {
		if to == 0 {
			to = math.MaxUint64
		}
		return ledger.Dump(vfs.Default, dir, codec.Index(from), codec.Index(to), a.out)
	})
	cmd.Flags().Uint64Var(&from, "from", 1, "first `index`")
	cmd.Flags().Uint64Var(&to, "to", 0, "last `index` (default: the last one)")
	return cmd
}

package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

func (a *app) restoreCommand() *cobra.Command {
	r := restore{app: a}
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Make a group anew from a backup",
		Long: `Make the node in a data directory the only member of a group with the state of a backup. Use this if all
members of the group are lost. If one is left, start from it: see logmesh recover. With - the backup comes from
standard input.

Restore on one node only. The others join it with empty directories. The group has another log afterwards:
members of the old one, should they come back, are refused. The directory must not have the group. If the
command is interrupted, no node starts in the directory until you run it again.

All tickets with --right end. So do all tokens of "logmesh token new", unless you give --keep-tokens.
--dry-run lists them. Indexes and the tokens of locks jump ahead, and watches begin anew.`,
		Example: "  logmesh restore group.backup --data node1\n  logmesh run --data node1 --group-key group.key\n  gunzip <group.backup.gz | logmesh restore - --dry-run",
		Args:    exactArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if r.cfg.Data, err = a.dataPath(); err != nil {
				return err
			}
			r.path, r.cfg.Group = args[0], a.flags.group
			return r.interruptible(cmd.Context())
		},
	}
	a.withSettings(cmd, forDir)
	cmd.Flags().BoolVar(&r.cfg.KeepTokens, "keep-tokens", false, "keep the tokens in the backup valid, also those that were revoked after it")
	cmd.Flags().BoolVar(&r.dry, "dry-run", false, "check the backup and say what a restore would end; change nothing")
	return cmd
}

// restore is one run of the command.
type restore struct {
	app  *app
	cfg  logmesh.RestoreConfig
	path string
	dry  bool
}

// interruptible restores until ctx ends. The process may end at any moment of a restore, so it does not wait for the input.
func (r *restore) interruptible(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- r.run() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return hinted(errors.New("the restore was interrupted"), "run the command again")
	}
}

func (r *restore) run() error {
	if r.path == "-" {
		if terminal(r.app.in) {
			return hinted(usagef("a backup cannot come from a terminal"), "name its file, or use a pipe; with docker and kubectl give -i without -t")
		}
		r.path = "standard input"
		return r.from(r.app.in)
	}
	f, err := os.Open(r.path)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it is only read
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return hinted(fmt.Errorf("%s is a directory", r.path), "name one backup; the names of scheduled backups have their time")
	}
	return r.from(f)
}

// from checks a file before it writes anything. A pipe can be read only once.
func (r *restore) from(source io.Reader) error {
	in := bufio.NewReaderSize(source, groupdir.BackupBuffer)
	f, isFile := source.(*os.File)
	var b logmesh.Backup
	if !r.dry && (!isFile || !isRegular(f)) {
		head, err := in.Peek(describeBytes)
		if err == nil || errors.Is(err, io.EOF) {
			err = groupdir.Describe(head, &b)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", r.path, err)
		}
		r.announce(b, nil)
		return r.restore(b, in)
	}
	var start int64
	if !r.dry {
		start, _ = f.Seek(0, io.SeekCurrent) // the next Seek has the error
	}
	valid, err := groupdir.Inspect(in, &b)
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	r.announce(b, &valid)
	if r.dry {
		r.warnOfRest(in)
		r.app.say("the backup is whole; nothing was changed")
		group := cmp.Or(r.cfg.Group, b.Group)
		if groupdir.Taken(groupdir.Path(r.cfg.Data, group)) {
			r.app.say("warning: %s has group %q already: restore into an empty directory, with --data", r.cfg.Data, group)
		}
		return nil
	}
	if _, err := f.Seek(start, io.SeekStart); err != nil {
		return err
	}
	in.Reset(f)
	return r.restore(b, in)
}

// describeBytes is more than the description at the beginning of a backup has.
const describeBytes = 4 << 10

// announce says what the backup is, and what ends with its restore. valid is nil if the names are not known.
func (r *restore) announce(b logmesh.Backup, valid *access.Names) {
	say := r.app.say
	say("backup of group %s up to index %s, made at %s", b.Group, show.Count(b.Index), b.Time.Format(time.RFC3339))
	if !b.Confirmed {
		say("warning: %s", staleness(b))
	}
	tokens, invitations := "all of `logmesh token new`", "all with --right"
	if valid != nil {
		tokens, invitations = nameList(valid.Tokens), nameList(valid.Invitations)
	}
	if invitations != "" {
		say("these tickets end: %s", invitations)
	}
	switch {
	case tokens == "":
	case r.cfg.KeepTokens:
		say("these tokens stay valid: %s", tokens)
		say("warning: a token that was revoked after the backup returns: check `logmesh access`, and revoke it again")
	default:
		say("these tokens end, unless you give --keep-tokens: %s", tokens)
	}
	if time.Since(b.Time) > 24*time.Hour {
		say("warning: the backup is more than a day old: keys and tokens whose time has run out since then stay valid until you run `logmesh clock confirm`")
	}
	say("tokens and tickets with --right that were made after the backup end; indexes and the tokens of locks jump ahead")
}

func nameList(names []string) string { return strings.Join(slices.Sorted(slices.Values(names)), ", ") }

// warnOfRest warns if the input goes on behind the backup.
func (r *restore) warnOfRest(in io.Reader) {
	if n, _ := io.Copy(io.Discard, in); n > 0 { // the backup itself was read
		r.app.say("warning: %s has %s behind the backup, which are not restored; was a newer backup appended?", r.path, show.Size(n))
	}
}

// restore stores the names of network and group first: a start after an interruption then finds the unfinished restore.
func (r *restore) restore(b logmesh.Backup, in io.Reader) error {
	data := r.cfg.Data
	dir, err := openDir(data)
	if err != nil {
		return err
	}
	defer dir.close()
	old := readMembership(data) // it may be of a group that was moved away
	names := membership{Network: b.Network, Group: cmp.Or(r.cfg.Group, b.Group), Role: codec.RoleVoter}
	free := old.Group == "" || !holdsGroup(data, old.Group)
	if free {
		if err := names.write(data); err != nil {
			return err
		}
	}
	b, err = logmesh.Restore(r.cfg, in)
	switch {
	case err == nil && (free || old.Group == b.Group):
		err = names.write(data)
	case err != nil && free && old.Group == "":
		_ = os.Remove(filepath.Join(data, membershipFileName)) // the restore's error is the cause
	case err != nil && free:
		_ = old.write(data) // as above
	}
	if err != nil {
		return err
	}
	r.warnOfRest(in)
	r.app.say("group %s goes on with this node alone. Restore on no other node: each restore makes a group of its own.", b.Group)
	r.app.say("Start it, and let the others join with empty directories; in a restricted group, voters need `logmesh ticket --right operate`:")
	line, needsKey := startLine(data, b.Group)
	r.app.say("  %s", line)
	if needsKey {
		r.app.say("FILE has the group key. If that is lost, `logmesh key new FILE` makes another.")
	}
	return nil
}

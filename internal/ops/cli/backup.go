package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"

	"github.com/gofrs/flock"
	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/shell"
)

func (a *app) backupCommand() *cobra.Command {
	return a.stream(&cobra.Command{
		Use:   "backup FILE",
		Short: "Write the state of the group to a file",
		Long: `Write the state of the group, with all tables, to a file. The node sends its own state. So this also works
without a leader, and while other members are away. Writes that are made meanwhile are not in the file.

The command reads the file again before it succeeds. It never replaces a file. Store the group key
elsewhere: the backup does not have it. logmesh restore reads the backup.`,
		Example: "  logmesh backup group-$(date +%F).backup",
		Args:    exactArgs("FILE"),
	}, func(ctx context.Context, c *api.Client, args []string) error { return a.backup(ctx, c, args[0]) })
}

func (a *app) backup(ctx context.Context, c *api.Client, path string) error {
	if exists(path) {
		return hinted(fmt.Errorf("%s exists already", path), "name another file")
	}
	sweepBackups(filepath.Dir(path))
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".unfinished-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // it is gone if it has its name

	if runtime.GOOS != "windows" { // it locks the content, and keeps open files from being removed
		writing := flock.New(f.Name())
		_, _ = writing.TryLock() // without locks, others leave it alone
		defer writing.Close()    //nolint:errcheck // the end of the process unlocks it too
	}
	err = c.Backup(ctx, f)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	b, size, err := readBackupFile(f.Name())
	if err != nil {
		return err
	}
	if err := errors.Join(os.Rename(f.Name(), path), database.SyncDir(nil, filepath.Dir(path))); err != nil {
		return err
	}
	a.say("group %s up to index %s is in %s: %s, read again without an error", b.Group, show.Count(b.Index), path, show.Size(size))
	return nil
}

// unfinished matches the names of backups that are not complete. Users do not choose such names.
var unfinished = regexp.MustCompile(`^\..+\.unfinished-[0-9]+$`)

// sweepBackups removes incomplete backups from a directory. The process that writes one holds its lock. So it
// was killed if the lock is free.
func sweepBackups(dir string) {
	entries, _ := os.ReadDir(dir) // the backup itself reports the error
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if !e.Type().IsRegular() || !unfinished.MatchString(e.Name()) || !isBackup(path) {
			continue
		}
		if free, err := probeLock(path); err == nil && free {
			_ = os.Remove(path) // the next backup tries again
		}
	}
}

// isBackup reports whether a file begins like a backup.
func isBackup(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it is only read
	head := make([]byte, len("logmesh backup "))
	_, err = io.ReadFull(f, head)
	return err == nil && string(head) == "logmesh backup "
}

// readBackupFile checks a whole backup.
func readBackupFile(path string) (b logmesh.Backup, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return b, 0, err
	}
	defer f.Close() //nolint:errcheck // it is only read
	if b, err = logmesh.ReadBackup(f); err != nil {
		return b, 0, fmt.Errorf("%s: %w", path, err)
	}
	info, err := f.Stat()
	if err != nil {
		return b, 0, err
	}
	return b, info.Size(), nil
}

func (a *app) restoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Make a group anew from a backup",
		Long: `Make the node in a data directory the only member of a group with the state of a backup. Use this if all
members of the group are lost. If one is left, start from it: see logmesh recover.

The group has another log afterwards. Members of the old one, should they come back, are refused. Others
join with empty directories. The directory must not have the group.`,
		Example: "  logmesh restore group.backup --data node1\n  logmesh run --data node1 --group-key group.key",
		Args:    exactArgs("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			data, err := a.dataPath()
			if err != nil {
				return err
			}
			return a.restore(args[0], logmesh.RestoreConfig{Data: data, Group: a.flags.group})
		},
	}
	a.withSettings(cmd, forDir)
	return cmd
}

func (a *app) restore(path string, cfg logmesh.RestoreConfig) error {
	if _, _, err := readBackupFile(path); err != nil { // before anything is written
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it is only read
	dir, err := openDir(cfg.Data)
	if err != nil {
		return err
	}
	defer dir.close()
	b, err := logmesh.Restore(cfg, f)
	if err != nil {
		return err
	}
	m := readMembership(cfg.Data) // it may be of a group that was moved away
	if m.Group == "" || m.Group == b.Group || !holdsGroup(cfg.Data, m.Group) {
		if err := (membership{b.Network, b.Group, codec.RoleVoter}).write(cfg.Data); err != nil {
			return err
		}
	}
	a.say("group %s goes on from index %s with this node alone; start it, and it prints the line with which others join:", b.Group, show.Count(b.Index))
	line, needsKey := startLine(cfg.Data, b.Group)
	a.say("  %s", line)
	if needsKey {
		a.say("FILE has the group key. If that is lost, `logmesh key new FILE` makes another.")
	}
	return nil
}

// knowFlag is long on purpose.
const knowFlag = "i-know-data-may-be-lost"

func (a *app) recoverCommand() *cobra.Command {
	var cfg logmesh.RecoverConfig
	var know bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a group that lost a majority of its voters for good",
		Long: `Make the stopped node in a data directory the only member of its group. Use this only if a majority
of the voters will never return. If one of them may return, wait for it: then no data is lost.

The group continues with the data in the directory. Writes that only the lost members had are lost,
even if they were acknowledged. The group has another log afterwards. Other members of the old log
are recognised and refused. They can join again with empty directories.

You can use any directory of the group. It may even belong to a node that was removed, or that lost
acknowledged entries. Such a node does not start without a recovery.

Without --` + knowFlag + ` the command only shows the plan. See docs/recovery.md.`,
		Example: "  logmesh recover --data node1\n  logmesh recover --data node1 --" + knowFlag,
		Args:    exactArgs(),
		RunE: func(*cobra.Command, []string) (err error) {
			if cfg.Data, err = a.dataPath(); err != nil {
				return err
			}
			cfg.Group = groupName(a.flags.group, cfg.Data)
			if know {
				return a.recover(cfg)
			}
			return a.planRecovery(cfg)
		},
	}
	a.withSettings(cmd, forDir)
	cmd.Flags().BoolVar(&know, knowFlag, false, "carry out the recovery")
	return cmd
}

func (a *app) planRecovery(cfg logmesh.RecoverConfig) error {
	r, err := logmesh.PlanRecovery(cfg)
	if err != nil {
		return err
	}
	row, flush := a.facts()
	row("group", "%s", r.Group)
	if r.Removed != 0 {
		row("removed", "from the group, at index %d: what the group wrote since is not here", r.Removed)
	}
	if r.Lost != "" {
		row("incomplete", "%s", r.Lost)
	}
	row("log", "%v", r.Log)
	row("last entry", "%d, term %d", r.Last.Index, r.Last.Term)
	row("committed", "%d; %d entries beyond it are here, which others may have committed: they are kept", r.Committed, r.Last.Index-r.Committed)
	row("voters", "%d, of which %d are a majority", r.Voters, r.Voters/2+1)
	for i, m := range r.Members {
		row([]string{"members", ""}[min(i, 1)], "%v %s%s", m.Role, m.Peer, map[bool]string{true: ", this node"}[m.RaftID == r.RaftID])
	}
	if r.Role() == 0 {
		row("", "this node, %s, is none of them", r.Peer)
	}
	if err := flush(); err != nil {
		return err
	}
	a.say(`Nothing was changed. Recovering makes this node the only member and voter of group %s, as
another log. Do it only if a majority of the voters is lost for good: writes that they acknowledged
and that are not in this directory are lost, and whoever comes back is refused.`, r.Group)
	a.say("  %s", commandLine("recover", cfg.Data, cfg.Group, "--"+knowFlag))
	return nil
}

// commandLine returns a command for the member of a group in a data directory.
func commandLine(command, dir, group string, flags ...string) string {
	line := []string{programName(), command, "--data", dir}
	if group != logmesh.DefaultGroup {
		line = append(line, "--group", group)
	}
	return shell.Line(append(line, flags...)...)
}

// startLine returns the command that starts such a member. needsKey reports that the directory has no group key.
func startLine(dir, group string) (line string, needsKey bool) {
	if exists(filepath.Join(dir, keyFileName)) {
		return commandLine("run", dir, group), false
	}
	return commandLine("run", dir, group, "--group-key", "FILE"), true
}

func (a *app) recover(cfg logmesh.RecoverConfig) error {
	r, err := logmesh.Recover(cfg)
	if err != nil {
		return err
	}
	a.say("group %s goes on from index %d with this node alone; its log is now", r.Group, r.Index)
	if _, err := fmt.Fprintln(a.out, r.NewLog); err != nil {
		return err
	}
	a.say("start it; it prints the line with which others join:")
	line, _ := startLine(cfg.Data, cfg.Group)
	a.say("  %s", line)
	a.say("Members from before move their data directories away, keep them, and join with empty ones.")
	return nil
}

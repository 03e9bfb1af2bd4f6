package cli

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/shell"
)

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

` + recoveryEnds + `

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
	if !r.NewLog.IsZero() {
		a.say("group %s is recovered already, and its node has not started since:", r.Group)
		line, _ := startLine(cfg.Data, cfg.Group)
		a.say("  %s", line)
		return nil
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
	a.say("%s", recoveryEnds)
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

// recoveryEnds says what becomes of the things that clients hold.
const recoveryEnds = `A recovery ends all tokens of "logmesh token new" and all tickets with --right. The indexes that only
the lost members had are given out again: clients must forget the indexes that they hold. Locks get
higher tokens than ever before, and watches begin anew.`

func (a *app) recover(cfg logmesh.RecoverConfig) error {
	a.say("%s", recoveryEnds)
	r, err := logmesh.Recover(cfg)
	if err != nil {
		return err
	}
	a.say("group %s goes on from index %d with this node alone; its log is now", r.Group, r.Index)
	if _, err := fmt.Fprintln(a.out, r.NewLog); err != nil {
		return err
	}
	a.say("start it; it prints the command with which others join:")
	line, _ := startLine(cfg.Data, cfg.Group)
	a.say("  %s", line)
	a.say("Members from before move their data directories away, keep them, and join with empty ones.")
	return nil
}

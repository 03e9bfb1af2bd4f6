package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

// shownReplicas is how many replicas a list has without --all.
const shownReplicas = 15

func (a *app) replicasCommand() *cobra.Command {
	var all bool
	cmd := a.request(&cobra.Command{
		Use:   "replicas [PEER]",
		Short: "Show the replicas of the group",
		Long: `Show how many replicas the group has, their lag and their versions, and then the slowest ones. Stale replicas
come first. A restricted group also knows the replicas that are absent. PEER is a name, or the beginning or end of a peer
id, and limits the list.

The node asks each server. A replica reports with each request to its parent, so an idle one's line can be 30 s old.
BEHIND is how many entries it lacked then. --json has all replicas.`,
		Example: "  logmesh replicas\n  logmesh replicas --all\n  logmesh replicas --json",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return exactArgs("PEER")(cmd, args)
		},
	}, func(ctx context.Context, c *api.Client, args []string) error {
		limit, name := shownReplicas, strings.Join(args, "")
		if all || a.json || name != "" {
			limit = api.MaxReplicas
		}
		r, err := c.Replicas(ctx, name, limit)
		if err != nil {
			return err
		}
		if name != "" && len(r.List) == 0 && !a.json {
			return fmt.Errorf("no replica is called %q", name)
		}
		lines := show.Fleet(r)
		if len(r.List) > 0 {
			lines = append(lines, a.tableLines(show.Replicas(r))...)
		}
		if more := r.Connected + r.Absent - len(r.List); more > 0 && name == "" {
			lines = append(lines, fmt.Sprintf("and %s more: --all lists them", show.Count(more)))
		}
		return a.print(r, lines)
	})
	cmd.Flags().BoolVar(&all, "all", false, "list all replicas")
	return a.jsonFlag(cmd, "print JSON")
}

func (a *app) removeReplica(ctx context.Context, c *api.Client, r logmesh.MemberStatus) error {
	if err := c.RemoveReplica(ctx, r.Peer); err != nil {
		return err
	}
	a.say("removed %s, a replica; its invitation still admits other nodes until `logmesh access revoke` ends it", label(r))
	return nil
}

func (a *app) accessReadmit() *cobra.Command {
	var except []string
	var dry bool
	cmd := a.request(&cobra.Command{
		Use:   "readmit",
		Short: "Admit the replicas again after a restore or a recovery",
		Long: `List the replicas whose admission has ended with a restore or a recovery, and then admit them again.

A backup also has the replicas that were removed after it was made. So look at the list with --dry-run first, and
name those with --except. Replicas that the backup lacks need a ticket.`,
		Example: "  logmesh access readmit --dry-run\n  logmesh access readmit --except 4CswRw",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		former, err := c.FormerReplicas(ctx)
		if err != nil {
			return err
		}
		var out []codec.PeerID
		for _, name := range except {
			peer, err := oneReplica(former.List, name)
			if err != nil {
				return fmt.Errorf("--except: %w", err)
			}
			out = append(out, peer)
		}
		former.List = slices.DeleteFunc(former.List, func(r logmesh.ReplicaStatus) bool { return slices.Contains(out, r.Peer) })
		var lines []string
		if len(former.List) > 0 {
			lines = a.tableLines(show.FormerReplicas(former.List))
		}
		if err := a.print(former, lines); err != nil {
			return err
		}
		if dry {
			a.say("would admit %s", show.Plural(len(former.List), "replica"))
			return nil
		}
		done, err := c.Readmit(ctx, out)
		if err == nil {
			a.say("admitted %s", show.Plural(done.Count, "replica"))
		}
		return err
	})
	cmd.Flags().StringArrayVar(&except, "except", nil, "`peer` that stays out: a replica's name, or the beginning or end of its id; can be repeated")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only list the replicas")
	return a.jsonFlag(cmd, "print JSON")
}

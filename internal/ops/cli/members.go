package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/status"
)

func (a *app) membersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "members",
		Short: "Show and change the members of the group",
		Long: `Show the members of the group. The subcommands change them, through any voter. They return when the
change is done. The leader makes one change at a time, and refuses unsafe ones with the reason. It
is safe to repeat a command.

` + peerHelp,
		Example: `  logmesh members
  logmesh members remove till-7
  logmesh members promote 4Cs333 --instead 4Cs222
  logmesh members transfer 4Cs222
  logmesh members target 5`,
	}
	a.request(cmd, func(ctx context.Context, c *api.Client, _ []string) error {
		m, err := c.Members(ctx)
		if err != nil {
			return err
		}
		return a.showMembers(m)
	})
	return a.jsonFlag(parent(cmd, a.membersRemove(), a.membersPromote(), a.membersTransfer(), a.membersTarget()), "print JSON")
}

func (a *app) showMembers(m logmesh.Membership) error {
	voters := 0
	for _, member := range m.Members {
		if member.Role == codec.RoleVoter {
			voters++
		}
	}
	remark := fmt.Sprintf("%d voters, %d wanted; as of index %s; * leads", voters, m.Target, show.Count(m.Index))
	return a.print(m, a.tableLines(show.Members(m.Members), remark))
}

// onMember completes a command that changes the member in its argument.
// do returns what it has done.
func (a *app) onMember(cmd *cobra.Command, do func(context.Context, *api.Client, logmesh.Membership, logmesh.MemberStatus) (string, error)) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = exactArgs("PEER"), a.completeFromNode(memberCompletions)
	return a.request(cmd, func(ctx context.Context, c *api.Client, args []string) error {
		all, err := c.Members(ctx)
		if err != nil {
			return err
		}
		m, err := find(all, args[0])
		if err != nil {
			return err
		}
		done, err := do(ctx, c, all, m)
		if err == nil {
			a.say("%s", done)
		}
		return err
	})
}

func (a *app) membersRemove() *cobra.Command {
	var keep bool
	cmd := a.request(&cobra.Command{
		Use:   "remove PEER",
		Short: "Remove a member from the group",
		Long: `Remove a member from the group, whether it runs or not. The member learns of its removal, at the
latest when it returns, and stops. Its directory cannot be used for this group again. A leader first
transfers leadership. The leader refuses a removal that would leave too few running voters.

The removed member still has the group key, so it can join an open group again with an empty directory. In a restricted
group, the invitation by which it came ends, too, unless --keep-invitation is set. There PEER can also be a former
member that may still return, or a replica. The invitation of a replica stays.

` + peerHelp,
		Example: "  logmesh members remove 4CswRw\n  logmesh members remove 12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw --data node1",
		Args:    exactArgs("PEER"), ValidArgsFunction: a.completeFromNode(memberCompletions),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		n, err := findNode(ctx, c, args[0])
		switch {
		case err != nil:
			return err
		case n.kind == formerMember:
			return a.removeFormer(ctx, c, n.MemberStatus, keep)
		case n.kind == status.RoleReplica:
			return a.removeReplica(ctx, c, n.MemberStatus)
		}
		if _, err := c.Remove(ctx, n.RaftID, keep); err != nil {
			return err
		}
		a.say("removed %s, %v", label(n.MemberStatus), n.Role)
		return nil
	})
	cmd.Flags().BoolVar(&keep, "keep-invitation", false, "other nodes can still come by the invitation by which the member came")
	return cmd
}

// removeFormer ends the permission of a former member to return.
func (a *app) removeFormer(ctx context.Context, c *api.Client, m logmesh.MemberStatus, keepInvitation bool) error {
	if keepInvitation && m.Invitation != "" {
		return hinted(fmt.Errorf("%s is not a member", label(m)), "it may return; without --keep-invitation, this command ends that, and the invitation %s", m.Invitation)
	}
	if _, err := c.ChangeAccess(ctx, "revoke", api.AccessRequest{Name: string(m.Peer)}); err != nil {
		return err
	}
	a.say("removed %s, a former member", label(m))
	return nil
}

func (a *app) membersPromote() *cobra.Command {
	var instead string
	cmd := a.onMember(&cobra.Command{
		Use:   "promote PEER [--instead VOTER]",
		Short: "Make a standby a voter",
		Long: `Make a standby a voter now. The leader does this by itself when the group needs a voter. If the group
has enough voters, use --instead to name the voter that becomes a standby, or
` + "`logmesh members target`" + ` to raise
their number. The leader refuses observers, and members that are silent, catching up or replaying.

` + peerHelp,
		Example: "  logmesh members promote 4Cs333\n  logmesh members promote 4Cs333 --instead 4Cs222",
	}, func(ctx context.Context, c *api.Client, all logmesh.Membership, m logmesh.MemberStatus) (string, error) {
		var out logmesh.MemberStatus
		var err error
		if instead != "" {
			if out, err = find(all, instead); err != nil {
				return "", err
			}
		}
		_, err = c.Promote(ctx, m.RaftID, out.RaftID)
		return fmt.Sprintf("%s is a voter", label(m)), err
	})
	cmd.Flags().StringVar(&instead, "instead", "", "the `voter` that becomes a standby")
	return cmd
}

func (a *app) membersTransfer() *cobra.Command {
	return a.onMember(&cobra.Command{
		Use:   "transfer PEER",
		Short: "Transfer leadership to a voter",
		Long: "Transfer leadership to a voter. The leader refuses one that is silent, catching up or replaying.\n" +
			"The voter keeps the lead against priorities and distances, until it loses the lead or a priority changes.\n\n" + peerHelp,
		Example: "  logmesh members transfer 4Cs222",
	}, func(ctx context.Context, c *api.Client, _ logmesh.Membership, m logmesh.MemberStatus) (string, error) {
		_, err := c.Transfer(ctx, m.RaftID)
		return fmt.Sprintf("%s leads", label(m)), err
	})
}

func (a *app) membersTarget() *cobra.Command {
	return a.request(&cobra.Command{
		Use:   "target N",
		Short: "Change the wanted number of voters",
		Long: `Change the wanted number of voters. The leader then promotes ready standbys, or turns voters into
standbys, one at a time. A group of 2f+1 voters tolerates the loss of f.`,
		Example: "  logmesh members target 5",
		Args:    exactArgs("N"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		voters, err := strconv.Atoi(args[0])
		if err != nil || voters < 1 || voters > codec.MaxVoters {
			return usagef("%s: it must be from 1 to %d", args[0], codec.MaxVoters)
		}
		if _, err := c.SetVoters(ctx, voters); err != nil {
			return err
		}
		a.say("the group wants %d voters", voters)
		return nil
	})
}

func (a *app) leaveCommand() *cobra.Command {
	return a.request(&cobra.Command{
		Use:   "leave",
		Short: "Remove a node from its group, and stop it",
		Long: `Remove the node from its group, and stop it. A leader first transfers leadership. Then the group
removes the node, and its ` + "`logmesh run`" + ` ends with exit status 0. The node joins the
group again when it is started with --join. The leader refuses if too few running voters would be left.

To stop a node for a while, interrupt its ` + "`logmesh run`" + ` instead.`,
		Example: "  logmesh leave --data node2",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		if err := c.Leave(ctx); err != nil {
			return err
		}
		a.say("left the group")
		return nil
	})
}

func (a *app) peersCommand() *cobra.Command {
	cmd := a.request(&cobra.Command{
		Use:   "peers",
		Short: "Show the connections of a node",
		Long: `Show the connected peers of a node: members of the group, and other nodes of the network. A bonded
peer has proved the group key. Other peers get no data of the group. The rates are present ones, and
IN is what the node receives. A second list has the members and bootstrap peers that the node cannot
reach, with the reason.

If a peer is behind a router, PATH says whether the connection is direct, or leads through a relay. Lines below
the table say why hole punching failed, and for which peers this node relays.`,
		Example: `  logmesh peers
  logmesh peers --data node2
  logmesh peers --json`,
		Args: exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		peers, err := c.Peers(ctx)
		if err != nil {
			return err
		}
		st, err := c.Status(ctx)
		if err != nil {
			return err
		}
		lines := a.peerLines(show.MarkRelays(peers, st.Reach), st.Unreachable, names.In(&st))
		if st.Feed != nil && st.Feed.Children > 0 {
			if len(peers) == 0 {
				lines = lines[1:] // it says that nobody is connected
			}
			lines = append(lines, "this node feeds "+show.Plural(st.Feed.Children, "replica")+": `logmesh replicas` shows them")
		}
		return a.print(api.Peers{Peers: peers, Unreachable: st.Unreachable}, lines)
	})
	return a.jsonFlag(cmd, "print JSON")
}

// peerLines returns the table of the connected peers, the remarks on their paths, and a line for each peer that is
// not reached.
func (a *app) peerLines(peers []logmesh.PeerStatus, unreachable []logmesh.UnreachablePeer, who names.Labels) []string {
	bonded := 0
	for _, p := range peers {
		if p.Bonded {
			bonded++
		}
	}
	lines := []string{"nobody is connected"}
	if len(peers) > 0 {
		lines = a.tableLines(show.Peers(peers), fmt.Sprintf("%d connected, %d bonded", len(peers), bonded))
	}
	for _, p := range peers {
		silent := slices.ContainsFunc(unreachable, func(u logmesh.UnreachablePeer) bool { return u.Peer == p.Peer })
		if remark := show.PathRemark(p); remark != "" && !silent {
			lines = append(lines, show.Clean(fmt.Sprintf("%s is reached %s; %s", who.Short(p.Peer), reachedHow(p), remark)))
		}
	}
	for _, u := range unreachable {
		lines = append(lines, show.Clean(fmt.Sprintf("%s is not reached: %s", who.Short(u.Peer), u.Reason)))
	}
	return lines
}

func reachedHow(p logmesh.PeerStatus) string {
	if p.Relay != "" {
		return "through the relay " + p.Relay.Short()
	}
	return "directly"
}

func (a *app) verifyCommand() *cobra.Command {
	cmd := a.request(&cobra.Command{
		Use:   "verify",
		Short: "Compare the states of all members",
		Long: `Compare the states of all connected members at one index, while the group goes on. If a member differs from
most others, the command names the first table and key, and fails. The leader does the same once a day, and
raises an alert.

Each member reads its whole state once, which takes about a second for two million rows. Use --timeout for
a large state.`,
		Example: "  logmesh verify\n  logmesh verify --timeout 5m --json",
		Args:    exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		r, err := c.Verify(ctx)
		if err != nil {
			return noAnswer{err} // nothing was compared, for example because no other member is connected
		}
		if a.json {
			if err := a.printJSON(r); err != nil {
				return err
			}
		}
		for _, p := range r.Missing {
			a.say("%s is not connected and was not compared", p)
		}
		for _, d := range r.Differences {
			a.say("%s differs first in table %s at key %s", d.Peer, show.Clean(d.Table), show.Clean(d.Key))
		}
		if r.Tied && len(r.Differences) > 0 {
			a.say("no majority has one state, so it is not known which is right")
		}
		if len(r.Differences) > 0 {
			return hinted(errors.New("the members have different states"), "`logmesh status` says how to replace that of a member")
		}
		if !a.json {
			_, err = fmt.Fprintf(a.out, "%d members have the same state at index %s\n", len(r.Members), show.Count(r.Index))
		}
		return err
	})
	return a.jsonFlag(cmd, "print JSON")
}

package integration_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/mesh"
)

// guest is a node that joins a cluster by a ticket.
type guest struct {
	*logmesh.Node
	group *logmesh.Group
}

// invite opens a node that has the ticket, and joins the group.
func (c *cluster) invite(ticket logmesh.Ticket) guest {
	c.t.Helper()
	node := openNode(c.t, logmesh.Config{Data: c.t.TempDir(), Peers: []string{ticket.String()}})
	return guest{node, joinGroup(c.t, node, logmesh.GroupConfig{Key: ticket.Key})}
}

// A restricted group admits nodes with an invitation, gives them the right in it, and refuses others.
func TestRestrictedGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	ctx := testContext(t)
	operator := c.group[c.leader()]
	_, err := operator.Invite(ctx, logmesh.Invitation{})
	require.ErrorContains(t, err, "not restricted")
	require.NoError(t, operator.Restrict(ctx))
	c.put(0, "a", "1")

	ticket, err := operator.Invite(ctx, logmesh.Invitation{Name: "web"})
	require.NoError(t, err)
	reader := c.invite(ticket)
	s := waitFor(t, reader.group, logmesh.Online)
	require.Equal(t, "observer", s.Role, "a voter needs the right to operate")
	require.Equal(t, "1", c.read("a", reader.group.View))
	var denied *logmesh.DeniedError
	_, err = put(ctx, reader.group, "a", "2")
	require.ErrorAs(t, err, &denied)
	require.Equal(t, logmesh.DeniedError{Peer: reader.ID(), Has: logmesh.RightRead, Need: logmesh.RightWrite}, *denied)
	require.ErrorAs(t, reader.group.Remove(ctx, operator.Status().RaftID), &denied)

	// The ticket admits one node, and the key alone none.
	second := c.invite(ticket)
	waitFor(t, second.group, func(s logmesh.Status) bool { return strings.Contains(s.Detail, "as many nodes as it may") })
	ticket.Invitation, ticket.Secret = "", nil
	stranger := c.invite(ticket)

	require.NoError(t, operator.SetRight(ctx, reader.ID(), logmesh.RightWrite, 0))
	waitFor(t, reader.group, func(s logmesh.Status) bool { m, _ := byPeer(s, reader.ID()); return m.Right == logmesh.RightWrite })
	_, err = put(ctx, reader.group, "a", "2")
	require.NoError(t, err)

	require.NoError(t, operator.RevokeNodes(ctx, "web"))
	require.ErrorIs(t, waitStopped(t, reader.group, "it does not learn that it was removed"), logmesh.ErrRemoved)
	require.NotEqual(t, logmesh.PhaseOnline, stranger.group.Status().Phase)
	require.Empty(t, c.read("a", stranger.group.ViewLocal))

	access, err := operator.Access(ctx)
	require.NoError(t, err)
	require.True(t, access.Restricted)
	require.Len(t, access.Members, 3)
	require.Empty(t, access.Invitations)
	changes, err := operator.AccessLog(ctx, 100)
	require.NoError(t, err)
	what := ""
	for _, c := range changes {
		first, _, _ := strings.Cut(c.What, " ")
		what += first + " "
	}
	require.Equal(t, "restricted invited", what[:len("restricted invited")], "%v", changes)
	require.Contains(t, what, "joins asked let revoked")
}

// The streams and functions of a restricted group follow the rights.
func TestStreamsFollowRights(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	ctx := testContext(t)
	operator := c.group[c.leader()]
	require.NoError(t, operator.Restrict(ctx))
	ticket, err := operator.Invite(ctx, logmesh.Invitation{})
	require.NoError(t, err)
	reader := c.invite(ticket)
	waitFor(t, reader.group, logmesh.Online)

	news, double := mesh.Stream[int]{Name: "news"}, mesh.Function[int, int]{Name: "double"}
	p, err := news.Produce(operator)
	require.NoError(t, err)
	defer p.Close() //nolint:errcheck // the test is over
	twice := func(_ context.Context, n int) (int, error) { return 2 * n, nil }
	serving, stop := context.WithCancel(ctx)
	defer stop()
	go double.Serve(serving, operator, twice) //nolint:errcheck // it ends with the test
	n, err := double.Call(ctx, c.group[(c.leader()+1)%3], 2)
	require.NoError(t, err)
	require.Equal(t, 4, n)

	var denied *logmesh.DeniedError
	_, err = news.Produce(reader.group)
	require.ErrorAs(t, err, &denied)
	require.ErrorAs(t, double.Serve(ctx, reader.group, twice), &denied)
	_, err = double.Call(ctx, reader.group, 2)
	require.ErrorAs(t, err, &denied)
	go func() {
		if _, err := p.Consumers(ctx, 1); err == nil {
			_ = p.Send(1)
		}
	}()
	for item := range news.Consume(ctx, reader.group) {
		require.Equal(t, logmesh.RightOperate, item.From.Right)
		break
	}

	require.NoError(t, operator.SetRight(ctx, reader.ID(), logmesh.RightWrite, 0))
	waitFor(t, reader.group, func(s logmesh.Status) bool { m, _ := byPeer(s, reader.ID()); return m.Right == logmesh.RightWrite })
	n, err = double.Call(ctx, reader.group, 3)
	require.NoError(t, err)
	require.Equal(t, 6, n)

	// Who may only read any more is not heard.
	own := mesh.Stream[int]{Name: "own"}
	_, err = own.Produce(reader.group)
	require.NoError(t, err)
	_, err = own.Producers(ctx, operator, 1)
	require.NoError(t, err)
	require.NoError(t, operator.SetRight(ctx, reader.ID(), logmesh.RightRead, 0))
	for {
		peers, changed := operator.Lookup("stream/own")
		if len(peers) == 0 {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			require.Fail(t, "it is still listed")
		}
	}
	_, err = operator.Dial(ctx, reader.ID(), "stream/own")
	require.ErrorIs(t, err, mesh.ErrRefused)
}

// The group key changes while all nodes write, and one is away. No write fails.
func TestKeyChangesUnderWrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 5)
	ctx := testContext(t)
	const away = 4
	for c.leader() == away {
		require.NoError(t, c.group[away].Transfer(ctx, c.group[0].Status().RaftID))
	}
	c.stop(away)
	writing, stop := context.WithCancel(ctx)
	written := make([]int, away)
	var writers sync.WaitGroup
	for i := range written {
		writers.Go(func() {
			for ; writing.Err() == nil; written[i]++ {
				_, err := put(ctx, c.group[i], fmt.Sprint("key", i), fmt.Sprint(written[i]))
				if !assert.NoError(t, err) {
					return
				}
			}
		})
	}
	before, after := c.key, logmesh.NewKey()
	for _, keys := range [][][]byte{{before, after}, {after}} {
		for _, g := range c.group[:away] {
			require.NoError(t, g.SetKeys(keys...))
		}
		require.Eventually(t, func() bool {
			for _, m := range c.group[0].KeyStatus(ctx).Members {
				if m.Connected != (m.Peer != codec.PeerID(c.addrs[away][len(c.addrs[away])-52:])) || m.Connected && len(m.Keys) != len(keys) {
					return false
				}
			}
			return true
		}, longtest.Patience, 20*time.Millisecond)
	}
	c.key = after
	c.start(away)
	c.settle(5)
	stop()
	writers.Wait()
	for i, n := range written {
		require.Equal(t, fmt.Sprint(n-1), c.get(away, fmt.Sprint("key", i)))
	}

	joining(t, logmesh.GroupConfig{Key: before}, c.addrs[:1], "key differs")
}

// restrictedAlone returns a restricted group with one member.
func restrictedAlone(t *testing.T) (*cluster, *logmesh.Group) {
	c := newCluster(t, 1)
	require.NoError(t, c.group[0].Restrict(testContext(t)))
	return c, c.group[0]
}

// The record has a change that failed as a request only.
func TestAccessLogOfAFailedChange(t *testing.T) {
	t.Parallel()
	c, operator := restrictedAlone(t)
	require.ErrorContains(t, operator.Remove(testContext(t), c.raftID(0)), "last voter")
	changes, err := operator.AccessLog(testContext(t), 100)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(changes), "asked to remove")
	require.NotContains(t, fmt.Sprint(changes), "removed")
}

// An operator ends the permission of a former member to return, and its invitation.
func TestRemoveFormerMember(t *testing.T) {
	t.Parallel()
	_, operator := restrictedAlone(t)
	ctx := testContext(t)
	stolen := codec.Member{RaftID: 77, Peer: "stolen", Role: codec.RoleObserver, Grant: codec.Grant{Invitation: "web"}}
	for _, c := range []struct {
		remove      func() error
		invitations int
	}{
		{func() error { return operator.Remove(ctx, stolen.RaftID) }, 0},
		{func() error { return operator.Revoke(ctx, "stolen") }, 0},
		{func() error { return operator.RemoveOnly(ctx, stolen.RaftID) }, 1},
	} {
		_, err := operator.Invite(ctx, logmesh.Invitation{Name: "web", Nodes: logmesh.AnyNodes})
		require.NoError(t, err)
		require.NoError(t, operator.Update(ctx, func(tx *machine.Tx) error {
			web, _ := access.Find(machine.StateTx(tx), "web")
			access.LetReturn(machine.StateTx(tx), web.Log, stolen)
			return nil
		}))
		require.NoError(t, c.remove())
		now, err := operator.Access(ctx)
		require.NoError(t, err)
		require.Empty(t, now.Removed)
		require.Len(t, now.Invitations, c.invitations)
	}
}

// A node that left a restricted group returns if the leader agrees. Otherwise its directory stays.
func TestReturnToARestrictedGroup(t *testing.T) {
	t.Parallel()
	c, operator := restrictedAlone(t)
	ctx := testContext(t)
	ticket, err := operator.Invite(ctx, logmesh.Invitation{Name: "web"})
	require.NoError(t, err)
	reader := c.invite(ticket)
	waitFor(t, reader.group, logmesh.Online)
	require.NoError(t, operator.Revoke(ctx, "web"))
	require.NoError(t, reader.group.Leave(ctx))
	join := func(ctx context.Context) (err error) {
		reader.group, err = reader.Join(ctx, logmesh.GroupConfig{}, kv.Machine)
		return err
	}
	over, cancel := context.WithCancel(ctx)
	cancel()
	require.ErrorIs(t, join(over), logmesh.ErrNoLeader)
	require.NoError(t, join(ctx))
	id := waitFor(t, reader.group, logmesh.Online).RaftID

	require.NoError(t, reader.group.Leave(ctx))
	require.NoError(t, operator.Remove(ctx, id))
	err = join(ctx)
	require.ErrorIs(t, err, logmesh.ErrRemoved)
	require.ErrorContains(t, err, "no valid invitation")
}

// A token is valid at each member at once. A member that cannot ask a leader does not call an unknown one invalid.
func TestTokenAtAMemberThatLags(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	check := func(i int, token string) error {
		_, _, err := c.group[i].CheckToken(testContext(t), token)
		return err
	}
	for i := range 30 {
		token, err := c.group[0].NewToken(testContext(t), fmt.Sprint("job", i), logmesh.RightRead, 0)
		require.NoError(t, err)
		require.NoError(t, check(1+i%2, token))
	}
	require.ErrorAs(t, check(1, "lmtok_never"), new(*logmesh.RefusedError))

	c.stop(2)
	token, err := c.group[0].NewToken(testContext(t), "late", logmesh.RightRead, 0)
	require.NoError(t, err)
	backup := c.backup(0)
	c.stop(0)
	c.stop(1)
	c.start(2)
	waitFor(t, c.group[2], func(s logmesh.Status) bool { return s.NoQuorum != nil })
	require.ErrorIs(t, check(2, token), logmesh.ErrNoLeader)

	_, _, err = c.restored(backup, 1).group[0].CheckToken(testContext(t), token)
	require.ErrorAs(t, err, new(*logmesh.RefusedError))
	require.ErrorContains(t, err, "has ended with a restore")
}

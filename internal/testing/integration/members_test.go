package integration_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// raftID is the id under which node i takes part.
func (c *cluster) raftID(i int) codec.RaftID { return c.group[i].Status().RaftID }

// followers are the nodes that run and do not lead.
func (c *cluster) followers() (out []int) {
	leader := c.leader()
	for i, g := range c.group {
		if g != nil && i != leader {
			out = append(out, i)
		}
	}
	s := c.group[leader].Status() // a follower may not know yet that it votes
	votes := func(i int) int {
		if m, _ := byPeer(s, c.nodes[i].ID()); m.Role == codec.RoleVoter {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(out, func(a, b int) int { return votes(a) - votes(b) })
	return out
}

// gone waits until node i has stopped because it was removed, and closes it.
func (c *cluster) gone(i int) {
	c.t.Helper()
	var removed *logmesh.RemovedError
	require.ErrorAs(c.t, waitStopped(c.t, c.group[i], "it does not learn that it was removed"), &removed)
	require.ErrorIs(c.t, removed, logmesh.ErrRemoved)
	require.NotZero(c.t, removed.Index)
	s := c.group[i].Status()
	require.Equal(c.t, logmesh.PhaseRemoved, s.Phase)
	require.Contains(c.t, s.Error, "removed from the group, at index")
	_, err := put(testContext(c.t), c.group[i], "x", "x")
	require.ErrorIs(c.t, err, logmesh.ErrRemoved)
	c.stop(i)
}

// refusedToStart: node i was removed, and its directory says so.
func (c *cluster) refusedToStart(i int) {
	c.t.Helper()
	c.open(i)
	var removed *logmesh.RemovedError
	require.ErrorAs(c.t, c.join(i), &removed)
	require.NotEmpty(c.t, removed.Dir)
	c.stop(i)
}

// M1: a live follower that is removed is told, stops, and is refused at its next
// start; a leader that is removed hands over first; the others go on, and agree.
func TestRemoveFollowerThenLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	c.voters(3)
	follower := c.followers()[0]
	other := c.followers()[1]
	require.NoError(t, c.group[other].Remove(testContext(t), c.raftID(follower)))
	c.gone(follower)
	c.refusedToStart(follower)

	leader := c.leader()
	term := c.group[leader].Status().Term
	asked := c.followers()[0]
	id := c.raftID(leader)
	require.NoError(t, c.group[asked].Remove(testContext(t), id))
	require.NoError(t, c.group[asked].Remove(testContext(t), id), "once more changes nothing")
	c.gone(leader)
	last := c.put(asked, "without", "it")
	c.agree(last.Index)
	s := c.group[asked].Status()
	require.Len(t, s.Members, 2)
	require.Equal(t, term+1, s.Term, "leadership was handed over: one term")
}

// M1: a member that is removed while it is stopped learns that when it returns,
// disturbs nobody, and does not come back; with an empty directory it does.
func TestRemovedWhileAway(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	c.voters(3)
	away := c.followers()[0]
	id := c.raftID(away)
	c.stop(away)
	asked := c.followers()[0]
	require.NoError(t, c.group[asked].Remove(testContext(t), id))
	last := c.put(asked, "while", "away")
	before := c.group[asked].Status()
	c.start(away)
	c.gone(away)
	c.refusedToStart(away)
	after := c.group[asked].Status()
	require.Equal(t, before.Term, after.Term, "it disturbed nobody")
	require.Equal(t, before.Leader, after.Leader)

	require.NoError(t, os.RemoveAll(filepath.Join(c.data(away), "groups")))
	c.start(away)
	waitFor(t, c.group[away], logmesh.Members(4))
	require.NotEqual(t, id, c.raftID(away), "a new member")
	c.agree(last.Index)
}

// P7: a member that leaves is refused at its next start, unless it is told whom to join. It then returns as a new one.
func TestLeaveAndReturn(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.voters(2)
	leaver := c.followers()[0]
	id := c.raftID(leaver)
	require.NoError(t, c.group[leaver].Leave(testContext(t)))
	require.NoError(t, c.group[leaver].Err())
	c.stop(leaver)
	plan, err := logmesh.PlanRecovery(logmesh.RecoverConfig{Data: c.data(leaver)})
	require.NoError(t, err, "should the others be lost, its copy can still found a group")
	require.NotZero(t, plan.Removed, "the plan says that it was removed")
	last := c.put(c.leader(), "alone", "x")
	c.agree(last.Index)

	addrs := c.addrs
	c.addrs = make([]string, len(addrs))
	c.refusedToStart(leaver)
	c.addrs = addrs
	c.start(leaver)
	c.settle(2)
	require.NotEqual(t, id, c.raftID(leaver))
	require.Eventually(t, func() bool { return os.IsNotExist(stat(filepath.Join(c.data(leaver), "former"))) }, longtest.Patience, 20*time.Millisecond)
	c.agree(last.Index)
}

// A standby is removed while it is away, because another member runs at its address. It returns by itself.
func TestReturnAfterAbsence(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	var log records
	c := startCluster(&cluster{t: t, log: log.logger(slog.LevelDebug), dead: 10 * time.Second}, 4)
	c.voters(3)
	away := -1
	require.Eventually(t, func() bool {
		if away = slices.IndexFunc(c.group, func(g *logmesh.Group) bool { return g.Status().Role == "standby" }); away < 0 {
			return false // it replaces a voter that was silent on a busy machine
		}
		reached := map[any]bool{}
		for _, r := range log.all(t) {
			if r["msg"] == "a member is reached at its address" && r["peer"] == string(c.nodes[away].ID()) {
				reached[r["node"]] = true
			}
		}
		return len(reached) == 3
	}, longtest.Patience, 100*time.Millisecond, "the voters know its address")
	id := c.raftID(away)
	c.stop(away)
	c.reserve()
	c.addrs[4], c.addrs[away] = c.addrs[away], ""
	c.start(4)
	leader := c.leader()
	waitFor(t, c.group[leader], func(s logmesh.Status) bool {
		return !slices.ContainsFunc(s.Members, func(m logmesh.MemberStatus) bool { return m.RaftID == id })
	})
	last := c.put(leader, "while", "away")

	addrs := c.addrs
	c.addrs = make([]string, len(addrs)) // it was not told whom to join, and finds the members in its old directory
	c.start(away)
	c.gone(away)
	c.start(away)
	copy(addrs[away:away+1], c.addrs[away:])
	c.addrs = addrs
	c.settle(5)
	require.NotEqual(t, id, c.raftID(away))
	c.agree(last.Index)

	id = c.raftID(away)
	require.NoError(t, c.group[leader].Remove(testContext(t), id))
	c.gone(away)
	c.refusedToStart(away)
}

// The operator's wishes over a real network, and what is refused.
func TestPromoteTransferAndTarget(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	c.voters(3)
	ctx := testContext(t)
	role := func(id codec.RaftID) string {
		for _, m := range c.group[0].Members().Members {
			if m.RaftID == id {
				return m.Role.String()
			}
		}
		return "none"
	}
	var standby, voter codec.RaftID
	for _, m := range c.group[0].Members().Members {
		switch {
		case m.Role == codec.RoleStandby:
			standby = m.RaftID
		case m.Peer != c.group[0].Status().Leader:
			voter = m.RaftID
		}
	}
	var refused *logmesh.RefusedError
	require.ErrorAs(t, c.group[0].Promote(ctx, standby, 0), &refused)
	require.Contains(t, refused.Reason, "as many voters as it wants, 3")
	require.ErrorAs(t, c.group[0].Transfer(ctx, standby), &refused)
	require.ErrorAs(t, c.group[0].Remove(ctx, 77), &refused)
	require.ErrorAs(t, c.group[0].SetVoters(ctx, 16), &refused)

	require.Eventually(t, func() bool { return c.group[0].Promote(ctx, standby, voter) == nil }, longtest.Patience, 100*time.Millisecond)
	require.Equal(t, "voter", role(standby))
	require.Equal(t, "standby", role(voter))
	require.NoError(t, c.group[0].Transfer(ctx, standby))
	require.Equal(t, standby, c.raftID(c.leader()))
	require.NoError(t, c.group[0].SetVoters(ctx, 1))
	c.voters(1)
	require.ErrorAs(t, c.group[0].SetVoters(ctx, 3), &refused, "it is a standby now")
	require.Contains(t, refused.Reason, "only a voter")
	require.NoError(t, c.group[c.leader()].SetVoters(ctx, 3))
	c.voters(3)
	c.agree(c.put(0, "still", "here").Index)
}

// An observer is never promoted, not even when an operator asks; a node that is
// started in another role gets that.
func TestObserverIsNotPromoted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ctx := testContext(t)
	dir := t.TempDir()
	start := func(role codec.Role) (*logmesh.Node, *logmesh.Group) {
		n := openNode(t, logmesh.Config{Data: dir, Peers: c.addrs})
		g := joinGroup(t, n, logmesh.GroupConfig{Key: c.key, Role: role})
		waitFor(t, g, logmesh.Members(2))
		return n, g
	}
	n, g := start(codec.RoleObserver)
	var refused *logmesh.RefusedError
	require.ErrorAs(t, c.group[0].Promote(ctx, g.Status().RaftID, 0), &refused)
	require.Contains(t, refused.Reason, "observer")
	require.NoError(t, n.Close())

	n, _ = start(codec.RoleVoter)
	c.voters(2)
	require.NoError(t, n.Close())
	_, g = start(codec.RoleObserver)
	c.voters(1)
	require.NoError(t, g.Leave(ctx))
	require.Len(t, c.group[0].Members().Members, 1)
}

func TestFindMember(t *testing.T) {
	t.Parallel()
	m := logmesh.Membership{Members: []logmesh.MemberStatus{
		{Peer: "12D3KooWAlice", RaftID: 0xa1}, {Peer: "12D3KooWBob", RaftID: 0xa2}, {Peer: "12D3KooWBo", RaftID: 0xa3},
	}}
	for name, want := range map[string]codec.RaftID{
		"12D3KooWAlice": 0xa1, "Alice": 0xa1, "12D3KooWA": 0xa1, "00000000000000a2": 0xa2,
		"12D3KooWBo": 0xa3, // the whole of one goes before the beginning of another
	} {
		found, err := m.Find(name)
		require.NoError(t, err)
		require.Equal(t, want, found.RaftID, name)
	}
	for name, candidates := range map[string]int{"12D3": 3, "Carol": 3, "": 3, "12D3KooWB": 2} {
		_, err := m.Find(name)
		var unknown *logmesh.UnknownMemberError
		require.ErrorAs(t, err, &unknown)
		require.Len(t, unknown.Candidates, candidates, name)
	}
}

// Fault N1, over a real network: one voter of three commits nothing and answers no
// strong read, and two that were cut off from it go on; when it is back, digests
// are equal. (The cut is the stop of the other side: internal/engine/consensus has 2 ‖ 3.)
func TestLoneVoterOfThree(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	stopped := c.followers()
	for _, i := range stopped {
		c.stop(i)
	}
	lone := 3 - stopped[0] - stopped[1]
	short, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	before := c.group[lone].Status().Committed
	_, err := put(short, c.group[lone], "lone", "x")
	require.Error(t, err)
	err = c.group[lone].Remove(short, codec.RaftID(1))
	require.Error(t, err)
	require.Equal(t, before, c.group[lone].Status().Committed)
	for _, i := range stopped {
		c.start(i)
	}
	c.agree(c.put(lone, "whole", "again").Index)
}

// A voter that lost its directory returns as another member at the same address. It is settled only when it has
// taken the place of its former self, so that the next voter may stop.
func TestReplacementIsSettledWhenItVotes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	lost := c.followers()[0]
	old := c.nodes[lost].ID()
	c.stop(lost)
	require.NoError(t, os.RemoveAll(c.data(lost)))
	c.start(lost)
	var s logmesh.Status
	require.Eventually(t, func() bool {
		s = c.group[lost].Status()
		return s.Phase == logmesh.PhaseOnline && s.Unsettled == ""
	}, longtest.Patience, time.Millisecond)
	now, _ := byPeer(s, c.nodes[lost].ID())
	require.Equal(t, codec.RoleVoter, now.Role)
	before, _ := byPeer(s, old)
	require.NotEqual(t, codec.RoleVoter, before.Role)
}

func stat(path string) error {
	_, err := os.Stat(path)
	return err
}

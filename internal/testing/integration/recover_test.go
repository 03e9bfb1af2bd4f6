package integration_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// data is the directory of node i.
func (c *cluster) data(i int) string { return filepath.Join(c.dir, fmt.Sprint(i)) }

// lose stops nodes for good: nobody looks for them any more.
func (c *cluster) lose(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.stop(i)
		c.addrs[i] = ""
	}
}

func (c *cluster) recover(i int) logmesh.Recovery {
	c.t.Helper()
	r, err := logmesh.Recover(logmesh.RecoverConfig{Data: c.data(i)})
	require.NoError(c.t, err)
	require.NotEqual(c.t, r.Log, r.NewLog)
	return r
}

func (c *cluster) wait(i int, what string, until logmesh.Condition) logmesh.Status {
	c.t.Helper()
	return waitFor(c.t, c.group[i], until, what)
}

// cannotWrite: a write and a strong read fail within their context, and say who is
// missing.
func (c *cluster) cannotWrite(i int, missing ...codec.PeerID) {
	c.t.Helper()
	s := c.wait(i, "no quorum", func(s logmesh.Status) bool { return s.NoQuorum != nil && s.Leader == "" })
	require.Equal(c.t, "no quorum: writes and strong reads wait", s.Detail)
	require.Contains(c.t, texts(s.Alerts), "no quorum: 1 of 3 voters reachable (missing: ")
	for _, peer := range missing {
		require.Contains(c.t, texts(s.Alerts), peer.Short())
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), 300*time.Millisecond)
	defer cancel()
	_, writeErr := put(ctx, c.group[i], "never", "x")
	_, readErr := read(ctx, c.group[i].View, "never")
	for _, err := range []error{writeErr, readErr} {
		require.ErrorIs(c.t, err, logmesh.ErrNoLeader)
		var lacking *logmesh.NoQuorumError
		require.ErrorAs(c.t, err, &lacking)
		require.ErrorContains(c.t, err, "a majority of the voters is not reachable: 1 of 3 (missing: ")
		for _, p := range missing {
			require.ErrorContains(c.t, err, string(p))
		}
		require.Equal(c.t, s.NoQuorum.Since, lacking.Since, "since the majority was lost, not since it was looked at")
	}
}

// toldApart waits until node i, which came back with the log from before, says
// that the group was recovered without it.
func (c *cluster) toldApart(i int, r logmesh.Recovery) {
	c.t.Helper()
	s := c.wait(i, "told apart", func(s logmesh.Status) bool {
		return strings.Contains(texts(s.Alerts), fmt.Sprintf("recovered at index %d, without this node", r.Index))
	})
	require.Equal(c.t, r.Log, s.Log)
}

// Fault P9, a majority gone for good: the survivor stays readable and says who is
// missing; recovered, it goes on alone with all that it had, and new members join
// it. The lost ones that come back are told apart: they neither mix with it nor
// learn from it, although they are a majority of the old group and elect a leader
// there. With empty directories they join.
func TestMajorityGoneForGood(t *testing.T) {
	longtest.Skip(t)
	longtest.Heavy(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	last := fill(t, c.group[1], 1000, 100)
	c.put(0, "before", "the loss")
	c.agree(last.Index + 1)
	lost := []codec.PeerID{c.nodes[1].ID(), c.nodes[2].ID()}
	old := []string{c.addrs[1], c.addrs[2]}
	c.lose(1, 2)
	c.cannotWrite(0, lost...)
	require.Equal(t, "the loss", c.local(0, "before"))

	_, err := logmesh.Recover(logmesh.RecoverConfig{Data: c.data(0)})
	require.ErrorContains(t, err, "is running: stop it first")
	c.stop(0)
	plan, err := logmesh.PlanRecovery(logmesh.RecoverConfig{Data: c.data(0)})
	require.NoError(t, err)
	require.Equal(t, 3, plan.Voters)
	require.Equal(t, codec.RoleVoter, plan.Role())
	r := c.recover(0)
	require.Equal(t, plan.Last, r.Last, "the plan changed nothing")
	c.start(0)
	s := c.wait(0, "it leads", logmesh.Online)
	require.Equal(t, r.NewLog, s.Log)
	require.Len(t, s.Members, 1)
	require.Equal(t, "the loss", c.get(0, "before"))
	c.put(0, "after", "the recovery")

	c.add()
	c.add()
	c.voters(3)
	last = c.put(4, "with", "new members")
	c.agree(last.Index)
	require.Equal(t, "the loss", c.get(3, "before"))

	// The lost ones are back, with the directories from before, and know everybody.
	c.addrs[1], c.addrs[2] = old[0], old[1]
	c.start(1)
	c.start(2)
	c.toldApart(1, r)
	c.toldApart(2, r)
	for i := 1; i <= 2; i++ {
		s := c.wait(i, "two of three lead the old group", func(s logmesh.Status) bool { return s.Leader != "" })
		require.Contains(t, lost, s.Leader)
		require.NotContains(t, s.Bonds, c.nodes[0].ID())
	}
	c.put(1, "after", "another")
	c.put(0, "more", "here")
	require.Equal(t, "the recovery", c.get(3, "after"))
	require.Equal(t, "another", c.local(1, "after"))
	require.Len(t, c.group[0].Status().Members, 3)

	// With empty directories they are new members. While one of them still ran on the
	// old log, the other would join that.
	for i := 1; i <= 2; i++ {
		c.stop(i)
		require.NoError(t, os.Rename(c.data(i), c.data(i)+".old"))
		c.addrs[i] = ""
	}
	c.start(1)
	c.start(2)
	c.settle(5)
	last = c.put(2, "all", "together")
	c.agree(last.Index)
	require.Equal(t, "the recovery", c.get(1, "after"))
}

// The only survivor may be an observer.
func TestRecoverFromAnObserver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	dir := filepath.Join(c.dir, "observer")
	join := func(peers ...string) *logmesh.Group {
		n := openNode(t, logmesh.Config{Data: dir, Peers: peers})
		return joinGroup(t, n, logmesh.GroupConfig{Key: c.key, Role: codec.RoleObserver})
	}
	g := join(c.addrs...)
	waitFor(t, g, logmesh.Members(2))
	last := fill(t, c.group[0], 300, 10)
	waitFor(t, g, logmesh.Applied(last.Index))
	require.NoError(t, g.Close())
	c.lose(0)

	r, err := logmesh.Recover(logmesh.RecoverConfig{Data: dir})
	require.NoError(t, err)
	require.Equal(t, codec.RoleObserver, r.Role())
	g = join()
	s := waitFor(t, g, logmesh.Online)
	require.Equal(t, "leader", s.Role)
	require.Equal(t, r.NewLog, s.Log)
	require.Greater(t, fill(t, g, 3, 10).Index, r.Index)
}

// P9: the only directory that is left is that of a member that was removed, or of one
// that lost entries which it had acknowledged. Such a node does not start, but it can be
// recovered: its data is there, and new members join.
func TestRecoverWhatMustNotTakePart(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	c.agree(c.put(0, "before", "the loss").Index)
	leader, followers := c.leader(), c.followers()
	removed, incomplete := followers[0], followers[1]
	require.NoError(t, c.group[leader].Remove(testContext(t), c.raftID(removed)))
	c.gone(removed)
	c.put(leader, "after", "the removal")
	c.lose(leader, incomplete)
	const why = "this node lost entries that it had acknowledged"
	require.NoError(t, os.WriteFile(filepath.Join(c.ledgerOf(incomplete), "LOST"), []byte(why), 0o600))

	c.refusedToStart(removed)
	c.open(incomplete)
	var damage *logmesh.DamagedError
	require.ErrorAs(t, c.join(incomplete), &damage)
	require.False(t, damage.Repairable)
	require.ErrorContains(t, damage, why)
	require.ErrorContains(t, damage, "Keep it")
	c.stop(incomplete)

	for _, i := range []int{removed, incomplete} {
		plan, err := logmesh.PlanRecovery(logmesh.RecoverConfig{Data: c.data(i)})
		require.NoError(t, err)
		require.Equal(t, i == removed, plan.Removed != 0)
		require.Equal(t, i == incomplete, plan.Lost == why)
		r := c.recover(i)
		c.start(i)
		s := c.wait(i, "it leads", logmesh.Online)
		require.Equal(t, r.NewLog, s.Log)
		require.NotEqual(t, plan.RaftID, s.RaftID)
		require.Equal(t, "the loss", c.get(i, "before"))
		c.add()
		joined := len(c.nodes) - 1
		c.wait(joined, "a new member", logmesh.Members(2))
		require.Equal(t, "the loss", c.get(joined, "before"))
		c.agree(c.put(joined, "goes", "on").Index)
		c.lose(joined, i)
	}
}

// A node holds an entry as committed where the group decided another one: the group stops
// on it. The directory opens again at each start, and can be recovered.
func TestDivergenceLeavesTheDirectory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	c.agree(c.put(0, "before", "it").Index)
	victim := c.follower()
	c.stop(victim)
	st, err := ledger.Stat(vfs.Default, c.ledgerOf(victim))
	require.NoError(t, err)
	l, err := ledger.Open(ledger.Options{Dir: c.ledgerOf(victim), Group: st.Group, Peer: st.Peer, Fold: consensus.Fold})
	require.NoError(t, err)
	end, err := l.End()
	require.NoError(t, err)
	hard := end.Hard
	hard.Commit = end.Last.Index + 1
	require.NoError(t, l.Save([]codec.Entry{{Index: hard.Commit, Term: hard.Term, Kind: codec.KindNoop}}, &hard, true))
	require.NoError(t, l.Close())

	next := c.followers()[0]
	require.NoError(t, c.group[next].Transfer(testContext(t), c.raftID(next))) // entries of a later term
	c.agree(fill(t, c.group[next], 20, 10).Index)
	for range 2 {
		c.start(victim)
		err := waitStopped(t, c.group[victim], "it does not see that the log diverges")
		require.ErrorContains(t, err, "the log diverges at index")
		require.ErrorContains(t, err, "Keep the directories of all members")
		c.stop(victim)
	}
	for i := range c.nodes {
		c.lose(i)
	}
	c.recover(victim)
	c.start(victim)
	c.wait(victim, "it leads", logmesh.Online)
	require.Equal(t, "it", c.get(victim, "before"))
}

// Two directories of one group that are both recovered are two groups, which
// refuse each other. One that has the other among its peers does not lead.
func TestTwoRecoveriesDoNotMix(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	c.agree(fill(t, c.group[0], 10, 10).Index)
	for i := range 3 {
		c.stop(i)
	}
	a, b := c.recover(0), c.recover(1)
	require.NotEqual(t, a.NewLog, b.NewLog)
	require.Equal(t, a.Log, b.Log)
	c.lose(1, 2)
	c.start(0)
	c.wait(0, "a leads", logmesh.Online)
	c.start(1)
	held := c.wait(1, "b is told", func(s logmesh.Status) bool { return s.Open || strings.Contains(s.Detail, "Keep one node") })
	require.False(t, held.Open)
	c.stop(1)
	first := c.addrs[0]
	c.addrs[0] = ""
	c.start(1)
	c.addrs[0] = first
	c.wait(1, "b leads", logmesh.Online)
	c.put(1, "who", "nobody") // a node is online before its first entry is stored, and without one it would ask its peers again
	c.stop(1)
	c.start(1)
	c.wait(1, "b is refused", func(s logmesh.Status) bool {
		return logmesh.Online(s) && strings.Contains(texts(s.Alerts), "the log differs")
	})
	c.put(0, "who", "a")
	c.put(1, "who", "b")
	require.Equal(t, "a", c.get(0, "who"))
	require.Equal(t, "b", c.get(1, "who"))
	for i := range 2 {
		s := c.group[i].Status()
		require.Empty(t, s.Bonds)
		require.Len(t, s.Members, 1)
	}
	c.start(2) // of the old group: neither has it
	c.toldApart(2, a)
	require.Empty(t, c.group[2].Status().Bonds)
}

func TestRecoverRefuses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	recover := func(data, group string) error {
		_, err := logmesh.Recover(logmesh.RecoverConfig{Data: data, Group: group})
		return err
	}
	c.stop(0)
	require.ErrorContains(t, recover(c.data(0), ""), "nothing to recover: this member is the only voter of its group")
	require.ErrorContains(t, recover(c.data(0), "other"), `does not hold group "other"; it holds "main"`)
	require.ErrorContains(t, recover(c.dir, ""), "is no node's directory")
	require.NoError(t, os.MkdirAll(filepath.Join(c.dir, "empty", "groups"), 0o700))
	require.ErrorContains(t, recover(filepath.Join(c.dir, "empty"), ""), "holds no group")

	files, err := filepath.Glob(filepath.Join(c.data(0), "groups", "main", "pebble", "*.sst"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, f := range files {
		data, err := os.ReadFile(f)
		require.NoError(t, err)
		data[len(data)/3] ^= 8
		require.NoError(t, os.WriteFile(f, data, 0o600))
	}
	require.ErrorContains(t, recover(c.data(0), ""), "a damaged log is not recovered from")
}

// texts is what alerts say, a line each.
func texts(alerts []logmesh.Alert) string {
	var b strings.Builder
	for _, a := range alerts {
		b.WriteString(a.Text + "\n")
	}
	return b.String()
}

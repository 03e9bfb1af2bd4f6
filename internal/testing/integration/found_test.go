package integration_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// Joins of a log that is shorter than a block, exactly one block long, and
// longer.
func TestJoinLogsOfAnyLength(t *testing.T) {
	t.Parallel()
	for _, commands := range []int{0, 1, 124, 125, 126, 127, 300} {
		t.Run(fmt.Sprint(commands), func(t *testing.T) {
			key := logmesh.NewKey()
			a, ga := member(t, key, true)
			waitFor(t, ga, logmesh.Online)
			if commands > 0 {
				fill(t, ga, commands, 10)
			}
			_, gb := member(t, key, false, a.Addrs()...)
			waitFor(t, gb, logmesh.Members(2))
			last := fill(t, gb, 3, 10)
			for _, g := range []*logmesh.Group{ga, gb} {
				waitFor(t, g, logmesh.Applied(last.Index))
			}
			require.Eventually(t, func() bool {
				sa, sb := ga.Status(), gb.Status()
				return sa.Applied == sb.Applied && sa.Digest == sb.Digest
			}, longtest.Patience, 10*time.Millisecond)
		})
	}
}

// joining starts a node that cannot join, and waits until its status says why.
func joining(t *testing.T, cfg logmesh.GroupConfig, peers []string, why ...string) {
	t.Helper()
	ctx := testContext(t)
	n := openNode(t, logmesh.Config{Peers: peers})
	g := joinGroup(t, n, cfg)
	s, err := g.Wait(ctx, func(s logmesh.Status) bool {
		for _, w := range why {
			if !strings.Contains(s.Detail, w) {
				return false
			}
		}
		return true
	})
	require.NoError(t, err, s.Detail)
	require.Equal(t, logmesh.PhaseJoining, s.Phase)
	require.Zero(t, s.Committed)
	require.True(t, s.Log.IsZero(), "it learns nothing")
}

// M8: a node with another key learns nothing, and says so.
func TestWrongKey(t *testing.T) {
	t.Parallel()
	a, ga := member(t, logmesh.NewKey(), true)
	waitFor(t, ga, logmesh.Online)
	joining(t, logmesh.GroupConfig{Key: logmesh.NewKey()}, a.Addrs(), string(a.ID()), "key differs")
}

// The first node of a program waits for ever without Found. Its status says so.
func TestNoPeersAndNotFound(t *testing.T) {
	joining(t, logmesh.GroupConfig{Key: logmesh.NewKey()}, nil, "found the group (Found, --found)")
}

// Two foundings under the same names and key never mix: each side names both
// log ids.
func TestTwoFoundings(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	key := logmesh.NewKey()
	a, ga := member(t, key, true)
	_, gb := member(t, key, true)
	for _, g := range []*logmesh.Group{ga, gb} {
		waitFor(t, g, logmesh.Online)
	}
	// A member of the second group that knows only the first.
	c := newCluster(t, 1)
	n := openNode(t, logmesh.Config{Peers: append(a.Addrs(), c.addrs[0])})
	_, err := n.Join(ctx, logmesh.GroupConfig{Key: key, Found: true}, kv.Machine)
	require.ErrorContains(t, err, "exists already")
	require.ErrorContains(t, err, ga.Status().Log.Short())
}

// All nodes get the same list of addresses without peer ids, and are to found the group. The first one does, when the
// others are there, and they join it. A node that lost its directory joins, too.
func TestFoundFromList(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	ctx, key, dirs := testContext(t), logmesh.NewKey(), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	var list []string
	open := func(i int) (n *logmesh.Node, err error) {
		n, err = logmesh.Open(ctx, logmesh.Config{Data: dirs[i], Listen: list[i : i+1], Peers: list, Logger: quiet(t).With("node", i)})
		if err == nil {
			t.Cleanup(func() { _ = n.Close() })
		}
		return n, err
	}
	nodes, held := make([]*logmesh.Node, 3), make([]net.Listener, 3)
	for i := range nodes {
		var err error
		held[i], err = net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		list = append(list, fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", held[i].Addr().(*net.TCPAddr).Port))
	}
	join := func(i int) *logmesh.Group {
		if held[i] != nil {
			require.NoError(t, held[i].Close())
			held[i] = nil
		}
		var err error
		nodes[i], err = open(i)
		require.NoError(t, err)
		return joinGroup(t, nodes[i], logmesh.GroupConfig{Key: key, Found: true})
	}
	third := join(2)
	// After a while it rarely looks for the others, and they find it first.
	require.Never(t, func() bool { return third.Status().Phase == logmesh.PhaseOnline }, 2*time.Second, 100*time.Millisecond, "it founds nothing")
	first := join(0)
	waitFor(t, first, func(s logmesh.Status) bool {
		return strings.Contains(s.Detail, "waiting for "+list[1]) && !strings.Contains(s.Detail, list[2])
	})
	join(1)
	waitFor(t, first, logmesh.Voters(3))
	_, err := put(ctx, first, "k", "v")
	require.NoError(t, err)

	require.NoError(t, nodes[0].Close())
	dirs[0] = t.TempDir()
	first = join(0)
	waitFor(t, first, logmesh.Online)
	value, err := read(ctx, first.View, "k")
	require.NoError(t, err)
	require.Equal(t, "v", value)
}

// Founding again on a directory that has the group changes nothing.
func TestFoundAgain(t *testing.T) {
	t.Parallel()
	dir, key := t.TempDir(), logmesh.NewKey()
	var log, raftID string
	for range 2 {
		n := openNode(t, logmesh.Config{Data: dir})
		g := joinGroup(t, n, logmesh.GroupConfig{Key: key, Found: true})
		s := waitFor(t, g, logmesh.Online)
		if log != "" {
			require.Equal(t, log, s.Log.String())
			require.Equal(t, raftID, s.RaftID.String())
		}
		log, raftID = s.Log.String(), s.RaftID.String()
		require.NoError(t, n.Close())
	}
}

// A directory that is open, or belongs to another group or node, is refused.
func TestForeignDirectories(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	dir, key := t.TempDir(), logmesh.NewKey()
	n := openNode(t, logmesh.Config{Data: dir})
	joinGroup(t, n, logmesh.GroupConfig{Key: key, Found: true})
	second := openNode(t, logmesh.Config{Data: dir})
	_, err := second.Join(ctx, logmesh.GroupConfig{Key: key}, kv.Machine)
	require.ErrorContains(t, err, "in use")
	require.NoError(t, second.Close())
	require.NoError(t, n.Close())
	other := openNode(t, logmesh.Config{Data: dir, Network: "another"})
	_, err = other.Join(ctx, logmesh.GroupConfig{Key: key}, kv.Machine)
	require.ErrorContains(t, err, "belongs to group")
	require.NoError(t, other.Close())
}

// A node whose only peer is gone keeps trying, and Execute says that nothing
// happened.
func TestNoLeader(t *testing.T) {
	t.Parallel()
	n := openNode(t, logmesh.Config{Peers: []string{"/ip4/127.0.0.1/tcp/1/p2p/12D3KooWSJyXQFvteNxdzuhtzvruXeN4VHz7vmTDKd9deY7M8p5c"}})
	g := joinGroup(t, n, logmesh.GroupConfig{Key: logmesh.NewKey()})
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := put(ctx, g, "x", "x")
	require.ErrorIs(t, err, logmesh.ErrNoLeader)
	require.Equal(t, logmesh.PhaseJoining, g.Status().Phase)
	_, err = read(ctx, g.View, "x")
	require.ErrorIs(t, err, logmesh.ErrNoLeader)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	err = g.Remove(ctx, 1)
	require.ErrorIs(t, err, logmesh.ErrNoLeader)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	requireOnlyContext(canceled(t), t, g, context.Canceled)
}

func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

// requireOnlyContext checks that calls end with the context's error and blame nobody else.
func requireOnlyContext(ctx context.Context, t *testing.T, g *logmesh.Group, want error) {
	t.Helper()
	_, executed := put(ctx, g, "x", "x")
	_, queried := read(ctx, g.View, "x")
	for _, err := range []error{executed, queried} {
		require.ErrorIs(t, err, want)
		require.NotErrorIs(t, err, logmesh.ErrNoLeader)
	}
}

// A call that ends by its context does not say that there is no leader if there is one.
func TestEndedContextWithALeader(t *testing.T) {
	t.Parallel()
	n := openNode(t, logmesh.Config{})
	g := joinGroup(t, n, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true})
	waitFor(t, g, logmesh.Online)
	requireOnlyContext(canceled(t), t, g, context.Canceled)
	late, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	requireOnlyContext(late, t, g, context.DeadlineExceeded)
}

// A name that comes with a line end, a space or quotes is refused, instead of a wait for others.
func TestSlipsInNames(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"prod\r", " prod", `"prod"`} {
		_, err := logmesh.Open(testContext(t), logmesh.Config{Network: name, Logger: quiet(t)})
		require.ErrorContains(t, err, fmt.Sprintf("the network %q: it ", name))
		n := openNode(t, logmesh.Config{Data: t.TempDir()})
		_, err = n.Join(testContext(t), logmesh.GroupConfig{Name: name, Key: logmesh.NewKey()})
		require.ErrorContains(t, err, fmt.Sprintf("the group %q: it ", name))
		require.NoError(t, n.Close())
	}
}

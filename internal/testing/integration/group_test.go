package integration_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
)

// member starts a node in memory that takes part in group "main".
func member(t *testing.T, key []byte, found bool, peers ...string) (*logmesh.Node, *logmesh.Group) {
	t.Helper()
	n := openNode(t, logmesh.Config{Peers: peers})
	return n, joinGroup(t, n, logmesh.GroupConfig{Key: key, Found: found})
}

// openNode opens a node that logs into the test's output, and closes it when the test ends.
func openNode(t testing.TB, cfg logmesh.Config) *logmesh.Node {
	t.Helper()
	cfg.Logger = quiet(t)
	n, err := logmesh.Open(testContext(t), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	return n
}

// joinGroup makes a node take part in a group with the key-value machine.
func joinGroup(t testing.TB, n *logmesh.Node, cfg logmesh.GroupConfig) *logmesh.Group {
	t.Helper()
	g, err := n.Join(testContext(t), cfg, kv.Machine)
	require.NoError(t, err)
	return g
}

// waitFor waits until a condition holds, and returns the status in which it did.
func waitFor(t testing.TB, g *logmesh.Group, until logmesh.Condition, message ...any) logmesh.Status {
	t.Helper()
	s, err := g.Wait(testContext(t), until)
	require.NoError(t, err, message...)
	return s
}

// waitStopped waits until a group has stopped by itself, and returns its error.
func waitStopped(t testing.TB, g *logmesh.Group, message string) error {
	t.Helper()
	select {
	case <-g.Done():
	case <-testContext(t).Done():
		require.FailNow(t, message)
	}
	return g.Err()
}

// quiet is a logger that writes into the test's output.
func quiet(t testing.TB) *slog.Logger { return slog.New(slog.NewTextHandler(t.Output(), nil)) }

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), longtest.Patience)
	t.Cleanup(cancel)
	return ctx
}

func TestThreeNodes(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	key := logmesh.NewKey()
	a, ga := member(t, key, true)
	waitFor(t, ga, logmesh.Online)
	write := func(g *logmesh.Group, k, v string) result {
		r, err := put(ctx, g, k, v)
		require.NoError(t, err)
		return r
	}
	write(ga, "one", "1")
	_, gb := member(t, key, false, a.Addrs()...)
	_, gc := member(t, key, false, a.Addrs()...)
	for _, g := range []*logmesh.Group{gb, gc} {
		waitFor(t, g, logmesh.Online)
	}
	var last result
	for i := range 60 {
		last = write([]*logmesh.Group{ga, gb, gc}[i%3], fmt.Sprint("key", i), "v")
	}
	for _, g := range []*logmesh.Group{ga, gb, gc} {
		waitFor(t, g, logmesh.Applied(last.Index))
		got, err := read(ctx, g.View, "key7")
		require.NoError(t, err)
		require.Equal(t, "v", got)
		t.Logf("%+v", g.Status())
	}
}

// A write on a node that is not a member says what the node waits for.
func TestWriteWithoutGroup(t *testing.T) {
	t.Parallel()
	_, g := member(t, logmesh.NewKey(), false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := put(ctx, g, "k", "v")
	require.ErrorIs(t, err, logmesh.ErrNoLeader)
	require.ErrorContains(t, err, "found the group")
}

// The leader's program does not know a procedure. It hands leadership to the voter that calls it.
func TestLeaderRunsTheMachine(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	other := c.followers()[0]
	c.stop(other)
	c.open(other)
	m := machine.New("counter")
	count := collections.NewCell[int](m, "count")
	add := machine.Define(m, "add", func(tx *machine.Tx, n int) (int, error) {
		sum, _ := count.Get(tx)
		count.Set(tx, sum+n)
		return sum + n, nil
	})
	g, err := c.nodes[other].Join(testContext(t), logmesh.GroupConfig{Key: c.key}, m)
	require.NoError(t, err)
	c.group[other] = g
	sum := 0
	require.Eventually(t, func() bool {
		got, err := add.Call(testContext(t), g, 1)
		require.NoError(t, err)
		sum++
		require.Equal(t, sum, got)
		return g.Status().Role == "leader"
	}, longtest.Patience, 20*time.Millisecond)
}

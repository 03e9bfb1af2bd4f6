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
	ctx := testContext(t)
	n, err := logmesh.Open(ctx, logmesh.Config{Peers: peers, Logger: quiet(t)})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	g, err := n.Join(ctx, logmesh.GroupConfig{Key: key, Found: found}, kv.Machine)
	require.NoError(t, err)
	return n, g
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
	_, err := ga.Wait(ctx, logmesh.Online)
	require.NoError(t, err)
	write := func(g *logmesh.Group, k, v string) result {
		r, err := put(ctx, g, k, v)
		require.NoError(t, err)
		return r
	}
	write(ga, "one", "1")
	_, gb := member(t, key, false, a.Addrs()...)
	_, gc := member(t, key, false, a.Addrs()...)
	for _, g := range []*logmesh.Group{gb, gc} {
		_, err := g.Wait(ctx, logmesh.Online)
		require.NoError(t, err)
	}
	var last result
	for i := range 60 {
		last = write([]*logmesh.Group{ga, gb, gc}[i%3], fmt.Sprint("key", i), "v")
	}
	for _, g := range []*logmesh.Group{ga, gb, gc} {
		_, err := g.Wait(ctx, logmesh.Applied(last.Index))
		require.NoError(t, err)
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

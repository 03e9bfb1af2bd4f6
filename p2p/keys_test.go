package p2p

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
)

// The key of a group changes while its nodes run: each gets the new one, and then the old one goes. All see each other's
// services at each step. A node with the old key alone is refused at the end.
func TestKeyChanges(t *testing.T) {
	t.Parallel()
	a := start(t, 1, nil)
	b := start(t, 2, nil, a)
	c := start(t, 3, nil, a, b)
	nodes := []*member{a, b, c}
	prices := mesh.Stream[int]{Name: "prices"}
	for _, m := range nodes {
		p, err := prices.Produce(m.group.Mesh())
		require.NoError(t, err)
		t.Cleanup(func() { _ = p.Close() })
	}
	together := func(what string) {
		t.Helper()
		for _, m := range nodes {
			require.Eventually(t, func() bool {
				producers, _ := m.group.Mesh().Lookup("stream/prices")
				return len(m.group.Bonds()) == len(nodes)-1 && len(producers) == len(nodes)
			}, patience, tick, "%s: node %s", what, m.id())
		}
	}
	together("before")
	for i, m := range nodes {
		require.NoError(t, m.group.SetKeys(groupKey(1), groupKey(2)))
		together("the new key on node " + m.id().Short())
		require.Equal(t, []codec.Hash{KeyID(groupKey(1)), KeyID(groupKey(2))}, m.group.Keys())
		if i > 0 {
			answer, err := m.group.Call(t.Context(), a.id(), &codec.Keys{})
			require.NoError(t, err)
			require.Equal(t, a.group.Keys(), answer.Keys)
		}
	}
	for _, m := range slices.Backward(nodes) {
		require.NoError(t, m.group.SetKeys(groupKey(2)))
		together("without the old key on node " + m.id().Short())
	}
	late := start(t, 4, nil, a)
	late.until(t, "a refusal", func() bool { return len(late.refusals[a.id()]) > 0 })
	require.ErrorIs(t, see(late.recorder, func() error { return late.refusals[a.id()][0] }), ErrWrongKey)
	require.Error(t, a.group.SetKeys())
	require.Error(t, a.group.SetKeys([]byte("short")))
	together("after bad keys")
}

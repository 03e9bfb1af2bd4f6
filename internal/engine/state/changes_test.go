package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Changes that are forgotten are unknown, and never missing.
func TestKeysAfter(t *testing.T) {
	r := recent{after: 5, from: 10}
	add := func(index codec.Index, weight int, keys ...string) {
		r.add(change{version: uint64(index) - 5, index: index, keys: keys, weight: weight})
	}
	add(11, 1, "b", "x")
	add(13, keptChanges/2, "a", "b")
	check := func(after codec.Index, want ...string) {
		t.Helper()
		keys, known := r.keysAfter(after, span{"a", "c"}, 10)
		require.Equal(t, want != nil, known)
		require.Equal(t, want, keys)
	}
	check(9)
	check(10, "a", "b")
	check(12, "a", "b")
	add(14, keptChanges/2, "b") // the first is forgotten
	check(10)
	check(11, "a", "b")
	check(13, "b")
	r.add(change{version: 10, index: 15, clears: []span{{"b", "d"}}, weight: 1})
	check(14)
}

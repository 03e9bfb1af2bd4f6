package disk

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// The sorter agrees with a sort by comparisons, however rare the keys without the usual prefix are, and however many
// keys are equal, differ only in zeros at their end, or differ only far behind.
func TestSorter(t *testing.T) {
	var s sorter
	for seed := range uint64(400) {
		dice := rand.New(rand.NewPCG(seed, 1))
		letters := []byte{0, 0xff, 1, 'a', 0x80}[:1+dice.IntN(5)]
		word := func(most int) (w []byte) {
			for range dice.IntN(most + 1) {
				w = append(w, letters[dice.IntN(len(letters))])
			}
			return w
		}
		usual, oddEvery, tail := word(20), 1<<dice.IntN(10), 1<<dice.IntN(5)
		middles := [][]byte{word(10), word(10), word(100)}[:1+dice.IntN(3)]
		writes := make([]state.Write, dice.IntN(2000))
		for i := range writes {
			key := slices.Concat(usual, middles[dice.IntN(len(middles))])
			if dice.IntN(oddEvery) == 0 {
				key = key[:dice.IntN(len(key)+1)]
			}
			writes[i].Key = append(key, word(tail)...)
		}
		got := s.places(writes)
		want := slices.Clone(got)
		sortByBytes(writes, want)
		s.sort(writes, got)
		require.True(t, slices.EqualFunc(want, got, func(a, b place) bool { return a.at == b.at && a.replaced == b.replaced }), "seed %d", seed)
	}
}

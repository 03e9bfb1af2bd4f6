package disk

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
)

func numbered(i int) string { return fmt.Sprintf("t%04d", i) }

func commitRange(t *testing.T, s *Store, op state.Op, from, to int) {
	var writes []state.Write
	for i := from; i < to; i++ {
		writes = append(writes, state.Write{Op: op, Key: []byte(numbered(i)), Value: []byte{0}})
	}
	require.NoError(t, s.Commit(writes))
}

// After two scans, further ones leave out the deleted rows, also around a row that is set among them.
func TestVacancies(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		s := openRows(t, vfs.NewMem())
		commitRange(t, s, state.OpSet, 0, 1000)
		commitRange(t, s, state.OpDelete, 0, 500)
		commitRange(t, s, state.OpDelete, 501, 1000)
		for range 2 {
			rows, err := s.Snapshot()
			require.NoError(t, err)
			rows.Scan("t", "u", reverse, func(string, []byte) bool { return false })
			require.NoError(t, rows.Close())
		}
		commitRange(t, s, state.OpSet, 100, 101)
		want := []span{{numbered(100), numbered(100) + "\x00"}, {numbered(500), "u"}}
		if reverse {
			want = []span{{"t", numbered(500) + "\x00"}}
		}
		require.Equal(t, want, s.vacancies.occupied(nil, "t", "u", s.cache.epoch.Load()))
	}
}

// Old and new snapshots have the rows of a model, also those whose epoch is lower than their commits.
func TestScansBesideVacancies(t *testing.T) {
	type snapshot struct {
		state.Snapshot
		keys []string
	}
	skipped := 0
	for seed := range uint64(10) {
		r, s := rand.New(rand.NewPCG(seed, 0)), openRows(t, vfs.NewMem())
		model := map[string]bool{}
		var open []snapshot
		for range 150 {
			from, op := r.IntN(500), []state.Op{state.OpSet, state.OpDelete}[r.IntN(2)]
			to := from + []int{1, 1, 1, 300}[r.IntN(4)]
			if op == state.OpDelete {
				from, to = max(from-150, 0), from+150
			}
			commitRange(t, s, op, from, to)
			for i := from; i < to; i++ {
				if model[numbered(i)] = true; op == state.OpDelete {
					delete(model, numbered(i))
				}
			}
			rows, err := s.Snapshot()
			require.NoError(t, err)
			rows.(*diskRows).epoch -= r.Uint64N(2) //nolint:forcetypeassert // see Snapshot
			if open = append(open, snapshot{rows, slices.Sorted(maps.Keys(model))}); len(open) > 4 {
				require.NoError(t, open[0].Close())
				open = open[1:]
			}
			for range 6 {
				rows, from, reverse := open[r.IntN(len(open))], r.IntN(4)*100, r.IntN(2) == 0
				lower, upper := numbered(from), numbered(from+100+r.IntN(500))
				want := slices.DeleteFunc(slices.Clone(rows.keys), func(key string) bool { return key < lower || key >= upper })
				if reverse {
					slices.Reverse(want)
				}
				var got []string
				rows.Scan(lower, upper, reverse, func(key string, _ []byte) bool { got = append(got, key); return true })
				require.True(t, slices.Equal(want, got), "seed %d: %v, not %v", seed, got, want)
				if len(s.vacancies.occupied(nil, lower, upper, s.cache.epoch.Load())) > 1 {
					skipped++
				}
			}
		}
		for _, rows := range open {
			require.NoError(t, rows.Close())
		}
	}
	require.Greater(t, skipped, 500)
}

package disk

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/logmesh/logmesh/internal/engine/state"
)

func openRows(t require.TestingT, fs vfs.FS) *Store {
	h, err := openHome(fs, "rows", 100, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	s, err := h.openStore("1", false)
	require.NoError(t, err)
	return s
}

// Commits that become tables, and those that do not, change the rows as they change those of a map.
func TestIngest(t *testing.T) {
	heads := []string{"", "a", "table\x00", "table\x00\x00\x00\x00\x00\x00\x00\x00\x00"}
	rapid.Check(t, func(t *rapid.T) {
		dice := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1))
		table, batch, want := openRows(t, vfs.NewMem()), openRows(t, vfs.NewMem()), state.NewMemory()
		require.NoError(t, want.Commit([]state.Write{{Op: state.OpSet, Key: []byte(state.VersionKey), Value: state.AppendVersion(nil, 1)}}))
		anyKey := func() []byte {
			key := []byte(heads[dice.IntN(len(heads))])
			for range 1 + dice.IntN(12) {
				key = append(key, byte(dice.IntN(3)))
			}
			return key
		}
		clearEvery := rapid.SampledFrom([]int{5, 500, 1 << 30}).Draw(t, "writes between clears")
		for range rapid.IntRange(1, 3).Draw(t, "commits") {
			var writes []state.Write
			for i := range rapid.SampledFrom([]int{1, 10, 200, 3000}).Draw(t, "writes") {
				key := anyKey()
				w := state.Write{Op: state.OpSet, Key: key, Value: fmt.Append(nil, i)}
				if dice.IntN(4) == 0 {
					w = state.Write{Op: state.OpDelete, Key: key}
				}
				if to := anyKey(); dice.IntN(clearEvery) == 0 && string(key) <= string(to) {
					w = state.Write{Op: state.OpClear, Key: key, Value: to}
				}
				writes = append(writes, w)
			}
			require.NoError(t, table.ingest(writes))
			require.NoError(t, batch.Commit(writes))
			require.NoError(t, want.Commit(writes))
		}
		require.Equal(t, content(t, want), content(t, table))
		require.Equal(t, content(t, want), content(t, batch))
		require.NoError(t, table.Close())
		require.NoError(t, batch.Close())
	})
}

func content(t require.TestingT, s state.Store) (rows []string) {
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	snapshot.Scan("\x00", "\xff", false, func(key string, value []byte) bool {
		rows = append(rows, fmt.Sprintf("%q %s", key, value))
		return true
	})
	require.NoError(t, snapshot.Close())
	return rows
}

// CrashAtEachWrite returns a file system in memory, and a list of what a crash before each of its writes would leave.
// The list may be read when the writes have ended.
func CrashAtEachWrite(rng *rand.Rand) (watched vfs.FS, clones *[]*vfs.MemFS) {
	mem, clones := vfs.NewCrashableMem(), new([]*vfs.MemFS)
	var mu sync.Mutex
	return errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			*clones = append(*clones, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(3) * 50, RNG: rng}))
		}
		return nil
	})), clones
}

// After a crash at any moment, the rows are those after one of the commits.
func TestCrashOfIngest(t *testing.T) {
	watched, clones := CrashAtEachWrite(rand.New(rand.NewPCG(1, 1)))
	s := openRows(t, watched)
	after := [][]string{content(t, s)}
	for i, commit := range []func([]state.Write) error{s.Commit, s.ingest, s.ingest, s.Commit, s.ingest} {
		require.NoError(t, commit([]state.Write{
			{Op: state.OpSet, Key: []byte("a"), Value: []byte{byte(i)}},
			{Op: state.OpSet, Key: fmt.Append(nil, "new", i), Value: []byte{1}},
			{Op: state.OpDelete, Key: fmt.Append(nil, "new", i-1)},
			{Op: state.OpClear, Key: []byte("old"), Value: []byte("p")},
			{Op: state.OpSet, Key: fmt.Append(nil, "old", i), Value: []byte{1}},
		}))
		after = append(after, content(t, s))
	}
	require.NoError(t, s.Close())
	require.Greater(t, len(*clones), 20)
	reached := map[int]bool{}
	for _, fs := range *clones {
		s := openRows(t, fs)
		at := slices.IndexFunc(after, func(rows []string) bool { return slices.Equal(rows, content(t, s)) })
		require.GreaterOrEqual(t, at, 0, "rows of several commits: %v", content(t, s))
		reached[at] = true
		require.NoError(t, s.Close())
	}
	require.Greater(t, len(reached), 2)
}

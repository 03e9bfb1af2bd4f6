package disk_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// kept returns a checkpoint of what a state has now.
func kept(t *testing.T, s *state.State) *state.Checkpoint {
	t.Helper()
	rows, err := s.Keep()
	require.NoError(t, err)
	c, err := state.NewCheckpoint(rows, &state.Origin{
		At: s.At(), Entries: make([]codec.Entry, s.At().Index),
	}, nil)
	require.NoError(t, err)
	return c
}

func pages(t *testing.T, c *state.Checkpoint) (list [][]byte) {
	t.Helper()
	leaves, err := c.Leaves(0, c.Pages)
	require.NoError(t, err)
	for n := range c.Pages {
		page, err := c.Encoded(n, new([]byte))
		require.NoError(t, err)
		require.Equal(t, leaves[n], codec.Leaf(page))
		list = append(list, page)
	}
	left, err := c.Range(0, c.Pages/2)
	require.NoError(t, err)
	right, err := c.Range(c.Pages/2+1, c.Pages)
	require.NoError(t, err)
	root, err := codec.ProvedRoot(c.Pages, c.Pages/2, left, leaves[c.Pages/2:c.Pages/2+1], right)
	require.NoError(t, err)
	require.Equal(t, c.Root, root)
	return list
}

// Members with the same entries have the same checkpoints, whatever their stores. Another member
// receives one, with crashes in between, and goes on with the entries behind it.
func TestCheckpoint(t *testing.T) {
	log := entries(12_000, 3)
	const at = 11_000
	memory, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	stored, err := disk.Open(vfs.NewMem(), "state", 100, quiet, has)
	require.NoError(t, err)
	require.NoError(t, memory.Apply(time.Now(), log[:at], nil))
	for i := 0; i < at; i += 100 {
		require.NoError(t, stored.Apply(time.Now(), log[i:i+100], nil))
	}
	one, two := kept(t, memory), kept(t, stored)
	require.Equal(t, one.Checkpoint, two.Checkpoint)
	require.NoError(t, stored.Apply(time.Now(), log[at:], nil)) // the copy does not change
	list := pages(t, two)
	require.Equal(t, pages(t, one), list)
	require.NoError(t, two.Close())
	rows, position, err := stored.Kept()
	require.NoError(t, err)
	require.EqualValues(t, at, position.Index)
	require.NoError(t, rows.Close())
	want := rowsOf(t, stored)
	require.NoError(t, stored.Close())

	fs, rng := vfs.NewCrashableMem(), rand.New(rand.NewPCG(2, 0))
	s, err := disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.NoError(t, s.Apply(time.Now(), log[:500], nil))
	again := 0
	for crashes := 0; ; crashes++ {
		in, err := s.Receive(one.Checkpoint)
		require.NoError(t, err)
		done := in.Pages()
		for done < one.Pages && (crashes > 5 || rng.IntN(40) > 0) {
			n := min(one.Pages-done, 1+rng.Uint64N(3))
			require.NoError(t, in.Add(list[done:done+n]))
			done += n
			again++
		}
		if done == one.Pages {
			fresh, err := in.Finish()
			require.NoError(t, err)
			old, err := s.Replace(time.Now(), fresh)
			require.NoError(t, err)
			require.NoError(t, old.Detach())
			break
		}
		left := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		require.NoError(t, in.Close())
		require.NoError(t, s.Close())
		fs = left
		s, err = disk.Open(fs, "state", 100, quiet, has)
		require.NoError(t, err)
	}
	for range 2 {
		require.EqualValues(t, at, s.At().Index)
		require.Len(t, s.Origin().Entries, at)
		fs = fs.CrashClone(vfs.CrashCloneCfg{})
		require.NoError(t, s.Close())
		s, err = disk.Open(fs, "state", 100, quiet, disk.Log{Has: func(codec.Index, codec.Term) bool { return false }})
		require.NoError(t, err, "the log does not fit yet")
	}
	require.NoError(t, s.MarkAligned())
	require.NoError(t, s.Apply(time.Now(), log[at:], nil))
	require.Equal(t, want, rowsOf(t, s))
	require.NoError(t, s.Close())
	names, err := fs.List("state")
	require.NoError(t, err)
	require.Contains(t, names, "2")
	require.NotContains(t, fmt.Sprint(names), "from", "no leftovers")
	require.NotContains(t, names, "1")
}

// The node crashes at each step while it makes checkpoints and discards the older ones. It then has the rows of some
// index. A copy that it finds has the root from before the crash, or is refused. It can make the next checkpoint.
func TestCrashOfCheckpoint(t *testing.T) {
	watched, clones := disk.CrashAtEachWrite(rand.New(rand.NewPCG(3, 0)))
	const step = 20
	log, roots := entries(3*step, 4), map[codec.Index]codec.Checkpoint{}
	s, err := disk.Open(watched, "state", 100, quiet, has)
	require.NoError(t, err)
	var last *state.Checkpoint
	for at := 0; at < len(log); at += step {
		require.NoError(t, s.Apply(time.Now(), log[at:at+step], nil))
		next := kept(t, s)
		roots[next.Index] = next.Checkpoint
		if last != nil {
			require.NoError(t, last.Discard())
		}
		last = next
	}
	require.NoError(t, last.Close())
	require.NoError(t, s.Close())

	resumed := map[codec.Index]bool{}
	for _, fs := range *clones {
		s, err := disk.Open(fs, "state", 100, quiet, has)
		require.NoError(t, err)
		if rows, at, err := s.Kept(); err == nil && rows != nil {
			require.LessOrEqual(t, at.Index, s.At().Index)
			c, err := state.NewCheckpoint(rows, &state.Origin{At: at, Entries: make([]codec.Entry, at.Index)}, nil)
			require.NoError(t, err)
			require.Equal(t, roots[at.Index], c.Checkpoint)
			require.NoError(t, c.Close())
			resumed[at.Index] = true
		}
		require.NoError(t, s.Apply(time.Now(), log[s.At().Index:], nil))
		c := kept(t, s)
		require.Equal(t, last.Checkpoint, c.Checkpoint)
		require.NoError(t, c.Close())
		require.NoError(t, s.Close())
	}
	require.Len(t, resumed, len(roots))
}

package ledger

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// grow appends small entries up to last, commits and seals them, and moves the horizon.
func grow(t *testing.T, l *Ledger, last codec.Index) {
	t.Helper()
	var more []codec.Entry
	for i := l.LastIndex() + 1; i <= last; i++ {
		more = append(more, entry(i, 1, 20))
	}
	require.NoError(t, l.Save(more, &codec.HardState{Term: 1, Commit: last}, false))
	_, err := l.Seal(last)
	require.NoError(t, err)
	require.NoError(t, l.SetRaftApplied(last, foldAll(entries(1, 1, 1))))
	require.NoError(t, l.MoveHorizon(0))
}

// same checks that a log that begins later is otherwise like the whole one.
func same(t *testing.T, whole, l *Ledger) {
	t.Helper()
	require.Equal(t, whole.Head(), l.Head())
	require.Equal(t, whole.LastIndex(), l.LastIndex())
	require.Equal(t, whole.HeadConfig(), l.HeadConfig())
	base, err := l.Base(l.Head().Blocks - l.Held()[0].Len())
	require.NoError(t, err)
	require.Equal(t, l.Begin(), base.Last)
	size := uint64(0)
	for n := base.Rounded(); n <= l.Head().Blocks; n++ {
		want, err := whole.RootAt(n)
		require.NoError(t, err)
		got, err := l.RootAt(n)
		require.NoError(t, err)
		require.Equal(t, want, got)
		one, err := whole.Range(n, l.Head().Blocks)
		require.NoError(t, err)
		two, err := l.Range(n, l.Head().Blocks)
		require.NoError(t, err)
		require.Equal(t, one, two)
	}
	for n := range l.Head().Blocks {
		block, err := l.Block(n)
		if n < base.Blocks {
			require.ErrorIs(t, err, codec.ErrUnavailable)
			continue
		}
		require.NoError(t, err)
		size += uint64(len(block))
		want, err := whole.Block(n)
		require.NoError(t, err)
		require.Equal(t, want, block)
	}
	require.Equal(t, size, l.Size())
	if base.Blocks >= codec.ProofGroup {
		_, err = l.RootAt(base.Rounded() - 1)
		require.ErrorIs(t, err, codec.ErrUnavailable, "not damaged")
	}
	if base.Blocks > 0 {
		_, err = l.Read(base.Last.Index, base.Last.Index, 1)
		require.ErrorIs(t, err, codec.ErrUnavailable)
	}
	from := max(base.Last.Index+1, 1)
	want, err := whole.Read(from, l.LastIndex(), 1<<30)
	require.NoError(t, err)
	got, err := l.Read(from, l.LastIndex(), 1<<30)
	require.NoError(t, err)
	require.True(t, sameEntries(want, got))
	require.NoError(t, l.Damaged())
}

// A log that lost its first blocks, and one that begins with a base, go on like the whole one: after
// more entries, a restart, a repair, and a recovery.
func TestBase(t *testing.T) {
	const seeds = 5
	for seed := range uint64(seeds) {
		rng := rand.New(rand.NewPCG(seed, 0))
		disk, newDisk := vfs.NewMem(), vfs.NewMem()
		whole, pruned := founded(t, vfs.NewMem(), 1), founded(t, disk, 1)
		last := codec.Index(1)
		for range 4 {
			last += 1 + codec.Index(rng.Uint64N(128*60))
			grow(t, whole, last)
			grow(t, pruned, last)
			keep, had := rng.Uint64N(whole.Size()+1), pruned.Size()
			_, err := pruned.Prune(keep, codec.Index(rng.Uint64N(uint64(last))))
			require.NoError(t, err)
			require.GreaterOrEqual(t, pruned.Size(), min(keep, had))
			same(t, whole, pruned)
		}
		pruned = reopen(t, pruned)
		same(t, whole, pruned)

		blocks := pruned.Head().Blocks - rng.Uint64N(pruned.Held()[0].Len())
		base, err := pruned.Base(blocks)
		require.NoError(t, err)
		tail, err := pruned.Read(base.Last.Index+1, last, 1<<30)
		if base.Last.Index < last {
			require.NoError(t, err)
		}
		tail = tail[:min(len(tail), int(rng.Uint64N(codec.BlockEntries)))]
		other := open(t, newDisk)
		require.NoError(t, other.Rebase(base, tail))
		_, err = other.Seal(other.LastIndex())
		require.NoError(t, err)
		require.NoError(t, other.Rebase(base, tail), "it has that already")
		other = reopen(t, other)
		for _, l := range []*Ledger{whole, pruned, other} {
			grow(t, l, last+1000)
		}
		same(t, whole, pruned)
		same(t, whole, other)
		for fs, l := range map[vfs.FS]*Ledger{disk: pruned, newDisk: other} {
			require.NoError(t, l.Close())
			require.Empty(t, verified(t, fs))
			number := l.Head().Blocks - 1
			raw(t, fs, func(db *pebble.DB) {
				require.NoError(t, flipped(numbered(prefixBlock, number), 200)(db))
				require.NoError(t, removed(nodeKey(1, number/2))(db))
			})
			_, err := Repair(testOptions(fs))
			require.NoError(t, err)
			l = open(t, fs)
			block, err := whole.Block(number)
			require.NoError(t, err)
			require.NoError(t, l.Fill(number, [][]byte{block}))
			same(t, whole, l)
			require.NoError(t, l.Close())
			require.Empty(t, verified(t, fs))
		}
		require.NoError(t, whole.Close())
	}
}

// Blocks are damaged that nobody has any more. The log then begins behind them, if the state does not need
// them.
func TestSkip(t *testing.T) {
	for _, last := range []codec.Index{128 * 10, 128 * 32, 128*100 + 5} {
		for _, number := range []uint64{0, 3, 6} {
			fs := vfs.NewMem()
			whole, l := founded(t, vfs.NewMem(), 1), founded(t, fs, 1)
			for _, l := range []*Ledger{whole, l} {
				grow(t, l, last)
			}
			_, err := l.Prune(l.Size()/2, last)
			require.NoError(t, err)
			number := l.Held()[0].From + number%l.Held()[0].Len()/2
			require.NoError(t, l.Close())
			raw(t, fs, func(db *pebble.DB) { require.NoError(t, flipped(numbered(prefixBlock, number), 200)(db)) })
			_, err = Repair(testOptions(fs))
			require.NoError(t, err)
			l = open(t, fs)
			require.NotEmpty(t, l.Holes())
			done, err := l.Skip(1)
			require.NoError(t, err)
			require.False(t, done, "the state needs it")
			done, err = l.Skip(last)
			require.NoError(t, err)
			require.True(t, done)
			for _, l := range []*Ledger{whole, l} {
				grow(t, l, last+300)
			}
			same(t, whole, l)
			require.NoError(t, l.Close())
			require.Empty(t, verified(t, fs))
		}
	}
}

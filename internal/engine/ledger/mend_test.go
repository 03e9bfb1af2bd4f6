package ledger

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

const mendLast = 128*10 + 5 // the last entry of the log that rotten makes

// rotten returns an open ledger in which some blocks have changed, and their right encodings by number.
func rotten(t *testing.T, fs vfs.FS, numbers ...uint64) (*Ledger, map[uint64][]byte) {
	t.Helper()
	l, right := founded(t, fs, 1), map[uint64][]byte{}
	grow(t, l, mendLast)
	for _, n := range numbers {
		var err error
		right[n], err = l.Block(n)
		require.NoError(t, err)
	}
	require.NoError(t, l.Close())
	for _, n := range numbers {
		raw(t, fs, func(db *pebble.DB) { require.NoError(t, flipped(numbered(prefixBlock, n), 200)(db)) })
	}
	return open(t, fs), right
}

func noPause(int) error { return nil }

// S3: an open ledger gets its damaged blocks back, and is written meanwhile.
func TestMend(t *testing.T) {
	fs := vfs.NewMem()
	l, right := rotten(t, fs, 2, 3, 6)
	require.NoError(t, l.CheckBlock(1, noPause))
	require.NoError(t, l.CheckBlock(99, noPause))
	require.ErrorContains(t, l.CheckBlock(2, noPause), "block 2, at index 257")
	require.Error(t, l.Damaged())
	l = reopen(t, l) // the finding alone keeps nobody from opening it
	_, err := l.Block(2)
	require.Error(t, err)

	m, err := l.BeginMend()
	require.NoError(t, err)
	for _, hole := range []codec.BlockRange{{From: 2, To: 4}, {From: 6, To: 7}} {
		require.NoError(t, m.Copy())
		require.Equal(t, []codec.BlockRange{hole}, m.Holes())
		grow(t, l, l.LastIndex()+200)
		pruned, err := l.Prune(0, mendLast)
		require.NoError(t, err)
		require.Zero(t, pruned)
		for n := hole.From; n < hole.To; n++ {
			require.NoError(t, m.Fill(n, [][]byte{right[n]}))
		}
		require.Empty(t, m.Holes())
	}
	was := pictureOf(l)
	require.NoError(t, m.Finish())
	m.Close()
	require.False(t, l.store.exists(staleDir))
	require.NoError(t, l.Damaged())
	require.Equal(t, was, pictureOf(l))
	grow(t, l, l.LastIndex()+200)
	was = pictureOf(l)
	l = reopen(t, l)
	require.Equal(t, was, pictureOf(l))
	require.NoError(t, l.Close())
	require.Empty(t, verified(t, fs))
}

// The log begins behind blocks that nobody has, also behind its newest one, but only if the state has them.
func TestMendSkips(t *testing.T) {
	for _, n := range []uint64{0, 3, 9} {
		fs := vfs.NewMem()
		l, _ := rotten(t, fs, 5)
		require.NoError(t, flipped(numbered(prefixBlock, n), 200)(l.store.db))
		m, err := l.BeginMend()
		require.NoError(t, err)
		for require.NoError(t, m.Copy()); len(m.Holes()) > 0; require.NoError(t, m.Copy()) {
			end := codec.Index(m.Holes()[0].To * codec.BlockEntries)
			for _, floor := range []codec.Index{end - 1, end} {
				done, err := m.Skip(floor)
				require.NoError(t, err)
				require.Equal(t, floor == end, done)
			}
		}
		head := l.Head()
		require.NoError(t, m.Finish())
		require.Equal(t, head, l.Head())
		require.EqualValues(t, (max(n, 5)+1)*codec.BlockEntries, l.Begin().Index)
		grow(t, l, mendLast+300)
		require.NoError(t, l.Close())
		require.Empty(t, verified(t, fs))
	}
}

// A Mend that gets a wrong block, lacks one, has no room or is given up leaves the ledger as it was.
func TestMendChangesNothingUnlessWhole(t *testing.T) {
	fs := vfs.NewMem()
	l, right := rotten(t, fs, 2)
	was := pictureOf(l)
	wrong, err := decode(2, right[2])
	require.NoError(t, err)
	wrong[0].Data = []byte("another")
	for _, end := range []func(*Mend){
		func(m *Mend) { require.Error(t, m.Finish()) },
		func(m *Mend) {
			require.NoError(t, m.Fill(2, encode(t, [][]codec.Entry{wrong})))
			require.ErrorContains(t, m.Finish(), "the head says")
		},
		(*Mend).Close,
		func(*Mend) { l = reopen(t, l) },
	} {
		m, err := l.BeginMend()
		require.NoError(t, err)
		require.NoError(t, m.Copy())
		end(m)
		require.Error(t, m.Copy())
		require.Equal(t, was, pictureOf(l))
		require.False(t, l.store.exists(freshDir))
	}
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: DefaultReserve})
	_, err = l.BeginMend()
	require.ErrorContains(t, err, "needs 1 MiB more free space")
	require.NoError(t, l.Close())
}

// P3: a crash at any write of a Mend leaves the old database or the new one.
func TestCrashInMend(t *testing.T) {
	mem, watch := vfs.NewCrashableMem(), make(chan struct{}, 1)
	var clones []*vfs.MemFS
	l, right := rotten(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !strings.HasSuffix(op.Path, ".sst") {
			select {
			case <-watch:
				clones = append(clones, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(uint64(len(clones)), 0))}))
				watch <- struct{}{}
			default:
			}
		}
		return nil
	})), 2)
	head := l.Head()
	m, err := l.BeginMend()
	require.NoError(t, err)
	watch <- struct{}{}
	require.NoError(t, m.Copy())
	require.NoError(t, m.Fill(2, [][]byte{right[2]}))
	require.NoError(t, m.Finish())
	<-watch
	require.NoError(t, l.Close())
	whole := map[bool]int{}
	for _, clone := range clones {
		l := open(t, clone)
		require.Equal(t, head, l.Head())
		require.EqualValues(t, mendLast, l.LastIndex())
		whole[l.CheckBlock(2, noPause) == nil]++
		require.NoError(t, l.Close())
	}
	require.Len(t, whole, 2)
}

// Raft-applied is stored beside the oldest blocks of a table, and is lost with them. Repair derives it. The log can
// begin behind its newest block.
func TestRepairBesideTheBlocks(t *testing.T) {
	fs := vfs.NewMem()
	l, _ := rotten(t, fs, 3)
	require.NoError(t, l.Close())
	raw(t, fs, func(db *pebble.DB) {
		require.NoError(t, both(flipped(single(prefixApplied), 2), flipped(numbered(prefixBlock, uint64(9)), 200))(db))
	})
	_, err := Repair(testOptions(fs))
	require.NoError(t, err)
	l = open(t, fs)
	done, err := l.Skip(mendLast)
	require.NoError(t, err)
	require.True(t, done)
	applied, config := l.RaftApplied()
	require.EqualValues(t, 10*codec.BlockEntries, applied)
	require.Equal(t, foldAll(entries(1, 1, 1)), config)
	require.NoError(t, l.Close())
	require.Empty(t, verified(t, fs))
}

// Blocks that a write is deleting are not damaged.
func TestCheckBlockDuringRebase(t *testing.T) {
	whole := founded(t, vfs.NewMem(), 1)
	grow(t, whole, mendLast)
	base, err := whole.Base(8)
	require.NoError(t, err)

	var hold atomic.Bool
	syncing, release := make(chan struct{}), make(chan struct{})
	l := founded(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") && hold.Swap(false) {
			close(syncing)
			<-release
		}
		return nil
	})), 1)
	grow(t, l, 300)
	hold.Store(true)
	var all sync.WaitGroup
	all.Go(func() { assert.NoError(t, l.Rebase(base, nil)) })
	<-syncing
	require.Eventually(t, func() bool { _, err := l.store.block(0); return err != nil }, longtest.Patience, time.Millisecond)
	time.AfterFunc(50*time.Millisecond, func() { close(release) })
	assert.NoError(t, l.CheckBlock(0, noPause))
	all.Wait()
	require.NoError(t, l.Damaged())
}

// A Mend may end while a damaged file of the old database is being read. The new database may have a file of that number.
func TestCheckTableDuringMend(t *testing.T) {
	fs := vfs.NewMem()
	l := founded(t, fs, 1)
	grow(t, l, mendLast)
	mend := func() {
		m, err := l.BeginMend()
		require.NoError(t, err)
		require.NoError(t, m.Finish())
		m.Close()
	}
	mend()
	tables, err := l.Tables()
	require.NoError(t, err)
	f, err := fs.OpenReadWrite(fmt.Sprintf("%s/%06d.sst", l.store.dir, tables[0]), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	once := sync.OnceFunc(func() {
		mend()
		_, err = f.WriteAt([]byte("rot"), 5000)
		require.NoError(t, errors.Join(err, f.Close()))
	})
	require.NoError(t, l.CheckTable(tables[0], func(int) error { once(); return nil }))
	require.NoError(t, l.Damaged())
}

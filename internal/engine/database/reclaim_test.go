package database

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// smallDisk is a file system in memory whose files may have size bytes.
type smallDisk struct {
	*vfs.MemFS
	size  atomic.Int64
	least atomic.Int64 // free space before a file was removed
}

func (d *smallDisk) used() (n int64) {
	names, _ := d.List("db")
	for _, name := range names {
		if info, err := d.Stat("db/" + name); err == nil {
			n += info.Size()
		}
	}
	return n
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(max(d.size.Load()-d.used(), 0))}, nil
}

func (d *smallDisk) Remove(name string) error {
	d.least.Store(min(d.least.Load(), d.size.Load()-d.used()))
	return d.MemFS.Remove(name)
}

// testDB is a database with its Reclaimer, and a model of its rows.
type testDB struct {
	*Reclaimer
	t     *testing.T
	db    *pebble.DB
	disk  *smallDisk
	sizes map[string]int
}

const valueBytes = 100 << 10

// newTestDB has 400 large rows among many small ones, which hide them from Pebble's own estimates.
func newTestDB(t *testing.T) *testDB {
	x := &testDB{t: t, disk: &smallDisk{MemFS: vfs.NewMem()}, sizes: map[string]int{}}
	x.disk.size.Store(1 << 30)
	x.open()
	t.Cleanup(x.close)
	for i := range 400 {
		x.set(key(i), valueBytes)
		for k := range 20 {
			x.set(fmt.Sprint(key(i), "/", k), 1)
		}
	}
	require.NoError(t, x.db.Compact(t.Context(), []byte("a"), []byte("z"), false))
	x.run(false)
	return x
}

func key(i int) string { return fmt.Sprintf("k%04d", i) }

func (x *testDB) open() {
	disk := NewFS(x.disk, slog.New(slog.DiscardHandler))
	opts := &pebble.Options{FS: disk, DisableWAL: true, FormatMajorVersion: Format, MemTableSize: 16 << 20, EventListener: &pebble.EventListener{}, Logger: mute{}}
	x.Reclaimer = NewReclaimer(disk, "db", opts)
	var err error
	x.db, err = pebble.Open("db", opts)
	require.NoError(x.t, err)
	x.Start(x.db)
	disk.Waits.Store(true)
}

type mute struct{ pebble.Logger }

func (mute) Infof(string, ...any) {}

func (x *testDB) close() {
	x.Reclaimer.disk.Waits.Store(false)
	x.Stop()
	require.NoError(x.t, x.db.Flush())
	require.NoError(x.t, x.db.Close())
}

func (x *testDB) set(key string, size int) {
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(len(x.sizes))}).Read(value)
	require.NoError(x.t, x.db.Set([]byte(key), value, pebble.NoSync))
	x.sizes[key] = size
	x.Record([]byte(key), []byte(key), false)
}

func (x *testDB) delete(key string) {
	require.NoError(x.t, x.db.Delete([]byte(key), pebble.NoSync))
	delete(x.sizes, key)
	x.Record([]byte(key), []byte(key), true)
}

// run calls Reclaim for a minute, and returns its results.
func (x *testDB) run(full bool) (rewrote, pinned bool) {
	for range 60 {
		r, p := x.Reclaim(full)
		rewrote, pinned = rewrote || r, pinned || p
		time.Sleep(time.Second) // in a bubble
	}
	return rewrote, pinned
}

// requireRows compares rows with sizes, and returns their sum.
func requireRows(t *testing.T, sizes map[string]int, from pebble.Reader) (sum int64) {
	t.Helper()
	rows, err := from.NewIter(nil)
	require.NoError(t, err)
	found := map[string]int{}
	for rows.First(); rows.Valid(); rows.Next() {
		found[string(rows.Key())] = len(rows.Value())
		sum += int64(len(rows.Value()))
	}
	require.NoError(t, rows.Close())
	require.Equal(t, sizes, found)
	return sum
}

func (x *testDB) requireReclaimed() {
	x.t.Helper()
	live := requireRows(x.t, x.sizes, x.db)
	require.Less(x.t, x.disk.used(), live+live/10+1<<20)
}

func (x *testDB) deleteThird() {
	for i := 0; i < 400; i += 3 {
		x.delete(key(i))
	}
}

// The space of rows comes back without further writes, however they have ended.
func TestSpaceComesBack(t *testing.T) {
	for name, do := range map[string]func(*testDB){
		"deleted": (*testDB).deleteThird,
		"overwritten": func(x *testDB) {
			for i := range 400 {
				x.set(key(i), 1)
			}
		},
		"cleared": func(x *testDB) {
			require.NoError(x.t, x.db.DeleteRange([]byte(key(10)), []byte(key(300)), pebble.NoSync))
			x.Record([]byte(key(10)), []byte(key(300)), true)
			for k := range x.sizes {
				if key(10) <= k && k < key(300) {
					delete(x.sizes, k)
				}
			}
		},
		"deleted before a restart": func(x *testDB) {
			x.deleteThird()
			x.close()
			x.open()
		},
		"deleted before a crash": func(x *testDB) {
			x.deleteThird()
			x.Stop()
			x.close()
			require.NoError(x.t, x.disk.RemoveAll("db/"+cleanFile))
			x.open()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newTestDB(t)
				do(x)
				x.run(false)
				x.requireReclaimed()
			})
		})
	}
}

// S6: the rows that stay are twice the free space, and small tables overlap them all: one of deletes, or so many
// that Pebble compacts by itself. No compaction takes the last room.
func TestReclaimWithLittleRoom(t *testing.T) {
	for _, flushes := range []int{0, 10} {
		synctest.Test(t, func(t *testing.T) {
			x := newTestDB(t)
			x.disk.size.Store(x.disk.used() + 12<<20)
			x.disk.least.Store(1 << 30)
			if flushes == 0 {
				x.deleteThird()
			}
			for range flushes {
				for i := 0; i < 400; i += 10 {
					x.set(key(i)+"/0", 1)
				}
				require.NoError(t, x.db.Flush())
			}
			x.run(true)
			x.requireReclaimed()
			require.Less(t, x.db.Metrics().Levels[0].Sublevels, int32(4), "Pebble has compacted them")
			require.Greater(t, x.disk.least.Load(), int64(flushFloor))
		})
	}
}

// Garbage stays while a snapshot reads it, and goes afterwards, also if Pebble has compacted it meanwhile.
func TestReclaimWaitsForSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTestDB(t)
		old, before := x.db.NewSnapshot(), map[string]int{}
		for k, size := range x.sizes {
			before[k] = size
		}
		x.deleteThird()
		present := x.db.NewSnapshot()
		defer present.Close() //nolint:errcheck // it was only read
		rewrote, pinned := x.run(false)
		require.False(t, rewrote)
		require.True(t, pinned)
		require.NoError(t, x.db.Compact(t.Context(), []byte("a"), []byte("z"), false))
		list, err := pieces(x.db, leastPiece)
		require.NoError(t, err)
		require.NoError(t, rewrite(t.Context(), x.db, list[1]))
		require.NoError(t, split(t.Context(), x.db, beyond([]byte(key(7)))))
		requireRows(t, before, old)
		require.NoError(t, old.Close())
		x.run(false)
		x.requireReclaimed()
	})
}

// After a pass that has found nothing, a mere suspicion waits. A large delete does not.
func TestLargeDeleteEndsTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTestDB(t)
		x.mu.Lock()
		x.idleUntil = time.Now().Add(time.Hour)
		x.mu.Unlock()
		x.deleteThird()
		rewrote, _ := x.run(false)
		require.False(t, rewrote)
		x.Record([]byte(key(0)), []byte(key(100)), true)
		x.run(false)
		x.requireReclaimed()
	})
}

// A few small writes, or a clean restart, cause neither a flush nor a pass. On a full disk, little garbage is enough.
func TestReclaimLeavesACleanDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTestDB(t)
		x.close()
		x.open()
		require.Zero(t, x.suspected.bytes)
		flushes := x.db.Metrics().Flush.Count
		x.set("a", 1)
		for i := range 5 {
			x.delete(key(i))
		}
		rewrote, _ := x.run(false)
		require.False(t, rewrote)
		require.Equal(t, flushes, x.db.Metrics().Flush.Count)
		before := x.disk.used()
		x.disk.size.Store(before + 60<<20)
		x.run(true)
		require.Less(t, x.disk.used(), before-4*valueBytes)
	})
}

package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// readsDirectly reports whether a block is read past the database.
func readsDirectly(l *Ledger, number uint64) bool {
	return l.direct.read(l.store, l.cache.age(), number, new([]byte)) != nil
}

// Peers get the blocks of the present log, although the tables still have dropped ones with the same numbers.
func TestDirectAfterDrops(t *testing.T) {
	direct := 0
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			dice := rand.New(rand.NewPCG(seed, 1))
			l := open(t, vfs.NewMem())
			var blocks [][]byte
			for term := range codec.Term(40) {
				switch dice.IntN(7) {
				case 0, 1, 2:
					var block []codec.Entry
					for i := range codec.BlockEntries {
						block = append(block, entry(codec.Index(len(blocks)*codec.BlockEntries+i+1), term+1, 0))
					}
					l.opts.BulkBytes = []int{1, math.MaxInt}[dice.IntN(2)]
					data := encode(t, [][]codec.Entry{block})
					require.NoError(t, l.Release(uint64(len(blocks)), data))
					blocks = append(blocks, data...)
				case 3:
					blocks = blocks[:max(len(blocks)-1-dice.IntN(2), 0)]
					require.NoError(t, l.Drop(uint64(len(blocks))))
				case 4, 5:
					require.NoError(t, l.store.db.Flush())
				case 6:
					time.Sleep(directTime) // in a bubble
				}
				for n, want := range blocks {
					got, err := l.Encoded(uint64(n), new([]byte))
					require.NoError(t, err)
					require.True(t, bytes.Equal(want, got), "seed %d, block %d", seed, n)
					if readsDirectly(l, uint64(n)) {
						direct++
					}
				}
			}
		})
	}
	require.Greater(t, direct, 100)
}

// A wrong block that a repair has flushed is not served after the right one has replaced it.
func TestDirectAfterFill(t *testing.T) {
	fs := vfs.NewMem()
	stopped33(t, fs)
	raw(t, fs, func(db *pebble.DB) {
		for n := range uint64(2) {
			require.NoError(t, both(removed(numbered(prefixBlock, n+2)), removed(nodeKey(0, n+2)))(db))
		}
	})
	_, err := Repair(testOptions(fs))
	require.NoError(t, err)
	l, blocks := open(t, fs), encode(t, cut(entries(1, 33, 1)))
	require.NoError(t, l.Fill(2, [][]byte{wrongBlock(t, 2)}))
	require.NoError(t, l.store.db.Flush())
	require.ErrorAs(t, l.Fill(3, blocks[3:4]), new(*misfitError))
	require.NoError(t, l.Fill(2, blocks[2:4]))
	got, err := l.Encoded(2, new([]byte))
	require.NoError(t, err)
	require.True(t, bytes.Equal(blocks[2], got))
}

// Blocks that Raft has sealed are read directly once they are flushed. The tables are not held for long.
func TestDirectOfSealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := founded(t, vfs.NewMem(), 10)
		_, err := l.Seal(10)
		require.NoError(t, err)
		require.False(t, readsDirectly(l, 0))
		require.NoError(t, l.store.db.Flush())
		time.Sleep(directTime) // in a bubble
		synctest.Wait()
		require.Nil(t, l.direct.tables)
		for n, want := range encode(t, cut(entries(1, 10, 1))) {
			require.Equal(t, want, l.direct.read(l.store, l.cache.age(), uint64(n), new([]byte)))
		}
	})
}

// openTables is a file system that counts the tables that are open for reading.
type openTables struct {
	vfs.FS
	count atomic.Int32
}

type openTable struct {
	vfs.File
	fs *openTables
}

func (fs *openTables) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || path.Ext(name) != ".sst" {
		return f, err
	}
	fs.count.Add(1)
	return openTable{f, fs}, nil
}

func (f openTable) Close() error {
	f.fs.count.Add(-1)
	return f.File.Close()
}

// flushedLog returns a ledger whose blocks are in one table, and these blocks.
func flushedLog(t *testing.T, fs vfs.FS) (l *Ledger, blocks [][]byte) {
	t.Helper()
	l = founded(t, fs, 1)
	grow(t, l, mendLast)
	require.NoError(t, l.store.db.Flush())
	for n := range l.Head().Blocks {
		block, err := l.Block(n)
		require.NoError(t, err)
		blocks = append(blocks, block)
	}
	return l, blocks
}

// Wherever a table is damaged, a peer gets the right block or none.
func TestDirectOfDamagedTable(t *testing.T) {
	refused := 0
	for part := range int64(21) {
		synctest.Test(t, func(t *testing.T) {
			fs := &openTables{FS: vfs.NewMem()}
			l, blocks := flushedLog(t, fs)
			l = reopen(t, l) // the database forgets the blocks
			levels, err := l.store.db.SSTables(pebble.WithKeyRangeFilter(single(prefixBlock), after(prefixBlock)))
			require.NoError(t, err)
			table := slices.Concat(levels...)[0]
			synctest.Wait()
			f, err := fs.OpenReadWrite(fmt.Sprintf("%s/%06d.sst", l.store.dir, table.BackingSSTNum), vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("rot"), int64(table.Size-3)*part/20) // the last part is the footer
			require.NoError(t, errors.Join(err, f.Close()))
			for n, want := range blocks {
				if got, err := l.Encoded(uint64(n), new([]byte)); err != nil {
					require.ErrorAs(t, err, new(*DamageError))
					refused++
				} else {
					require.True(t, bytes.Equal(want, got), "part %d, block %d", part, n)
				}
			}
			require.NoError(t, l.Close())
			require.Zero(t, fs.count.Load(), "part %d", part)
		})
	}
	require.Positive(t, refused)
}

// The database changes while a direct reader has its tables open. In the bubble they do not expire.
func TestDirectAcrossChanges(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *Ledger){
		"mend": func(t *testing.T, l *Ledger) {
			m, err := l.BeginMend()
			require.NoError(t, err)
			defer m.Close()
			require.NoError(t, m.Finish())
		},
		"rebase": func(t *testing.T, l *Ledger) {
			longer := founded(t, vfs.NewMem(), 1)
			grow(t, longer, 2*mendLast)
			base, err := longer.Base(15)
			require.NoError(t, err)
			require.NoError(t, l.Rebase(base, nil))
			grow(t, l, 2*mendLast)
		},
		"excise": func(t *testing.T, l *Ledger) {
			gap := append(numbered(prefixBlock, uint64(4)), 0)
			require.NoError(t, l.store.db.Excise(t.Context(), pebble.KeyRange{Start: gap, End: append(slices.Clone(gap), 0)}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := &openTables{FS: vfs.NewMem()}
				l, _ := flushedLog(t, fs)
				require.True(t, readsDirectly(l, 0))
				change(t, l)
				for range 2 {
					for n := range l.Head().Blocks {
						want, wantErr := l.Block(n)
						got, err := l.Encoded(n, new([]byte))
						require.Equal(t, wantErr, err)
						require.Equal(t, n >= l.Held()[0].From, err == nil)
						require.True(t, bytes.Equal(want, got), "block %d", n)
					}
					require.NoError(t, l.store.db.Compact(t.Context(), single(prefixBlock), after(prefixBlock), false))
					synctest.Wait()
				}
				time.Sleep(directTime) // in a bubble
				synctest.Wait()
				require.True(t, readsDirectly(l, l.Head().Blocks-1))
				require.NoError(t, l.Close())
				require.Zero(t, fs.count.Load())
			})
		})
	}
}

// BenchmarkEncoded reads a log that is larger than Pebble's cache, as a member does for a peer.
func BenchmarkEncoded(b *testing.B) {
	blocks := benchBlocks(b, 4096, 180)
	for name, bulkBytes := range map[string]int{"ingested": 1, "flushed": 1 << 30} {
		opts := testOptions(vfs.Default)
		opts.Dir, opts.BulkBytes = b.TempDir(), bulkBytes
		l, err := Open(opts)
		require.NoError(b, err)
		for i := 0; i < len(blocks); i += 128 {
			require.NoError(b, l.Release(uint64(i), blocks[i:i+128]))
		}
		require.NoError(b, l.store.db.Flush())
		for way, read := range map[string]func(uint64, *[]byte) ([]byte, error){"direct": l.Encoded, "database": l.store.encoded} {
			b.Run(name+"/"+way, func(b *testing.B) {
				var buf []byte
				for n := 0; b.Loop(); n++ {
					if _, err := read(uint64(n%len(blocks)), &buf); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		require.NoError(b, l.Close())
	}
}

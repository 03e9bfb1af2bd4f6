package database

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// Flushed finds the newest value in tables that overlap, have gaps, and have several values of a key. Readers
// at any number of places get that value or none.
func TestFlushed(t *testing.T) {
	const keys = 60
	key := func(n int) []byte { return []byte{'b', byte(n)} }
	for seed := range uint64(25) {
		dice, disk := rand.New(rand.NewPCG(seed, 1)), NewFS(vfs.NewMem(), slog.New(slog.DiscardHandler))
		db, err := pebble.Open("db", &pebble.Options{
			FS: disk, FormatMajorVersion: Format, Logger: silent{}, MemTableSize: 256 << 10, DisableAutomaticCompactions: true, L0StopWritesThreshold: 100,
		})
		require.NoError(t, err)
		var want [keys][]byte
		var snapshots []*pebble.Snapshot // they keep older values
		for step := range 1 + dice.IntN(20) {
			file, err := disk.Create("table", vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			table, ingest, from := NewTable(file, TableOptions{BlockSize: 4 << 10, Compress: true}), dice.IntN(2) == 0, dice.IntN(keys)
			for n := from; n < min(from+20, keys); n += 1 + dice.IntN(4)/3 {
				want[n] = bytes.Repeat(fmt.Append(nil, step, n), 1+dice.IntN(1000))
				if ingest {
					require.NoError(t, table.Set(key(n), want[n]))
				} else {
					require.NoError(t, errors.Join(db.Set(key(n), want[n], nil), db.Set([]byte("a"), nil, nil), db.Set([]byte("c"), []byte{1}, nil)))
				}
			}
			require.NoError(t, errors.Join(table.Close(), db.Ingest(context.Background(), []string{"table"}), db.Flush()))
			switch dice.IntN(6) {
			case 0:
				require.NoError(t, db.Compact(context.Background(), key(from), key(from+1), false))
			case 1, 2:
				snapshots = append(snapshots, db.NewSnapshot())
			}
		}
		for _, readers := range []int{1, 3 * maxCursors} {
			f, err := NewFlushed(disk, "db", db, key(0), key(keys))
			require.NoError(t, err)
			at := dice.Perm(keys)[:readers]
			for i := range 300 {
				n := &at[i%readers]
				*n = (*n + []int{1, 1, 1, 1, 0, 2, dice.IntN(keys)}[dice.IntN(7)]) % keys
				got, err := f.Get(key(*n))
				require.NoError(t, err)
				if got != nil {
					require.True(t, bytes.Equal(want[*n], got), "seed %d, key %d", seed, *n)
				}
				require.LessOrEqual(t, len(f.cursors), maxCursors)
			}
			require.NoError(t, f.Close())
		}
		f, err := NewFlushed(disk, "db", db, key(0), key(keys))
		require.NoError(t, err)
		for n := range keys {
			f.debt = 0 // then it gets them all
			got, err := f.Get(key(n))
			require.NoError(t, err)
			require.True(t, bytes.Equal(want[n], got), "seed %d, key %d", seed, n)
		}
		for _, s := range snapshots {
			require.NoError(t, s.Close())
		}
		require.NoError(t, errors.Join(f.Close(), db.Close()))
	}
}

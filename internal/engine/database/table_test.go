package database

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

var rowOptions = TableOptions{BlockSize: 32 << 10, Filter: bloom.FilterPolicy(10), Compress: true}

func createTable(t testing.TB, fs vfs.FS, opts TableOptions) *Table {
	file, err := fs.Create("table", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	return NewTable(file, opts)
}

// writeTable writes a table with a row for each value, and returns its bytes.
func writeTable(t *testing.T, opts TableOptions, values [][]byte) []byte {
	fs := vfs.NewMem()
	table := createTable(t, fs, opts)
	for i, value := range values {
		require.NoError(t, table.Set(fmt.Appendf(nil, "key%06d", i), value))
	}
	require.NoError(t, table.Close())
	file, err := fs.Open("table")
	require.NoError(t, err)
	data, err := io.ReadAll(file)
	require.NoError(t, errors.Join(err, file.Close()))
	return data
}

// randomKey returns a key that often shares a prefix with others, or is one of them.
func randomKey(dice *rand.Rand) string {
	key := []byte(strings.Repeat("prefix/", []int{0, 1, 3, 40}[dice.IntN(4)]))
	for range 1 + dice.IntN(6) {
		key = append(key, "\x00\x01ab\xff"[dice.IntN(5)])
	}
	return string(key)
}

func randomValue(dice *rand.Rand) []byte {
	size := dice.IntN(300)
	if dice.IntN(2000) == 0 {
		size = dice.IntN(2 * tableBuffer)
	}
	value := make([]byte, size)
	for i, step := 0, 1+100*dice.IntN(2); i < size; i += step {
		value[i] = byte(dice.Uint32())
	}
	return value
}

// tableWriter is what Table and Pebble's writer have in common.
type tableWriter interface {
	Set(key, value []byte) error
	Delete(key []byte) error
	DeleteRange(from, to []byte) error
	Close() error
}

// fillTable writes random ranges and rows, closes the table, and applies it to rows.
func fillTable(t *testing.T, dice *rand.Rand, table tableWriter, rows map[string][]byte) {
	keys := func(n int) []string {
		list := make([]string, n)
		for i := range list {
			list[i] = randomKey(dice)
		}
		slices.Sort(list)
		return slices.Compact(list)
	}
	for bounds := keys(dice.IntN(3) * dice.IntN(6)); len(bounds) > 1; bounds = bounds[1+dice.IntN(2):] {
		require.NoError(t, table.DeleteRange([]byte(bounds[0]), []byte(bounds[1])))
		maps.DeleteFunc(rows, func(key string, _ []byte) bool { return bounds[0] <= key && key < bounds[1] })
	}
	deleted := []int{0, 1, 10}[dice.IntN(3)]
	for _, key := range keys(dice.IntN(3000) >> dice.IntN(12)) {
		if dice.IntN(10) < deleted {
			delete(rows, key)
			require.NoError(t, table.Delete([]byte(key)))
		} else {
			rows[key] = randomValue(dice)
			require.NoError(t, table.Set([]byte(key), rows[key]))
		}
	}
	require.NoError(t, table.Close())
}

// requireContents compares a database with rows: forward, backward, by seeks, and through the filters.
func requireContents(t *testing.T, dice *rand.Rand, db *pebble.DB, rows map[string][]byte) {
	keys := slices.Sorted(maps.Keys(rows))
	it, err := db.NewIter(nil)
	require.NoError(t, err)
	at := func(valid bool, i int) {
		require.Equal(t, 0 <= i && i < len(keys), valid)
		if valid && (keys[i] != string(it.Key()) || !bytes.Equal(rows[keys[i]], it.Value())) {
			t.Fatalf("row %q, want %q", it.Key(), keys[i])
		}
	}
	at(it.First(), 0)
	for i := range keys {
		at(it.Next(), i+1)
	}
	for i := range keys {
		at(it.Prev(), len(keys)-1-i)
	}
	for range 200 {
		key := randomKey(dice)
		i, found := slices.BinarySearch(keys, key)
		at(it.SeekGE([]byte(key)), i)
		at(it.SeekLT([]byte(key)), i-1)
		require.Equal(t, found, it.SeekPrefixGE([]byte(key)), "%q", key)
	}
	require.NoError(t, it.Close())
}

// A database that has ingested random tables has their rows, also after a compaction.
func TestTablesAreIngested(t *testing.T) {
	for seed := range uint64(60) {
		dice, disk := rand.New(rand.NewPCG(seed, 2)), NewFS(vfs.NewMem(), slog.New(slog.DiscardHandler))
		opts := &pebble.Options{FS: disk, FormatMajorVersion: Format, Logger: silent{}, DisableAutomaticCompactions: true}
		opts.Levels[0].FilterPolicy = rowOptions.Filter
		db, err := pebble.Open("db", opts)
		require.NoError(t, err)
		rows := map[string][]byte{}
		for range 1 + dice.IntN(6) {
			opts := TableOptions{BlockSize: 1 << dice.IntN(17), Compress: dice.IntN(2) == 0}
			if dice.IntN(4) > 0 {
				opts.Filter = rowOptions.Filter
			}
			fillTable(t, dice, createTable(t, disk, opts), rows)
			require.NoError(t, db.Ingest(context.Background(), []string{"table"}))
			requireContents(t, dice, db, rows)
		}
		require.NoError(t, db.CheckLevels(nil))
		require.NoError(t, db.Compact(context.Background(), []byte{0}, bytes.Repeat([]byte{0xff}, 7), false))
		requireContents(t, dice, db, rows)
		require.NoError(t, db.Close())
	}
}

// Pebble chooses its compactions by the counts of a table.
func TestTableCountsAsPebble(t *testing.T) {
	counts := func(fs vfs.FS) []uint64 {
		file, err := fs.Open("table")
		require.NoError(t, err)
		table, err := openTable(file)
		require.NoError(t, err)
		p, err := table.ReadPropertiesBlock(context.Background(), nil)
		require.NoError(t, errors.Join(err, table.ValidateBlockChecksums(), table.Close()))
		return []uint64{p.NumEntries, p.NumDeletions, p.NumRangeDeletions, p.RawKeySize, p.RawValueSize, p.RawPointTombstoneKeySize}
	}
	for seed := range uint64(50) {
		ours, theirs := vfs.NewMem(), vfs.NewMem()
		fillTable(t, rand.New(rand.NewPCG(seed, 3)), createTable(t, ours, rowOptions), map[string][]byte{})
		file, err := theirs.Create("table", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		table := sstable.NewWriter(objstorageprovider.NewFileWritable(file), sstable.WriterOptions{TableFormat: Format.MaxTableFormat()})
		fillTable(t, rand.New(rand.NewPCG(seed, 3)), table, map[string][]byte{})
		require.Equal(t, counts(theirs), counts(ours), "seed %d", seed)
	}
}

func TestTableRefusesDisorder(t *testing.T) {
	for name, add := range map[string]func(*Table) error{
		"the same key": func(t *Table) error { return t.Set([]byte("bb"), nil) },
		"a lower key":  func(t *Table) error { return t.Delete([]byte("baz")) },
		"a prefix":     func(t *Table) error { return t.Set([]byte("b"), nil) },
		"an overlap":   func(t *Table) error { return t.DeleteRange([]byte("l"), []byte("z")) },
		"a void range": func(t *Table) error { return t.DeleteRange([]byte("z"), []byte("z")) },
	} {
		table := createTable(t, vfs.NewMem(), TableOptions{BlockSize: 1})
		require.NoError(t, errors.Join(table.Set([]byte("bb"), nil), table.DeleteRange([]byte("k"), []byte("m"))))
		require.ErrorIs(t, add(table), errOrder, name)
		require.ErrorIs(t, table.Close(), errOrder, name)
	}
}

// A changed bit anywhere in a table is damage, or changes no row. It never looks like the table of a newer program.
func TestTableWithChangedBit(t *testing.T) {
	values := [][]byte{[]byte("\x00one"), []byte("\x00two"), []byte("\x00three")}
	whole := writeTable(t, TableOptions{BlockSize: 30, Filter: rowOptions.Filter}, values)
	for bit := range 8 * len(whole) {
		disk, data := NewFS(vfs.NewMem(), slog.New(slog.DiscardHandler)), slices.Clone(whole)
		data[bit/8] ^= 1 << (bit % 8)
		file, err := disk.Create("000001.sst", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = file.Write(data)
		require.NoError(t, errors.Join(err, file.Close()))
		if err := CheckTable(disk, "", 1, func() ([]uint64, error) { return []uint64{1}, nil }, func(int) error { return nil }); err != nil {
			require.ErrorAs(t, Explain(disk, "", err), new(*TableError), "bit %d", bit)
			continue
		}
		c, err := openCursor(disk, "000001.sst")
		require.NoError(t, err)
		for i, want := range values {
			_, got, err := c.seek(fmt.Appendf(nil, "key%06d", i))
			require.NoError(t, err)
			require.Equal(t, want, got, "bit %d", bit)
		}
		require.NoError(t, c.close())
	}
}

// Text is compressed, also behind rows that do not shrink.
func TestTableCompresses(t *testing.T) {
	const rows, size = 1000, 1000
	random, values := rand.NewChaCha8([32]byte{}), make([][]byte, 4*rows)
	for i := range values {
		if values[i] = bytes.Repeat([]byte("some text "), size/10); i < rows {
			_, _ = random.Read(values[i])
		}
	}
	require.Less(t, len(writeTable(t, rowOptions, values)), 3*rows*size)
	require.Greater(t, len(writeTable(t, TableOptions{BlockSize: 4 << 10}, values)), 4*rows*size)
}

// Tables can be written in one bubble after the other, as the tests of users do.
func TestTableInBubbles(t *testing.T) {
	for range 10 {
		synctest.Test(t, func(t *testing.T) { writeTable(t, rowOptions, slices.Repeat([][]byte{make([]byte, 1000)}, 100)) })
	}
}

// BenchmarkTable writes 8 MiB of rows of 128 bytes, with Table and with Pebble's writer.
func BenchmarkTable(b *testing.B) {
	const rows, size = 60_000, 128
	values := make([]byte, rows*size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(values)
	keys := make([][]byte, rows)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "bench/rows/%08d", i)
	}
	for name, open := range map[string]func(vfs.File) tableWriter{
		"own": func(file vfs.File) tableWriter { return NewTable(file, rowOptions) },
		"pebble": func(file vfs.File) tableWriter {
			return sstable.NewWriter(objstorageprovider.NewFileWritable(file), sstable.WriterOptions{
				TableFormat: Format.MaxTableFormat(), DisableValueBlocks: true, BlockSize: rowOptions.BlockSize, FilterPolicy: rowOptions.Filter,
			})
		},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				table := open(discardedFile{})
				for i, key := range keys {
					_ = table.Set(key, values[i*size:][:size]) // Close returns the error
				}
				require.NoError(b, table.Close())
			}
		})
	}
}

// discardedFile takes all writes, and keeps none.
type discardedFile struct{ vfs.File }

func (discardedFile) Write(p []byte) (int, error) { return len(p), nil }
func (discardedFile) SyncTo(int64) (bool, error)  { return false, nil }
func (discardedFile) Sync() error                 { return nil }
func (discardedFile) Close() error                { return nil }
func (discardedFile) Fd() uintptr                 { return vfs.InvalidFd }

// A group may close in the middle of a transfer. The bubble ends only if no goroutine stays.
func TestUnfinishedTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := createTable(t, vfs.NewMem(), TableOptions{BlockSize: 1})
		for i := range byte(3 * queuedPieces) {
			require.NoError(t, table.Set([]byte{i}, make([]byte, tablePiece)))
		}
	})
}

package database

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// writeTable writes a table with a row for each value, and returns its size.
func writeTable(t *testing.T, fs vfs.FS, name string, opts sstable.WriterOptions, values [][]byte) int64 {
	file, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	table := NewTable(file, opts)
	for i, value := range values {
		require.NoError(t, table.Set(fmt.Appendf(nil, "key%06d", i), value))
	}
	require.NoError(t, table.Close())
	info, err := fs.Stat(name)
	require.NoError(t, err)
	return info.Size()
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
	require.Less(t, writeTable(t, vfs.NewMem(), "table", sstable.WriterOptions{}, values), int64(3*rows*size))
	require.Greater(t, writeTable(t, vfs.NewMem(), "table", sstable.WriterOptions{Compression: block.NoCompression}, values), int64(4*rows*size))
}

// A changed bit in the footer of an ingested table is harmless, or it is damage both for readers and for CheckTable.
func TestChangedFooter(t *testing.T) {
	fs := vfs.NewMem()
	disk := NewFS(fs, slog.New(slog.DiscardHandler))
	options := func() *pebble.Options {
		return &pebble.Options{
			FS: disk, FormatMajorVersion: Format, Logger: silent{}, MemTableSize: 64 << 10, DisableTableStats: true,
			EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
		}
	}
	db, err := pebble.Open("db", options())
	require.NoError(t, err)
	size := writeTable(t, fs, "table", sstable.WriterOptions{}, slices.Repeat([][]byte{[]byte("value")}, 100))
	require.NoError(t, db.Ingest(context.Background(), []string{"table"}))
	list, err := Tables(db)
	require.NoError(t, errors.Join(err, db.Close()))
	file, err := fs.OpenReadWrite(tablePath(disk, "db", list[0]), vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	defer file.Close()
	flip := func(bit int64) {
		b := make([]byte, 1)
		_, readErr := file.ReadAt(b, size-1-bit/8)
		_, err := file.WriteAt([]byte{b[0] ^ 1<<(bit%8)}, size-1-bit/8)
		require.NoError(t, errors.Join(readErr, err))
	}
	for bit := range int64(8 * ingestedFormat.FooterSize()) {
		flip(bit)
		opts := options()
		opts.ReadOnly = true
		db, err := pebble.Open("db", opts)
		require.NoError(t, err)
		checked := CheckTable(disk, "db", list[0], func() ([]uint64, error) { return list, nil }, func(int) error { return nil })
		if value, closer, err := db.Get([]byte("key000050")); err == nil {
			require.Equal(t, "value", string(value), "bit %d", bit)
			require.NoError(t, errors.Join(checked, closer.Close()), "bit %d", bit)
		} else {
			require.True(t, pebble.IsCorruptionError(err), "bit %d: %v", bit, err)
			require.ErrorAs(t, checked, new(*TableError), "bit %d", bit)
			require.NotErrorAs(t, Explain(fs, "db", err), new(*FormatError), "bit %d", bit)
		}
		require.NoError(t, db.Close())
		flip(bit)
	}
}

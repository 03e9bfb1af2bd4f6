package database

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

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

// Tables can be written in one bubble after the other, as the tests of users do.
func TestTableInBubbles(t *testing.T) {
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			writeTable(t, vfs.NewMem(), "table", sstable.WriterOptions{}, slices.Repeat([][]byte{make([]byte, 1000)}, 100))
		})
	}
}

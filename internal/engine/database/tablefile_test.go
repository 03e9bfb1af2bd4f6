package database

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// The file has the written bytes in all three modes: direct, through the page cache,
// and in memory.
func TestTableFile(t *testing.T) {
	past := 0
	for _, fs := range []vfs.FS{vfs.Default, vfs.NewMem()} {
		for seed := range uint64(8) {
			random := rand.New(rand.NewPCG(seed, 0))
			path := fs.PathJoin(t.TempDir(), "table")
			require.NoError(t, fs.MkdirAll(fs.PathDir(path), 0o755))
			file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			var want []byte
			table := newTableFile(file)
			if table.direct {
				past++
			}
			for range random.IntN(40) {
				p := make([]byte, random.IntN(3*tablePiece>>random.IntN(12)))
				for i := 0; i < len(p); i += 1 + i/64 {
					p[i] = byte(random.Uint32())
				}
				want = append(want, p...)
				table.buf = append(table.buf, p...)
				require.NoError(t, table.flush())
			}
			require.NoError(t, table.finish())
			requireContent(t, fs, path, want)
		}
	}
	t.Logf("%d of 16 past the cache", past)
}

func requireContent(t *testing.T, fs vfs.FS, path string, want []byte) {
	t.Helper()
	file, err := fs.Open(path)
	require.NoError(t, err)
	defer file.Close()
	info, err := file.Stat()
	require.NoError(t, err)
	require.Equal(t, int64(len(want)), info.Size())
	got := make([]byte, len(want))
	if len(got) > 0 {
		_, err = file.ReadAt(got, 0)
		require.NoError(t, err)
	}
	require.True(t, string(want) == string(got), "other bytes")
}

// If the system refuses direct writes, the file is written through the page cache.
func TestTableFileNotDirect(t *testing.T) {
	file, err := vfs.Default.OpenReadWrite(os.DevNull, vfs.WriteCategoryUnspecified) // Create would remove the device
	require.NoError(t, err)
	require.False(t, setDirect(file, true))
	require.NoError(t, file.Close())
}

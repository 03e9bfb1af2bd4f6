package database

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// S3, S4: what CheckTable takes for damage.
func TestCheckTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTestDB(t)
		tables := func() ([]uint64, error) { return Tables(x.db) }
		list, err := tables()
		require.NoError(t, err)
		number, disk, read := list[0], x.Reclaimer.disk, 0
		path := tablePath(disk, "db", number)
		count := func(n int) error { read += n; return nil }
		require.NoError(t, CheckTable(disk, "db", number, tables, count))
		info, err := disk.Stat(path)
		require.NoError(t, err)
		require.GreaterOrEqual(t, int64(read), info.Size()-100)

		enough := errors.New("enough")
		require.Equal(t, enough, CheckTable(disk, "db", number, tables, func(int) error { return enough }))
		require.NoError(t, CheckTable(disk, "db", 9999, tables, count), "a compaction has deleted it")
		for errno, damage := range map[syscall.Errno]bool{syscall.EIO: true, syscall.ENOMEM: false} {
			failing := NewFS(errorfs.Wrap(x.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileReadAt {
					return errno
				}
				return nil
			})), disk.log)
			err := CheckTable(failing, "db", number, tables, count)
			require.ErrorIs(t, err, errno)
			require.Equal(t, damage, errors.As(err, new(*TableError)))
		}

		f, err := x.disk.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("rot"), info.Size()/2)
		require.NoError(t, errors.Join(err, f.Close()))
		err = CheckTable(disk, "db", number, tables, count)
		require.True(t, pebble.IsCorruptionError(err))
		require.ErrorContains(t, err, "checksum mismatch in", "Pebble has not searched for the flipped bit")

		require.NoError(t, disk.Rename(path, "away"))
		require.ErrorAs(t, CheckTable(disk, "db", number, tables, count), new(*TableError))
	})
}

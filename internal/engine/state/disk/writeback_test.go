package disk

import (
	"log/slog"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/database"
)

// writebackFile records the lengths that SyncTo gets, in MiB.
type writebackFile struct {
	vfs.File
	full    bool
	err     error
	lengths []int64
}

func (f *writebackFile) SyncTo(length int64) (bool, error) {
	f.lengths = append(f.lengths, length>>20)
	return f.full, f.err
}

// A page file leaves few dirty pages, and makes few full syncs.
func TestPageFileWriteback(t *testing.T) {
	for name, c := range map[string]struct {
		file    writebackFile
		mib     int
		lengths []int64
	}{
		"in the background": {writebackFile{}, 4, []int64{1, 2, 3, 4}},
		"by full syncs":     {writebackFile{full: true}, 20, []int64{1, 9, 17}},
		"failing":           {writebackFile{err: syscall.EIO}, 4, []int64{1}},
	} {
		t.Run(name, func(t *testing.T) {
			p := pageFile{fs: database.NewFS(vfs.NewMem(), slog.New(slog.DiscardHandler))}
			var err error
			c.file.File, err = p.fs.OpenReadWrite(p.path(), vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			p.file = &c.file
			for range 4 * c.mib {
				p.Add(make([]byte, 256<<10))
			}
			require.Equal(t, c.lengths, c.file.lengths)
			_, ok := p.Page(0, new([]byte))
			require.Equal(t, c.file.err == nil, ok)
			require.NoError(t, p.close())
		})
	}
}

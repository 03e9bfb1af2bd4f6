package disk_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

func countOld(s *state.State) (rows int) {
	s.OldRows().Scan("", "\xff", func(string, []byte) bool { rows++; return true })
	return rows
}

// Rows that were set aside count only while the state is empty. Reading them changes nothing, and their damage stops nothing.
func TestFormerRows(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		fs := stored(t)
		for name, content := range files(t, fs, "state") {
			if damaged && strings.HasSuffix(name, ".sst") {
				f, err := fs.OpenReadWrite(name, "")
				require.NoError(t, err)
				_, err = f.WriteAt([]byte{^content[10]}, 10)
				require.NoError(t, err)
				require.NoError(t, f.Close())
			}
		}
		before, log := files(t, fs, "state"), has
		log.Former = []string{"missing", "state"}
		s, err := disk.Open(fs, "new", 100, quiet, log)
		require.NoError(t, err)
		require.Positive(t, s.OldRows().Size())
		old := countOld(s)
		require.Equal(t, damaged, old == 0)

		require.NoError(t, s.Apply(time.Now(), entries(100, 1), nil))
		require.Equal(t, s.Size(), s.OldRows().Size())
		require.Positive(t, countOld(s))
		require.NoError(t, s.Close())
		require.Zero(t, countOld(s))
		require.Equal(t, before, files(t, fs, "state"))
	}
}

// readFS counts the open files of the directory "state".
type readFS struct {
	vfs.FS
	open *atomic.Int64
}

type readFile struct {
	vfs.File
	open *atomic.Int64
}

func (fs readFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || !strings.HasPrefix(name, "state") {
		return f, err
	}
	fs.open.Add(1)
	return readFile{f, fs.open}, nil
}

func (f readFile) Close() error {
	f.open.Add(-1)
	return f.File.Close()
}

// A node goes on with the log after it has read rows that were set aside. It closes their files, which may then be deleted.
func TestFormerRowsAreClosed(t *testing.T) {
	fs, log := readFS{stored(t), new(atomic.Int64)}, has
	log.Former = []string{"state"}
	s, err := disk.Open(fs, "new", 100, quiet, log)
	require.NoError(t, err)
	require.Positive(t, countOld(s))
	require.Positive(t, fs.open.Load())
	require.NoError(t, s.Apply(time.Now(), entries(100, 1), nil))
	require.Zero(t, fs.open.Load())
	require.NoError(t, s.Close())
}

// The power fails while a node replaces rows that it has set aside. It keeps them, and the finished pages, until it has new rows.
func TestCrashKeepsOldRows(t *testing.T) {
	source, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	log := bigEntries(200, 60_000)
	require.NoError(t, source.Apply(time.Now(), log, nil))
	c := kept(t, source)
	list, fs := pages(t, c), vfs.NewCrashableMem()
	s, err := disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.NoError(t, s.Apply(time.Now(), log[:10], nil))
	old := countOld(s)
	require.NoError(t, s.Close())
	mark, err := fs.Create("state/1.damaged", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, mark.Close())

	s, err = disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.Zero(t, s.Receiving())
	in, err := s.Receive(c.Checkpoint)
	require.NoError(t, err)
	require.NoError(t, in.Add(list[:len(list)-1]))
	require.NoError(t, in.Close())
	fs = fs.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, s.Close())

	s, err = disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.Zero(t, s.At().Index)
	require.Equal(t, old, countOld(s))
	require.Equal(t, c.Index, s.Receiving())
	in, err = s.Receive(c.Checkpoint)
	require.NoError(t, err)
	require.Positive(t, in.Pages())
	require.NoError(t, in.Add(list[in.Pages():]))
	fresh, err := in.Finish()
	require.NoError(t, err)
	fs = fs.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, errors.Join(s.Detach(), fresh.Close()))

	s, err = disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.Equal(t, c.Index, s.At().Index)
	require.Zero(t, s.Receiving())
	_, err = fs.Stat("state/damaged-1")
	require.Error(t, err)
	require.NoError(t, s.Close())
}

package disk_test

import (
	"fmt"
	"math/rand/v2"
	"path"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

const (
	cachedRows = 100
	pageFile   = "state/copy-100/PAGES"
)

// countedCopy counts the scans of a copy.
type countedCopy struct {
	state.Copy
	scans int
}

func (c *countedCopy) Scan(from, to string, reverse bool, yield func(string, []byte) bool) {
	c.scans++
	c.Copy.Scan(from, to, reverse, yield)
}

// cached returns a checkpoint with several pages, and a function that proves them all and returns how many came from the rows.
func cached(t *testing.T, fs vfs.FS) (c *state.Checkpoint, scanned func() int) {
	t.Helper()
	s, err := disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	chain := state.Chain{}
	for i := range cachedRows {
		command := codec.Command{Session: 2, Seq: uint64(i + 1), Low: uint64(i + 1)}
		data := chain.Set(nil, command, state.Prefix("m", "t")+fmt.Sprint(i), make([]byte, 10_000))
		require.NoError(t, s.Apply(time.Now(), []codec.Entry{{Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand, Data: data}}, nil))
	}
	kept, err := s.Keep()
	require.NoError(t, err)
	rows := &countedCopy{Copy: kept}
	c, err = state.NewCachedCheckpoint(rows, &state.Origin{At: s.At(), Entries: make([]codec.Entry, cachedRows)}, nil)
	require.NoError(t, err)
	require.EqualValues(t, 5, c.Pages)
	return c, func() int {
		rows.scans = 0
		pages(t, c)
		return rows.scans
	}
}

func exists(fs vfs.FS, name string) bool {
	_, err := fs.Stat(name)
	return err == nil
}

// Cached pages are served without the rows. A page whose bytes have changed on the disk is read from the rows again.
func TestPageFile(t *testing.T) {
	fs := vfs.NewMem()
	c, scanned := cached(t, fs)
	require.Zero(t, scanned())

	file, err := fs.OpenReadWrite(pageFile, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = file.WriteAt([]byte{1}, 300_000)
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.Equal(t, 1, scanned())

	require.NoError(t, c.Close())
	require.False(t, exists(fs, pageFile))
}

// The start after a crash deletes the file, and keeps the copy.
func TestPageFileAfterCrash(t *testing.T) {
	fs := vfs.NewCrashableMem()
	c, _ := cached(t, fs)
	crashed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	require.NoError(t, c.Discard())
	require.True(t, exists(crashed, pageFile))

	s, err := disk.Open(crashed, "state", 100, quiet, has)
	require.NoError(t, err)
	require.False(t, exists(crashed, pageFile))
	rows, at, err := s.Kept()
	require.NoError(t, err)
	again, err := state.NewCachedCheckpoint(rows, &state.Origin{At: at, Entries: make([]codec.Entry, cachedRows)}, nil)
	require.NoError(t, err)
	require.Equal(t, c.Checkpoint, again.Checkpoint)
	require.NoError(t, again.Close())
	require.NoError(t, s.Close())
}

// fillingDisk is a disk that has little room once a page file has a number of bytes.
type fillingDisk struct {
	vfs.FS
	after int64
}

func (d fillingDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if info, err := d.Stat(pageFile); d.after == 0 || err == nil && info.Size() >= d.after {
		return vfs.DiskUsage{AvailBytes: 2 << 30}, nil
	}
	return vfs.DiskUsage{AvailBytes: 3 << 30}, nil
}

// Without room for the file, the checkpoint is made all the same, and no part of the file stays.
func TestPageFileWithoutRoom(t *testing.T) {
	var writes atomic.Int32
	refuseSecond := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWriteAt && path.Base(op.Path) == path.Base(pageFile) && writes.Add(1) == 2 {
			return syscall.ENOSPC
		}
		return nil
	})
	for name, fs := range map[string]vfs.FS{
		"tight":         fillingDisk{vfs.NewMem(), 0},
		"becomes tight": fillingDisk{vfs.NewMem(), 300_000},
		"a write fails": errorfs.Wrap(vfs.NewMem(), refuseSecond),
	} {
		t.Run(name, func(t *testing.T) {
			c, scanned := cached(t, fs)
			require.False(t, exists(fs, pageFile))
			require.Equal(t, 4, scanned())
			require.NoError(t, c.Discard())
		})
	}
}

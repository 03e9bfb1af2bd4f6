package disk_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// Checkpoints are made and received on a file system without links.
func TestNoLinks(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpLink {
			return &os.LinkError{Op: "link", Old: op.Path, Err: syscall.EPERM}
		}
		return nil
	}))
	from, err := disk.Open(fs, "from", 100, quiet, has)
	require.NoError(t, err)
	require.NoError(t, from.Apply(time.Now(), entries(2000, 3), nil))
	c := kept(t, from)
	to, err := disk.Open(fs, "to", 100, quiet, has)
	require.NoError(t, err)
	in, err := to.Receive(c.Checkpoint)
	require.NoError(t, err)
	require.NoError(t, in.Add(pages(t, c)))
	store, err := in.Finish()
	require.NoError(t, err)
	old, err := to.Replace(time.Now(), store)
	require.NoError(t, err)
	require.NoError(t, old.Detach())
	require.Equal(t, from.At(), to.At())
	require.NoError(t, to.MarkAligned())
	require.NoError(t, c.Discard())
	require.NoError(t, from.Close())
	require.NoError(t, to.Close())
}

// While the disk is full, the rows are flushed again after pauses. The log says once that the disk is full, and
// once that it has room.
func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		var tries atomic.Int64
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if full.Load() && op.Kind == errorfs.OpFileWrite && filepath.Ext(op.Path) == ".sst" {
				tries.Add(1)
				return syscall.ENOSPC
			}
			return nil
		}))
		var said strings.Builder
		s, err := disk.Open(fs, "state", 100, slog.New(slog.NewTextHandler(&said, nil)), has)
		require.NoError(t, err)
		log := entries(2000, 3)
		require.NoError(t, s.Apply(time.Now(), log[:1000], nil))
		full.Store(true)
		require.NoError(t, s.StartFlush())
		time.Sleep(time.Hour)
		require.Less(t, tries.Load(), int64(time.Hour/time.Second))
		require.Equal(t, 1, strings.Count(said.String(), "\n"), said.String())
		require.Contains(t, said.String(), "no space left")
		require.NoError(t, s.Apply(time.Now(), log[1000:], nil), "in memory")

		full.Store(false)
		begun := time.Now()
		require.NoError(t, s.Close())
		require.Less(t, time.Since(begun), 3*time.Second)
		require.Equal(t, 2, strings.Count(said.String(), "\n"), said.String())
		s, err = disk.Open(fs, "state", 100, quiet, has)
		require.NoError(t, err)
		require.EqualValues(t, 2000, s.At().Index)
		require.NoError(t, s.Close())
	})
}

// Rows whose directory was deleted are closed at once.
func TestDeletedRows(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	s, err := disk.Open(vfs.Default, dir, 100, quiet, has)
	require.NoError(t, err)
	require.NoError(t, s.Apply(time.Now(), entries(100, 3), nil))
	require.NoError(t, os.RemoveAll(dir))
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_ = s.Close() // the files are gone
	}()
	select {
	case <-closed:
	case <-time.After(20 * time.Second): // Close would give up after 30 s
		t.Fatal("Close waits for the disk")
	}
}

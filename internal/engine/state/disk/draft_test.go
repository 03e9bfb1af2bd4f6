package disk_test

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
)

// The old rows stay in use if new ones cannot be finished, and the log is pruned up to them. So the next start needs them.
func TestFailedRebuildLeavesTheOldRows(t *testing.T) {
	mem := vfs.NewMem()
	var failing atomic.Bool
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Path == "state/2/LOCK" && failing.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))
	log := entries(200, 1)
	s, err := disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.NoError(t, s.Apply(time.Now(), log[:100], nil))
	rebuild, err := state.NewRebuild(s.Files(), nil)
	require.NoError(t, err)
	require.NoError(t, rebuild.Apply(time.Now(), log[:100]))
	failing.Store(true)
	_, err = rebuild.Finish(s.At())
	require.ErrorIs(t, err, syscall.ENOSPC)
	failing.Store(false)
	require.NoError(t, s.Apply(time.Now(), log[100:], nil))
	require.NoError(t, s.Close())

	s, err = disk.Open(fs, "state", 100, quiet, has)
	require.NoError(t, err)
	require.EqualValues(t, len(log), s.At().Index)
	require.NoError(t, s.Close())
}

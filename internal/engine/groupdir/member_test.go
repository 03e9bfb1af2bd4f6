package groupdir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// S6: the copy of the rows that the last run has left does not keep a node on a full disk from starting.
func TestStartDropsCopiesForRoom(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "state", "copy-7")
	require.NoError(t, os.MkdirAll(old, 0o700))
	full := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if _, err := os.Stat(old); err == nil && op.Kind == errorfs.OpFileWrite {
			return syscall.ENOSPC
		}
		return nil
	}))
	m, err := Open(ledger.Options{FS: full, Dir: dir, Group: codec.GroupID{1}, Peer: "peer"})
	require.NoError(t, err)
	require.NoError(t, m.Close())
}

// The directory NAME.old has old rows only if it is of the same group. Otherwise it is that of a group with that name, which may run.
func TestOldRowsOfAnotherGroup(t *testing.T) {
	dir := filepath.Join(t.TempDir(), GroupsDir, "main")
	open := func(dir string, group codec.GroupID) *Member {
		m, err := Open(ledger.Options{Dir: dir, Group: group, Peer: "peer"})
		require.NoError(t, err)
		require.NoError(t, m.OpenRows(nil))
		return m
	}
	hasOldRows := func(group codec.GroupID) bool {
		require.NoError(t, os.RemoveAll(dir))
		m := open(dir, group)
		size := m.State.OldRows().Size()
		require.NoError(t, m.Close())
		return size > 0
	}
	other := open(dir+".old", codec.GroupID{2})
	require.False(t, hasOldRows(codec.GroupID{1}))
	require.NoError(t, other.Close())
	require.False(t, hasOldRows(codec.GroupID{1}))
	require.True(t, hasOldRows(codec.GroupID{2}))
}

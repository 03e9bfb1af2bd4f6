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

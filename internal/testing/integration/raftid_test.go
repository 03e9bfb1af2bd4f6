package integration_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// S8: a node that lost its ledger comes back under another raft id, so that what
// it promised under the old one cannot be promised twice.
func TestLostLedgerIsAnotherMember(t *testing.T) {
	t.Parallel()
	dir, key := t.TempDir(), logmesh.NewKey()
	found := func() logmesh.Status {
		n := openNode(t, logmesh.Config{Data: dir})
		g := joinGroup(t, n, logmesh.GroupConfig{Key: key, Found: true})
		s := g.Status()
		require.NoError(t, n.Close())
		return s
	}
	before := found()
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "groups")))
	after := found()
	require.Equal(t, before.Peer, after.Peer)
	require.NotEqual(t, before.RaftID, after.RaftID)
	require.NotEqual(t, before.Log, after.Log)
}

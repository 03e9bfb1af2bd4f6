package integration_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/state/disk/disktest"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// requireReused requires that a node fetches the state, mostly from its old rows, and then has the rows of the others.
func (c *cluster) requireReused(i int) {
	c.t.Helper()
	c.agree(c.put(0, "next", "x").Index)
	var fetched logmesh.SyncStatus
	require.Eventually(c.t, func() bool {
		for _, fetched = range c.group[i].Syncs(0) {
			if fetched.State != 0 && fetched.Finished && fetched.Error == "" {
				return true
			}
		}
		return false
	}, longtest.Patience, 50*time.Millisecond, "the node fetches the state")
	require.Greater(c.t, fetched.Reused, fetched.Bytes*3/4)
	require.Less(c.t, fetched.Fetched-fetched.Doubled, fetched.Bytes/4)
	found, err := c.group[0].Verify(testContext(c.t))
	require.NoError(c.t, err)
	require.Empty(c.t, found.Differences)
}

// A node fetches only what differs from the rows that it, or its operator, has set aside.
func TestOnlyWhatDiffers(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := pruned(t, 3)
	dir := c.ledgerOf(1)
	rows := filepath.Join(dir, "state")

	t.Log("its state differs")
	c.stop(1)
	require.NoError(t, disktest.DeleteRow(dir, 1234))
	require.NoError(t, os.Rename(rows, rows+".old"))
	c.start(1)
	c.requireReused(1)

	t.Log("its rows are marked as damaged")
	c.stop(1)
	require.NoError(t, os.RemoveAll(rows+".old"))
	databases, err := filepath.Glob(filepath.Join(rows, "[0-9]*"))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(databases[len(databases)-1]+".damaged", nil, 0o600))
	c.start(1)
	c.requireReused(1)

	t.Log("it has left, and returns")
	require.NoError(t, c.group[1].Leave(testContext(t)))
	c.stop(1)
	c.start(1)
	c.settle(3)
	c.requireReused(1)
	require.Eventually(t, func() bool { return os.IsNotExist(stat(filepath.Join(c.data(1), "former"))) }, longtest.Patience, 20*time.Millisecond)

	t.Log("its group is restored")
	var backup bytes.Buffer
	_, err = c.group[0].Backup(testContext(t), &backup)
	require.NoError(t, err)
	c.agree(c.put(0, "key/000007", "lost").Index)
	for i := range 3 {
		c.stop(i)
	}
	require.NoError(t, os.RemoveAll(c.data(0)))
	require.NoError(t, os.Rename(dir, dir+".old"))
	_, err = logmesh.Restore(logmesh.RestoreConfig{Data: c.data(0)}, &backup)
	require.NoError(t, err)
	startCluster(&cluster{t: t, log: c.log, dir: c.dir, key: c.key}, 2).requireReused(1)
}

package integration_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/status"
)

// The files of a member that rot damages.
const (
	logFiles  = "pebble/*.sst"
	rowsFiles = "state/[0-9]*/*.sst"
)

// fillBlocks writes large keys, of which each ends a block.
func (c *cluster) fillBlocks(n int) {
	c.t.Helper()
	for i := range n {
		value := make([]byte, 260<<10)
		_, _ = rand.Read(value)
		_, err := kv.Put(testContext(c.t), c.group[0], fmt.Sprint("old", i), value)
		require.NoError(c.t, err)
	}
	c.agree(c.put(0, "k", "v").Index)
}

// rot stops node i, and flips a bit in the middle of the largest of some of its files.
func (c *cluster) rot(i int, files string) {
	c.t.Helper()
	c.stop(i)
	require.Empty(c.t, c.damage(i))
	names, _ := filepath.Glob(filepath.Join(c.ledgerOf(i), files))
	var name string
	var data []byte
	for _, other := range names {
		if b, _ := os.ReadFile(other); len(b) > len(data) {
			name, data = other, b
		}
	}
	data[len(data)/2] ^= 1
	require.NoError(c.t, os.WriteFile(name, data, 0o600))
	require.NotEmpty(c.t, c.damage(i))
}

// damage returns what `log verify` finds in the directory of a stopped node.
func (c *cluster) damage(i int) (found []error) {
	c.t.Helper()
	for _, d := range problems(c.t, c.ledgerOf(i)) {
		found = append(found, d)
	}
	require.NoError(c.t, groupdir.VerifyRows(c.ledgerOf(i), func(err error) { found = append(found, err) }))
	return found
}

// counter returns a counter of node i.
func (c *cluster) counter(i int, name string) float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(c.nodes[i].Collector())
	families, _ := registry.Gather()
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	return -1
}

// repair starts node i, and waits until it has repaired itself. Writes through it, and its backups if it has whole rows,
// succeed all the time. It returns the node's last status, and leaves it stopped.
func (c *cluster) repair(i int, backups bool) logmesh.Status {
	c.t.Helper()
	c.start(i)
	g := c.group[i]
	waitFor(c.t, g, logmesh.Online)
	ctx, stop := context.WithCancel(testContext(c.t))
	var user sync.WaitGroup
	rate := time.NewTicker(2 * time.Millisecond) // a load that leaves the processors to the node
	defer rate.Stop()
	user.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			_, err := put(testContext(c.t), g, "zz", fmt.Sprint(n))
			if err == nil && backups && n%50 == 0 {
				_, err = g.Backup(testContext(c.t), io.Discard)
			}
			if !assert.NoError(c.t, err) || !assert.Equal(c.t, logmesh.PhaseOnline, g.Status().Phase) {
				return
			}
			<-rate.C
		}
	})
	repaired := assert.Eventually(c.t, func() bool { return c.counter(i, "logmesh_ledger_damage_repaired_total") == 1 }, longtest.Patience, 20*time.Millisecond)
	stop()
	user.Wait()
	require.True(c.t, repaired)
	c.agree(c.put(i, "after", "the repair").Index)
	_, err := g.Backup(testContext(c.t), io.Discard) // it reads all rows
	require.NoError(c.t, err)
	s := g.Status()
	require.False(c.t, hasAlert(s, status.AlertDiskDamaged))
	c.stop(i)
	require.Empty(c.t, c.damage(i))
	return s
}

func hasAlert(s logmesh.Status, id string) bool {
	return slices.ContainsFunc(s.Alerts, func(a logmesh.Alert) bool { return a.ID == id })
}

// S3: a voter finds damage in old blocks and in rows after its start, and repairs it while it serves.
func TestDamageAtRest(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	c.fillBlocks(12)
	for _, files := range []string{logFiles, rowsFiles} {
		c.rot(2, files)
		require.Zero(t, c.repair(2, files == logFiles).Begin, "the log is whole")
		c.start(2)
	}
}

// S3: the only member goes on without its damaged old blocks. If it keeps the whole log, it asks a person first.
func TestDamageAtRestAlone(t *testing.T) {
	t.Parallel()
	c := startCluster(&cluster{t: t, keep: -1}, 1)
	c.fillBlocks(12)
	c.rot(0, rowsFiles)
	c.repair(0, false)
	c.rot(0, logFiles)
	c.start(0)
	s := c.wait(0, "it asks", func(s logmesh.Status) bool { return hasAlert(s, status.AlertDiskDamaged) })
	require.Contains(t, texts(s.Alerts), "without `--keep-log all`")
	c.put(0, "it", "serves")
	c.stop(0)
	c.keep = 0
	require.NotZero(t, c.repair(0, true).Begin)

	c.rot(0, rowsFiles) // nobody can make them again now
	for range 2 {
		c.start(0)
		s = c.wait(0, "it asks", func(s logmesh.Status) bool { return hasAlert(s, status.AlertDiskDamaged) })
		require.Contains(t, texts(s.Alerts), "restore a backup")
		c.put(0, "zz", "it serves the other rows")
		c.stop(0)
	}
}

// S3: damaged rows come from the other voters if the log has lost its beginning.
func TestDamagedRowsComeFromOthers(t *testing.T) {
	t.Parallel()
	c := startCluster(&cluster{t: t, keep: 1 << 20}, 3)
	c.voters(3)
	c.fillBlocks(24)
	c.wait(2, "its log is pruned", func(s logmesh.Status) bool { return s.Begin > 0 })
	c.rot(2, rowsFiles)
	c.repair(2, false)
}

// S3: the others have pruned the damaged blocks. The node serves while it waits for them, and then does without.
func TestDamagedBlocksThatNobodyHas(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := startCluster(&cluster{t: t, keep: 1 << 20}, 2)
	c.keep = 0
	c.add()
	c.voters(3)
	c.fillBlocks(12)
	c.rot(2, logFiles)
	c.fillBlocks(20)
	for i := range 2 {
		c.wait(i, "its log is pruned", func(s logmesh.Status) bool { return s.Begin > 20 })
	}
	require.NotZero(t, c.repair(2, true).Begin)
}

package testnet

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/status"
)

const (
	diskBytes   = 512 << 20 // of a small disk
	fullReserve = 48 << 20  // what is left free on a full one: less than a ledger's reserve of 64 MiB
)

// smallDisk is a file system in memory with a node's directory on it.
type smallDisk struct {
	path string
	node *node
}

// newSmallDisk mounts a file system at a node's directory until the test ends.
// Without the right to mount there is none: nil.
func newSmallDisk(t *testing.T, n *node) *smallDisk {
	t.Helper()
	if os.Geteuid() != 0 || os.MkdirAll(n.Dir, 0o700) != nil {
		return nil
	}
	if err := mountMemory(n.Dir, diskBytes); err != nil {
		t.Logf("no small disk: %v", err)
		return nil
	}
	t.Cleanup(func() { require.NoError(t, unmount(n.Dir)) })
	return &smallDisk{path: n.Dir, node: n}
}

func (d *smallDisk) filler() string { return filepath.Join(d.path, "filler") }

// fill takes the disk's space until less than the reserve is left.
func (d *smallDisk) fill(t *testing.T) {
	t.Helper()
	require.NoError(t, os.RemoveAll(d.filler()))
	d.refill(t)
}

// refill takes the space that the node has given back since fill.
func (d *smallDisk) refill(t *testing.T) {
	t.Helper()
	free, _, err := ledger.DiskSpace(d.path)
	require.NoError(t, err)
	f, err := os.OpenFile(d.filler(), os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer f.Close() //nolint:errcheck // its bytes mean nothing
	if more := int64(free) - fullReserve; more > 0 {
		info, err := f.Stat()
		require.NoError(t, err)
		require.NoError(t, allocate(f, info.Size()+more))
	}
}

// free gives the space back.
func (d *smallDisk) free(t *testing.T) {
	t.Helper()
	require.NoError(t, os.Remove(d.filler()))
}

// S6: the disks of three voters are full, and all crash. Each node then takes deletes, also with an id of the request. The
// space comes back without a further write, and then writes go on.
func TestDeleteOnFullDisks(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	const keys = 100
	disks := map[*node]*smallDisk{}
	m := newMesh(t, 3, func(n *node) { disks[n] = newSmallDisk(t, n) })
	m.lead()
	if disks[m.nodes[0]] == nil {
		t.Skip("no right to mount a small file system")
	}
	through := func(i int) *client.Client {
		c, err := client.New(client.Config{Addrs: []string{m.nodes[i].Ready().API}})
		require.NoError(t, err)
		return c
	}
	key, value := func(i int) string { return fmt.Sprint("k", i*37%keys) }, make([]byte, 1_000_000)
	for i := range keys {
		_, _ = rand.Read(value)
		require.NoError(t, through(0).Put(t.Context(), key(i), value))
	}
	agree(t, m.nodes)
	for _, n := range m.nodes {
		n.kill()
	}
	for _, n := range m.nodes {
		disks[n].fill(t)
		n.start("--keep-log", "all") // or the log would make room
	}
	for _, n := range m.nodes {
		n.until("is online", online)
		disks[n].fill(t) // the start has deleted old files
	}
	// The nodes replay, flush and compact after the crash. A write succeeds if that has just given space back.
	var refusal error
	eventually(t, func() bool {
		for _, n := range m.nodes {
			n.until("says that its disk is full", func(st logmesh.Status) bool { disks[n].refill(t); return isFull(st) })
		}
		refusal = (<-putLater(m.nodes[1], patience, "k", "v")).err
		return refusal != nil
	}, "a write is refused")
	require.ErrorContains(t, refusal, "disk full")
	for i := range keys * 3 / 4 {
		require.NoError(t, through(i%3).Delete(t.Context(), key(i)))
	}
	for _, n := range m.nodes {
		n.until("has room", func(st logmesh.Status) bool { return !isFull(st) && st.StateBytes < keys/3<<20 })
	}
	put(t, m.nodes[2], "k", "v")
	agree(t, m.nodes)
}

func isFull(st logmesh.Status) bool {
	return slices.ContainsFunc(st.Alerts, func(a logmesh.Alert) bool { return a.ID == status.AlertDiskFull })
}

// S6: a leader whose disk is nearly full takes no writes, says so, hands over, and
// stays readable; with room again all is well.
func TestSmallDisk(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	disks := map[*node]*smallDisk{}
	m := newMesh(t, 3, func(n *node) { disks[n] = newSmallDisk(t, n) })
	m.lead()
	full := m.nodes[0]
	if disks[full] == nil {
		t.Skip("no right to mount a small file system")
	}
	put(t, full, "k", "before")
	filled := time.Now()
	disks[full].fill(t)
	full.until("says that its disk is full", isFull)
	full.until("follows another", func(st logmesh.Status) bool { return online(st) && st.Role != "leader" })
	t.Logf("handed over %v after the disk was full", time.Since(filled).Round(time.Millisecond))
	v, err := full.API().Get(t.Context(), "k", api.Local)
	require.NoError(t, err)
	require.Equal(t, "before", string(v.Data))
	put(t, full, "k", "through a full member") // the new leader takes it
	disks[full].free(t)
	full.until("is well again", func(st logmesh.Status) bool { return len(st.Alerts) == 0 })
	agree(t, m.nodes)

	// With every disk full nothing is acknowledged, and everything can be read.
	for _, n := range m.nodes {
		disks[n].fill(t)
	}
	for _, n := range m.nodes {
		n.until("says that its disk is full", func(st logmesh.Status) bool { return len(st.Alerts) > 0 })
	}
	wrote := <-putLater(m.nodes[1], 3*time.Second, "k", "into full disks")
	require.Error(t, wrote.err)
	read := <-getLater(m.nodes[2], patience, "k")
	require.NoError(t, read.err)
	require.Equal(t, "through a full member", read.value)
	for _, n := range m.nodes {
		disks[n].free(t)
	}
	require.NoError(t, (<-putLater(m.nodes[1], patience, "k", "after")).err)
	agree(t, m.nodes)
	t.Logf("with every disk full a put ends after %v: %v", wrote.took.Round(time.Millisecond), wrote.err)
}

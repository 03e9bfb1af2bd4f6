package integration_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
)

func (c *cluster) backup(i int) []byte {
	c.t.Helper()
	var file bytes.Buffer
	b, err := c.group[i].BackupConfirmed(testContext(c.t), &file)
	require.NoError(c.t, err)
	require.True(c.t, b.Confirmed)
	return file.Bytes()
}

// restored starts a group with size members from a backup.
func (c *cluster) restored(backup []byte, size int) *cluster {
	c.t.Helper()
	anew := &cluster{t: c.t, log: c.log, dir: c.t.TempDir(), key: c.key}
	_, err := logmesh.Restore(logmesh.RestoreConfig{Data: anew.data(0)}, bytes.NewReader(backup))
	require.NoError(c.t, err)
	return startCluster(anew, size)
}

// A member that has just returned waits for the writes that it has missed. Without a majority, only the form that does
// not confirm makes a backup.
func TestBackupHasAllWrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	c.stop(2)
	last := fill(t, c.group[0], 3000, 100)
	c.start(2)
	b, err := c.group[2].Backup(testContext(t), io.Discard)
	require.NoError(t, err)
	require.True(t, !b.Confirmed || b.Index >= last.Index, "a confirmed backup at %d of %d", b.Index, last.Index)
	c.stop(2)
	last = fill(t, c.group[0], 3000, 100)
	c.start(2)
	b, err = c.group[2].BackupConfirmed(testContext(t), io.Discard)
	require.NoError(t, err)
	require.GreaterOrEqual(t, b.Index, last.Index)

	c.stop(0)
	c.stop(1)
	waitFor(t, c.group[2], func(s logmesh.Status) bool { return s.NoQuorum != nil })
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	var file bytes.Buffer
	_, err = c.group[2].BackupConfirmed(ctx, &file)
	require.ErrorAs(t, err, new(*logmesh.NoQuorumError))
	require.Zero(t, file.Len())
	b, err = c.group[2].Backup(testContext(t), &file)
	require.NoError(t, err)
	require.False(t, b.Confirmed)
	require.False(t, b.LastWrite.IsZero())
}

func TestBackupOfNothing(t *testing.T) {
	t.Parallel()
	g := joinGroup(t, openNode(t, logmesh.Config{}), logmesh.GroupConfig{Key: logmesh.NewKey()})
	var file bytes.Buffer
	_, err := g.Backup(testContext(t), &file)
	require.ErrorContains(t, err, "never caught up")
	require.Zero(t, file.Len())

	g = joinGroup(t, openNode(t, logmesh.Config{}), logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true})
	_, err = g.Backup(testContext(t), &file)
	require.NoError(t, err, "a founder has all that there is")
}

// pausing is a backup that calls a function before each part of it.
type pausing struct {
	data  []byte
	pause func()
}

func (p *pausing) Read(to []byte) (int, error) {
	if len(p.data) == 0 {
		return 0, io.EOF
	}
	p.pause()
	n := copy(to, p.data[:min(len(p.data), 100_000)])
	p.data = p.data[n:]
	return n, nil
}

// A copy of the directory during a restore is what a kill leaves. No node starts there, and the restore can be repeated.
func TestRestoreInterrupted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	fill(t, c.group[0], 500, 1000)
	c.put(0, "last", "x")
	backup := c.backup(0)
	anew := &cluster{t: t, log: c.log, dir: t.TempDir(), key: c.key}
	data, parts := t.TempDir(), 0
	_, err := logmesh.Restore(logmesh.RestoreConfig{Data: data}, &pausing{backup, func() {
		if parts++; parts == 4 {
			require.NoError(t, os.CopyFS(anew.data(0), os.DirFS(data)))
			require.NoError(t, os.Chmod(filepath.Join(anew.data(0), "identity.key"), 0o600))
			_, err := logmesh.Restore(logmesh.RestoreConfig{Data: data}, bytes.NewReader(backup))
			require.ErrorContains(t, err, "another restore")
		}
	}})
	require.NoError(t, err)

	refuses := func() {
		anew.nodes, anew.group, anew.addrs = nil, nil, nil
		anew.open(anew.reserve())
		require.ErrorContains(t, anew.join(0), "has not ended: run `logmesh restore` again")
		anew.stop(0)
		anew.nodes, anew.group, anew.addrs = nil, nil, nil
	}
	refuses()
	_, err = logmesh.Recover(logmesh.RecoverConfig{Data: anew.data(0)})
	require.ErrorContains(t, err, "has not ended")
	_, err = logmesh.Restore(logmesh.RestoreConfig{Data: anew.data(0)}, bytes.NewReader(backup[:len(backup)-1]))
	require.Error(t, err)
	refuses()
	for range 2 {
		_, err = logmesh.Restore(logmesh.RestoreConfig{Data: anew.data(0)}, bytes.NewReader(backup))
		require.NoError(t, err)
	}
	require.Equal(t, "x", startCluster(anew, 1).get(0, "last"))
}

// The block that stands for the lost history may complete a proof group, or begin one.
func TestRestoreAtEachEndOfAProofGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	large := strings.Repeat("x", codec.BlockBytes)
	for blocks := uint64(1); blocks <= codec.ProofGroup; blocks++ {
		c.put(0, "large", large)
		if blocks < codec.ProofGroup-1 {
			continue
		}
		waitFor(t, c.group[0], func(s logmesh.Status) bool { return s.Blocks == blocks })
		anew := c.restored(c.backup(0), 2)
		anew.put(1, "next", large)
		anew.agree(anew.put(1, "last", "x").Index)
		require.Equal(t, large, anew.get(1, "large"))
	}
}

// Indexes and tokens of locks from the lost history are not given out again, also after a recovery.
func TestNumbersDoNotRepeat(t *testing.T) {
	t.Parallel()
	m := machine.New("locks")
	lock := collections.NewLock(m, "lock")
	key := logmesh.NewKey()
	var index codec.Index
	var token uint64
	use := func(data string, backup io.Writer) {
		n := openNode(t, logmesh.Config{Data: data})
		g, err := n.Join(testContext(t), logmesh.GroupConfig{Key: key, Found: true}, kv.Machine, m)
		require.NoError(t, err)
		_, err = g.BackupConfirmed(testContext(t), backup)
		require.NoError(t, err)
		for range 3 {
			require.NoError(t, lock.Do(testContext(t), g, "me", func(_ context.Context, got uint64) error {
				require.Greater(t, got, token)
				token = got
				return nil
			}))
			r, err := put(testContext(t), g, "k", "v")
			require.NoError(t, err)
			require.Greater(t, r.Index, index)
			index = r.Index
		}
		require.NoError(t, n.Close())
	}
	var backup bytes.Buffer
	use(t.TempDir(), &backup)
	require.EqualValues(t, 3, token)
	for range 2 {
		data := t.TempDir()
		_, err := logmesh.Restore(logmesh.RestoreConfig{Data: data}, bytes.NewReader(backup.Bytes()))
		require.NoError(t, err)
		use(data, io.Discard)
	}
	require.Less(t, max(token, uint64(index)), uint64(1<<53), "JavaScript has them exactly")
}

// One backup is restored on three voters with the same list of addresses. None leads, and each says what to do. That
// makes one group.
func TestRestoreOnEveryVoter(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.put(0, "k", "v")
	backup := c.backup(0)
	var list []string
	for i, addr := range c.addrs {
		c.stop(i)
		at, _, _ := strings.Cut(addr, "/p2p/")
		list = append(list, at)
	}
	anew := &cluster{t: t, dir: t.TempDir(), nodes: make([]*logmesh.Node, 3), group: make([]*logmesh.Group, 3)}
	start := func(i int) {
		anew.nodes[i] = openNode(t, logmesh.Config{Data: anew.data(i), Listen: list[i : i+1], Peers: list})
		anew.group[i] = joinGroup(t, anew.nodes[i], logmesh.GroupConfig{Key: c.key, Found: true})
	}
	says := func(i int, text string) {
		s := waitFor(t, anew.group[i], func(s logmesh.Status) bool { return strings.Contains(s.Detail, text) || s.Open })
		require.False(t, s.Open, "node %d takes part", i)
		require.Len(t, s.Members, 1)
	}
	for i := range 3 {
		_, err := logmesh.Restore(logmesh.RestoreConfig{Data: anew.data(i)}, bytes.NewReader(backup))
		require.NoError(t, err)
		start(i)
		if i == 0 {
			says(0, fmt.Sprintf("waiting for %s, %s", list[1], list[2]))
		}
	}
	for i := range 3 {
		says(i, "Keep one node; stop all others, move their "+filepath.Join("groups", "main")+" aside")
	}
	others := []int{0, 2}
	for _, i := range others {
		anew.stop(i)
		require.NoError(t, os.Rename(filepath.Join(anew.data(i), "groups", "main"), filepath.Join(anew.data(i), "aside")))
	}
	for _, i := range slices.Backward(others) {
		start(i)
	}
	for i := range 3 {
		waitFor(t, anew.group[i], logmesh.Voters(3))
		require.Equal(t, "v", anew.get(i, "k"))
	}
}

// All identities are lost with the disks, so the peer id in an old ticket never answers. Its address may have another restore.
func TestRestoreWithAnOldTicket(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := newCluster(t, 1)
	backup := c.backup(0)
	c.stop(0)
	data := t.TempDir()
	_, err := logmesh.Restore(logmesh.RestoreConfig{Data: data}, bytes.NewReader(backup))
	require.NoError(t, err)
	n := openNode(t, logmesh.Config{Data: data, Peers: c.addrs})
	g := joinGroup(t, n, logmesh.GroupConfig{Key: c.key})
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second) // longer than a recovered node waits
	defer cancel()
	s, err := g.Wait(ctx, func(s logmesh.Status) bool { return s.Open })
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Contains(t, s.Detail, "without --join")
	require.NoError(t, n.Close())
	waitFor(t, joinGroup(t, openNode(t, logmesh.Config{Data: data}), logmesh.GroupConfig{Key: c.key, Found: true}), logmesh.Online)
}

package integration_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/ledger/ledgertest"
	"github.com/logmesh/logmesh/internal/engine/state/disk/disktest"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// pruned is a group whose members have deleted the beginning of their logs.
func pruned(t *testing.T, size int) *cluster {
	t.Helper()
	c := startCluster(&cluster{t: t, keep: 1}, size)
	c.voters(size)
	fill(t, c.group[c.leader()], 8_000, 100)
	require.Eventually(t, func() bool {
		for _, g := range c.group {
			if g.Status().Begin == 0 {
				return false
			}
		}
		return true
	}, longtest.Patience, 50*time.Millisecond, "old entries are deleted")
	return c
}

// A new node gets the state, because nobody has the whole log any more. Then it is a member like the others.
func TestJoinPrunedGroup(t *testing.T) {
	t.Parallel()
	c := pruned(t, 3)
	c.add()
	last := c.put(3, "new", "x")
	c.agree(last.Index)
	require.Equal(t, "x", c.get(0, "new"))
	c.stop(3)
	c.start(3)
	c.agree(c.put(3, "again", "y").Index)
}

// A voter was away until nobody had the entries any more that it lacks. It gets the state, and the group
// needs it: the third voter is dead.
func TestVoterBehindPrunedLog(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := startCluster(&cluster{t: t, keep: 1}, 3)
	c.voters(3)
	away, dead := c.followers()[0], c.followers()[1]
	c.put(away, "before", "x")
	c.stop(away)
	fill(t, c.group[c.leader()], 8_000, 100)
	require.Eventually(t, func() bool { return c.group[c.leader()].Status().Begin > 1_000 }, longtest.Patience, 50*time.Millisecond)
	c.stop(dead)
	c.start(away)
	last := c.put(away, "again", "x")
	c.agree(last.Index)
	require.Equal(t, "x", c.get(away, "before"))
}

// All nodes are lost. A new node goes on from a backup, which one member made without the others, and old
// members are refused.
func TestBackup(t *testing.T) {
	longtest.Heavy(t)
	t.Parallel()
	c := pruned(t, 3)
	c.put(1, "last", "x")
	c.stop(0)
	c.stop(2)
	var file bytes.Buffer
	made, err := c.group[1].Backup(testContext(t), &file)
	require.NoError(t, err)
	read, err := logmesh.ReadBackup(bytes.NewReader(file.Bytes()))
	require.NoError(t, err)
	require.Equal(t, made, read)
	require.False(t, made.Confirmed)
	require.WithinDuration(t, made.Time, made.LastWrite, time.Hour)
	c.stop(1)

	for _, damage := range []int{10, 100, 5000, file.Len() / 2, file.Len() - 1} {
		spoiled := bytes.Clone(file.Bytes())
		spoiled[damage] ^= 1
		_, err = logmesh.ReadBackup(bytes.NewReader(spoiled))
		require.Error(t, err, "byte %d", damage)
		_, err = logmesh.ReadBackup(bytes.NewReader(file.Bytes()[:damage]))
		require.Error(t, err, "%d bytes", damage)
	}

	dir := t.TempDir()
	cfg := logmesh.RestoreConfig{Data: filepath.Join(dir, "0")}
	_, err = logmesh.Restore(cfg, bytes.NewReader(file.Bytes()[:file.Len()/2]))
	require.Error(t, err)
	_, err = logmesh.Restore(cfg, bytes.NewReader(file.Bytes()))
	require.NoError(t, err)

	anew := startCluster(&cluster{t: t, log: c.log, dir: dir, key: c.key}, 2)
	require.Equal(t, "x", anew.get(1, "last"))
	require.Equal(t, "x", anew.get(0, "last"))
	anew.agree(anew.put(1, "next", "y").Index)
	require.Eventually(t, func() bool { // otherwise they would not find each other after a stop of all
		return !slices.ContainsFunc(anew.group[1].Status().Members, func(m logmesh.MemberStatus) bool { return len(m.Addrs) == 0 })
	}, longtest.Patience, 50*time.Millisecond)

	anew.stop(0)
	_, err = logmesh.Restore(cfg, bytes.NewReader(file.Bytes()))
	require.ErrorContains(t, err, "already")
}

// A row of one member changes on its disk. Verify names it. The member then gets the state of the others.
func TestVerify(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	fill(t, c.group[0], 5000, 100)
	same, err := c.group[1].Verify(testContext(t))
	require.NoError(t, err)
	require.Len(t, same.Members, 3)
	require.Empty(t, same.Differences)

	bad := c.followers()[0]
	c.stop(bad)
	require.NoError(t, disktest.DeleteRow(c.ledgerOf(bad), 1234))
	c.start(bad)
	c.agree(c.put(0, "next", "x").Index)
	found, err := c.group[1].Verify(testContext(t))
	require.NoError(t, err)
	require.Len(t, found.Differences, 1)
	d := found.Differences[0]
	require.Equal(t, c.nodes[bad].ID(), d.Peer)
	require.Equal(t, "logmesh.kv", d.Table)
	require.Equal(t, "key/001234", d.Key)
	require.Contains(t, fmt.Sprint(c.group[1].Status().Alerts), "key/001234")

	c.stop(bad)
	require.NoError(t, os.RemoveAll(filepath.Join(c.ledgerOf(bad), "state")))
	c.start(bad)
	c.agree(c.put(0, "again", "x").Index)
	found, err = c.group[1].Verify(testContext(t))
	require.NoError(t, err)
	require.Empty(t, found.Differences)
	require.NotContains(t, fmt.Sprint(c.group[1].Status().Alerts), "key/001234")
}

// A majority is gone for good. The group goes on from one member, whose log no longer has the beginning. That
// needs its state.
func TestRecoverPrunedGroup(t *testing.T) {
	longtest.Heavy(t)
	t.Parallel()
	c := pruned(t, 3)
	last := c.put(1, "last", "x")
	c.agree(last.Index)
	for i := range 3 {
		c.stop(i)
	}
	state := filepath.Join(c.ledgerOf(1), "state")
	require.NoError(t, os.Rename(state, state+"2"))
	_, err := logmesh.PlanRecovery(logmesh.RecoverConfig{Data: c.data(1)})
	require.ErrorContains(t, err, "take another member's directory, or a backup")
	require.NoError(t, os.Rename(state+"2", state))
	_, err = logmesh.Recover(logmesh.RecoverConfig{Data: c.data(1)})
	require.NoError(t, err)
	c.start(1)
	require.Equal(t, "x", c.get(1, "last"))
	c.put(1, "next", "y")
}

// A member was away for a while. The others still have an old checkpoint, which is behind it. It gets a new one.
func TestOldCheckpointIsOfNoUse(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.voters(3)
	fill(t, c.group[0], 200, 100)
	_, err := c.group[c.leader()].Verify(testContext(t)) // makes a checkpoint
	require.NoError(t, err)
	fill(t, c.group[0], 5000, 100)
	away := c.followers()[0]
	c.stop(away)
	for range 5 {
		fill(t, c.group[c.leader()], 4000, 1000)
	}
	c.start(away)
	c.agree(c.put(0, "last", "x").Index)
}

// Two of three members lose their rows, and nobody has the whole log. They get the rows of the third one.
func TestTwoMembersWithoutRows(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := pruned(t, 3)
	two := c.followers()
	for _, i := range two {
		c.stop(i)
		require.NoError(t, os.RemoveAll(filepath.Join(c.ledgerOf(i), "state")))
	}
	for _, i := range two {
		c.start(i)
	}
	c.agree(c.put(c.leader(), "last", "x").Index)
}

// A block is damaged that the others have deleted, and the rows are gone, too. The state of the others replaces both.
func TestDamagedBlockAndNoRows(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	c := pruned(t, 3)
	victim := c.followers()[0]
	c.stop(victim)
	c.rotDeleted(victim, false)
	c.start(victim)
	c.agree(c.put(c.leader(), "last", "x").Index)
}

// A block is damaged that the others do not have any more, and the membership has changed after it.
func TestDamagedBlockBeforeChange(t *testing.T) {
	longtest.Skip(t)
	for _, rows := range []bool{true, false} {
		t.Run(fmt.Sprint("rows ", rows), func(t *testing.T) {
			t.Parallel()
			damagedBeforeChange(t, rows)
		})
	}
}

func damagedBeforeChange(t *testing.T, rows bool) {
	c := pruned(t, 3)
	victim := c.followers()[0]
	fill(t, c.group[c.leader()], 300, 100)
	require.NoError(t, c.group[c.leader()].SetVoters(testContext(t), 5))
	c.agree(c.put(c.leader(), "changed", "x").Index)
	c.stop(victim)
	c.rotDeleted(victim, rows)
	c.start(victim)
	g := c.group[victim]
	last := c.put(c.leader(), "last", "x").Index
	require.Eventually(t, func() bool { return g.Err() != nil || g.Status().Applied >= last }, longtest.Patience, 50*time.Millisecond, "the node never comes back")
	if g.Err() != nil {
		t.Log("the group stopped:", g.Err())
		c.stop(victim)
		c.open(victim)
		t.Log("the next start:", c.join(victim))
		t.Fail()
	}
}

// rotDeleted damages a block of a node that is down, and the others delete theirs. Without rows, the node loses its
// rows, too.
func (c *cluster) rotDeleted(victim int, rows bool) {
	c.t.Helper()
	dir := c.ledgerOf(victim)
	st, err := ledger.Stat(vfs.Default, dir)
	require.NoError(c.t, err)
	damaged := uint64(st.Begin.Index)/codec.BlockEntries + 2
	fill(c.t, c.group[c.leader()], 6_000, 100)
	require.Eventually(c.t, func() bool {
		return c.group[c.leader()].Status().Begin > st.Begin.Index+10*codec.BlockEntries
	}, longtest.Patience, 50*time.Millisecond)
	require.NoError(c.t, ledgertest.Rot(vfs.Default, dir, ledgertest.Block(damaged)))
	if !rows {
		require.NoError(c.t, os.RemoveAll(filepath.Join(dir, "state")))
	}
	l, err := ledger.Open(ledger.Options{Dir: dir, Group: st.Group, Peer: st.Peer, Fold: consensus.Fold})
	require.NoError(c.t, err)
	_, err = l.Block(damaged)
	require.Error(c.t, err)
	require.NoError(c.t, l.Close())
}

// With two members, nobody can say which is right.
func TestVerifyOfTwo(t *testing.T) {
	longtest.Heavy(t)
	t.Parallel()
	c := newCluster(t, 2)
	c.agree(fill(t, c.group[0], 5000, 100).Index)
	c.stop(1)
	require.NoError(t, disktest.DeleteRow(c.ledgerOf(1), 1234))
	c.start(1)
	c.agree(c.put(0, "next", "x").Index)
	found, err := c.group[1].Verify(testContext(t))
	require.NoError(t, err)
	require.True(t, found.Tied)
	require.Len(t, found.Differences, 1)
	require.Equal(t, "key/001234", found.Differences[0].Key)
	require.NotContains(t, fmt.Sprint(c.group[1].Status().Alerts), "rename the directory")
}

// A new node gets the state from all members at once, if they serve slowly. The leader gives less than the others.
func TestStateFromSlowMembers(t *testing.T) {
	longtest.Skip(t)
	const members = 3
	c := startCluster(&cluster{t: t, keep: 20 << 20}, members)
	c.voters(members)
	var all errgroup.Group
	all.SetLimit(1000)
	for i := range 40_000 {
		all.Go(func() error {
			value := make([]byte, 1000)
			_, _ = rand.Read(value) // it never fails
			_, err := kv.Put(t.Context(), c.group[0], fmt.Sprintf("key/%06d", i), value)
			return err
		})
	}
	require.NoError(t, all.Wait())
	require.Eventually(t, func() bool { return c.group[0].Status().Begin > 0 }, longtest.Patience, 50*time.Millisecond)
	for _, g := range c.group {
		g.SetServeRate(2 << 20)
	}
	c.add()
	gave, leader := map[codec.PeerID]uint64{}, codec.PeerID("")
	require.Eventually(t, func() bool {
		st := c.group[members].Status()
		if st.Sync != nil {
			for _, p := range st.Sync.Peers {
				gave[p.Peer] = max(gave[p.Peer], p.Bytes)
				if p.Leader {
					leader = p.Peer
				}
			}
		}
		return logmesh.Online(st)
	}, longtest.Patience, 20*time.Millisecond)
	total := uint64(0)
	for _, bytes := range gave {
		total += bytes
	}
	require.Len(t, gave, members)
	for peer, bytes := range gave {
		t.Logf("%s gave %d %%", peer, 100*bytes/total)
		require.Greater(t, bytes, total/10)
	}
	require.Less(t, gave[leader], total/members)
}

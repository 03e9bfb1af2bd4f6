package integration_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/kv"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/status"
)

// result tells an index at which the state has a write.
type result struct{ Index codec.Index }

// put writes a key.
func put(ctx context.Context, g *logmesh.Group, key, value string) (r result, err error) {
	if _, err := kv.Put(ctx, g, key, []byte(value)); err != nil {
		return r, err
	}
	r.Index, err = kv.Index(ctx, g)
	return r, err
}

// read reads a key by one of the group's methods View and ViewLocal.
func read(ctx context.Context, view func(context.Context, func(machine.View) error) error, key string) (value string, err error) {
	err = view(ctx, func(v machine.View) error {
		data, _ := kv.Get(v, key)
		value = string(data)
		return nil
	})
	return value, err
}

// fill writes n values of size bytes through g and returns the last index.
func fill(t testing.TB, g *logmesh.Group, n, size int) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Patience)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(1000)
	for i := range n {
		all.Go(func() error {
			value := make([]byte, size)
			copy(value, fmt.Sprint(i))
			_, err := kv.Put(ctx, g, fmt.Sprintf("key/%06d", i), value)
			return err
		})
	}
	require.NoError(t, all.Wait())
	last, err := kv.Index(ctx, g)
	require.NoError(t, err)
	return result{last}
}

func TestLateJoin(t *testing.T) {
	t.Parallel()
	key := logmesh.NewKey()
	a, ga := member(t, key, true)
	_, gb := member(t, key, false, a.Addrs()...)
	_, gc := member(t, key, false, a.Addrs()...)
	for _, g := range []*logmesh.Group{ga, gb, gc} {
		waitFor(t, g, logmesh.Members(3))
	}
	last := fill(t, ga, 10_000, 1000)
	_, gd := member(t, key, false, a.Addrs()...)
	waitFor(t, gd, logmesh.Applied(last.Index))
	s := waitFor(t, gd, logmesh.Online)
	require.NotNil(t, s.LastSync)
	require.Greater(t, s.LastSync.Done, uint64(60))
	t.Logf("%+v", s.LastSync)
	checkSyncs(t, gd)
	checkPeers(t, gd, 3)
	checkEvents(t, ga, gd)
	lead := ga.Status()
	require.Equal(t, lead.BlockEnd, s.BlockEnd)
	require.Equal(t, lead.BlockDigest, s.BlockDigest)
}

// checkSyncs: what the members gave is told, and drawn.
func checkSyncs(t *testing.T, g *logmesh.Group) {
	syncs := g.Syncs(64)
	require.NotEmpty(t, syncs)
	first := syncs[len(syncs)-1]
	require.True(t, first.Finished)
	require.WithinDuration(t, time.Now(), first.Started, time.Minute)
	m := first.Map
	require.Equal(t, first.Needed, m.Blocks)
	require.Equal(t, strings.Repeat("a", len(m.States)), m.States)
	require.LessOrEqual(t, len(m.States), 64)
	require.Len(t, m.Givers, len(m.States))
	gave := map[int]bool{}
	for _, giver := range m.Givers {
		require.GreaterOrEqual(t, giver, 0)
		require.Positive(t, first.Peers[giver].Blocks)
		gave[giver] = true
	}
	require.NotEmpty(t, gave)
	require.Nil(t, g.Syncs(0)[0].Map)
}

// checkEvents: who was there has seen the others join, and the late one what it did.
func checkEvents(t *testing.T, founder, late *logmesh.Group) {
	joined := map[codec.PeerID]bool{}
	for _, e := range eventsOf(founder) {
		if e.Type == status.EventMemberJoined {
			joined[e.Peer] = true
		}
	}
	require.Len(t, joined, 3)
	seen := map[status.EventType]logmesh.Event{}
	for i, e := range eventsOf(late) {
		require.EqualValues(t, i+1, e.ID)
		if _, ok := seen[e.Type]; !ok {
			seen[e.Type] = e
		}
	}
	for _, of := range []status.EventType{status.EventPhase, status.EventPeerBonded, status.EventLeader, status.EventSyncStarted, status.EventSyncDone} {
		require.Contains(t, seen, of)
	}
	require.NotZero(t, seen[status.EventSyncStarted].Session)
	require.Equal(t, seen[status.EventSyncStarted].Session, seen[status.EventSyncDone].Session)
	require.NotEmpty(t, seen[status.EventLeader].Peer)
	require.NotContains(t, seen, status.EventSyncFailed)
}

func eventsOf(g *logmesh.Group) (out []logmesh.Event) {
	events, _ := g.EventsAfter(0)
	return events
}

// Events end with the group, and the last of them tells that it has stopped.
func TestEventsEnd(t *testing.T) {
	t.Parallel()
	_, g := member(t, logmesh.NewKey(), true)
	waitFor(t, g, logmesh.Online)
	seen := make(chan []logmesh.Event, 1)
	go func() { seen <- slices.Collect(g.Events(testContext(t), 0)) }()
	require.NoError(t, g.Close())
	all := <-seen
	require.EqualValues(t, g.LastEvent(), len(all))
	last := all[len(all)-1]
	require.Equal(t, status.EventPhase, last.Type)
	require.Contains(t, last.Text, "stopped")
}

// checkPeers: a member sees n others over connections that it has measured.
func checkPeers(t *testing.T, g *logmesh.Group, n int) {
	var peers []status.PeerStatus
	defer func() { t.Logf("%+v", peers) }()
	require.Eventually(t, func() bool {
		members := 0
		peers = g.Peers()
		for _, p := range peers {
			if p.Bonded && p.Role != "none" && p.RTT > 0 && p.Streams > 0 && p.BytesIn > 0 && p.BytesOut > 0 && p.ClockSkew != nil && strings.HasPrefix(p.Version, "logmesh/") {
				members++
			}
		}
		return members == n
	}, longtest.Patience, 20*time.Millisecond)
	for _, p := range g.Peers() {
		require.Contains(t, []string{"inbound", "outbound"}, p.Direction)
		require.Contains(t, []string{"tcp", "quic-v1"}, p.Transport) // QUIC if TCP answers late
		require.Contains(t, p.Addr, "/"+p.Transport)
		require.WithinDuration(t, time.Now(), p.Since, time.Minute)
		if p.ClockSkew != nil { // all are in this process
			require.Less(t, p.ClockSkew.Abs(), 10*time.Second)
		}
	}
	for _, m := range g.Status().Members {
		require.Equal(t, m.Self, m.RTT == 0, "%+v", m)
	}
}

// Values of the greatest size go through a member that does not lead, and to a
// late member.
func TestGreatestValues(t *testing.T) {
	longtest.Heavy(t)
	t.Parallel()
	key := logmesh.NewKey()
	a, ga := member(t, key, true)
	_, gb := member(t, key, false, a.Addrs()...)
	waitFor(t, gb, logmesh.Members(2))
	last := fill(t, gb, 12, 1<<20)
	_, gc := member(t, key, false, a.Addrs()...)
	waitFor(t, gc, logmesh.Members(3))
	s := waitFor(t, gc, logmesh.Applied(last.Index))
	require.GreaterOrEqual(t, s.Blocks, uint64(11))
	require.Equal(t, ga.Status().Root, s.Root)
}

package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/logmesh/logmesh/codec"
)

// followers returns the leader of a trio, and the two others.
func followers(n *network) (leader, a, b *node) {
	leader = n.elect()
	ids := slices.DeleteFunc(n.ids(), func(id codec.RaftID) bool { return id == leader.id })
	return leader, n.node(ids[0]), n.node(ids[1])
}

func opened(t *testing.T, e envelope) *raftpb.Message {
	m := new(raftpb.Message)
	require.NoError(t, proto.Unmarshal(e.Data, m))
	return m
}

// deliverOnly delivers the messages that pass, also the answers to them, and returns the others.
func (n *network) deliverOnly(pass func(envelope) bool) (held []envelope) {
	for len(n.queue) > 0 {
		if e := n.queue[0]; pass(e) {
			n.deliver(0)
		} else {
			held, n.queue = append(held, e), n.queue[1:]
		}
	}
	return held
}

// The time until a follower gives up its leader follows the round trips, unless it is set.
func TestElectionTimeout(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		toLeader, toOther, set time.Duration
		ticks                  int
	}{
		"a local network":     {ms, ms, 0, 10},
		"unknown round trips": {0, 0, 0, 10},
		"one far follower":    {5 * ms, 900 * ms, 0, 10},
		"a far leader":        {600 * ms, 5 * ms, 0, 36},
		"a far majority":      {0, 600 * ms, 0, 36},
		"an absurd distance":  {time.Hour, time.Hour, 0, 100},
		"set to less":         {600 * ms, 600 * ms, time.Second, 10},
		"set to more":         {ms, ms, 5 * time.Second, 50},
	} {
		t.Run(name, func(t *testing.T) {
			n := trio(t)
			leader, a, b := followers(n)
			a.core.cfg.ElectionTimeout = c.set
			a.core.RoundTrips(func(p codec.PeerID) time.Duration {
				return map[codec.PeerID]time.Duration{leader.peer: c.toLeader, b.peer: c.toOther}[p]
			})
			n.ticks(1)
			n.sever(a.id, true)
			began := n.tick
			n.until("no leader", func() bool { return a.core.Status().LeaderID == 0 })
			require.GreaterOrEqual(t, n.tick-began, c.ticks*9/10)
			require.LessOrEqual(t, n.tick-began, 2*c.ticks)
		})
	}
}

// A leader with a long timeout keeps followers with the shortest one, as older programs have it. It still resigns without a majority.
func TestLongTimeoutKeepsHeartbeats(t *testing.T) {
	n := trio(t)
	leader, a, _ := followers(n)
	leader.core.cfg.ElectionTimeout = time.Minute
	for range 200 {
		n.tickOnce()
		require.Len(t, n.queue, 2)
		n.settle()
		require.Equal(t, leader.id, a.core.Status().LeaderID)
	}
	n.sever(leader.id, true)
	n.ticks(1200)
	require.False(t, leader.core.Status().Lead)
}

// The leader's messages wait behind an append for a minute. Its arriving bytes keep the leader, but confirm no read. When they
// end, there is an election.
func TestArrivingAppend(t *testing.T) {
	n := trio(t)
	leader, a, b := followers(n)
	term := leader.core.term
	require.NoError(t, leader.core.ReadIndex(1))
	for range 600 {
		n.tickOnce()
		for _, nd := range []*node{a, b} {
			nd.core.Arriving(leader.peer, leader.id)
			n.pump(nd)
		}
		n.deliverOnly(func(e envelope) bool { return e.from != leader.id })
		require.Equal(t, leader.id, a.core.Status().LeaderID)
	}
	require.True(t, leader.core.Status().Lead)
	require.Equal(t, term, leader.core.term)
	require.Empty(t, leader.reads)
	n.kill(leader.id)
	began := n.tick
	n.until("an election", func() bool { return a.core.Status().LeaderID != leader.id })
	require.LessOrEqual(t, n.tick-began, 2*fullTicks)
}

// Bytes of another member, or of another peer that uses the leader's id, postpone no election.
func TestArrivingOfOthers(t *testing.T) {
	n := trio(t)
	leader, a, b := followers(n)
	n.sever(a.id, true)
	for range 2 * electionTicks {
		a.core.Arriving(b.peer, b.id)
		a.core.Arriving(b.peer, leader.id)
		n.ticks(1)
	}
	require.Zero(t, a.core.Status().LeaderID)
}

// A leader outlasts a stall of three seconds while a large append is slow, and not otherwise.
func TestLeaderOfFullLink(t *testing.T) {
	for _, slow := range []bool{true, false} {
		n := trio(t)
		leader, a, _ := followers(n)
		for range 10 {
			require.NoError(t, leader.core.Propose([][]byte{make([]byte, 100_000)}))
			n.tickOnce()
			n.deliverOnly(func(e envelope) bool { return e.Heartbeat || !slow })
		}
		require.Equal(t, slow, leader.core.Congested(a.id))
		for range 30 {
			leader.core.Tick()
			n.pump(leader)
		}
		require.Equal(t, slow, leader.core.Status().Lead)
	}
}

// Heartbeats overtake the appends to a member that lags. Their answers do not fill the link with copies of a probe.
func TestProbesAreSmall(t *testing.T) {
	for _, entrySize := range []int{2000, 500_000} {
		n := trio(t)
		leader, a, _ := followers(n)
		n.sever(a.id, true)
		n.propose(3, entrySize)
		leader.core.SendFailed(a.id, false)
		n.sever(a.id, false)
		size := 0
		for range 30 {
			n.tickOnce()
			for _, e := range n.deliverOnly(func(e envelope) bool { return e.Heartbeat }) {
				require.Equal(t, raftpb.MsgApp, opened(t, e).GetType())
				size += len(e.Data)
			}
		}
		require.Positive(t, size)
		require.Less(t, size, 10_000)
		n.ticks(2)
		require.Equal(t, leader.core.last(), a.core.last())
	}
}

// An observer that rests gets few heartbeats, keeps its leader, and counts as active. It gets a write at once, also if the
// append is lost, and notices a lost leader within six seconds. A voter cannot rest.
func TestObserverRests(t *testing.T) {
	n := trio(t)
	leader, voter, _ := followers(n)
	n.join(4, codec.RoleObserver)
	n.ticks(20)
	observer := n.node(4)
	rest := func() {
		for _, nd := range []*node{observer, voter} {
			n.silent[nd.id] = true
			leader.core.Progressed(nd.id, codec.Progress{RaftApplied: nd.core.Applied(), MachineApplied: nd.core.Applied(), Rests: true})
		}
	}
	rest()
	beats := map[codec.RaftID]int{}
	for range 350 {
		n.tickOnce()
		n.deliverOnly(func(e envelope) bool { beats[e.to]++; return true })
		require.Equal(t, leader.id, observer.core.Status().LeaderID)
		require.True(t, leader.core.active(4))
	}
	require.Equal(t, 10, beats[4])
	require.Equal(t, 350, beats[voter.id])

	n.sever(4, true)
	n.propose(1, 10)
	n.sever(4, false)
	n.ticks(learnerBeat)
	require.Equal(t, leader.core.commit, observer.core.commit)

	rest()
	n.sever(4, true)
	n.ticks(60)
	require.Zero(t, observer.core.Status().LeaderID)
	require.False(t, leader.core.active(4))
}

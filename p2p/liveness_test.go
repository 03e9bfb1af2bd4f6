package p2p

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"
)

// A peer is silent after some checks without a sign of life, and later if its connection is full.
func TestSilence(t *testing.T) {
	l, p := newLiveness(), peer.ID("p")
	signs, state := uint64(100), connOpen
	checks := func(n int) (silent bool) {
		for range n {
			l.check(func(peer.ID) (uint64, connState) { return signs, state })
		}
		return l.silent(p)
	}
	l.watch(p)
	require.False(t, checks(maxMissed), "the first check had signs")
	require.True(t, checks(1))
	signs++
	require.False(t, checks(1))
	state = connFull
	require.False(t, checks(1))
	state = connOpen
	require.False(t, checks(maxMissedFull-2), "data still waits")
	require.True(t, checks(1))

	signs, state = 0, connNone
	require.True(t, checks(10), "the end of a connection is no sign of life")
	signs, state = 1, connOpen
	require.False(t, checks(1))
	signs, state = 0, connNone
	checks(1)
	require.Empty(t, l.peers)
}

// A peer needs no ping while something arrives from it, except for its round trip.
func TestPingIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, p := newLiveness(), peer.ID("p")
		signs := uint64(1)
		check := func() { l.check(func(peer.ID) (uint64, connState) { return signs, connOpen }) }
		l.watch(p)
		require.True(t, l.due(p, 0), "the round trip is unknown")
		l.measured(p, time.Millisecond)
		check()
		require.False(t, l.due(p, 0))
		check()
		require.True(t, l.due(p, 0), "nothing has arrived")
		signs++
		check()
		require.False(t, l.due(p, 0))
		time.Sleep(tripEvery + 1) // in a bubble
		require.True(t, l.due(p, 0))

		l.measured(p, time.Millisecond)
		require.False(t, l.due(p, 2))
		signs++
		for range 3 {
			check()
			require.False(t, l.due(p, 2), "it rests after a sign of life")
		}
		check()
		require.True(t, l.due(p, 2))
	})
}

// A connection is full while a write waits.
func TestFullConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := &countingConn{Conn: near}
		require.False(t, c.full())
		go c.Write([]byte("xy")) //nolint:errcheck // a test
		synctest.Wait()
		require.False(t, c.full(), "the write may have begun just now")
		require.True(t, c.full())
		_, err := far.Read(make([]byte, 2))
		require.NoError(t, err)
		synctest.Wait()
		require.False(t, c.full())
		require.False(t, c.full())
	})
}

// Everything that arrives is a sign of life, also the pings of a peer that this node does not ping.
func TestSignsOfLife(t *testing.T) {
	for _, addr := range []string{overTCP, overQUIC} {
		cfg := config(1)
		cfg.Listen = []string{addr}
		a := startNet(t, cfg)
		b := startNet(t, config(2, a.Addrs()...))
		var before uint64
		for range 3 {
			require.Eventually(t, func() bool {
				signs, _ := b.received(a.id)
				more := signs > before
				before = signs
				return more
			}, patience, tick)
		}
	}
}

package p2p

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	goyamux "github.com/libp2p/go-yamux/v5"
	"github.com/quic-go/quic-go"
)

// Everything that arrives on a connection is a sign of life. This file counts these signs, and causes some.

// connState is the state of the connections to a peer.
type connState int

const (
	connNone connState = iota
	connOpen
	connFull // data that this node has sent waits in one
)

// received returns a number that grows with everything that arrives from a peer. Only watchPeers calls
// it.
func (n *Net) received(p peer.ID) (signs uint64, state connState) {
	if n.base.resources.isReplica(p) {
		return 0, connNone
	}
	for _, c := range n.host.Network().ConnsToPeer(p) {
		signs, state = signs+signsOf(c), max(state, connOpen)
		if overTCP := (*countingConn)(nil); c.As(&overTCP) && overTCP.full() {
			state = connFull
		}
	}
	return signs, state
}

// signsOf returns a number that grows with everything that arrives on a connection.
func signsOf(c network.Conn) uint64 {
	var (
		overTCP  *countingConn
		overQUIC *quic.Conn
	)
	switch {
	case c.As(&overTCP):
		return overTCP.read.Load()
	case c.As(&overQUIC):
		return overQUIC.ConnectionStats().PacketsReceived
	}
	return 0
}

// counting is a security transport whose connections count their bytes below the encryption. An encrypted message takes seconds
// on a slow line, and nothing of it can be read until it is whole.
type counting struct{ sec.SecureTransport }

type countedConn struct {
	sec.SecureConn
	counts *countingConn
}

func (t counting) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return secureCounted(ctx, t.SecureTransport.SecureInbound, c, p)
}

func (t counting) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return secureCounted(ctx, t.SecureTransport.SecureOutbound, c, p)
}

func secureCounted(ctx context.Context, secure func(context.Context, net.Conn, peer.ID) (sec.SecureConn, error), c net.Conn, p peer.ID) (sec.SecureConn, error) {
	counts := &countingConn{Conn: c}
	secured, err := secure(ctx, counts, p)
	if err != nil {
		return nil, err
	}
	return countedConn{secured, counts}, nil
}

// muxer is the yamux transport, with connections that show their signs of life.
type muxer struct{ *yamux.Transport }

// countingConn is a connection over TCP below its encryption. It counts all that arrives, including pings of
// the peer. While a node sends much over a slow link, its own pings wait behind the data.
type countingConn struct {
	net.Conn
	read    atomic.Uint64 // bytes
	written atomic.Uint64 // bytes
	writes  atomic.Uint64 // begun and ended ones; it is odd during a write
	before  atomic.Uint64 // writes at the last call of full

	last struct{ read, writes uint64 } // owned by oneWay
}

// oneWay reports whether data has arrived since the last call, and nothing was sent. Pings and beats are too short to count.
func (c *countingConn) oneWay() bool {
	last := c.last
	c.last.read, c.last.writes = c.read.Load(), c.writes.Load()
	return c.last.read-last.read > 1<<10 && c.last.writes == last.writes
}

// full reports whether a write has waited since the last call.
func (c *countingConn) full() bool {
	now := c.writes.Load()
	return c.before.Swap(now) == now && now%2 == 1
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	defer c.writes.Add(1)
	defer c.written.Add(uint64(len(b)))
	return c.Conn.Write(b)
}

func (c *countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(uint64(n))
	return n, err
}

// muxedConn gives access to its countingConn, and lets its streams take turns.
type muxedConn struct {
	network.MuxedConn
	counts *countingConn
	turns  *turns
}

func (c *muxedConn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	return c.turns.stream(c.MuxedConn.OpenStream(ctx))
}

func (c *muxedConn) AcceptStream() (network.MuxedStream, error) {
	return c.turns.stream(c.MuxedConn.AcceptStream())
}

func (c *muxedConn) As(target any) bool {
	if t, ok := target.(**countingConn); ok {
		*t = c.counts
		return true
	}
	return c.MuxedConn.As(target)
}

// NewConn implements network.Multiplexer.
func (m muxer) NewConn(c net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	counted, ok := c.(countedConn)
	if !ok {
		return nil, fmt.Errorf("a connection of the type %T does not count its bytes", c)
	}
	below := &turns{Conn: c}
	muxed, err := m.Transport.NewConn(below, isServer, scope)
	if err != nil {
		return nil, err
	}
	return &muxedConn{muxed, counted.counts, below}, nil
}

// beat sends a sign of life to a peer that sends much over TCP and gets nothing back. The peer's own pings wait behind
// its data, so it could take the connection for dead. The sign is a stream that ends at once. Only watchPeers calls beat.
func (n *Net) beat(c network.Conn) {
	if overTCP := (*countingConn)(nil); !c.As(&overTCP) || !overTCP.oneWay() {
		return
	}
	n.wg.Go(func() {
		ctx, cancel := context.WithTimeout(n.ctx, checkEvery)
		defer cancel()
		if s, err := c.NewStream(ctx); err == nil {
			_ = s.Reset()
		}
	})
}

// pingOnce pings over a connection in the background, unless a ping there has no answer yet.
func (n *Net) pingOnce(c network.Conn) {
	if _, pinging := n.liveness.pinging.LoadOrStore(c.ID(), true); !pinging {
		n.wg.Go(func() {
			defer n.liveness.pinging.Delete(c.ID())
			n.ping(c)
		})
	}
}

// ping asks a peer for a sign of life. Over TCP, it waits for the pong. Programs cannot send a ping
// over QUIC, but a datagram: the peer acknowledges it, and nobody reads it.
func (n *Net) ping(c network.Conn) {
	var (
		overTCP  *goyamux.Session
		overQUIC *quic.Conn
	)
	switch {
	case c.As(&overTCP):
		if trip, err := overTCP.Ping(); err == nil {
			n.liveness.measured(c.RemotePeer(), trip)
			n.distances.measured(c, trip)
		}
	case c.As(&overQUIC):
		if trip := overQUIC.ConnectionStats().LatestRTT; trip > 0 {
			n.liveness.measured(c.RemotePeer(), trip)
			n.distances.measured(c, trip)
		}
		_ = overQUIC.SendDatagram([]byte{0})
	}
}

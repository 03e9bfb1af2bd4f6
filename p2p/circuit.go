package p2p

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
)

// A circuit is a connection through a relay (libp2p's circuit relay v2). It has its own handshake and encryption, so the relay
// can neither read nor change it. This file has the two ends of a circuit, and relay.go the relay.

var circuitAddr = ma.StringCast("/p2p-circuit")

func isCircuit(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT }

// isRelayed reports whether an address leads through a relay.
func isRelayed(addr ma.Multiaddr) bool { return slices.ContainsFunc(addr, isCircuit) }

func relayedConn(c network.Conn) bool { return isRelayed(c.RemoteMultiaddr()) }
func directConn(c network.Conn) bool  { return !relayedConn(c) }

// directAddrs returns the addresses that do not lead through a relay.
func directAddrs(addrs []ma.Multiaddr) []ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(addrs), isRelayed)
}

// relayOf returns the relay in an address, and the relay's own address, which may be empty. The id is empty if
// the address names no relay.
func relayOf(addr ma.Multiaddr) (relay peer.ID, at ma.Multiaddr) {
	i := slices.IndexFunc(addr, isCircuit)
	if i < 0 {
		return "", nil
	}
	at, relay = peer.SplitAddr(addr[:i])
	return relay, at
}

// relayOfConn returns the relay of a connection, or an empty id.
func relayOfConn(c network.Conn) peer.ID {
	relay, _ := relayOf(c.RemoteMultiaddr())
	return relay
}

// throughRelay returns the address that leads through a relay. at is the relay's own address, or nil.
func throughRelay(relay peer.ID, at ma.Multiaddr) ma.Multiaddr {
	return slices.Concat(at, ma.StringCast("/p2p/"+relay.String()), circuitAddr)
}

// acceptCircuits accepts the circuits that this node's relays open, until the node closes.
func (n *Net) acceptCircuits() error {
	c, err := client.New(circuitHost{Host: n.host, net: n}, n.base.upgrader)
	if err != nil {
		return err
	}
	l, err := c.Listen(circuitAddr)
	if err != nil {
		return err
	}
	c.Start()
	n.wg.Go(func() {
		defer context.AfterFunc(n.ctx, func() { _ = l.Close() })()
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_ = n.adopter.adopt(conn, origin{}) // it fails only when the node closes
		}
	})
	return nil
}

// dialCircuit connects to a peer through a relay to which this node is connected.
//
// Each dial has a client of its own: a client dials a peer through one relay at a time, and waits a minute for one that hangs.
func (n *Net) dialCircuit(ctx context.Context, relay, p peer.ID) (transport.CapableConn, error) {
	hop, err := n.host.NewStream(network.WithNoDial(ctx, "circuit"), relay, protoHop)
	if err != nil {
		return nil, err
	}
	c, err := client.New(circuitHost{Host: n.host, hop: hop}, n.base.upgrader)
	if err != nil {
		return nil, errors.Join(err, hop.Reset())
	}
	stop := context.AfterFunc(ctx, func() { _ = hop.Reset() })
	conn, err := c.Dial(ctx, throughRelay(relay, nil), p)
	if !stop() {
		if err == nil {
			_ = conn.Close()
		}
		return nil, ctx.Err()
	}
	if err != nil {
		_ = hop.Reset()
	}
	return conn, err
}

// circuitHost is the host as a client of relays sees it.
type circuitHost struct {
	host.Host
	net *Net           // of the client that accepts
	hop network.Stream // of a client that dials
}

func (h circuitHost) NewStream(context.Context, peer.ID, ...protocol.ID) (network.Stream, error) {
	return h.hop, nil
}

// SetStreamHandler takes circuits only from relays that this node knows. Circuits do not count against the limits for
// the relay's IP address, so a stranger could open any number.
func (h circuitHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		if directConn(s.Conn()) && h.net.relays.trusts(s.Conn().RemotePeer()) {
			handle(s)
		} else {
			_ = s.ResetWithError(codeNoRight)
		}
	})
}

// circuitLimits keeps circuits from counting against the limits for the IP address of their relay.
type circuitLimits struct{ network.ResourceManager }

func (l circuitLimits) OpenConnection(dir network.Direction, file bool, addr ma.Multiaddr) (network.ConnManagementScope, error) {
	if isRelayed(addr) {
		file, addr = false, circuitAddr
	}
	return l.ResourceManager.OpenConnection(dir, file, addr)
}

package p2p

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

// adopter adds connections to the host that the host has not made itself.
//
// libp2p's host dials only a peer to which it has no connection, and all dials of a peer share one queue. But a node needs
// a second connection beside a dead or a relayed one, and a relay must not wait behind addresses that never answer. So
// these connections are made with the transports alone. The host takes connections only from a listener, and adopter is that
// listener. It stands for /p2p-circuit, so that the host leaves relayed addresses alone.
type adopter struct {
	conns  chan transport.CapableConn
	closed chan struct{}
	once   sync.Once
}

// origin says how an adopted connection was made. The host calls all of them inbound.
type origin struct {
	dialled bool // by this node
	punched bool
}

// adopted is a connection that carries its origin.
type adopted struct {
	transport.CapableConn
	origin
	added chan struct{} // closed when the host lists the connection
}

// Stat implements network.ConnStat.
func (c *adopted) Stat() network.ConnStats {
	return network.ConnStats{Stats: network.Stats{Extra: map[any]any{origin{}: c}}}
}

// adoptedAs returns the adopted connection behind one of the host, or nil.
func adoptedAs(c network.Conn) *adopted {
	a, _ := c.Stat().Extra[origin{}].(*adopted)
	return a
}

// directionOf returns which side has opened a connection.
func directionOf(c network.Conn) network.Direction {
	if a := adoptedAs(c); a != nil && a.dialled {
		return network.DirOutbound
	}
	return c.Stat().Direction
}

func newAdopter() *adopter {
	return &adopter{conns: make(chan transport.CapableConn), closed: make(chan struct{})}
}

func (a *adopter) start(to *swarm.Swarm) error {
	if err := to.AddTransport(a); err != nil {
		return err
	}
	return to.AddListenAddr(circuitAddr)
}

// adopt adds a connection to the host, and returns when the host lists it. It closes the connection if it fails.
func (a *adopter) adopt(c transport.CapableConn, how origin) error {
	added := make(chan struct{})
	select {
	case a.conns <- &adopted{c, how, added}:
		select {
		case <-added:
			return nil
		case <-a.closed:
		}
	case <-a.closed:
	}
	_ = c.Close()
	return ErrClosed
}

// connected is called when the host lists a connection.
func (*adopter) connected(c network.Conn) {
	if a := adoptedAs(c); a != nil {
		close(a.added)
	}
}

// Accept implements transport.Listener, as Close, Addr and Multiaddr do.
func (a *adopter) Accept() (transport.CapableConn, error) {
	select {
	case c := <-a.conns:
		return c, nil
	case <-a.closed:
		return nil, transport.ErrListenerClosed
	}
}

func (a *adopter) Close() error {
	a.once.Do(func() { close(a.closed) })
	return nil
}

func (*adopter) Addr() net.Addr          { return &net.UnixAddr{} }
func (*adopter) Multiaddr() ma.Multiaddr { return circuitAddr }

// Listen implements transport.Transport, as the methods below do.
func (a *adopter) Listen(ma.Multiaddr) (transport.Listener, error) { return a, nil }

func (*adopter) Protocols() []int          { return []int{ma.P_CIRCUIT} }
func (*adopter) Proxy() bool               { return true }
func (*adopter) CanDial(ma.Multiaddr) bool { return false }

func (*adopter) Dial(context.Context, ma.Multiaddr, peer.ID) (transport.CapableConn, error) {
	return nil, errors.New("the address leads through a relay")
}

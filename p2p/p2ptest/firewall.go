package p2ptest

import (
	"net"
	"sync"

	"github.com/logmesh/logmesh/p2p"
)

// Firewall stands before a place, as the router of a home does. It lets packets in only from addresses to which the place has
// sent some. It translates no address.
type Firewall struct {
	mu      sync.Mutex
	open    map[string]bool
	blocked map[string]bool
}

// ConnectBehind is Connect for a place behind a firewall.
func (n *Network) ConnectBehind(cfg *p2p.Config, place int, l Link) *Firewall {
	f := &Firewall{open: map[string]bool{}}
	cfg.Listen = []string{Listen(place)}
	cfg.QUIC = n.options(l, func(c net.PacketConn) net.PacketConn { return guardedConn{c, f} })
	return f
}

// Block drops all packets from and to some places. Each call replaces the last list.
func (f *Firewall) Block(places ...int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.blocked = map[string]bool{}
	for _, p := range places {
		f.blocked[hostPort(p)] = true
	}
}

func (f *Firewall) passes(remote net.Addr, out bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := remote.String()
	if f.blocked[at] {
		return false
	}
	f.open[at] = f.open[at] || out
	return f.open[at]
}

type guardedConn struct {
	net.PacketConn
	firewall *Firewall
}

func (c guardedConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		if n, from, err := c.PacketConn.ReadFrom(b); err != nil || c.firewall.passes(from, false) {
			return n, from, err
		}
	}
}

func (c guardedConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if !c.firewall.passes(to, true) {
		return len(b), nil
	}
	return c.PacketConn.WriteTo(b, to)
}

// SetReadBuffer and SetWriteBuffer keep QUIC from warning of small buffers.
func (guardedConn) SetReadBuffer(int) error  { return nil }
func (guardedConn) SetWriteBuffer(int) error { return nil }

// Package p2ptest simulates a network in virtual time, for tests in
// testing/synctest bubbles. Its links have a rate and a delay, and carry QUIC
// (github.com/marcopolo/simnet). It also injects faults into streams. It promises no
// compatibility.
//
// A node has an uplink and a downlink, each with its own rate. Both queue fairly
// among their flows and drop late packets by CoDel (RFC 8290), so that senders
// find the rate as on the internet. Half of the round trip lies between two
// nodes. Only the links take time: processors are infinitely fast.
package p2ptest

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/marcopolo/simnet"

	"github.com/logmesh/logmesh/p2p"
)

// Mbit is a rate, in bits a second.
const Mbit = 1_000_000

// Link is a place's connection to the network, in bits a second.
type Link struct{ Up, Down int }

// Network has links that meet in one router. It works in one synctest bubble.
type Network struct {
	sim *simnet.Simnet

	mu    sync.Mutex
	cut   map[string]bool          // addresses that nothing reaches
	delay map[string]time.Duration // of addresses, for a packet and its answer
}

// never is after the end of every bubble.
const never = 365 * 24 * time.Hour

// New makes a network. A packet and its answer take roundTrip between any two
// places, plus the time on the links. Close ends it.
func New(roundTrip time.Duration) *Network {
	n := &Network{cut: map[string]bool{}, delay: map[string]time.Duration{}}
	n.sim = &simnet.Simnet{
		LatencyFunc: func(p *simnet.Packet) time.Duration {
			from, to := p.From.String(), p.To.String()
			n.mu.Lock()
			defer n.mu.Unlock()
			if n.cut[from] || n.cut[to] {
				return never
			}
			return (roundTrip + n.delay[from] + n.delay[to]) / 2
		},
		Logger: slog.New(slog.DiscardHandler), // packets to hosts that are closed
	}
	n.sim.Start()
	return n
}

// Move makes all round trips from and to a place longer.
func (n *Network) Move(place int, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay[hostPort(place)] = by
}

// Cut drops all packets from and to places, until Mend.
func (n *Network) Cut(places ...int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range places {
		n.cut[hostPort(p)] = true
	}
}

// Mend ends all cuts.
func (n *Network) Mend() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
}

// Close ends the network. Its hosts must be closed before.
func (n *Network) Close() { n.sim.Close() }

const port = 8000

// Listen returns the address of a place. Places are numbered from 0.
func Listen(place int) string {
	return fmt.Sprintf("/ip4/%s/udp/%d/quic-v1", address(place), port)
}

func address(place int) net.IP { return simnet.IntToPublicIPv4(place) }

// hostPort returns the address of a place as packets have it.
func hostPort(place int) string { return (&net.UDPAddr{IP: address(place), Port: port}).String() }

// Connect changes cfg so that its node listens at a place, over a link.
func (n *Network) Connect(cfg *p2p.Config, place int, l Link) {
	cfg.Listen = []string{Listen(place)}
	cfg.QUIC = n.Options(l)
}

// source is the only address of a simulated host.
type source struct{ ip net.IP }

func (s *source) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) { return s.ip, nil }

// Options connects the sockets of a new libp2p host to the network, over a link.
func (n *Network) Options(l Link) []quicreuse.Option {
	return n.options(l, func(c net.PacketConn) net.PacketConn { return c })
}

func (n *Network) options(l Link, wrap func(net.PacketConn) net.PacketConn) []quicreuse.Option {
	from := &source{}
	return []quicreuse.Option{
		quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return from, nil }),
		quicreuse.OverrideListenUDP(func(_ string, at *net.UDPAddr) (net.PacketConn, error) {
			if from.ip != nil && at.IP.IsUnspecified() {
				return nil, errors.New("a simulated host has one socket")
			}
			from.ip = at.IP
			return wrap(n.sim.NewEndpoint(at, l.settings())), nil
		}),
	}
}

func (l Link) settings() simnet.NodeBiDiLinkSettings {
	return simnet.NodeBiDiLinkSettings{Uplink: simnet.LinkSettings{BitsPerSecond: l.Up}, Downlink: simnet.LinkSettings{BitsPerSecond: l.Down}}
}

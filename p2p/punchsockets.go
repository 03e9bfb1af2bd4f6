package p2p

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	msmux "github.com/multiformats/go-multistream"

	"github.com/logmesh/logmesh/codec"
)

const (
	maxPunchAddrs = 6               // of one peer in one attempt
	offerLife     = 2 * time.Second // for which the punches of a node share one question to its relays
	mappingTime   = time.Second     // for the answer, beside four round trips
	maxIdentify   = 8 << 10         // bytes of the answer
)

// punchSockets knows the addresses of the QUIC sockets from which this node punches. If the node does not listen on QUIC beyond
// loopback, it opens sockets that admit only the peers to which it is connected already.
type punchSockets struct {
	net     *Net
	bridges bridges

	mu     slowMutex      // held during a question
	opened []ma.Multiaddr // with unspecified IP addresses
	last   codec.Punch
	lastAt time.Time
}

func isQUIC(addr ma.Multiaddr) bool { return len(addr) == 3 && addr[2].Code() == ma.P_QUIC_V1 }

// offer returns where a relay sees the sockets, where they are if the router keeps their ports, and where they are in the local
// network.
func (s *punchSockets) offer() codec.Punch {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.lastAt) < offerLife {
		return s.last
	}
	local := s.local()
	if len(local) == 0 {
		return codec.Punch{Obstacle: codec.ObstacleNoQUIC}
	}
	var all []ma.Multiaddr
	relays := s.net.relays.candidates()
	relays = relays[:min(len(relays), maxRelays)]
	mapped, obstacle := s.askRelays(relays)
	if mapped != nil {
		all = append(all, mapped)
		if !slices.ContainsFunc(local, func(a ma.Multiaddr) bool { return a[1].Equal(&mapped[1]) }) {
			obstacle = codec.ObstaclePortsChange
		}
	}
	reports := s.net.reports.all()
	for _, c := range relays {
		for _, own := range (report{observed: reports[c.RemotePeer()].observed}).addrs(local) {
			all = append(all, ma.StringCast(own.Addr))
		}
	}
	s.last = codec.Punch{Obstacle: obstacle}
	for _, addr := range texts(append(all, local...)) {
		if len(s.last.Addrs) < maxPunchAddrs && !slices.Contains(s.last.Addrs, addr) {
			s.last.Addrs = append(s.last.Addrs, addr)
		}
	}
	s.lastAt = time.Now()
	return s.last
}

// local returns the addresses of the sockets at the network interfaces, the most promising first. s.mu is held.
func (s *punchSockets) local() []ma.Multiaddr {
	n := s.net
	if n.base.quic == nil {
		return nil
	}
	useless := func(a ma.Multiaddr) bool { ip, _ := addrIP(a); return !ip.IsGlobalUnicast() }
	listening := slices.DeleteFunc(n.host.Network().ListenAddresses(), func(a ma.Multiaddr) bool { return !isQUIC(a) || manet.IsIPLoopback(a) })
	interfaces, _ := manet.InterfaceMultiaddrs() // without them there is nothing to offer
	interfaces = slices.DeleteFunc(interfaces, useless)
	for _, anywhere := range []ma.Multiaddr{ma.StringCast("/ip4/0.0.0.0/udp/0/quic-v1"), ma.StringCast("/ip6/::/udp/0/quic-v1")} {
		sameVersion := func(a ma.Multiaddr) bool { return a[0].Code() == anywhere[0].Code() }
		if len(listening) == 0 && slices.ContainsFunc(interfaces, sameVersion) && !slices.ContainsFunc(s.opened, sameVersion) {
			s.open(anywhere)
		}
	}
	var out []ma.Multiaddr
	for _, addr := range slices.Concat(listening, s.opened) {
		resolved, _ := manet.ResolveUnspecifiedAddress(addr, interfaces) // an error says that there is none
		out = append(out, resolved...)
	}
	virtual := s.bridges.of(out)
	order := func(a ma.Multiaddr) int { return rank(ownAddress(a, virtual)) }
	slices.SortStableFunc(out, func(a, b ma.Multiaddr) int { return order(a) - order(b) })
	return out
}

// open opens a socket until the node closes. s.mu is held.
func (s *punchSockets) open(addr ma.Multiaddr) {
	n := s.net
	t := n.swarm().TransportForListening(addr)
	if t == nil {
		return // the node closes
	}
	l, err := t.Listen(addr)
	if err != nil {
		n.log.Debug("no socket for hole punching", "addr", addr.String(), "err", err)
		return
	}
	s.opened = append(s.opened, l.Multiaddr())
	n.wg.Go(func() { s.accept(l) })
}

func (s *punchSockets) accept(l transport.Listener) {
	n := s.net
	defer context.AfterFunc(n.ctx, func() { _ = l.Close() })()
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		if n.connected(c.RemotePeer()) {
			_ = n.adopter.adopt(c, origin{punched: true}) // it fails only when the node closes
		} else {
			_ = c.CloseWithError(network.ConnGated)
		}
	}
}

// askRelays returns the address at which a relay sees a socket, or the obstacle. A relay's address for QUIC is
// the IP address at which this node reaches it, with a port that it names.
func (s *punchSockets) askRelays(relays []network.Conn) (mapped ma.Multiaddr, obstacle codec.Obstacle) {
	n := s.net
	var (
		mu    sync.Mutex
		dials []dial
		trip  time.Duration
	)
	for _, c := range relays {
		relay, at := c.RemotePeer(), c.RemoteMultiaddr()
		named := slices.Concat(n.addrsOf(relay, nil), n.host.Peerstore().Addrs(relay))
		i := slices.IndexFunc(named, func(a ma.Multiaddr) bool { return isQUIC(a) && a[0].Code() == at[0].Code() && !manet.IsIPLoopback(a) })
		if i < 0 || manet.IsPrivateAddr(at) && len(dials) > 0 {
			continue
		}
		trip = max(trip, n.liveness.roundTrip(relay))
		dials = append(dials, func(ctx context.Context) error {
			seen, err := s.ask(ctx, relay, slices.Concat(at[:1], named[i][1:]))
			mu.Lock()
			defer mu.Unlock()
			if err == nil && mapped == nil {
				mapped = seen
			}
			return err
		})
	}
	if len(dials) == 0 {
		return nil, codec.ObstacleUnmapped
	}
	ctx, cancel := context.WithTimeout(n.ctx, mappingTime+4*trip)
	defer cancel()
	if err := firstOf(ctx, relayDelay, dials); err != nil {
		n.log.Debug("no relay answers over QUIC", "err", err)
		return nil, codec.ObstacleNoUDP
	}
	return mapped, 0
}

// ask asks a relay by libp2p's identify protocol where a socket is. It asks as a stranger, so that the relay does not
// take the connection for one of this node's.
func (s *punchSockets) ask(ctx context.Context, relay peer.ID, addr ma.Multiaddr) (ma.Multiaddr, error) {
	key, _, err := identity(randomSeed())
	if err != nil {
		return nil, err
	}
	t, err := newQUICTransport(key, s.net.base.quic, nil)
	if err != nil {
		return nil, err
	}
	c, err := t.Dial(ctx, addr, relay)
	if err != nil {
		return nil, err
	}
	defer c.Close() //nolint:errcheck // nothing is lost
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	stream, err := c.OpenStream(ctx)
	if err != nil {
		return nil, err
	}
	var m identifypb.Identify
	if err := pbio.NewDelimitedReader(msmux.NewMSSelect(stream, identify.ID), maxIdentify).ReadMsg(&m); err != nil {
		return nil, err
	}
	seen, err := ma.NewMultiaddrBytes(m.GetObservedAddr())
	if ip, _ := addrIP(seen); err != nil || !isQUIC(seen) || ip == (netip.Addr{}) {
		return nil, errors.Join(errors.New("the relay names no address of QUIC"), err)
	}
	return seen, nil
}

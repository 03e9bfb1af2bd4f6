package p2p

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// dialTimeout bounds one attempt to connect to a peer, over all its addresses.
	dialTimeout = 10 * time.Second
	// relayDelay is the head start of direct addresses before a relay, and that of a relay before the next one.
	relayDelay = 300 * time.Millisecond
	// guessDelay is the head start of direct addresses if nothing suggests a NAT. QUIC has its turn within it.
	guessDelay = 2 * quicDelay
	// circuitTime bounds the dial of a circuit, beside twenty round trips to its relay.
	circuitTime    = 3 * time.Second
	maxResolved    = 4 // addresses of one DNS name
	maxDirectAddrs = 6 // of each transport in dialWithoutPunch
)

// connect makes a connection if there is none. It tries relays while the direct addresses do not answer, and once more
// when these have failed.
func (n *Net) connect(ctx context.Context, p peer.ID, addrs []ma.Multiaddr) error {
	return n.connectBy(ctx, p, addrs, n.host.Connect)
}

// A hostDial makes a direct connection with the host.
type hostDial func(context.Context, peer.AddrInfo) error

// connectBy is connect with a choice of the direct dial.
func (n *Net) connectBy(ctx context.Context, p peer.ID, addrs []ma.Multiaddr, by hostDial) error {
	if n.connected(p) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer n.liveness.dialling(p)()
	direct := make(chan error, 1)
	go func() {
		err := n.dialDirect(ctx, p, addrs, by)
		if direct <- err; err == nil {
			cancel()
		}
	}()
	var directErr, relayErr error
	guessAt, announced := time.Now().Add(guessDelay), n.nodes.heardSince(p, time.Now().Add(-silence))
	waits := backoff{first: relayDelay, most: time.Second}
	for wait := n.headStart(p, addrs); directErr == nil; wait = waits.wait() {
		select {
		case directErr = <-direct:
			if directErr == nil || n.connected(p) {
				return nil
			}
		case <-time.After(wait):
		}
		if slices.ContainsFunc(n.host.Network().ConnsToPeer(p), relayedConn) {
			return nil
		}
		routes := n.routesTo(p, addrs)
		// Without NAT a relay helps only if the peer runs, and the addresses that it announces do not lead to it. A node
		// that hears no gossip cannot tell that of a member. The request of a newcomer may only have overtaken its announcement.
		mayRun := announced || n.nodes.empty() && n.isKnown(p)
		if n.relays.hidden() || mayRun && (directErr != nil || time.Now().After(guessAt)) {
			routes, guessAt = n.guessRoutes(p, routes), time.Now().Add(dialTimeout)
		}
		if len(routes) > 0 && ctx.Err() == nil && !n.connected(p) {
			if relayErr = firstOf(ctx, relayDelay, n.circuitDials(p, routes, n.adoptDialled)); relayErr == nil {
				return nil
			}
		}
	}
	if relayErr == nil && n.relay.mode == RelayOff && slices.ContainsFunc(n.addrsOf(p, addrs), isRelayed) {
		relayErr = &routeError{err: errRelaysOff}
	}
	return &connectError{p, directErr, relayErr}
}

// headStart returns how long the direct addresses of a peer are dialled alone. If it names a relay, they mostly work only in
// its local network, where a handshake is faster than two round trips to the relay.
func (n *Net) headStart(p peer.ID, addrs []ma.Multiaddr) time.Duration {
	if routes := n.routesTo(p, addrs); len(routes) > 0 && n.relays.reaches(routes[0].relay) {
		return time.Millisecond + 2*n.liveness.roundTrip(routes[0].relay)
	}
	return relayDelay
}

// dialDirect makes a direct connection if there is no connection. It clears libp2p's own backoff, which
// takes minutes, because the callers have one.
func (n *Net) dialDirect(ctx context.Context, p peer.ID, addrs []ma.Multiaddr, by hostDial) error {
	n.swarm().Backoff().Clear(p)
	all := func(ctx context.Context) error { return by(ctx, peer.AddrInfo{ID: p, Addrs: addrs}) }
	if web := socketsBesideNames(slices.Concat(addrs, n.host.Peerstore().Addrs(p))); len(web) > 0 {
		return firstOf(ctx, resolveTimeout, append([]dial{all}, n.addrDials(p, web, n.adoptDialled)...))
	}
	return all(ctx)
}

// connectError says why neither the direct addresses of a peer nor its relays lead to it.
type connectError struct {
	peer   peer.ID
	direct error
	relays error // nil, or it joins errors of the type *routeError
}

func (e *connectError) Error() string {
	return fmt.Sprintf("connect to %s: %v", e.peer, errors.Join(e.direct, e.relays))
}

func (e *connectError) Unwrap() error { return e.direct }

// A route is a relay that may lead to a peer.
type route struct {
	relay   peer.ID
	at      ma.Multiaddr // of the relay
	guessed bool         // the peer does not name the relay
}

// routeError says why a route does not lead to its peer.
type routeError struct {
	route
	unreached bool // this node has no connection to the relay
	err       error
}

var errRelaysOff = errors.New("it is reached through a relay, and this node uses none")

func (e *routeError) Error() string { return fmt.Sprintf("through the relay %s: %v", e.relay, e.err) }

// addrsOf returns the announced addresses of a peer, the given ones, those in Config.Peers, and those at keyless relays.
func (n *Net) addrsOf(p peer.ID, given []ma.Multiaddr) []ma.Multiaddr {
	var announced []ma.Multiaddr
	if e, _ := n.nodes.find(p); e != nil {
		announced = e.addrs
	}
	return slices.Concat(announced, given, n.bootstrap.peers(n.id)[p], n.passes.addrsOf(p))
}

// namesRelay reports whether a peer announces a relay.
func (n *Net) namesRelay(p peer.ID) bool {
	e, _ := n.nodes.find(p)
	return e != nil && slices.ContainsFunc(e.addrs, isRelayed)
}

// routesTo returns the relays that a peer names, those first to which this node is connected. The address of a stranger
// never makes this node dial a relay.
func (n *Net) routesTo(p peer.ID, given []ma.Multiaddr) []route {
	if n.relay.mode == RelayOff {
		return nil
	}
	var near, far []route
	seen := map[peer.ID]bool{"": true, n.id: true, p: true}
	for _, addr := range n.addrsOf(p, given) {
		relay, at := relayOf(addr)
		if seen[relay] {
			continue
		}
		seen[relay] = true
		if n.relays.reaches(relay) {
			near = append(near, route{relay: relay, at: at})
		} else if n.isKnown(p) && len(at) > 0 {
			far = append(far, route{relay: relay, at: at})
		}
	}
	return slices.Concat(near[:min(len(near), maxRelays)], far[:min(len(far), maxRelays)])
}

// guessRoutes adds some of the relays that this node could use itself. The peer may have a reservation there without
// knowing that it is hidden, or its announcement may not have arrived.
func (n *Net) guessRoutes(p peer.ID, routes []route) []route {
	if n.relay.mode == RelayOff {
		return routes
	}
	conns := n.relays.candidates()
	rand.Shuffle(len(conns), func(i, j int) { conns[i], conns[j] = conns[j], conns[i] })
	ranks := map[peer.ID]byte{}
	var guessed []route
	for _, c := range conns {
		if relay := c.RemotePeer(); relay != p && !slices.ContainsFunc(routes, func(r route) bool { return r.relay == relay }) {
			guessed, ranks[relay] = append(guessed, route{relay: relay, guessed: true}), n.relays.rank(c)
		}
	}
	slices.SortStableFunc(guessed, func(a, b route) int { return int(ranks[a.relay]) - int(ranks[b.relay]) })
	return append(routes, guessed[:min(len(guessed), maxRelays)]...)
}

// A dial makes a connection and hands it over. It returns soon after ctx has ended.
type dial func(ctx context.Context) error

// circuitDials returns the dials of a peer through relays. take gets each connection.
func (n *Net) circuitDials(p peer.ID, routes []route, take func(transport.CapableConn) error) (dials []dial) {
	for _, r := range routes {
		dials = append(dials, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, circuitTime+20*n.liveness.roundTrip(r.relay))
			defer cancel()
			n.relays.vouch(r)
			if err := n.connectRelay(ctx, r.relay, r.at); err != nil {
				return &routeError{r, true, err}
			}
			if err := n.passes.show(ctx, r.relay); err != nil {
				return &routeError{r, false, err}
			}
			c, err := n.dialCircuit(ctx, r.relay, p)
			if err != nil {
				return &routeError{r, false, err}
			}
			return take(c)
		})
	}
	return dials
}

// connectRelay connects to a relay if there is no connection. The dial outlasts ctx, because one over a long way
// would never end otherwise.
func (n *Net) connectRelay(ctx context.Context, relay peer.ID, at ma.Multiaddr) error {
	if n.connected(relay) || len(at) == 0 {
		return nil
	}
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(n.ctx, dialTimeout)
		defer cancel()
		done <- n.dialDirect(ctx, relay, []ma.Multiaddr{at}, n.host.Connect)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// addrDials returns the dials of a peer at direct addresses, also beside other connections. take gets each connection.
func (n *Net) addrDials(p peer.ID, addrs []ma.Multiaddr, take func(transport.CapableConn) error) (dials []dial) {
	for _, addr := range addrs {
		dials = append(dials, func(ctx context.Context) error {
			c, err := n.dialAt(ctx, addr, p)
			if err != nil {
				return err
			}
			return take(c)
		})
	}
	return dials
}

// asideDials is addrDials for addresses of QUIC, from a socket that the peer does not know.
func (n *Net) asideDials(p peer.ID, addrs []ma.Multiaddr, take func(transport.CapableConn) error) (dials []dial) {
	for _, addr := range addrs {
		if t := n.base.fromAside; t != nil && t.CanDial(addr) {
			dials = append(dials, func(ctx context.Context) error {
				c, err := t.Dial(ctx, addr, p)
				if err != nil {
					return err
				}
				return take(c)
			})
		}
	}
	return dials
}

// dialWithoutPunch dials some direct addresses of a connected peer, those of TCP first, but not those in except. QUIC goes
// to a hidden peer from a socket that the peer does not know, because else the dial could be a punch by accident.
func (n *Net) dialWithoutPunch(ctx context.Context, p peer.ID, except []ma.Multiaddr, take func(transport.CapableConn) error) error {
	var addrs []ma.Multiaddr
	for _, addr := range directAddrs(slices.Concat(n.addrsOf(p, nil), n.host.Peerstore().Addrs(p))) {
		if !manet.IsIPLoopback(addr) && !ma.Contains(addrs, addr) && !ma.Contains(except, addr) {
			addrs = append(addrs, addr)
		}
	}
	if !n.isKnown(p) {
		addrs = someAddrs(addrs, 0)
	}
	over := func(quic bool) dial {
		some := slices.DeleteFunc(slices.Clone(addrs), func(a ma.Multiaddr) bool { return isQUIC(a) != quic })
		dials := n.addrDials
		if quic && n.namesRelay(p) {
			dials = n.asideDials
		}
		return func(ctx context.Context) error {
			return firstOf(ctx, checkEvery/8, dials(p, some[:min(len(some), maxDirectAddrs)], take))
		}
	}
	return firstOf(ctx, quicDelay/2, []dial{over(false), over(true)})
}

// dialAt makes a connection that the host does not know. It tries the addresses of a DNS name one after the other.
func (n *Net) dialAt(ctx context.Context, addr ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	resolved := []ma.Multiaddr{addr}
	var err error
	if skip, ok := n.swarm().TransportForDialing(addr).(transport.SkipResolver); !ok || !skip.SkipResolve(ctx, addr) {
		if resolved, err = (swarm.ResolverFromMaDNS{Resolver: madns.DefaultResolver}).ResolveDNSComponent(ctx, addr, maxResolved); err != nil {
			return nil, err
		}
	}
	err = swarm.ErrNoTransport
	for _, addr := range resolved {
		if t := n.swarm().TransportForDialing(addr); t != nil {
			c, dialErr := t.Dial(ctx, addr, p)
			if dialErr == nil {
				return c, nil
			}
			err = errors.Join(dialErr, err)
		}
	}
	return nil, err
}

func (n *Net) adoptDialled(c transport.CapableConn) error {
	return n.adopter.adopt(c, origin{dialled: true})
}

// firstOf runs dials until one succeeds. The next one begins after delay, or when another has failed. firstOf
// returns when all have returned.
func firstOf(ctx context.Context, delay time.Duration, dials []dial) error {
	if len(dials) == 0 {
		return swarm.ErrNoAddresses
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	var errs []error
	begun, succeeded := 0, false
	for ended := 0; ended < begun || begun < len(dials) && !succeeded; {
		var next <-chan time.Time
		if begun < len(dials) && !succeeded {
			go func(d dial) { results <- d(ctx) }(dials[begun])
			begun, next = begun+1, time.After(delay)
		}
		select {
		case err := <-results:
			ended, errs = ended+1, append(errs, err)
			if err == nil {
				succeeded = true
				cancel()
			}
		case <-next:
		}
	}
	if succeeded {
		return nil
	}
	return errors.Join(errs...)
}

func (n *Net) swarm() *swarm.Swarm { return n.host.Network().(*swarm.Swarm) }

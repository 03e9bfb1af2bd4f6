package p2p

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
)

// A direct connection is dead if it is silent while another one answers. A slow one is never silent, because each byte
// counts: see signs.go.
//
// A circuit may be silent because its bytes wait behind those of other circuits. So it is judged by its two halves, and
// each end watches its own half. A node whose relay is silent dials through another one. That tells the other end.

// minBeside is the number of checks for which another connection must answer before a silent one counts as dead. A
// peer that was only suspended answers on both within that time. Four round trips add to it.
const minBeside = 2

// closeDead closes the dead connections to a peer. libp2p would go on using the one with most streams.
func (ps *paths) closeDead(p peer.ID, conns []network.Conn) {
	n := ps.net
	trips := int(4 * n.liveness.roundTrip(p) / checkEvery)
	awaited := n.liveness.awaited(p)
	watched := awaited || !ps.rest(conns)
	compares := len(conns) > 1 && watched
	pinged := compares || awaited
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var answering []network.Conn
	for _, c := range conns {
		x, signs := ps.of(c), signsOf(c)
		if x.heard, x.signs = signs > x.signs, signs; x.heard {
			x.heardAt, x.missed, x.beside = time.Now(), 0, 0
		} else if pinged {
			x.missed++
		}
		if watched || x.heard { // the silence of a connection that rests means nothing
			x.look(func() netip.Addr { return sourceTo(c) })
		}
		if x.missed <= 1+trips {
			answering = append(answering, c)
		}
	}
	for _, c := range conns {
		x := ps.of(c)
		if x.heard || !compares {
			continue
		}
		n.pingOnce(c)
		if x.beside++; !slices.ContainsFunc(answering, func(other network.Conn) bool { return ps.replaces(other, c, x.heardAt) }) {
			x.beside = 0
		}
		if x.missed > maxMissed+trips && x.beside > minBeside+trips {
			n.log.Info("a connection is dead, and another one takes its place", "peer", p.String(), "addr", c.RemoteMultiaddr().String())
			n.wg.Go(func() { _ = c.Close() })
		}
	}
}

// replaces reports whether a connection that answers shows that a silent one is dead. heardAt is the last sign of life of the
// silent one. Two circuits of one relay share their whole way: if that is dead, the relay ends them when the peer is back.
func (ps *paths) replaces(other, silent network.Conn, heardAt time.Time) bool {
	relay := relayOfConn(silent)
	switch {
	case relay == "":
		return true
	case relay == relayOfConn(other):
		return false
	}
	byPeer := relayedConn(other) && directionOf(other) == network.DirInbound && other.Stat().Opened.After(heardAt)
	return byPeer || ps.net.liveness.silent(relay)
}

var errAnswersAgain = errors.New("the peer answers again")

// dialBeside dials a silent peer until ctx ends: where this node has dialled it before, and then through relays. It dials the
// peer's other addresses meanwhile, because this node may be the one that has moved.
func (ps *paths) dialBeside(ctx context.Context, p peer.ID) {
	n := ps.net
	silent, began := n.host.Network().ConnsToPeer(p), time.Now()
	signs := func() (sum uint64) {
		for _, c := range silent {
			sum += signsOf(c)
		}
		return sum
	}
	before := signs()
	take := func(c transport.CapableConn) error {
		if sleep(n.ctx, checkEvery/4); signs() > before { // it was suspended
			return errors.Join(errAnswersAgain, c.Close())
		}
		moved := ps.movedFrom(silent)
		err := n.adoptDialled(c)
		if err == nil && moved {
			n.wg.Go(func() { ps.leaveMoved(p, silent) })
		}
		return err
	}
	runs := false
	for waits := (backoff{first: relayDelay, most: 2 * time.Second}); ctx.Err() == nil; sleep(ctx, waits.wait()) {
		conns := n.host.Network().ConnsToPeer(p)
		if n.overloaded() || !n.isKnown(p) && !slices.ContainsFunc(conns, carriesMesh) {
			continue
		}
		var dialled []ma.Multiaddr
		for _, c := range conns {
			if directConn(c) && directionOf(c) == network.DirOutbound && !ps.punched(c) {
				dialled = []ma.Multiaddr{c.RemoteMultiaddr()}
			}
		}
		routes := ps.spareRoutes(p, conns, runs)
		// An announcement may also mean that an outage has just ended. So the direct addresses get this attempt alone.
		runs = n.nodes.heardSince(p, began)
		dials := slices.Concat(n.addrDials(p, dialled, take), n.circuitDials(p, routes, take))
		attempt, cancel := context.WithTimeout(ctx, circuitTime+20*n.liveness.roundTrip(p))
		err := firstOf(attempt, relayDelay, []dial{
			func(ctx context.Context) error { return firstOf(ctx, 3*relayDelay, dials) },
			func(ctx context.Context) error { return n.dialWithoutPunch(ctx, p, dialled, take) },
		})
		if cancel(); err == nil {
			sleep(ctx, dialTimeout) // the next check ends ctx
		}
	}
}

// spareRoutes returns the relays through which to dial a silent peer. There are none while the relay of a circuit answers. On a network
// without NAT, relays are guessed only if the peer runs: gossip has brought an announcement since it fell silent.
func (ps *paths) spareRoutes(p peer.ID, conns []network.Conn, runs bool) []route {
	n := ps.net
	if slices.ContainsFunc(conns, func(c network.Conn) bool { return relayedConn(c) && !n.liveness.silent(relayOfConn(c)) }) {
		return nil
	}
	routes := n.routesTo(p, nil)
	if runs || n.relays.hidden() {
		routes = n.guessRoutes(p, routes)
	}
	return slices.DeleteFunc(routes, func(r route) bool { return n.liveness.silent(r.relay) })
}

package p2p

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	maxRelays    = 3               // at which a node keeps a reservation
	reserveTime  = 5 * time.Second // for one attempt
	reserveEvery = time.Minute     // in case the relay has lost the reservation
)

// reservations keeps this node reachable through relays.
//
// A peer that this node has dialled is reachable, and can be a relay. Each node reserves at the best
// three. A reservation costs nothing until it is used. The node names its relays in its addresses only if it is hidden.
type reservations struct {
	net  *Net
	nat  atomic.Bool // see behindNAT
	wake chan struct{}

	mu      sync.Mutex
	all     map[string]*reservation // by the id of the connection, for each candidate
	vouched map[peer.ID]*vouchedRelay

	searched time.Time // owned by keep
}

// A reservation belongs to a connection: a relay forgets it when the last connection closes.
type reservation struct {
	conn    network.Conn
	held    bool
	refused bool // the last attempt has failed
	noPass  bool // because the relay had accepted no pass
	next    time.Time
	waits   backoff
}

func newReservations(n *Net) *reservations {
	return &reservations{net: n, wake: make(chan struct{}, 1), all: map[string]*reservation{}, vouched: map[peer.ID]*vouchedRelay{}}
}

// usable reports whether a connection leads directly to a relay that answers. Nodes on one machine need no relay.
func (r *reservations) usable(c network.Conn) bool {
	p := c.RemotePeer()
	return directConn(c) && !manet.IsIPLoopback(c.RemoteMultiaddr()) && r.net.speaks(p, protoHop) && !r.net.liveness.silent(p) && r.trusts(p)
}

// reaches reports whether this node can open a circuit at a relay without a dial.
func (r *reservations) reaches(relay peer.ID) bool {
	return slices.ContainsFunc(r.net.host.Network().ConnsToPeer(relay), r.usable)
}

// candidates returns the newest usable connection to each peer that this node has dialled, best first. Among equal peers
// each node has its own order, which spreads the load. A punched connection does not show that others can dial the peer.
func (r *reservations) candidates() []network.Conn {
	newest := map[peer.ID]network.Conn{}
	for _, c := range r.net.conns() {
		other := newest[c.RemotePeer()]
		if directionOf(c) == network.DirOutbound && r.usable(c) && !r.net.paths.punched(c) && (other == nil || c.Stat().Opened.After(other.Stat().Opened)) {
			newest[c.RemotePeer()] = c
		}
	}
	order := map[network.Conn][]byte{}
	for p, c := range newest {
		sum := sha256.Sum256([]byte(r.net.id + p))
		sum[0] = r.rank(c)
		order[c] = sum[:]
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b network.Conn) int { return bytes.Compare(order[a], order[b]) })
}

// rank is 0 for the best relays: those that have a public address and need no relay themselves.
func (r *reservations) rank(c network.Conn) (rank byte) {
	if manet.IsPrivateAddr(c.RemoteMultiaddr()) {
		rank += 2
	}
	if r.net.namesRelay(c.RemotePeer()) {
		rank++
	}
	return rank
}

// run keeps the reservations until the node closes.
func (r *reservations) run() {
	for tick := time.Tick(checkEvery); ; r.keep(time.Now()) {
		select {
		case <-tick:
		case <-r.wake:
		case <-r.net.ctx.Done():
			return
		}
	}
}

// consider asks a peer for a reservation at once if it is a candidate, because it has identified itself or made a bond.
func (r *reservations) consider(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.all {
		if x.conn.RemotePeer() == p && x.refused {
			x.next = time.Time{}
		}
	}
	kick(r.wake)
}

// keep makes and renews reservations. A relay that refuses is asked again after a backoff,
// and the next one takes its place.
func (r *reservations) keep(now time.Time) {
	candidates := r.candidates()
	r.nat.Store(r.findNAT(candidates[:min(len(candidates), maxRelays)]))
	r.mu.Lock()
	last, wanted := r.all, 0
	r.all = map[string]*reservation{}
	for _, c := range candidates {
		if wanted == maxRelays {
			break
		}
		x := cmp.Or(last[c.ID()], &reservation{conn: c, waits: backoff{first: checkEvery / 2, most: reserveEvery / 4}})
		delete(last, c.ID())
		if r.all[c.ID()] = x; !x.refused {
			wanted++
		}
		if now.After(x.next) {
			x.next = now.Add(2 * reserveTime)
			r.net.wg.Go(func() { r.reserve(x) })
		}
	}
	r.mu.Unlock()
	for _, x := range last {
		r.net.host.ConnManager().Unprotect(x.conn.RemotePeer(), x.conn.ID())
	}
	if wanted < maxRelays && now.Sub(r.searched) > searchEvery {
		r.searched = now
		r.search(now)
	}
}

func (r *reservations) reserve(x *reservation) {
	n, p := r.net, x.conn.RemotePeer()
	ctx, cancel := context.WithTimeout(network.WithNoDial(n.ctx, "reserve"), reserveTime)
	defer cancel()
	err := n.passes.show(ctx, p)
	if err == nil {
		_, err = client.Reserve(ctx, n.host, peer.AddrInfo{ID: p})
	}
	r.mu.Lock()
	news := x.held != (err == nil)
	x.held, x.refused, x.noPass = err == nil, err != nil, errors.Is(err, errNoPass)
	if x.held {
		x.waits.reset()
		x.next = time.Now().Add(jitter(reserveEvery))
	} else {
		x.next = time.Now().Add(x.waits.wait())
	}
	if x.held && r.all[x.conn.ID()] == x {
		n.host.ConnManager().Protect(p, x.conn.ID())
	}
	r.mu.Unlock()
	if err != nil {
		n.log.Debug("no reservation at a relay", "peer", p.String(), "err", err)
	}
	if news && r.hidden() {
		n.announcer.announceNow()
	}
}

// answered reports whether the best relays have granted or refused a reservation.
func (r *reservations) answered() bool {
	candidates := r.candidates()
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.ContainsFunc(candidates[:min(len(candidates), maxRelays)], func(c network.Conn) bool {
		x := r.all[c.ID()]
		return x == nil || !r.decided(x)
	})
}

// decided reports whether a relay has granted or refused a reservation. A node can ask before it has opened a group, so a
// refusal for lack of a pass counts only until the relay accepts one. r.mu is held.
func (r *reservations) decided(x *reservation) bool {
	outdated := x.noPass && r.net.passes.last(x.conn.RemotePeer()).accepts()
	return x.held || x.refused && !outdated
}

// held returns the connections to the relays at which this node has a reservation.
func (r *reservations) held() (out []network.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.all {
		if x.held {
			out = append(out, x.conn)
		}
	}
	return out
}

// behindNAT reports whether a relay sees this node at an address at which it neither listens nor is dialled.
func (r *reservations) behindNAT() bool { return r.nat.Load() }

// findNAT determines behindNAT. A dial over QUIC proves nothing, because it may have been a punch by accident.
func (r *reservations) findNAT(relays []network.Conn) bool {
	if len(relays) == 0 {
		return r.behindNAT()
	}
	reports, open := r.net.reports.all(), r.net.host.Addrs()
	for _, report := range reports {
		if report.reached != nil && !report.own && !isQUIC(report.reached) {
			open = append(open, report.reached)
		}
	}
	return slices.ContainsFunc(relays, func(c network.Conn) bool {
		seen := reports[c.RemotePeer()].observed
		return seen.IsValid() && !slices.ContainsFunc(open, func(a ma.Multiaddr) bool { ip, _ := addrIP(a); return ip == seen })
	})
}

// hidden reports whether others may be unable to dial this node. A firewall or a proxy does not show as a NAT does. The node
// assumes one if no peer has dialled it, and it needs a relay or a WebSocket. A dial over QUIC passes a firewall if
// this node has dialled the peer, too.
func (r *reservations) hidden() bool {
	if r.behindNAT() {
		return true
	}
	for _, report := range r.net.reports.all() {
		if report.reached != nil && (!isQUIC(report.reached) || !report.observed.IsValid()) {
			return false
		}
	}
	return r.net.paths.needsRelay() || slices.ContainsFunc(r.held(), func(c network.Conn) bool { return overWebSocket(c.RemoteMultiaddr()) })
}

// UsesRelays reports whether this node is behind NAT, or has a connection for which it has needed a relay.
func (n *Net) UsesRelays() bool { return n.relays.behindNAT() || n.paths.needsRelay() }

// addrs returns the addresses at which relays lead to this node, best first. A node that is not hidden names only
// keyless relays, of which the other members may not know.
func (r *reservations) addrs() (out []ma.Multiaddr) {
	held := r.held()
	if len(held) > 0 && !r.hidden() {
		held = slices.DeleteFunc(held, func(c network.Conn) bool { return !r.net.passes.isRelay(c.RemotePeer()) })
	}
	slices.SortFunc(held, func(a, b network.Conn) int {
		return cmp.Or(cmp.Compare(r.rank(a), r.rank(b)), cmp.Compare(a.RemotePeer(), b.RemotePeer()))
	})
	for _, c := range held {
		out = append(out, throughRelay(c.RemotePeer(), c.RemoteMultiaddr()))
	}
	return out
}

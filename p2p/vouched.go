package p2p

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

const (
	searchEvery = 5 * time.Second  // between two searches for relays that are no members
	vouchLife   = 10 * time.Minute // after a relay was last named or used
	maxVouched  = 16               // relays that a node remembers
)

// A vouchedRelay is one that a known peer names, and that is not known itself. No keeper dials it. reservations.mu guards it.
type vouchedRelay struct {
	at    ma.Multiaddr
	named time.Time
	next  time.Time // of a dial
	waits backoff
}

// trusts reports whether a peer may be a relay of this node. The addresses of a member may still name a removed one. So a peer
// that is not known must be a keyless relay, unless this node relays for all nodes itself.
func (r *reservations) trusts(p peer.ID) bool {
	r.mu.Lock()
	vouched := r.vouched[p] != nil
	r.mu.Unlock()
	return r.net.isKnown(p) || vouched && (r.net.relay.mode == RelayAll || r.net.passes.isRelay(p))
}

// vouch records the relay of a route. routesTo has only relays that this node trusts already, or that a known peer names.
func (r *reservations) vouch(to route) {
	if len(to.at) == 0 || r.net.isKnown(to.relay) || r.reaches(to.relay) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.vouched[to.relay] == nil && len(r.vouched) >= maxVouched {
		maps.DeleteFunc(r.vouched, func(p peer.ID, _ *vouchedRelay) bool { return !r.net.connected(p) })
	}
	if v := r.vouched[to.relay]; v != nil {
		v.at, v.named = to.at, time.Now()
	} else if len(r.vouched) < maxVouched {
		r.vouched[to.relay] = &vouchedRelay{at: to.at, named: time.Now(), waits: backoff{first: searchEvery / 2, most: time.Minute}}
	}
}

// search dials the relays that known peers name, and forgets those that nobody names.
func (r *reservations) search(now time.Time) {
	n := r.net
	for _, g := range n.openGroups() {
		for p, addrs := range g.relayedAddrs() {
			for _, to := range n.routesTo(p, addrs) {
				r.vouch(to)
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for relay, v := range r.vouched {
		switch at := v.at; {
		case n.connected(relay):
			v.named = now
			v.waits.reset()
		case now.Sub(v.named) > vouchLife:
			delete(r.vouched, relay)
		case now.After(v.next):
			v.next = now.Add(v.waits.wait())
			n.wg.Go(func() {
				ctx, cancel := context.WithTimeout(n.ctx, dialTimeout)
				defer cancel()
				_ = n.connectRelay(ctx, relay, at) // a later search tries again
			})
		}
	}
}

// relayedAddrs returns the addresses of each known peer that names a relay.
func (g *Group) relayedAddrs() map[peer.ID][]ma.Multiaddr {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := map[peer.ID][]ma.Multiaddr{}
	for p, l := range g.links {
		if l.known() && slices.ContainsFunc(l.addrs, isRelayed) {
			out[p] = l.addrs
		}
	}
	return out
}

package p2p

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/singleflight"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// A node repeats its request to a relay after these times, to hear of new passes and new peers.
const (
	showAgain     = time.Minute
	showAgainSoon = 2 * time.Second // while the relay refuses a group, or a group has no bond
)

var (
	errNoPass     = errors.New(noPassWords + " of this group; give it the one that `logmesh relay pass` prints")
	errUseNoRelay = errors.New("it is a relay, and this node uses none")
)

// passHolder shows the passes of the node's groups to the keyless relays that the node is connected to. Such a relay
// takes no part in any group.
type passHolder struct {
	net     *Net
	running singleflight.Group // requests, by relay

	mu     sync.Mutex
	visits map[peer.ID]*visit // the last one to each relay that is connected or among Config.Peers
}

// A visit is a request to a relay, with its answer. It is immutable.
type visit struct {
	at     time.Time
	claims []claim
	groups map[codec.GroupID][]peer.AddrInfo // whose passes the relay has, with the peers that it has introduced
}

// refuses reports whether the relay has refused all keys of a group.
func (v *visit) refuses(group codec.GroupID) bool {
	_, accepted := v.groups[group]
	return !accepted && slices.ContainsFunc(v.claims, func(c claim) bool { return c.group == group })
}

// accepts reports whether the relay has accepted a pass. v may be nil.
func (v *visit) accepts() bool { return v != nil && len(v.groups) > 0 }

func newPassHolder(n *Net) *passHolder { return &passHolder{net: n, visits: map[peer.ID]*visit{}} }

// isRelay reports whether a peer is a keyless relay, and connected.
func (h *passHolder) isRelay(p peer.ID) bool { return h.net.connected(p) && h.net.speaks(p, protoPass) }

// last returns the last visit to a relay, or nil.
func (h *passHolder) last(relay peer.ID) *visit {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.visits[relay]
}

// keep repeats the requests that are due. It is called each second.
func (h *passHolder) keep() {
	n := h.net
	h.mu.Lock()
	maps.DeleteFunc(h.visits, func(p peer.ID, _ *visit) bool { return !n.connected(p) && !n.bootstrap.has(p) })
	h.mu.Unlock()
	for _, p := range n.peers() {
		if h.isRelay(p) && n.relays.trusts(p) && h.due(p) {
			n.wg.Go(func() { _ = h.show(n.ctx, p) }) // the next call tries again
		}
	}
}

// claims returns the request for a relay.
func (h *passHolder) claims(relay peer.ID) (out []claim) {
	groups := h.net.openGroups()
	slices.SortFunc(groups, func(a, b *Group) int { return slices.Compare(a.id[:], b.id[:]) })
	for _, g := range groups {
		for _, k := range *g.keys.Load() {
			out = append(out, claim{g.id, k.pass.prove(h.net.id, relay)})
		}
	}
	return out[:min(len(out), maxClaims)]
}

// due reports whether a relay needs a request. It forgets the last one with the connection.
func (h *passHolder) due(relay peer.ID) bool {
	n, v := h.net, h.last(relay)
	switch {
	case n.relay.mode == RelayOff:
		return false
	case v == nil, n.connectedAt(relay).After(v.at), time.Since(v.at) > showAgain, !slices.Equal(v.claims, h.claims(relay)):
		return true
	}
	return time.Since(v.at) > showAgainSoon &&
		slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return v.refuses(g.id) || !g.anyLink((*link).bonded) })
}

// show makes sure that a relay has seen the node's passes. It returns errNoPass if the relay has none of them. For any
// other peer it does nothing.
func (h *passHolder) show(ctx context.Context, relay peer.ID) error {
	if !h.isRelay(relay) {
		return nil
	}
	if h.due(relay) {
		select {
		case done := <-h.running.DoChan(string(relay), func() (any, error) { return nil, h.visit(relay) }):
			if done.Err != nil {
				return done.Err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if v := h.last(relay); v != nil && !v.accepts() {
		return errNoPass
	}
	return nil
}

// visit sends a request, and bonds with the peers that the relay introduces. The relay is not believed: they are strangers
// until they prove the key.
func (h *passHolder) visit(relay peer.ID) error {
	n, before := h.net, cmp.Or(h.last(relay), &visit{})
	v := &visit{at: time.Now(), claims: h.claims(relay), groups: map[codec.GroupID][]peer.AddrInfo{}}
	verdicts, err := h.ask(relay, v.claims)
	if err != nil {
		return err
	}
	for i, verdict := range verdicts {
		if id := v.claims[i].group; verdict.valid {
			v.groups[id] = append(v.groups[id], verdict.others...)
		}
	}
	h.mu.Lock()
	h.visits[relay] = v
	h.mu.Unlock()
	if v.accepts() && !before.accepts() {
		n.relays.consider(relay)
	}
	for _, g := range n.openGroups() {
		if v.refuses(g.id) && !before.refuses(g.id) {
			n.log.Warn("a relay refuses this node; trying again", "group", g.cfg.Name, "peer", relay.String(), "err", errNoPass)
		}
		for _, other := range v.groups[g.id] {
			if !g.linked(other.ID, func(l *link) bool { return !l.stranger() }) { // else better addresses are known
				g.heardOf(other.ID, other.Addrs)
			}
		}
	}
	return nil
}

// addrsOf returns the addresses of a peer at the relays that have introduced it.
func (h *passHolder) addrsOf(p peer.ID) (out []ma.Multiaddr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for relay, v := range h.visits {
		for _, others := range v.groups {
			if slices.ContainsFunc(others, func(other peer.AddrInfo) bool { return other.ID == p }) {
				out = append(out, throughRelay(relay, nil))
			}
		}
	}
	return out
}

func (h *passHolder) ask(relay peer.ID, claims []claim) ([]verdict, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(h.net.ctx, "pass"), passTime)
	defer cancel()
	s, err := h.net.host.NewStream(ctx, relay, protoPass)
	if err != nil {
		return nil, err
	}
	defer s.Close() //nolint:errcheck // the answer is complete, or has an error
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if _, err := s.Write(encodeClaims(claims)); err != nil {
		return nil, err
	}
	if err := s.CloseWrite(); err != nil {
		return nil, err
	}
	return readVerdicts(s, len(claims))
}

// awaitRelay takes the place of a bond for the keeper of a relay. It returns when the connection or the group has ended.
func (g *Group) awaitRelay(l *link) {
	g.mu.Lock()
	l.failing, l.trying = failing{}, false
	g.mu.Unlock()
	for range ticks(g.ctx, checkEvery) {
		if !g.net.passes.isRelay(l.peer) {
			return
		}
	}
}

// refusingRelays returns the connected keyless relays that are of no use to the group.
func (g *Group) refusingRelays() (out []status.UnreachablePeer) {
	n := g.net
	for _, p := range n.peers() {
		switch v := n.passes.last(p); {
		case v != nil && v.refuses(g.id):
			out = append(out, status.UnreachablePeer{Peer: encodePeer(p), Reason: errNoPass.Error()})
		case n.relay.mode == RelayOff && n.passes.isRelay(p):
			out = append(out, status.UnreachablePeer{Peer: encodePeer(p), Reason: errUseNoRelay.Error()})
		}
	}
	return out
}

// onlyRelays reports whether Config.Peers has nothing but keyless relays, each of which has answered for the group. others
// says that they have introduced a peer.
func (g *Group) onlyRelays() (only, others bool) {
	configured := g.net.bootstrap.ids()
	for _, p := range configured {
		v := g.net.passes.last(p)
		if v == nil {
			return false, false
		}
		introduced, accepted := v.groups[g.id]
		if !accepted && !v.refuses(g.id) {
			return false, false // the group was opened after the request
		}
		others = others || len(introduced) > 0
	}
	return len(configured) > 0, others
}

// Alone reports whether Config.Peers has only keyless relays, and none of them knows another node of the group. The node's
// addresses then include those at these relays.
func (g *Group) Alone() bool {
	only, others := g.onlyRelays()
	return only && !others && g.net.relays.answered()
}

package p2p

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/logmesh/logmesh/codec"
)

// An observer may be on a metered link. No election waits for it, so its connections rest while they carry no request:
// they get few pings, and announcements without news are rare.

const (
	// These are the checks after a sign of life for which a connection that rests gets no ping.
	watchedGap = 12 // between an observer and its leader, whose heartbeats come earlier
	restingGap = 90 // of any other; the transports' own pings come earlier

	watchedFor   = 15 * time.Second // after a heartbeat
	restAnnounce = 3 * time.Minute  // between two announcements without news; it is shorter than addrTTL
)

// offers reports whether a node has a tag or a service.
func (e *entry) offers() bool {
	return len(e.tags)+len(e.services) > 0 || slices.ContainsFunc(e.groups, func(g codec.GroupTag) bool { return len(g.Services) > 0 })
}

// observes reports whether a node only observes: it has no other role, no tag and no service.
func (e *entry) observes() bool {
	return e != nil && e.passive && len(e.groups) > 0 &&
		!slices.ContainsFunc(e.groups, func(g codec.GroupTag) bool { return g.Role != codec.RoleObserver })
}

func onlyObserves(groups []*Group) bool {
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g *Group) bool { return g.cfg.Role() != codec.RoleObserver })
}

// mayRest reports whether one end of a connection only observes, and no request waits there. groups are those of this node.
func (n *Net) mayRest(c network.Conn, groups []*Group) bool {
	if e, _ := n.nodes.find(c.RemotePeer()); !e.observes() && !onlyObserves(groups) {
		return false
	}
	return !slices.ContainsFunc(c.GetStreams(), func(s network.Stream) bool { return s.Protocol() == protoCall || s.Protocol() == protoSync })
}

// restGap is pingGap for a connection that rests. One that carries circuits may be the way to the leader.
func (n *Net) restGap(c network.Conn) int {
	circuit := func(s network.Stream) bool { return s.Protocol() == protoHop || s.Protocol() == protoStop }
	if n.liveness.beatsLately(c.RemotePeer()) || slices.ContainsFunc(c.GetStreams(), circuit) {
		return watchedGap
	}
	return restingGap
}

// rest reports whether all connections to a peer rest, and none has been silent for longer than that explains.
func (ps *paths) rest(conns []network.Conn) bool {
	groups := ps.net.openGroups()
	return !slices.ContainsFunc(conns, func(c network.Conn) bool {
		if carriesMesh(c) || !ps.net.mayRest(c, groups) {
			return true
		}
		gap := time.Duration(ps.net.restGap(c)) * checkEvery
		ps.mu.Lock()
		defer ps.mu.Unlock()
		return time.Since(ps.of(c).heardAt) > gap
	})
}

// beats records a heartbeat from or to a connected peer, or the answer to one.
func (l *liveness) beats(p peer.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v := l.peers[p]; v != nil {
		v.beatAt = time.Now()
	}
}

func (l *liveness) beatsLately(p peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := l.peers[p]
	return v != nil && time.Since(v.beatAt) < watchedFor
}

// rests reports whether the network has an observer, and no node needs a repeated announcement of this one. A node never
// forgets a peer to which it is connected. Others may look for a node that has a tag or a service.
func (a *announcer) rests() bool {
	n, own := a.net, a.repeats.last
	if own == nil || own.offers() || n.nodes.empty() || n.nodes.lostLately() {
		return false
	}
	observer := own.observes()
	for p, e := range n.nodes.all() {
		if !e.rests || !n.connected(p) || n.liveness.silent(p) {
			return false
		}
		observer = observer || e.observes()
	}
	return observer
}

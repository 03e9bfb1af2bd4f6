package p2p

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/time/rate"

	"github.com/logmesh/logmesh/codec"
)

// Each node verifies each message of gossip, so the work of a network grows with the square of the number of its nodes.
// In a crowd, a node therefore takes only about one availability request a second, and one announcement of a passive node.
// Members without a vote relay neither. Passive nodes announce themselves rarely, and members ask over their bonds.

const (
	// crowd is the number of nodes above which a node saves gossip and connections.
	crowd = 16

	crowdPerSec   = 1               // messages of a kind that a node in a crowd takes
	crowdBurst    = 8               // the same, at once
	passiveEach   = 2 * time.Second // wait between two announcements of a passive node, for each node of the crowd
	passiveMost   = 5 * time.Minute // limit of that wait
	passiveCopies = 3               // announcements after a change before the waits begin: the first may find no peer
	passiveMissed = 3               // waits after which a silent passive node counts as gone
)

func newCrowdLimit() *rate.Limiter { return rate.NewLimiter(crowdPerSec, crowdBurst) }

// isPassive reports whether nobody looks for the author of an announcement: it has no tag, service or vote.
func isPassive(m *codec.Announcement) bool {
	offers := func(g codec.GroupTag) bool { return g.Role == codec.RoleVoter || len(g.Services) > 0 }
	return len(m.Tags)+len(m.Services) == 0 && !slices.ContainsFunc(m.Groups, offers)
}

// overloaded reports whether this node has too much work in a crowd. More dials would add to it.
func (n *Net) overloaded() bool { return n.liveness.busy() && n.nodes.count() > crowd }

// relaysInCrowd reports whether this node votes, or takes part in no group.
func (n *Net) relaysInCrowd() bool {
	groups := n.openGroups()
	return len(groups) == 0 || slices.ContainsFunc(groups, func(g *Group) bool { return g.cfg.Role() == codec.RoleVoter })
}

// repeats remembers the last announcement of this node.
type repeats struct {
	last   *entry
	copies int     // of last, that were sent
	spread float64 // factor of the next wait, so that nodes which start together do not go on together
}

// due reports whether an announcement should be sent, and records it if so. A passive one without news waits for about
// passiveEvery, once it was sent passiveCopies times.
func (r *repeats) due(e *entry, passiveEvery time.Duration) bool {
	if r.last == nil || !e.repeats(r.last) {
		r.copies = 0
	}
	if r.copies >= passiveCopies && e.heard.Sub(r.last.heard).Seconds() < r.spread*passiveEvery.Seconds() {
		return false
	}
	*r = repeats{e, r.copies + 1, 0.5 + rand.Float64()}
	return true
}

// repeats reports whether two announcements of a node are passive, and have the same addresses and groups.
func (e *entry) repeats(last *entry) bool {
	return e.passive && last.passive && len(e.addrs) == len(last.addrs) &&
		!slices.ContainsFunc(e.addrs, func(a ma.Multiaddr) bool { return !ma.Contains(last.addrs, a) }) &&
		slices.EqualFunc(e.groups, last.groups, func(a, b codec.GroupTag) bool { return a.Group == b.Group })
}

// passiveEvery returns the wait between two announcements of a passive node, or 0 if it is the usual one.
func (d *directory) passiveEvery() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.passiveEveryLocked()
}

// passiveEveryLocked is passiveEvery. An older program would forget the nodes that wait longer. d.mu is held.
func (d *directory) passiveEveryLocked() time.Duration {
	count := d.countLocked()
	if count <= crowd || d.older {
		return 0
	}
	return min(time.Duration(count)*passiveEach, passiveMost)
}

// mayIgnore reports whether an announcement may be ignored: there is a crowd, and it is passive and corrects nothing.
func (d *directory) mayIgnore(p peer.ID, e *entry) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.nodes[p]
	correctsNothing := last == nil || e.repeats(last)
	return d.passiveEveryLocked() > 0 && e.passive && !e.older && correctsNothing
}

package p2p

import (
	"errors"
	"math/rand/v2"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/logmesh/logmesh/codec"
)

// Voters have a bond with each member. Two members without a vote need none with each other: the voters send them
// the log, and a few others help with a catch-up. So in a group of more than codec.FewMembers, such members only make
// bonds with some others. Otherwise the number of bonds would grow with the square of the number of members. For the same
// reason they leave the peers that are no members to the voters, unless there are only a few.
const (
	neighbours = 4 // bonds that a member without a vote makes with others of its kind
	farAnswers = 2 // expected number of others that answer a request although they have no bond with its author
)

var errDistant = errors.New("this node needs no bond with the peer")

// needed reports whether each member needs a bond with the peer. g.mu is held.
func (l *link) needed() bool { return l.bootstrap || l.guide || l.voter }

// distantLocked reports whether this node needs no bond with a peer. g.mu is held.
func (g *Group) distantLocked(l *link) bool {
	bondsWithAll := len(g.links) <= neighbours || g.cfg.Role() == codec.RoleVoter
	if bondsWithAll || l.bond != nil || l.needed() || l.chosen {
		return false
	}
	if !l.member {
		return true // many nodes may join at once, and need no bonds with each other
	}
	c := g.censusLocked(l)
	return c.members >= codec.FewMembers && (c.neighbours >= neighbours || c.bonded && g.net.liveness.busy())
}

// heardRole handles the role that a peer announces. This node may have been away, and its configuration may not have
// the present voters.
func (g *Group) heardRole(p peer.ID, role codec.Role) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l := g.links[p]; l != nil {
		if l.chosen = role == codec.RoleVoter || l.chosen && !l.member; l.chosen && l.distant {
			kick(l.poke)
		}
	}
}

// census counts the links of a group.
type census struct {
	members    int
	neighbours int  // peers that are not needed, with a bond or an attempt that may succeed
	bonded     bool // there is a bond
	attached   bool // there is a bond with a needed peer, and one of both knows the log
}

// censusLocked counts the links. The link except is no neighbour. g.mu is held.
func (g *Group) censusLocked(except *link) (c census) {
	knowsLog := !g.cfg.Log().IsZero()
	for _, l := range g.links {
		if l.member {
			c.members++
		}
		c.bonded = c.bonded || l.bond != nil
		mayBond := l.member && l.trying && l.failing.reason == ""
		if l.needed() {
			c.attached = c.attached || l.bond != nil && (knowsLog || !l.bond.log.IsZero())
		} else if l != except && (l.bond != nil || mayBond) {
			c.neighbours++
		}
	}
	return c
}

// attached reports whether this node has found the group.
func (g *Group) attached() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.censusLocked(nil).attached
}

// offersLocked reports whether this node answers a peer that asks all members for blocks. A distant node answers by
// chance, so that a few of all distant nodes do: only these may have the blocks. g.mu is held.
func (g *Group) offersLocked(l *link) bool {
	return !g.distantLocked(l) || !g.net.liveness.busy() && rand.N(len(g.links)) < farAnswers
}

// findNeighbour wakes the keeper of a random distant peer if this node has too few bonds. That is a member, or any peer
// if this node has not found the group yet. It is called each second.
func (g *Group) findNeighbour() {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.censusLocked(nil)
	searches := !c.attached && !g.net.liveness.busy()
	for _, l := range g.links { // in random order
		wanted := l.member && c.neighbours < neighbours || !l.member && searches
		if l.distant && wanted {
			l.chosen = !l.member
			kick(l.poke)
			return
		}
	}
}

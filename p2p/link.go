package p2p

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
)

// Limits of the state that a group keeps about peers.
const (
	maxHeard       = 256              // peers known only from announcements
	maxRefused     = 1024             // peers whose refusal is remembered
	forget         = 5 * time.Minute  // after which a silent peer that once proved the key is dropped
	forgetStranger = time.Minute      // after which any other silent peer is dropped
	forgetRefusal  = 10 * time.Minute // after which the refusal of a stranger is dropped
)

// link is the state that a group keeps about one peer. Group.mu guards it.
type link struct {
	peer      peer.ID
	name      codec.PeerID
	addrs     []ma.Multiaddr // addresses that it announced
	tried     int            // number of attempts with a part of its addresses
	bootstrap bool           // one of Config.Peers
	guide     bool           // takes their place: see Group.guide
	member    bool           // in the group's configuration
	voter     bool           // the same, with a vote
	listed    []string       // the addresses in the configuration
	right     codec.Right    // see GroupConfig.Right
	key       codec.Hash     // id of the group key of the last bond
	heard     time.Time      // when it was last announced, or last bonded
	keeping   bool           // a keeper runs
	trying    bool           // it tries to make a bond
	distant   bool           // it waits because this node needs no bond with the peer
	chosen    bool           // this node wants a bond even in a crowd: the peer says that it votes, or may lead to the group
	poke      chan struct{}  // makes the keeper try now
	changed   chan struct{}  // closed, and replaced, when bond changes

	bond    *bond                      // nil: none
	ended   uint32                     // number of ended bonds
	attempt *attempt                   // our current attempt to bond; nil: none
	failing failing                    // the cause of the last failed attempts
	place   *place                     // of the last bond; nil: there was none
	raft    map[protocol.ID]*raftQueue // of the senders of this bond
	serving map[protocol.ID]*stream
}

// bond is the proof that a peer knows the group key. It is immutable except for
// its atomic fields, and for log, which Group.mu guards.
type bond struct {
	peer     peer.ID
	name     codec.PeerID
	theirs   incarnation
	version  uint64 // of the protocol
	log      codec.LogID
	notified chan struct{}   // closed when Handler.Bonded has returned
	ctx      context.Context // ends with the bond
	cancel   context.CancelFunc

	// A replica's bond belongs to children or parents, and to no link.
	replica bool
	key     codec.Hash // id of its group key
	child   *child     // nil on the side of the replica

	proposals proposalQueue

	slowAt   atomic.Pointer[time.Time] // of the last write that showed a slow link
	idleFeed atomic.Pointer[stream]    // for the next Follow
}

// ready waits until the handler has got the bond. It reports false if the bond ends first.
func (b *bond) ready() bool {
	select {
	case <-b.notified:
		return true
	case <-b.ctx.Done():
		return false
	}
}

// attempt is one attempt to bond as dialer. All callers that need the bond wait
// for it.
type attempt struct {
	done chan struct{}
	err  error // set before done
}

// link returns the link of a peer, and makes it if it does not exist. g.mu is
// held.
func (g *Group) link(p peer.ID) *link {
	l := g.links[p]
	if l == nil {
		l = &link{
			peer: p, name: encodePeer(p),
			poke: make(chan struct{}, 1), changed: make(chan struct{}),
			raft: map[protocol.ID]*raftQueue{}, serving: map[protocol.ID]*stream{},
		}
		g.links[p] = l
	}
	return l
}

// known reports whether the peer is a member or one of Config.Peers. g.mu is
// held.
func (l *link) known() bool { return l.bootstrap || l.member }

// setBond sets the bond, and wakes everybody who waits for a change. g.mu is held.
func (l *link) setBond(b *bond) {
	l.bond = b
	close(l.changed)
	l.changed = make(chan struct{})
}

// want updates the link of a known peer, and bonds with it now.
func (g *Group) want(p peer.ID, update func(*link)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || p == g.net.id {
		return
	}
	l := g.link(p)
	update(l)
	g.net.host.ConnManager().Protect(p, g.tag())
	g.keepLocked(l)
	kick(l.poke)
}

// heardOf records a peer that announced the group, and bonds with it. A stranger that
// repeats its announcement is not dialled sooner.
func (g *Group) heardOf(p peer.ID, addrs []ma.Multiaddr) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || p == g.net.id || g.links[p] == nil && g.heardCount() >= maxHeard {
		return
	}
	l := g.link(p)
	repeated := l.keeping && l.stranger() && len(l.addrs) > 0 && len(addrs) > 0
	l.heard = time.Now()
	if len(addrs) > 0 && !l.bootstrap {
		l.addrs = addrs
	}
	if !repeated {
		g.keepLocked(l)
		kick(l.poke)
	}
}

func (g *Group) heardCount() int {
	n := 0
	for _, l := range g.links {
		if !l.known() {
			n++
		}
	}
	return n
}

// establish records that p proved the key, with its claims and its incarnation.
// It reports false if the connection or the group has closed already.
func (g *Group) establish(p peer.ID, nonce codec.Hash, proof codec.Proof, key codec.Hash) bool {
	theirs, log := incarnation(nonce[:16]), proof.Log
	right, _ := g.rightOf(encodePeer(p))
	g.children.evict(p)
	g.mu.Lock()
	if g.closed || !g.accepts(key) { // SetKeys may have replaced it meanwhile
		g.mu.Unlock()
		return false
	}
	l := g.link(p)
	delete(g.refused, p)
	if l.bond != nil && l.bond.theirs == theirs {
		l.bond.log, l.key = log, key
		g.mu.Unlock()
		return true
	}
	if l.bond != nil && l.bond.theirs.process() != theirs.process() {
		g.mu.Unlock()
		return false // another bond came during the check for a duplicate: try again
	}
	if l.bond != nil {
		g.endLocked(l)
	}
	b := &bond{
		proposals: newProposalQueue(),
		peer:      p, name: l.name, theirs: theirs, version: min(proof.Version, g.speaks.newest),
		log: log, notified: make(chan struct{}),
	}
	b.ctx, b.cancel = context.WithCancel(g.ctx)
	g.net.bonds.made.Add(1)
	l.place, l.right, l.key = &place{waits: refusedBackoff()}, right, key
	l.setBond(b)
	if right != 0 {
		g.net.host.ConnManager().Protect(p, g.tag())
	}
	bootstrap := l.bootstrap || l.guide
	g.notices.add(func() {
		g.cfg.Handler.Bonded(b.name, log, bootstrap)
		close(b.notified)
	})
	g.keepLocked(l)
	g.wg.Go(func() { g.exchangeNames(b) })
	g.mu.Unlock()
	g.net.log.Debug("bonded", "group", g.cfg.Name, "peer", b.name, "log_id", log.Short())
	g.net.relays.consider(p)
	// The host removes a connection from its list before it calls Disconnected.
	// So either this check fails, or Disconnected finds the bond.
	if !g.net.connected(p) {
		g.unbond(p, b)
		return false
	}
	return true
}

// guideAfter is how long a group waits for a bond with one of Config.Peers.
const guideAfter = 5 * time.Second

// guide lets a node without a log learn it from the members that gossip has found, if none of
// Config.Peers takes part in the group. These members must all state the same log. Their bonds
// are made again, and Handler.Bonded then calls them bootstrap peers.
func (g *Group) guide(now time.Time) {
	if !g.cfg.Log().IsZero() {
		return
	}
	if only, _ := g.onlyRelays(); !only && now.Sub(g.since) < guideAfter {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	var log codec.LogID
	var members []*link
	for _, l := range g.links {
		switch {
		case l.bond == nil || l.bond.log.IsZero():
			continue
		case l.bootstrap || l.guide || !log.IsZero() && l.bond.log != log:
			return
		}
		log = l.bond.log
		members = append(members, l)
	}
	for _, l := range members {
		l.guide = true
		g.endLocked(l)
	}
}

// unbond ends the bond b. If b is nil, it ends the bond of the link to p.
func (g *Group) unbond(p peer.ID, b *bond) {
	if b != nil && b.replica {
		g.children.end(p, b)
		g.parents.end(p, b)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if l := g.links[p]; l != nil && l.bond != nil && (b == nil || l.bond == b) {
		g.endLocked(l)
	}
}

func (g *Group) endLocked(l *link) {
	l.bond.cancel()
	g.net.bonds.ended.Add(1)
	clear(l.raft)
	l.ended++
	l.heard = time.Now()
	l.setBond(nil)
	if !l.known() {
		g.net.host.ConnManager().Unprotect(l.peer, g.tag())
	}
	g.notices.add(func() { g.cfg.Handler.Unbonded(l.name) })
	g.net.log.Debug("bond ended", "group", g.cfg.Name, "peer", l.name)
}

// bond returns the bond with p, or nil.
func (g *Group) bond(p peer.ID) *bond {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l := g.links[p]; l != nil {
		return l.bond
	}
	return nil
}

// anyBond is bond, and finds the bonds of replicas too.
func (g *Group) anyBond(p peer.ID) *bond {
	return cmp.Or(g.bond(p), g.parents.bond(p), g.children.bond(p))
}

// linked reports whether there is a link to p that has a property.
func (g *Group) linked(p peer.ID, has func(*link) bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.links[p]
	return l != nil && has(l)
}

// anyLink reports whether any link has a property.
func (g *Group) anyLink(has func(*link) bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		if has(l) {
			return true
		}
	}
	return false
}

func (l *link) bonded() bool { return l.bond != nil }

// entitled reports whether the peer has a bond and a right.
func (l *link) entitled() bool { return l.bond != nil && l.right != 0 }

// linked reports whether any group has a link to p that has a property.
func (n *Net) linked(p peer.ID, has func(*link) bool) bool {
	return slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return g.linked(p, has) })
}

// isKnown reports whether a peer is a bootstrap peer, a member of a group, or bonded.
func (n *Net) isKnown(p peer.ID) bool {
	if n.replica {
		return n.bootstrap.has(p) || slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return g.parents.contacts.knows(p) })
	}
	return n.bootstrap.has(p) || n.linked(p, func(l *link) bool { return l.known() || l.entitled() })
}

// awaitBond returns the bond with p after the Handler got it, or nil. If there is
// an attempt, awaitBond waits for its end: the other side may use the bond before
// we have read Accept.
func (g *Group) awaitBond(p peer.ID) *bond {
	if b := g.children.bond(p); b != nil && b.ready() {
		return b
	}
	for {
		g.mu.Lock()
		l := g.links[p]
		if l == nil || l.bond == nil && l.attempt == nil {
			g.mu.Unlock()
			return nil
		}
		b, a, changed := l.bond, l.attempt, l.changed
		g.mu.Unlock()
		if b != nil {
			if !b.ready() {
				return nil
			}
			return b
		}
		select {
		case <-a.done:
		case <-changed:
		case <-g.ctx.Done():
			return nil
		}
	}
}

// checkLog compares the log id of a bonded peer with ours, and records it. If
// they differ, the bond ends.
func (g *Group) checkLog(b *bond, theirs codec.LogID) bool {
	if ours := g.claims(); logsDiffer(ours.Log, theirs) {
		g.unbond(b.peer, b)
		g.refuse(b.peer, logDiffers(ours, theirs, 0))
		return false
	}
	if !theirs.IsZero() {
		g.mu.Lock()
		b.log = theirs
		g.mu.Unlock()
	}
	return true
}

// Rebond checks every bond again after our log id has become known, and refuses
// peers with another one. The announcer does this too, within about a second.
func (g *Group) Rebond() {
	stated := map[*bond]codec.LogID{}
	g.mu.Lock()
	for _, l := range g.links {
		if l.bond != nil {
			stated[l.bond] = l.bond.log
		}
	}
	g.mu.Unlock()
	for b, log := range stated {
		if !g.checkLog(b, log) && g.enter() {
			go func() {
				defer g.wg.Done()
				_, _ = g.ensure(g.ctx, b.peer) // so that the peer learns the reason
			}()
		}
	}
}

package p2p

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
)

// A child is a replica that has a bond to this node. A guest is a child without a right: it waits for its admission, or has
// lost it. parents.go has the other end of the bond.

// Limits for children. They are apart from those for members and strangers.
const (
	maxChildren = 2 * codec.MaxPlaces // connections; openfiles.Share.Replicas limits those over TCP
	maxGuests   = 1024                // in one group. A new one displaces the oldest

	childBonds      = 1024 // handshakes at a time
	childCalls      = 32   // at a time, of one child in one group
	childCallsInAll = 2048
	childMesh       = 64 // connections of package mesh, of one child
	childStreams    = childCalls + childMesh + 32

	rightEvery = 2 * time.Second // between two checks of the right of a child with a long stream
)

// children has the bonds of replicas to a group.
type children struct {
	g          *Group
	notices    *notices // for the FeedHandler
	calls      *gate
	guestCalls *gate
	feeds      *gate // streams

	mu     sync.Mutex
	bonds  map[peer.ID]*bond
	guests map[peer.ID]*bond // those that had no right at their last request
}

// child has what only the bond of a child has.
type child struct {
	conn    network.Conn // on which the bond was made
	since   time.Time
	serving map[protocol.ID]*stream // Group.mu guards it
}

func newChildren(g *Group) *children {
	return &children{
		g: g, notices: newNotices(g.ctx), bonds: map[peer.ID]*bond{}, guests: map[peer.ID]*bond{},
		calls: newGate(childCallsInAll, childCalls), guestCalls: newGate(strangerCallsInAll, strangerCalls), feeds: newGate(2*maxChildren, feedsOfPeer),
	}
}

// IsReplica reports whether a peer has a replica's bond to this node.
func (g *Group) IsReplica(name codec.PeerID) bool {
	p, err := decodePeer(name)
	return err == nil && g.children.bond(p) != nil
}

// bond returns the bond of a child, or nil.
func (cs *children) bond(p peer.ID) *bond {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.bonds[p]
}

// hasChild reports whether a peer is a child in any group.
func (n *Net) hasChild(p peer.ID) bool {
	return slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return g.children.bond(p) != nil })
}

// entitled reports whether a child has a right now, and records whether it is a guest.
func (cs *children) entitled(b *bond) bool {
	right, _ := cs.g.rightOf(b.name)
	if right != 0 {
		scopeOf(b.child.conn).refund()
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.bonds[b.peer] == b {
		if cs.guests[b.peer] = b; right != 0 {
			delete(cs.guests, b.peer)
		}
	}
	return right != 0
}

// serveReplica is the listener's side of a replica's bond.
func (n *Net) serveReplica(s network.Stream) network.StreamErrorCode {
	p := s.Conn().RemotePeer()
	if !n.replicaBonds.enter(p) {
		return codeBusy
	}
	defer n.replicaBonds.leave(p)
	return n.serveHello(s, func(g *Group, hello codec.Hello) (network.StreamErrorCode, error) {
		if g.cfg.Feed == nil {
			return codeNoFeed, errNoFeed
		}
		return g.children.answer(s, p, hello)
	})
}

// answer checks the proof of a replica, and proves our key to it.
func (cs *children) answer(s network.Stream, p peer.ID, hello codec.Hello) (network.StreamErrorCode, error) {
	g := cs.g
	h := &handshake{stream: s, keys: *g.keys.Load(), exchange: exchange{group: g.id, dialer: encodePeer(p), listener: g.net.self, dialerNonce: hello.Nonce}}
	nonce := g.nonce(p)
	if err := sendTo(s, &codec.Hello{Group: g.id, Nonce: nonce}); err != nil {
		return codeProtocol, err
	}
	theirs, invitation, err := readReplicaProof(h)
	if errors.Is(err, ErrWrongKey) {
		return codeWrongKey, err
	} else if err != nil {
		return codeProtocol, err
	}
	h.listenerNonce = nonce
	ours := g.replicaClaims()
	if e := differ(ours, theirs); e != nil {
		return 0, errors.Join(e, h.send(&codec.Refuse{Field: e.Field, Ours: e.Ours, Theirs: e.Theirs}))
	}
	if first := g.duplicate(p, s.Conn(), hello.Nonce); first != nil || g.bond(p) != nil { // a member runs with this identity
		return 0, errors.Join(ErrNotBonded, h.send(&codec.Refuse{Field: "identity", Ours: "the address of a member"}))
	}
	b := g.newReplicaBond(p, theirs, h.key().id)
	b.child = &child{conn: s.Conn(), since: time.Now(), serving: map[protocol.ID]*stream{}}
	if err := cs.establish(b, invitation); err != nil {
		b.cancel()
		return codeBusy, err
	}
	return 0, h.send(&codec.Accept{MAC: h.prove(h.key().proof, sideListener, ours), Machine: ours.Machine, Version: ours.Version})
}

// readReplicaProof reads the Proof of a replica, and its invitation if it has one.
func readReplicaProof(h *handshake) (proof codec.Proof, invitation *codec.Present, err error) {
	if _, err := h.next(&proof); err != nil {
		return proof, nil, err
	}
	if !h.proved(h.key().proof, sideDialer, proof) {
		return proof, nil, ErrWrongKey
	}
	invitation = &codec.Present{}
	if _, err = h.next(invitation); errors.Is(err, io.EOF) {
		return proof, nil, nil
	}
	return proof, invitation, err
}

// establish records the bond of a child in place of its last one, and returns when the FeedHandler has got it.
func (cs *children) establish(b *bond, invitation *codec.Present) error {
	g, n, conn := cs.g, cs.g.net, b.child.conn
	defer n.idle.hold(b.peer, parentIdle)()
	for _, c := range n.host.Network().ConnsToPeer(b.peer) {
		if c.Stat().Direction == network.DirInbound && c.Stat().Opened.Before(conn.Stat().Opened) {
			_ = c.Close() // the replica has given it up
		}
	}
	err := scopeOf(conn).move(b.peer)
	for err != nil && cs.displaceGuest(0) {
		err = scopeOf(conn).move(b.peer)
	}
	if err != nil {
		return err
	}
	n.reports.forget(b.peer)
	cs.mu.Lock()
	if g.ctx.Err() != nil || !g.accepts(b.key) { // SetKeys may have replaced it meanwhile
		cs.mu.Unlock()
		return ErrNotBonded
	}
	if old := cs.bonds[b.peer]; old != nil {
		cs.endLocked(old)
	}
	cs.bonds[b.peer] = b
	n.host.ConnManager().Protect(b.peer, cs.tag())
	cs.notices.add(func() {
		g.cfg.Feed.ReplicaBonded(b.name, invitation)
		close(b.notified)
	})
	cs.mu.Unlock()
	n.idle.hold(b.peer, childIdle)()
	if !n.connected(b.peer) { // see Group.establish
		cs.end(b.peer, b)
	}
	if !b.ready() {
		return ErrNotBonded
	}
	if !cs.entitled(b) {
		cs.displaceGuest(maxGuests)
	}
	return nil
}

// displaceGuest closes the connections of the oldest guest if there are more than limit guests, and reports whether it did.
func (cs *children) displaceGuest(limit int) bool {
	for {
		var oldest *bond
		cs.mu.Lock()
		if len(cs.guests) > limit {
			for _, b := range cs.guests {
				if oldest == nil || b.child.since.Before(oldest.child.since) {
					oldest = b
				}
			}
		}
		cs.mu.Unlock()
		if oldest == nil {
			return false
		}
		if !cs.entitled(oldest) {
			cs.end(oldest.peer, oldest)
			cs.g.net.cut(oldest.peer, codeBusy)
			return true
		}
	}
}

func (cs *children) tag() string { return "replica of " + cs.g.tag() }

// end ends the bond of a child, if it is b or b is nil.
func (cs *children) end(p peer.ID, b *bond) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if found := cs.bonds[p]; found != nil && (b == nil || found == b) {
		cs.endLocked(found)
	}
}

// evict ends what is left of a peer's time as a replica, because it returns as a member.
func (cs *children) evict(p peer.ID) {
	cs.end(p, nil)
	for _, c := range cs.g.net.host.Network().ConnsToPeer(p) {
		if scopeOf(c).moved() {
			_ = c.Close()
		}
	}
}

// endAll ends the bonds with a property.
func (cs *children) endAll(has func(*bond) bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, b := range cs.bonds {
		if has(b) {
			cs.endLocked(b)
		}
	}
}

func (cs *children) endLocked(b *bond) {
	b.cancel()
	delete(cs.bonds, b.peer)
	delete(cs.guests, b.peer)
	cs.g.net.host.ConnManager().Unprotect(b.peer, cs.tag())
	if cs.g.ctx.Err() == nil {
		cs.notices.add(func() { cs.g.cfg.Feed.ReplicaUnbonded(b.name) })
	}
}

// guard resets a long stream of a child if the child's right falls, until stop is called.
func (cs *children) guard(b *bond, s network.Stream, right codec.Right) (stop func()) {
	ctx, cancel := context.WithCancel(b.ctx)
	go func() {
		for sleep(ctx, rightEvery) {
			now, _ := cs.g.rightOf(b.name)
			if now < right {
				_ = s.Reset() // codeNoRight would say that nothing has run
				return
			}
			right = now
		}
	}()
	return cancel
}

// mayAsk reports whether a replica may ask a question. The others are about the membership of their sender.
func mayAsk(m codec.Message) bool {
	switch m.(type) {
	case *codec.Join, *codec.Return, *codec.Retarget, *codec.Present, *codec.Sign:
		return false
	}
	return true
}

// peers returns the connected peers but the replicas.
func (n *Net) peers() []peer.ID {
	return slices.DeleteFunc(n.host.Network().Peers(), n.base.resources.isReplica)
}

// conns returns the connections but those of replicas.
func (n *Net) conns() []network.Conn {
	return slices.DeleteFunc(n.host.Network().Conns(), func(c network.Conn) bool { return n.base.resources.isReplica(c.RemotePeer()) })
}

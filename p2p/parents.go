package p2p

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	msmux "github.com/multiformats/go-multistream"

	"github.com/logmesh/logmesh/codec"
)

// A replica dials and bonds when a request needs it, and at no other time. Here a parent is each server or feeder with which it
// has made a bond. children.go has the other end.

const protoReplica protocol.ID = "/logmesh/1/replica"

const (
	tidyEvery   = 30 * time.Second // the only periodic work of a replica
	failureLife = time.Minute      // for which a peer counts as silent after a failed attempt
	maxFailures = 256              // peers whose last failure is remembered
)

var (
	errNoReplicas = errors.New("the peer runs an older version of the program, which knows no replicas")
	errReplica    = errors.New("a replica offers no streams or functions, and uses only those of its groups' servers")
)

// parents has the bonds of a replica in a group.
type parents struct {
	g        *Group
	contacts contacts

	mu       sync.Mutex
	bonds    map[peer.ID]*bond
	attempts map[peer.ID]*attempt
	failures map[peer.ID]failure // of the last attempt
}

type failure struct {
	err error
	at  time.Time
}

func newParents(g *Group) *parents {
	return &parents{g: g, bonds: map[peer.ID]*bond{}, attempts: map[peer.ID]*attempt{}, failures: map[peer.ID]failure{}}
}

// startReplica starts a node that is a replica.
func (n *Net) startReplica() {
	for proto, serve := range map[protocol.ID]server{
		protoReplica: n.serveReplica, protoFeed: n.groupServer(serveFeed), protoSync: n.groupServer(serveSync), protoCall: n.groupServer(serveCall),
		protoNames: n.groupServer(serveNames),
	} {
		n.host.SetStreamHandler(proto, n.handler(serve))
	}
	n.wg.Go(n.watchMesh)
	n.wg.Go(func() {
		for now := range ticks(n.ctx, tidyEvery) {
			n.traffic.sample(now, n.connected)
			n.distances.check(nil, false)
			n.liveness.forget(n.connected)
			n.wakeMesh() // failures have become old
		}
	})
}

// replicaClaims returns what both sides state in a replica's bond. It names no log: the replica may have one that has ended.
func (g *Group) replicaClaims() codec.Proof {
	return codec.Proof{Machine: g.cfg.Machine, Version: g.speaks.newest, Oldest: codec.ReplicaVersion}
}

func (g *Group) newReplicaBond(p peer.ID, theirs codec.Proof, key codec.Hash) *bond {
	b := &bond{
		peer: p, name: encodePeer(p), version: min(theirs.Version, g.speaks.newest), replica: true, key: key,
		notified: make(chan struct{}), proposals: newProposalQueue(),
	}
	b.ctx, b.cancel = context.WithCancel(g.ctx)
	return b
}

// bond returns the bond with a parent, or nil.
func (ps *parents) bond(p peer.ID) *bond {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.bonds[p]
}

// ensure is Group.ensure for a replica.
func (ps *parents) ensure(ctx context.Context, p peer.ID) (*bond, error) {
	ps.g.net.idle.hold(p, parentIdle)() // until the caller has its stream
	if b := ps.bond(p); b != nil {
		return b, nil
	}
	if !ps.g.enter() {
		return nil, ErrClosed
	}
	defer ps.g.wg.Done()
	ps.mu.Lock()
	a := ps.attempts[p]
	if b := ps.bonds[p]; b != nil {
		ps.mu.Unlock()
		return b, nil
	} else if a == nil {
		a = &attempt{done: make(chan struct{})}
		ps.attempts[p] = a
		ps.g.wg.Go(func() { ps.run(p, a) })
	}
	ps.mu.Unlock()
	select {
	case <-a.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if a.err != nil {
		return nil, a.err
	}
	if b := ps.bond(p); b != nil {
		return b, nil
	}
	return nil, ErrNotBonded // the new bond has ended already
}

// run makes one attempt to bond, and records its result.
func (ps *parents) run(p peer.ID, a *attempt) {
	g := ps.g
	defer g.net.idle.hold(p, parentIdle)()
	if a.err = ps.connect(p); a.err == nil {
		a.err = ps.proveKeys(p)
	}
	if g.ctx.Err() != nil {
		a.err = ErrClosed
	}
	ps.mu.Lock()
	delete(ps.attempts, p)
	delete(ps.failures, p)
	if a.err != nil {
		if len(ps.failures) >= maxFailures {
			clear(ps.failures)
		}
		ps.failures[p] = failure{a.err, time.Now()}
	}
	ps.mu.Unlock()
	if isRefusal(a.err) {
		g.net.bonds.refused.add(refusedField(a.err), 1)
	}
	g.net.wakeMesh()
	close(a.done)
}

// connect makes a direct connection if there is none. The error says why nobody answers.
func (ps *parents) connect(p peer.ID) error {
	n := ps.g.net
	if n.connected(p) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ps.g.ctx, dialTimeout)
	defer cancel()
	if !n.isKnown(p) {
		n.host.Peerstore().ClearAddrs(p) // a feeder may have told libp2p any number
	}
	addrs := ps.addrsOf(p)
	err := n.dialDirect(ctx, p, addrs, n.dialPeer)
	if err == nil || n.connected(p) {
		return nil
	}
	if _, reason := n.explainFailure(ps.g.ctx, p, addrs, err); reason != "" {
		return errors.New(reason)
	}
	return err
}

// proveKeys tries the keys one after the other.
func (ps *parents) proveKeys(p peer.ID) (err error) {
	g := ps.g
	for _, key := range *g.keys.Load() {
		if err = ps.prove(p, key); !errors.Is(err, ErrWrongKey) {
			break
		}
	}
	switch {
	case err == nil:
	case errors.Is(err, msmux.ErrNotSupported[protocol.ID]{}), remoteCode(err) == network.StreamProtocolNegotiationFailed:
		return errNoReplicas
	case remoteCode(err) != 0 && codeErrors[remoteCode(err)] != nil:
		return codeErrors[remoteCode(err)]
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		_ = g.net.host.Network().ClosePeer(p) // the connection may be dead
		return errSilent
	}
	return err
}

// prove is the dialer's side of a replica's bond, with one key.
func (ps *parents) prove(p peer.ID, key *derivedKey) error {
	g := ps.g
	s, err := g.openOn(g.ctx, p, protoReplica)
	if err != nil {
		return err
	}
	defer func() { _ = s.Reset() }() // both sides have read all that they need
	defer context.AfterFunc(g.ctx, func() { _ = s.Reset() })()
	_ = s.SetDeadline(time.Now().Add(g.net.wait.bond))
	h := &handshake{stream: s, keys: []*derivedKey{key}, exchange: exchange{group: g.id, dialer: g.net.self, listener: encodePeer(p)}}
	_, _ = rand.Read(h.dialerNonce[:]) // it never fails
	ours := g.replicaClaims()
	ours.MAC = h.prove(key.proof, sideDialer, ours)
	unsent := errors.Join(sendTo(s, &codec.Hello{Group: g.id, Nonce: h.dialerNonce}), h.send(&ours))
	if g.cfg.Invitation != nil {
		unsent = errors.Join(unsent, h.send(g.cfg.Invitation))
	}
	_ = s.CloseWrite() // the next read meets the error
	var hello codec.Hello
	if err := receive(s, &hello); err != nil { // it has the reason of a failed write
		return explain(err)
	}
	if hello.Group != g.id {
		return fmt.Errorf("%w: it answered for another group", codec.ErrMessage)
	}
	h.listenerNonce = hello.Nonce
	theirs, err := h.accepted(ours)
	if err != nil {
		return explain(err)
	}
	if unsent != nil {
		return unsent
	}
	return ps.establish(g.newReplicaBond(p, theirs, key.id))
}

func (ps *parents) establish(b *bond) error {
	g := ps.g
	ps.mu.Lock()
	ps.bonds[b.peer] = b
	ps.mu.Unlock()
	g.net.bonds.made.Add(1)
	g.net.host.ConnManager().Protect(b.peer, g.tag())
	if !g.net.connected(b.peer) || !g.accepts(b.key) || g.ctx.Err() != nil { // see Group.establish
		ps.end(b.peer, b)
		return ErrNotBonded
	}
	return nil
}

// end ends the bond with a parent, if it is b or b is nil.
func (ps *parents) end(p peer.ID, b *bond) {
	ps.endAll(func(found *bond) bool { return found.peer == p && (b == nil || found == b) })
}

// endAll ends the bonds with a property.
func (ps *parents) endAll(has func(*bond) bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for p, b := range ps.bonds {
		if has(b) {
			b.cancel()
			delete(ps.bonds, p)
			ps.g.net.bonds.ended.Add(1)
			ps.g.net.host.ConnManager().Unprotect(p, ps.g.tag())
		}
	}
}

// lastFailures returns the failure of each peer whose last attempt has failed.
func (ps *parents) lastFailures() map[peer.ID]failure {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return maps.Clone(ps.failures)
}

// endReplicaBonds ends the bonds with a property, with children and with parents.
func (g *Group) endReplicaBonds(has func(*bond) bool) {
	g.children.endAll(has)
	g.parents.endAll(has)
}

// onReplicaConnect handles a new connection of a replica.
func (n *Net) onReplicaConnect(c network.Conn) {
	n.idle.hold(c.RemotePeer(), parentIdle)()
	if c.Stat().Direction == network.DirOutbound {
		n.pingOnce(c) // for the round trip
	}
}

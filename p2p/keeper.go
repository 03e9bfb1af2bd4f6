package p2p

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// dialDelay is how long the side with the greater peer id waits before it dials.
// So two peers that learn of each other at the same time make only one
// connection.
const dialDelay = 150 * time.Millisecond

// keepLocked starts the keeper of a link. g.mu is held.
func (g *Group) keepLocked(l *link) {
	if l.keeping || g.closed {
		return
	}
	l.keeping = true
	g.wg.Go(func() { g.keep(l) })
}

// keep tries to bond with a peer as long as the group wants it. It tries at once
// when the link is new or the bond was lost, and then with a backoff. The backoff
// is long after a refusal, and for strangers.
func (g *Group) keep(l *link) {
	waits, strangerWaits := dialBackoff(), strangerBackoff()
	polite := true
	for {
		g.mu.Lock()
		if g.ctx.Err() != nil || !g.wantedLocked(l) {
			l.keeping, l.trying = false, false
			g.dropLocked(l)
			g.mu.Unlock()
			return
		}
		b, changed, bootstrap, refusedFor, stranger, distant := l.bond, l.changed, l.bootstrap, g.backoffLocked(l), l.stranger(), g.distantLocked(l)
		if b != nil || distant {
			l.failing = failing{}
		}
		l.trying, l.distant = b == nil && refusedFor <= 0 && !distant, distant
		member := l.member
		g.mu.Unlock()
		switch {
		case g.net.passes.isRelay(l.peer):
			waits.reset()
			g.awaitRelay(l)
		case b != nil:
			waits.reset()
			polite = true
			g.pause(0, changed, nil)
		case distant && member:
			g.pause(0, changed, l.poke) // see findNeighbour
		case distant:
			g.pause(jitter(forgetStranger), changed, l.poke)
		case refusedFor > 0:
			g.pause(refusedFor, changed, nil)
		case polite && !bootstrap && g.dialsSecond(l.peer, member):
			polite = false
			g.pause(dialDelay+rand.N(dialDelay), changed, nil)
		case stranger:
			if !g.bondStranger(l) {
				g.pause(strangerWaits.wait(), changed, l.poke)
			}
		default:
			if _, err := g.ensure(g.ctx, l.peer); err != nil {
				g.pause(waits.wait(), changed, l.poke)
			}
		}
	}
}

// dialsSecond reports whether this node waits for dialDelay before it dials a peer. Behind NAT, a node that joins dials first:
// a member learns its relays only later, and the catch-up should begin with all members. So does one that is far from
// the group: a member hears of it only after more than dialDelay.
func (g *Group) dialsSecond(p peer.ID, member bool) bool {
	joins := g.cfg.Role() == 0
	if joins == member && g.net.relays.behindNAT() {
		return !joins
	}
	if joins && member && slices.ContainsFunc(g.bondedLinks(), func(l *link) bool { return g.net.liveness.roundTrip(l.peer) > dialDelay }) {
		return false
	}
	return g.net.id > p
}

// pause waits for d (0: for ever). A change of the bond, a poke or the end of the
// group ends it early.
func (g *Group) pause(d time.Duration, changed, poke <-chan struct{}) {
	var timer <-chan time.Time
	if d > 0 {
		timer = time.After(d)
	}
	select {
	case <-timer:
	case <-changed:
	case <-poke:
	case <-g.ctx.Done():
	}
}

func (g *Group) wantedLocked(l *link) bool {
	quiet := time.Since(l.heard)
	heardLately := quiet < forget && !l.stranger() || quiet < forgetStranger
	return l.known() || l.bond != nil || heardLately
}

// backoffLocked returns the remaining wait after a refusal.
func (g *Group) backoffLocked(l *link) time.Duration {
	if r := g.refused[l.peer]; r != nil {
		return time.Until(r.until)
	}
	return 0
}

// dropLocked drops a link that is no longer needed.
func (g *Group) dropLocked(l *link) {
	if !l.keeping && l.bond == nil && l.attempt == nil && g.links[l.peer] == l {
		delete(g.links, l.peer)
	}
}

// ensure returns the bond with p. If there is none, it makes one attempt, or
// waits for the current one.
func (g *Group) ensure(ctx context.Context, p peer.ID) (*bond, error) {
	if p == g.net.id {
		return nil, errors.New("this is our own peer id")
	}
	if g.net.replica {
		return g.parents.ensure(ctx, p)
	}
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return nil, ErrClosed
	}
	l := g.link(p)
	if b := l.bond; b != nil {
		g.mu.Unlock()
		return b, nil
	}
	a := l.attempt
	if a == nil {
		a = &attempt{done: make(chan struct{})}
		l.attempt = a
		g.wg.Go(func() { g.run(l, a) })
	}
	g.mu.Unlock()
	select {
	case <-a.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if a.err != nil {
		return nil, a.err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if l.bond == nil {
		return nil, ErrNotBonded // the new bond has ended already
	}
	return l.bond, nil
}

// soon is the longest wait of ensureSoon.
const soon = 5 * time.Second

// ensureSoon is ensure for a peer that may become reachable in a moment. Its
// request may have arrived before its announcement, or it may be dialling us.
func (g *Group) ensureSoon(ctx context.Context, p peer.ID) (*bond, error) {
	b, err := g.ensure(ctx, p)
	if err == nil || isRefusal(err) {
		return b, err
	}
	g.heardOf(p, nil) // its keeper goes on
	for late := time.After(soon); ; {
		select {
		case <-time.After(soon / 100):
			if b := g.bond(p); b != nil {
				return b, nil
			}
		case <-late:
			return nil, err
		case <-ctx.Done():
			return nil, err
		case <-g.ctx.Done():
			return nil, ErrClosed
		}
	}
}

// run makes one attempt: it connects, proves the key, and checks the other proof.
func (g *Group) run(l *link, a *attempt) {
	ctx, cancel := context.WithTimeout(g.ctx, dialTimeout+g.net.wait.bond)
	defer cancel()
	g.mu.Lock()
	addrs := l.addrs
	g.mu.Unlock()
	err := g.net.connectBy(ctx, l.peer, addrs, g.net.dialPeer)
	if err == nil && !g.linked(l.peer, (*link).bonded) && !g.net.passes.isRelay(l.peer) {
		err = g.dialBond(ctx, l.peer)
	}
	if err != nil && (g.linked(l.peer, (*link).bonded) || g.net.passes.isRelay(l.peer)) {
		err = nil // the other side made the bond first, or has said meanwhile that it makes none
	}
	if err != nil {
		g.net.log.Debug("no bond", "group", g.cfg.Name, "peer", l.name, "err", err)
		g.recordFailure(l, err)
	}
	g.mu.Lock()
	l.attempt = nil
	g.dropLocked(l)
	g.mu.Unlock()
	a.err = err
	close(a.done)
}

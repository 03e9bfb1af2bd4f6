package raft

import (
	"errors"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/membership"
)

// policy carries out what the rules of membership decide. It has no rule of its own.
type policy struct {
	*base
	rules *membership.Rules
	facts func() *membership.Facts
	send  func(w membership.Write, done func()) (abandon func()) // Config.Write

	abandon func() // gives the last write up
}

// ask returns the answer to a request, or a zero Answer if the request may go on.
func (p *policy) ask(peer codec.PeerID, request codec.Message) codec.Answer {
	a, w := p.rules.Ask(p.facts(), peer, request)
	p.write(w)
	return a
}

// admit is the core's consensus.Config.Admit.
func (p *policy) admit(peer codec.PeerID) (codec.Grant, codec.Answer) {
	grant, a, w := p.rules.Admit(p.facts(), peer)
	p.write(w)
	return grant, a
}

// tick removes members that may not stay, and keeps the rows about members up to date.
func (p *policy) tick() {
	f := p.facts()
	if m, why, w := p.rules.Absent(f); w != nil {
		p.Logger.Info("a member is away for good, and is removed", "peer", m.Peer, "why", why)
		p.write(w)
	} else if m.RaftID != 0 {
		if err := p.core.RemoveAbsent(m.RaftID); err != nil && !errors.Is(err, consensus.ErrNoQuorum) {
			p.Logger.Debug("the absent member is not removed yet", "peer", m.Peer, "err", err)
		}
	}
	if now, ok := p.rules.ExpiryTime(f); ok {
		if m, err := p.core.Expire(now); err != nil {
			p.Logger.Debug("a member whose right has ended is not removed yet", "err", err)
		} else if m.RaftID != 0 {
			p.write(p.rules.Expired(f, m))
		}
	}
	p.write(p.rules.Upkeep(f))
}

func (p *policy) write(w membership.Write) {
	if w != nil {
		p.abandon = p.send(w, func() { p.Post(p.rules.WriteEnded) })
	}
}

// abandonWrite gives up the write that is under way, if there is one.
func (p *policy) abandonWrite() {
	if p.rules.Writing() {
		p.abandon()
		p.rules.WriteEnded()
	}
}

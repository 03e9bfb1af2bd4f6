package feed

import (
	"context"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/replica"
)

// signTimeout limits the time for which a voter may lack the entries of a head.
const signTimeout = 5 * time.Second

// signer signs claims on a voter. On the leader it also proposes heads, one at a time.
type signer struct {
	parent *parent
	prover *replica.Prover

	proposing  bool
	proposedAt time.Time
	timed      bool        // a timer will call propose
	watched    codec.Index // replay will say when it has applied this entry
	voters     []codec.PeerID
	changedAt  time.Time // of the voters
}

// asked answers the leader's request. A voter signs only for its present leader, so that heads end with the quorum.
func (s *signer) asked(m Sign) {
	p, v, claim := s.parent, s.parent.view(), m.Message.Claim
	refuse := func(why string) { m.Reply(codec.Answer{Status: codec.CallRefused, Reason: why}) }
	if v.Role != codec.RoleVoter || v.Leader != m.Peer || claim.Log != p.Ledger.LogID() || claim.IsHead() && claim.Leader != m.Peer {
		refuse("this node is no voter that follows the sender")
		return
	}
	sign := func() {
		m.Reply(codec.Answer{Status: codec.CallOK, Signature: p.cfg.Network.Sign(claim.Text(p.cfg.Group))})
	}
	p.herd.copyAt(m.Message.Mark)
	if !claim.IsHead() {
		if claim != p.herd.claim(claim.Checkpoint()) || !p.cfg.Provider.Holds(claim.Checkpoint()) {
			refuse("this node does not have the checkpoint")
		} else {
			sign()
		}
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	stop := p.After(signTimeout, func() {
		if ctx.Err() == nil {
			cancel()
			refuse("this node has not applied the head")
		}
	})
	p.heads.whenApplied(ctx, claim.Index, func() {
		stop()
		cancel()
		if err := s.prover.Check(claim, claim.Index, nil); err != nil {
			refuse(err.Error())
		} else {
			sign()
		}
	})
}

// propose proposes a head if this node leads, replicas ask, and there is something to say.
func (s *signer) propose() {
	p, v, now := s.parent, s.parent.view(), s.parent.Sched.Now()
	if !p.ticking || !v.Lead || len(p.older) > 0 || s.proposing || s.timed {
		return
	}
	last, commit := p.heads.newest.Claim, p.Ledger.HardState().Commit
	if commit <= last.Index && last.Leader == p.Self && now.Sub(s.proposedAt) < replica.HeadEvery-tickEvery/2 && !p.herd.urgent {
		s.watch(last.Index + 1)
		return
	}
	if wait := replica.HeadGap - now.Sub(s.proposedAt); wait > 0 {
		s.timed = true
		p.After(wait, func() { s.timed = false; s.propose() })
		return
	}
	claim, err := s.prover.Head(commit)
	if err != nil {
		p.Logger.Debug("no head is proposed", "err", err)
		return
	}
	claim.Log, claim.Leader, claim.Time = p.Ledger.LogID(), p.Self, max(p.cfg.State.Now(now).UnixNano(), 1)
	if claim.Index == last.Index {
		claim.Time = max(claim.Time, last.Time+1)
	}
	s.proposing, s.proposedAt, p.herd.urgent = true, now, false
	s.collect(v, claim, func(signed codec.Signed, ok bool) {
		if s.proposing = false; ok { // otherwise the next tick tries again
			p.heads.arrived(head{signed, now})
			s.propose()
		}
	})
}

// watch lets propose run when an entry is applied.
func (s *signer) watch(index codec.Index) {
	if s.watched != index {
		s.watched = index
		s.parent.heads.whenApplied(context.Background(), index, s.propose)
	}
}

// collect asks the voters to sign a claim that this node knows to be true. It calls done once, later.
func (s *signer) collect(v *raft.View, claim codec.Claim, done func(signed codec.Signed, ok bool)) {
	p, text := s.parent, claim.Text(s.parent.cfg.Group)
	if voters := replica.Voters(v.Config); !slices.Equal(voters, s.voters) {
		s.voters, s.changedAt = voters, p.Sched.Now()
	}
	round, ended := replica.NewRound(claim, s.voters), false
	check := func() {
		if over, ok := round.Over(); over && !ended {
			ended = true
			done(codec.Signed{Claim: claim, Signatures: slices.Clone(round.Signatures)}, ok)
		}
	}
	if round.Patient = p.Sched.Now().Sub(s.changedAt) < replica.ChangeTime; round.Patient {
		p.After(replica.StragglerWait, func() { round.Patient = false; check() })
	}
	bonds, request := p.Network.Bonds(), &codec.Sign{Claim: claim, Mark: p.mark}
	for _, voter := range s.voters {
		switch {
		case voter == p.Self:
			round.Answered(voter, p.cfg.Network.Sign(text))
		case !slices.Contains(bonds, voter):
			round.Answered(voter, nil)
		default:
			p.Network.Call(voter, request, signTimeout, func(a codec.Answer, err error) {
				p.Post(func() {
					if ended || err != nil || a.Status != codec.CallOK || !p.cfg.Network.Verify(voter, text, a.Signature) {
						a.Signature = nil
					}
					round.Answered(voter, a.Signature)
					check()
				})
			})
		}
	}
	p.Post(check)
}

package raft

import (
	"math"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/placement"
)

const (
	placeEvery = 500 * time.Millisecond // the interval between two steps of the policy
	resignTime = 3 * time.Second        // how long the reports of a leader say that it has resigned
	slowMemory = time.Minute            // how long a voter is unfit after a slow sync
	nearTrip   = time.Millisecond       // see placer.near
)

// placer carries out the placement.Policy. It gathers the facts from the members' reports, adds this node's facts to its own
// reports, and hands over when the policy names a better voter.
type placer struct {
	*base
	progress *progress
	disks    *disks
	handOver *handOver
	priority func() codec.Priority

	policy     placement.Policy
	steppedAt  time.Time
	own        placement.Voter // as this node reports itself
	near       bool            // its shortest round trip to a majority is nearTrip at most
	explained  time.Time       // end of the last wait that was logged
	resignedAt time.Time
	successor  codec.RaftID // of that resignation, if the policy chose it; else 0
}

// tick steps the policy on a voter.
func (p *placer) tick() {
	now := p.Sched.Now()
	if now.Sub(p.steppedAt) < placeEvery {
		return
	}
	p.steppedAt = now
	config := p.core.Configuration()
	if self, _ := config.Member(p.Ledger.RaftID()); self.Role != codec.RoleVoter {
		return
	}
	st := p.core.Status()
	voters := p.voters(now, config)
	p.core.Prefer(placement.Ranks(voters))
	successors := p.policy.Step(placement.Facts{Now: now, Self: p.Self, Leader: st.Leader, Term: st.Term, Voters: voters})
	p.explainWaits(now, voters)
	if len(successors) == 0 || !p.core.TakesCommands() {
		return
	}
	if p.core.HandOver(func(m codec.Member) bool { return slices.Contains(successors, m.Peer) && !p.core.Congested(m.RaftID) }) != nil {
		return // none is up to date at present
	}
	if to, ok := config.Member(p.core.Transferee()); ok {
		p.Logger.Info("another voter has a higher priority, or is nearer to a majority", "peer", to.Peer)
		p.policy.Offered(now, to.Peer)
		p.resign(to.RaftID)
	}
}

// explainWaits logs once why a better voter does not get the lead.
func (p *placer) explainWaits(now time.Time, voters []placement.Voter) {
	for _, v := range voters {
		if until := p.policy.BarredUntil(v.Peer); until.After(now) && until.After(p.explained) {
			p.explained = until
			p.Logger.Info("a better voter has failed as leader, and waits for the lead", "peer", v.Peer, "seconds", until.Sub(now).Round(time.Second).Seconds())
		}
	}
}

// voters returns the facts about all voters. In doubt the lead stays: this node counts with its shortest round trips, and
// reports its recent ones.
func (p *placer) voters(now time.Time, config codec.Configuration) (voters []placement.Voter) {
	var recent, shortest []time.Duration
	full, reached := p.disks.fullDisks(), 1
	for _, m := range config.Members {
		if m.Role != codec.RoleVoter || m.Peer == p.Self {
			continue
		}
		r, reported := p.progress.reports[m.RaftID]
		fresh := reported && now.Sub(r.at) < reportFresh
		voters = append(voters, placement.Voter{
			Peer: m.Peer, Reported: reported, Priority: r.Priority, Majority: time.Duration(r.Majority) * time.Microsecond,
			Fit: fresh && r.Stance != codec.StanceUnfit && !slices.Contains(full, m.Peer),
		})
		if !fresh {
			continue
		}
		reached++
		if trip, least := p.Network.Distance(m.Peer); trip > 0 {
			recent, shortest = append(recent, trip), append(shortest, least)
		}
	}
	slow := !p.handOver.slowAt.IsZero() && now.Sub(p.handOver.slowAt) < slowMemory
	p.own = placement.Voter{
		Peer: p.Self, Reported: true, Priority: p.priority(), Majority: placement.Majority(recent, config.Quorum()),
		Fit: reached >= config.Quorum() && !slow && !slices.Contains(full, p.Self),
	}
	self := p.own
	self.Majority = placement.Majority(shortest, config.Quorum())
	p.near = config.Quorum() == 1 || self.Majority > 0 && self.Majority <= nearTrip
	return append(voters, self)
}

// resign tells the voters that this leader hands over although it has not failed. successor is 0 unless the policy chose it.
func (p *placer) resign(successor codec.RaftID) {
	p.resignedAt, p.successor = p.Sched.Now(), successor
	p.policy.Resigned(p.Self)
	p.report()
}

// report sends this node's progress now.
func (p *placer) report() {
	p.progress.hurry()
	p.progress.send(p.core.Configuration(), p.core.Status().Lead)
}

// stopping hands over to the best voter that can lead.
func (p *placer) stopping() {
	if err := p.core.HandOver(nil); err != nil {
		p.Logger.Debug("leadership was not handed over", "err", err)
		return
	}
	p.resign(0)
}

// transferAnswered takes notice of this node's answer to a Transfer. The caller repeats its request until the new leader
// confirms it. So that leader learns that it was chosen, whichever program the other nodes run.
func (p *placer) transferAnswered(q *codec.Transfer, a codec.Answer) {
	switch {
	case a.Status == codec.CallOK:
		p.policy.Pin(p.core.Status().Term)
	case a.Status == codec.CallUnavailable && q.RaftID == p.core.Transferee():
		p.resign(0)
	}
}

// describe adds this node's facts to a report. amongVoters says that it goes from a voter to a voter.
func (p *placer) describe(q *codec.Progress, amongVoters bool) {
	if q.Priority = p.priority(); !amongVoters {
		return
	}
	q.Majority = uint32(min((p.own.Majority+time.Microsecond-1)/time.Microsecond, math.MaxUint32))
	if !p.resignedAt.IsZero() && p.Sched.Now().Sub(p.resignedAt) < resignTime {
		q.Stance, q.Successor = codec.StanceResigns, p.successor
	} else if !p.own.Fit {
		q.Stance = codec.StanceUnfit
	}
}

// received takes a member's report.
func (p *placer) received(peer codec.PeerID, from codec.RaftID, q *codec.Progress) {
	if q.Stance != codec.StanceResigns {
		return
	}
	config := p.core.Configuration()
	if sender, _ := config.Member(from); sender.Peer != peer || sender.Role != codec.RoleVoter {
		return
	}
	p.policy.Resigned(peer)
	if to, ok := config.Member(q.Successor); ok {
		p.policy.Offered(p.Sched.Now(), to.Peer)
	}
}

package placement

import (
	"maps"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	// A voter gets the lead when it has been fit and better than the leader for this long, without a break.
	priorityHold = 3 * time.Second
	distanceHold = 10 * time.Second

	// provenAfter is how long a voter must lead, so that the end of its leadership is no failure.
	provenAfter = 10 * time.Minute
	// verdictAfter is how long another voter must lead, before a voter on trial has failed. Its resignation may come late.
	verdictAfter = 5 * time.Second
)

// backoffs are the times for which a voter does not get the lead after its first, second and further failures.
var backoffs = [...]time.Duration{20 * time.Second, 45 * time.Second, 5 * time.Minute, 30 * time.Minute}

// Facts is what a node knows at one moment.
type Facts struct {
	Now    time.Time
	Self   codec.PeerID
	Leader codec.PeerID // empty: none is known
	Term   codec.Term
	Voters []Voter // with this node, if it votes
}

// Policy is the memory of one voter. Followers keep it too, because the next leader must know which voter has failed: that
// voter itself may have lost its memory. The zero value is ready for use.
type Policy struct {
	voters map[codec.PeerID]*record
	term   codec.Term
	pinned codec.Term // the lead stays here in this term; 0: none
}

// record is the memory about a voter. Its times are zero if the thing is not so.
type record struct {
	priority    codec.Priority
	reported    bool
	betterSince time.Time // it has been fit and better than this leader
	leadsSince  time.Time
	trialAt     time.Time // it was offered the lead, or has last led since. It is on trial until it is proven, resigns or fails
	failures    int
	barredUntil time.Time
}

// Pin keeps the lead at this node for a term, or until the priority of a voter changes.
func (p *Policy) Pin(term codec.Term) { p.pinned = term }

// Offered records that a leader hands over to a voter, for its priority or distance. Repeated calls do no harm.
func (p *Policy) Offered(now time.Time, to codec.PeerID) {
	if r := p.voters[to]; r != nil && r.trialAt.IsZero() {
		r.trialAt = now
	}
}

// Resigned records that a leader hands over although it has not failed.
func (p *Policy) Resigned(leader codec.PeerID) {
	if r := p.voters[leader]; r != nil {
		r.trialAt = time.Time{}
	}
}

// Step takes notice of the facts. Call it at least once a second. If this node leads, Step returns the voters that should lead
// instead. The caller hands over to one of them that is up to date, and then calls Offered.
func (p *Policy) Step(f Facts) (successors []codec.PeerID) {
	p.observe(f)
	self := slices.IndexFunc(f.Voters, func(v Voter) bool { return v.Peer == f.Self })
	free := self >= 0 && f.Leader == f.Self && f.Term != p.pinned
	for _, v := range f.Voters {
		r := p.voters[v.Peer]
		if !free || !v.Fit || !v.outranks(f.Voters[self]) {
			r.betterSince = time.Time{}
			continue
		}
		if r.betterSince.IsZero() || f.Term != p.term {
			r.betterSince = f.Now
		}
		hold := distanceHold
		if v.Priority != f.Voters[self].Priority {
			hold = priorityHold
		}
		if f.Now.Sub(r.betterSince) >= hold && r.trialAt.IsZero() && !f.Now.Before(r.barredUntil) {
			successors = append(successors, v.Peer)
		}
	}
	p.term = f.Term
	return successors
}

// BarredUntil returns the end of the wait of a voter that has failed as leader. It is zero unless that voter was better than
// this leader at the last Step.
func (p *Policy) BarredUntil(voter codec.PeerID) time.Time {
	if r := p.voters[voter]; r != nil && !r.betterSince.IsZero() {
		return r.barredUntil
	}
	return time.Time{}
}

// observe updates the records.
func (p *Policy) observe(f Facts) {
	if p.voters == nil {
		p.voters = map[codec.PeerID]*record{}
	}
	maps.DeleteFunc(p.voters, func(peer codec.PeerID, _ *record) bool {
		return !slices.ContainsFunc(f.Voters, func(v Voter) bool { return v.Peer == peer })
	})
	for _, v := range f.Voters {
		r := p.voters[v.Peer]
		if r == nil {
			r = &record{}
			p.voters[v.Peer] = r
		}
		if v.Reported {
			if r.reported && r.priority != v.Priority { // an operator has decided anew
				p.pinned, r.failures, r.barredUntil = 0, 0, time.Time{}
			}
			r.priority, r.reported = v.Priority, true
		}
		switch {
		case f.Leader == v.Peer:
			r.leads(f.Now)
		case f.Leader != "": // without a leader, this node may be the one that is cut off
			r.follows(f.Now)
		}
	}
}

func (r *record) leads(now time.Time) {
	if r.leadsSince.IsZero() {
		r.leadsSince = now
	}
	if now.Sub(r.leadsSince) >= provenAfter {
		r.trialAt, r.failures, r.barredUntil = time.Time{}, 0, time.Time{}
	} else if !r.trialAt.IsZero() {
		r.trialAt = now
	}
}

func (r *record) follows(now time.Time) {
	r.leadsSince = time.Time{}
	if !r.trialAt.IsZero() && now.Sub(r.trialAt) >= verdictAfter {
		r.barredUntil = r.trialAt.Add(backoffs[min(r.failures, len(backoffs)-1)])
		r.trialAt = time.Time{}
		r.failures++
	}
}

package raft

import (
	"time"

	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	progressEvery = time.Second       // interval of a member's Progress to the others
	reportFresh   = 3 * progressEvery // how long a report counts
	passOnTime    = 10 * time.Second  // how long a voter passes on the group's time after it has heard it
)

// progress sends this node's progress to the other members, and keeps their reports. The leader uses the reports. The others
// show them. They also carry the group's time and the voters' clocks.
type progress struct {
	*base
	state    *state.State
	replay   *replay.Actor
	describe func(q *codec.Progress, amongVoters bool) // placer.describe

	sentAt  time.Time
	reports map[codec.RaftID]Report // it is replaced and never changed, so that views can share it
	rate    commitRate
	resting resting
}

// hurry lets the next call of send report at once.
func (p *progress) hurry() { p.sentAt = time.Time{} }

// send reports to the other members, once a second.
func (p *progress) send(config codec.Configuration, leads bool) {
	now := p.Sched.Now()
	if _, ok := config.Member(p.Ledger.RaftID()); !ok || now.Sub(p.sentAt) < progressEvery {
		return // a node that is not a member yet would be told that it was removed
	}
	p.sentAt = now
	q := &codec.Progress{Blocks: p.Ledger.Head().Blocks, RaftApplied: p.core.Applied()}
	if held, ok := p.core.Held(); ok {
		q.PendingSnapshot = held.Cursor.Index
	}
	if v, ok := p.replay.View(); ok {
		q.MachineApplied, q.Digest = v.Applied, v.Block
	}
	own, _ := config.Member(p.Ledger.RaftID())
	// A voter that has just started may win an election before a leader has told it the time. So other voters pass it on.
	passesOn := own.Role == codec.RoleVoter && now.Sub(p.state.LeaderTime()) < passOnTime
	group := p.state.Estimate(now)
	for _, m := range config.Members {
		if m.RaftID == p.Ledger.RaftID() || Distant(config, own.Role, m) {
			continue
		}
		report, version := *q, p.Network.Version(m.Peer)
		if version >= codec.LinkVersion {
			p.describe(&report, own.Role == codec.RoleVoter && m.Role == codec.RoleVoter)
		}
		if version >= codec.LinkVersion && (own.Role == codec.RoleObserver || m.Role == codec.RoleObserver) {
			due, rests := p.resting.next(m.Peer, report, p.core.LeaderPeer(), now)
			if !due {
				continue
			}
			report.Rests = rests && own.Role == codec.RoleObserver
		}
		if leads || passesOn && version >= codec.RestrictedVersion {
			report.Time = group
		}
		if own.Role == codec.RoleVoter && m.Role == codec.RoleVoter && version >= codec.ClockVersion {
			report.Clock = state.Wall(now)
		}
		p.Network.SendRaft(m.Peer, p.Ledger.RaftID(), m.RaftID, &report, true)
	}
	if leads {
		p.replay.Send(replay.Clocks{Voters: p.clocks(config)})
	}
}

// clocks returns what the wall clocks of the voters show, as they have reported lately.
func (p *progress) clocks(config codec.Configuration) state.Voters {
	now := p.Sched.Now()
	clocks := []int64{state.Wall(now)}
	for id, report := range p.reports {
		if m, _ := config.Member(id); m.Role == codec.RoleVoter && report.Clock != 0 && now.Sub(report.at) < reportFresh {
			clocks = append(clocks, report.Clock+int64(now.Sub(report.at)))
		}
	}
	return state.VotersOf(clocks, config.Quorum(), now)
}

// Distant reports whether a node with a role needs no bond with a member.
func Distant(c codec.Configuration, own codec.Role, m codec.Member) bool {
	return c.Large() && own != codec.RoleVoter && m.Role != codec.RoleVoter
}

// received takes a member's report about itself.
func (p *progress) received(peer codec.PeerID, from codec.RaftID, q codec.Progress, ofLeader bool) {
	config := p.core.Configuration()
	sender, ok := config.Member(from)
	if !ok || sender.Peer != peer {
		return
	}
	p.core.Progressed(from, q)
	if ofLeader {
		p.state.Heard(q.Time, q.MachineApplied, p.Sched.Now())
	} else if sender.Role == codec.RoleVoter && p.state.LeaderTime().IsZero() {
		p.state.Relayed(q.Time, q.MachineApplied, p.Sched.Now())
	}
	reports := map[codec.RaftID]Report{}
	for id, old := range p.reports {
		if _, ok := config.Member(id); ok {
			reports[id] = old
		}
	}
	reports[from] = p.reports[from].next(q, p.core.Applied(), p.Sched.Now())
	p.reports = reports
}

// Report is what a member last reported of itself.
type Report struct {
	codec.Progress
	PerSec float64 // entries per second that its machine applied since the previous report
	at     time.Time
	// The commit index here at this report and at the previous one. They are equal if the
	// previous report was old.
	committed, before codec.Index
}

// next returns the next report of the same member. committed is the commit index here.
func (r Report) next(p codec.Progress, committed codec.Index, now time.Time) Report {
	out := Report{Progress: p, at: now, committed: committed, before: committed}
	if !r.at.IsZero() && now.Sub(r.at) < reportFresh {
		out.before = r.committed
	}
	if !r.at.IsZero() && now.After(r.at) && p.MachineApplied >= r.MachineApplied {
		out.PerSec = float64(p.MachineApplied-r.MachineApplied) / now.Sub(r.at).Seconds()
	}
	return out
}

// Trails returns how many entries the machine lacks. It compares a report with what was
// committed when the report came, not with what has been committed since. A machine that
// has all that was committed at the previous report lacks nothing: the newer entries are on their
// way. A member that does not report any more falls behind.
func (r Report) Trails(committed codec.Index, now time.Time) int64 {
	if now.Sub(r.at) < reportFresh {
		committed = r.committed
		if r.MachineApplied >= r.before {
			return 0
		}
	}
	return int64(committed - min(committed, r.MachineApplied))
}

// commitRate measures how fast the commit index has grown during the last seconds.
type commitRate struct{ marks []commitMark }

type commitMark struct {
	at    time.Time
	index codec.Index
}

// add records the commit index, at most once a second.
func (c *commitRate) add(now time.Time, index codec.Index) {
	n := len(c.marks)
	if n > 0 && now.Sub(c.marks[n-1].at) < time.Second {
		return
	}
	c.marks = append(c.marks[max(0, n-5):], commitMark{now, index})
}

// perSec returns entries per second, or 0 while there are too few samples.
func (c *commitRate) perSec() float64 {
	if len(c.marks) < 2 {
		return 0
	}
	first, last := c.marks[0], c.marks[len(c.marks)-1]
	return float64(last.index-first.index) / last.at.Sub(first.at).Seconds()
}

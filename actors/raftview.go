package actors

import (
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// raftView is what the raft actor publishes. It is immutable.
type raftView struct {
	consensus.Status                         // before Raft runs: only Config, which is that of the synced head
	open             bool                    // Raft runs
	role             codec.Role              // of this node; 0: it is not a member
	members          codec.Configuration     // the same, or while it is empty, the one that a peer stated
	rights           codec.Configuration     // see raftActor.rights
	reports          map[codec.RaftID]report // of the other members
	perSec           float64                 // committed entries per second
	at               time.Time               // of this view; each tick makes another
	slowAt           time.Time               // when a sync of the disk last took slowDisk or more
	savingAt         time.Time               // when the running save began; zero: none runs
	noQuorum         *status.NoQuorum        // nil: there is a quorum, as far as is known
	unsettled        string                  // see raftActor.unsettled
	refusal          string                  // see raftActor.refusal
	founding         string                  // see raftActor.founding
}

// Publish updates the view of consensus, and tells others what has changed in it.
func (r *raftActor) Publish() {
	v := &raftView{at: r.sched.Now(), members: r.members(), rights: r.rights(), reports: r.reports, slowAt: r.slowAt}
	if r.core == nil {
		v.Config = r.ledger.HeadConfig()
	} else {
		v.open, v.Status, v.perSec = true, r.core.Status(), r.rate.perSec()
		if r.driver.Saving() {
			v.savingAt = r.saveBegan
		}
	}
	leading := codec.Term(0)
	if v.Lead {
		v.Leader, leading = r.self, v.Term
	}
	if m, ok := v.Config.Member(r.ledger.RaftID()); ok {
		v.role = m.Role
		r.wasMember = r.core != nil
	}
	v.noQuorum, v.unsettled, v.refusal, v.founding = r.noQuorum(v), r.unsettled(), r.refusal, r.founding
	r.view.Store(v)
	if leading != r.leading {
		r.leading, r.leadsAfter = leading, v.Last
		r.dropNote()
		r.progressAt = time.Time{}                                                     // tell the group's time soon
		r.replay.send(leads{term: leading, after: v.Last, clocks: r.clocks(v.Config)}) // the last entry is of the new term
	}
	at, removed := v.Config.RemovedAt(r.ledger.RaftID())
	if !removed && r.wasMember && v.role == 0 {
		at, removed = v.Config.Index, true
	}
	if r.removedByLog = removed && r.core != nil && len(r.core.Voters()) > 0; removed && !r.removedByLog {
		r.leave(at)
	}
	if v.Leader != r.leader {
		r.leader, r.joinAfter, r.joinPause = v.Leader, time.Time{}, 0
		r.onLeader(v)
	}
	if v.Config.Index > r.known.Index {
		r.announce(MembersAre{Before: r.known, Now: v.Config})
		r.known = v.Config
		r.network.Know(v.Config.Members)
		r.review()
	}
}

// relayTime is how long a voter passes on the group's time after it has heard it.
const relayTime = 10 * time.Second

// sendProgress reports this node's progress to the other members each second. The leader
// uses the reports. The others show them.
func (r *raftActor) sendProgress() {
	now := r.sched.Now()
	config := r.core.Configuration()
	if _, ok := config.Member(r.ledger.RaftID()); !ok || now.Sub(r.progressAt) < progressEvery {
		return // a node that is not a member yet would be told that it was removed
	}
	r.progressAt = now
	p := &codec.Progress{Blocks: r.ledger.Head().Blocks, RaftApplied: r.core.Applied()}
	if held, ok := r.core.Held(); ok {
		p.PendingSnapshot = held.Cursor.Index
	}
	if v := r.replayView(); v != nil {
		p.MachineApplied, p.Digest = v.applied, v.block
	}
	own, _ := config.Member(r.ledger.RaftID())
	// A voter that has just started may win an election before a leader has told it the time. So other voters pass it on.
	relays := own.Role == codec.RoleVoter && now.Sub(r.state.LeaderTime()) < relayTime
	group := r.state.Estimate(now)
	for _, m := range config.Members {
		if m.RaftID == r.ledger.RaftID() || distant(config, own.Role, m) {
			continue
		}
		report, version := *p, r.network.Version(m.Peer)
		if r.leading != 0 || relays && version >= codec.RestrictedVersion {
			report.Time = group
		}
		if own.Role == codec.RoleVoter && m.Role == codec.RoleVoter && version >= codec.ClockVersion {
			report.Clock = state.Wall(now)
		}
		r.network.SendRaft(m.Peer, r.ledger.RaftID(), m.RaftID, &report, true)
	}
	if r.leading != 0 {
		r.replay.send(r.clocks(config))
	}
}

// clocks returns what the wall clocks of the voters show, as they have reported lately.
func (r *raftActor) clocks(config codec.Configuration) state.Voters {
	now := r.sched.Now()
	clocks := []int64{state.Wall(now)}
	for id, report := range r.reports {
		if m, _ := config.Member(id); m.Role == codec.RoleVoter && report.Clock != 0 && now.Sub(report.at) < reportFresh {
			clocks = append(clocks, report.Clock+int64(now.Sub(report.at)))
		}
	}
	return state.VotersOf(clocks, config.Quorum(), now)
}

// distant reports whether a node with a role needs no bond with a member.
func distant(c codec.Configuration, own codec.Role, m codec.Member) bool {
	return c.Large() && own != codec.RoleVoter && m.Role != codec.RoleVoter
}

// progressed stores a member's report about itself. The map is never changed, so that
// views can share it.
func (r *raftActor) progressed(peer codec.PeerID, from codec.RaftID, p codec.Progress) {
	config := r.core.Configuration()
	sender, ok := config.Member(from)
	if !ok || sender.Peer != peer {
		return
	}
	r.core.Progressed(from, p)
	if peer == r.leader {
		r.state.Heard(p.Time, p.MachineApplied, r.sched.Now())
	} else if sender.Role == codec.RoleVoter && r.state.LeaderTime().IsZero() {
		r.state.Relayed(p.Time, p.MachineApplied, r.sched.Now())
	}
	reports := map[codec.RaftID]report{}
	for id, old := range r.reports {
		if _, ok := config.Member(id); ok {
			reports[id] = old
		}
	}
	reports[from] = r.reports[from].next(p, r.core.Applied(), r.sched.Now())
	r.reports = reports
}

// report is what a member last reported of itself.
type report struct {
	codec.Progress
	perSec float64 // entries per second that its machine applied since the previous report
	at     time.Time
	// The commit index here at this report and at the previous one. They are equal if the
	// previous report was old.
	committed, before codec.Index
}

const reportFresh = 3 * progressEvery // how long a report counts

// next returns the next report of the same member. committed is the commit index here.
func (r report) next(p codec.Progress, committed codec.Index, now time.Time) report {
	out := report{Progress: p, at: now, committed: committed, before: committed}
	if !r.at.IsZero() && now.Sub(r.at) < reportFresh {
		out.before = r.committed
	}
	if !r.at.IsZero() && now.After(r.at) && p.MachineApplied >= r.MachineApplied {
		out.perSec = float64(p.MachineApplied-r.MachineApplied) / now.Sub(r.at).Seconds()
	}
	return out
}

// trails returns how many entries the machine lacks. It compares a report with what was
// committed when the report came, not with what has been committed since. A machine that
// has all that was committed at the previous report lacks nothing: the rest is on its
// way. A member that does not report any more falls behind.
func (r report) trails(committed codec.Index, now time.Time) int64 {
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

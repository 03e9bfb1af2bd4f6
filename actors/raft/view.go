package raft

import (
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/membership"
	"github.com/logmesh/logmesh/status"
)

// View is what the Raft actor publishes. It is immutable.
type View struct {
	consensus.Status            // before Raft runs: only Config, which is that of the synced head
	At               time.Time  // of this view; each tick makes another
	Open             bool       // Raft runs
	Role             codec.Role // of this node; 0: it is not a member

	Members codec.Configuration     // Config, or while that is empty, the one that a peer stated, which gives nobody a right
	Rights  codec.Configuration     // see membership.Rights
	Reports map[codec.RaftID]Report // of the other members

	PerSec   float64   // committed entries per second
	SlowAt   time.Time // when a sync of the disk last took a second or more
	SavingAt time.Time // when the running save began; zero: none runs

	NoQuorum *status.NoQuorum // nil: there is a quorum, as far as is known
	Unready  string           // why no other member should be stopped yet
	Refusal  string           // why the group last refused to add this node
	Wait     string           // what this node waits for before it founds or joins the group
}

// Publish replaces the view. The actor reacts to it when it has handled the present message.
func (r *raftActor) Publish() {
	v := &View{Open: r.phase == running, Reports: r.progress.reports, SlowAt: r.handOver.slowAt, Wait: r.founder.wait}
	if v.Open {
		v.Status, v.PerSec = r.core.Status(), r.progress.rate.perSec()
		v.Unready = r.readiness.whyNot(r.Sched.Now(), r.core.Configuration(), r.Ledger.RaftID(), r.progress.reports)
		if r.driver.Saving() {
			v.SavingAt = r.handOver.saveBegan
		}
	} else {
		v.Config = r.Ledger.HeadConfig()
	}
	if v.Lead {
		v.Leader = r.Self
	}
	own, _ := v.Config.Member(r.Ledger.RaftID())
	v.Role = own.Role
	r.store(v)
}

// refresh renews the view while Raft does not run, but keeps its Config: the configurations that a catch-up passes are history.
func (r *raftActor) refresh() {
	v := *r.shared.View()
	r.store(&v)
}

// store adds the fields that change without Raft, and stores the view.
func (r *raftActor) store(v *View) {
	v.At, v.Members, v.Rights, v.Refusal = r.Sched.Now(), r.members(), r.rights(), r.joiner.refusal
	v.NoQuorum = r.quorum.report(v)
	r.shared.view.Store(v)
}

// seen has what the actor has last reacted to.
type seen struct {
	view   *View
	term   codec.Term  // in which this node leads, as replay knows it; 0: it does not lead
	after  codec.Index // an entry of that term
	leader codec.PeerID
	config codec.Configuration
}

func (s *seen) leads() bool { return s.term != 0 }

// react tells the parts, the other actors and the network what has changed in the view.
func (r *raftActor) react() {
	v := r.shared.View()
	if v == r.seen.view {
		return
	}
	r.seen.view = v
	r.readiness.observe(v)
	term := codec.Term(0)
	if v.Lead {
		term = v.Term
	}
	if term != r.seen.term {
		if term == 0 {
			r.Network.DropAppends()
		}
		r.seen.term, r.seen.after = term, v.Last // the last entry is of the new term
		r.policy.abandonWrite()
		r.progress.hurry() // the members need the group's time
		r.cfg.Replay.Send(replay.Leads{Term: term, After: v.Last, Clocks: r.progress.clocks(v.Config)})
	}
	r.removal.observe(v)
	if v.Leader != r.seen.leader {
		r.seen.leader = v.Leader
		r.leaderChanged(LeaderIs{Peer: v.Leader, Term: v.Term})
	}
	if v.Config.Index > r.seen.config.Index {
		r.Announce(MembersAre{Before: r.seen.config, Now: v.Config})
		r.seen.config = v.Config
		r.Network.Know(v.Config.Members)
		r.cfg.Provider.Send(provider.RightsChanged{})
	}
}

func (r *raftActor) leaderChanged(news LeaderIs) {
	r.joiner.leaderChanged()
	r.handOver.leaderChanged(news.Peer)
	if news.Peer != "" {
		r.shared.counts.Add(func(c *Counts) { c.LeaderChanges++ })
	}
	r.Announce(news)
	r.cfg.Coordinator.Send(coordinator.LeaderSeen{Peer: news.Peer})
	r.cfg.LeaderChanged(news)
}

// members returns View.Members.
func (r *raftActor) members() codec.Configuration {
	config := r.Ledger.HeadConfig()
	if r.phase == running {
		config = r.core.Configuration()
	} else if _, applied := r.Ledger.RaftApplied(); applied.Index > config.Index {
		config = applied
	}
	if config.Voters() == 0 {
		return r.stated
	}
	return config
}

// rights returns View.Rights.
func (r *raftActor) rights() codec.Configuration {
	newest := r.Ledger.HeadConfig()
	if r.phase == running && r.core.Configuration().Index >= newest.Index {
		newest = r.core.Configuration()
	}
	return membership.Rights(newest, r.Ledger.RaftID(), r.cfg.Invited || r.stated.Restricted)
}

// facts returns what the rules of membership need to know. Raft runs.
func (r *raftActor) facts() *membership.Facts {
	replayed, _ := r.cfg.Replay.View()
	return &membership.Facts{
		Now: r.Sched.Now(), RaftID: r.Ledger.RaftID(), Config: r.core.Configuration(), Rights: r.rights(),
		Member: r.removal.wasMember, Leads: r.seen.leads(), Current: r.seen.leads() && replayed.Applied >= r.seen.after,
		Raft: r.core, Version: r.Network.Version,
	}
}

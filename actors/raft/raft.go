package raft

import (
	"cmp"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/raft/saver"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// noticeDelay is the longest time that a notice waits; see consensus.Driver.Notify.
const noticeDelay = 2 * time.Millisecond

// base is what the actor shares with its parts.
type base struct {
	actor.Env
	// Both are set in the phase running, and replaced when Raft is opened again.
	core   *consensus.Core
	driver *consensus.Driver
}

// raftActor is the Raft actor. It is also the core's consensus.Port.
type raftActor struct {
	base
	cfg    Config
	shared *Actor

	phase      phase
	seen       seen
	stated     codec.Configuration        // by a peer, to a node that has no configuration of its own yet
	working    bool                       // a work is in the mailbox
	reviewing  bool                       // the timer of reviewSoon runs
	stopNotify func()                     // stops the timer of notifySoon; nil: none runs
	refusedAt  time.Time                  // when a refused message was last logged
	flushes    []func(codec.Index, error) // wait for replay.Flushed, in order

	founder   founder
	sync      syncTrigger
	joiner    joiner
	progress  progress
	quorum    quorum
	readiness readiness
	policy    policy
	removal   removal
	duplicate duplicate
	disks     disks
	handOver  handOver
	placer    placer
	mend      logMend
}

func newRaftActor(a *Actor, env actor.Env, cfg Config) *raftActor {
	r := &raftActor{base: base{Env: env}, cfg: cfg, shared: a}
	b := &r.base
	r.founder = newFounder(&r.Env, cfg.Start, cfg.Addrs)
	r.sync = newSyncTrigger(func(w coordinator.Want) {
		w.Reply = r.Address()
		cfg.Coordinator.Send(w)
	})
	r.joiner = joiner{base: b, role: cfg.Role, addrs: cfg.Addrs, doubt: r.removal.doubt}
	r.progress = progress{base: b, state: cfg.State, replay: cfg.Replay, resting: resting{}}
	r.policy = policy{base: b, rules: cfg.Rules, send: cfg.Write, facts: r.facts}
	r.removal = removal{base: b, cause: func(at codec.Index) error { return cfg.Removed(at, r.members().Restricted) }}
	r.disks, r.handOver = disks{base: b}, handOver{base: b}
	r.placer = placer{base: b, progress: &r.progress, disks: &r.disks, handOver: &r.handOver, priority: a.Priority}
	r.progress.describe = r.placer.describe
	r.mend = logMend{
		env: &r.Env, sync: &r.sync, archive: cfg.Archive, members: r.members, flush: r.flush,
		repair: actor.Repair{Sched: env.Sched, Logger: cfg.RepairLogger, Part: "log", Counts: &a.damage},
	}
	return r
}

// work runs the driver. It comes after every message that was in the mailbox before it.
type work struct{}

func (r *raftActor) Receive(m any) {
	switch m := m.(type) {
	case actor.Started:
		r.begin()
	case coordinator.Done:
		r.joiner.hint = m.Leader
		r.syncDone(m.Err)
	case InvitationAnswered:
		r.joiner.refusal = m.Refusal
	case Left:
		r.removal.stop(m.Index)
	case DuplicateProved:
		if r.duplicate.proved(r.Sched.Now(), r.isCounted()) {
			r.Fail(m.Err)
		}
	case replay.AlignLog:
		r.align(m)
	case replay.Flushed:
		done := r.flushes[0]
		r.flushes = r.flushes[1:]
		done(m.Durable, m.Err)
	case actor.Callback:
		m.Run()
	default:
		if r.phase != running {
			r.receiveWithoutRaft(m)
		} else if !r.receiveWithRaft(m) {
			r.react()
			return
		}
	}
	r.react()
	// The driver runs after all messages that are in the mailbox now, so that many proposals share one sync.
	if r.phase == running && !r.working {
		r.working = true
		r.Address().Send(work{})
	}
}

// receiveWithoutRaft handles the messages that depend on the phase, while Raft does not run.
func (r *raftActor) receiveWithoutRaft(m any) {
	switch m := m.(type) {
	case Tick:
		m.Taken()
		r.tickWithoutRaft()
	case Frame:
		m.Done()
	case Call:
		r.quorum.called(r.members, m)
		m.Reply(r.stillJoining())
	case FindHolder:
		m.Done(codec.Member{})
	case actor.BondUp:
		r.quorum.bondChanged(m.Peer)
	case actor.BondDown:
		r.quorum.bondChanged(m.Peer)
	case coordinator.VotersStated:
		r.stated = m.Config
		r.joiner.votersStated(m.Config)
	}
}

// receiveWithRaft handles the same messages while Raft runs. It reports whether the driver may have work now.
func (r *raftActor) receiveWithRaft(m any) (mayHaveWork bool) {
	var err error
	switch m := m.(type) {
	case Tick:
		m.Taken()
		r.tick(m.Count)
	case Frame:
		r.frame(m)
		m.Done()
	case Call:
		r.quorum.called(r.members, m)
		r.call(m)
	case FindHolder:
		m.Done(r.cfg.Rules.Holder(r.facts(), m.ID))
	case actor.BondUp:
		r.bond(m.Peer, true)
	case actor.BondDown:
		r.bond(m.Peer, false)
	case coordinator.VotersStated:
		r.stated = m.Config
	case RemovalClaimed:
		r.removal.claimed(m)
	case HandOver:
		r.placer.stopping()
	case PriorityChanged:
		r.placer.report()
	case replay.Yield:
		r.handOver.yield(m.To)
	case replay.Proposal:
		r.propose(m)
	case saver.Saved:
		err = r.driver.Saved()
	case work:
		r.working = false
		if mayHaveWork, err = r.driver.Work(); err == nil {
			r.notifySoon()
			r.reviewSoon()
			return mayHaveWork
		}
	case actor.Stopping:
		r.driver.Close(actor.ClosedAnswer)
		return false
	}
	if err != nil {
		r.Fail(err)
	}
	return err == nil
}

// notifySoon lets the driver send its notices after noticeDelay, unless appends replace them first.
func (r *raftActor) notifySoon() {
	switch waiting := r.driver.HasNotices(); {
	case waiting && r.stopNotify == nil:
		r.stopNotify = r.After(noticeDelay, func() {
			r.stopNotify = nil
			r.driver.Notify()
		})
	case !waiting && r.stopNotify != nil:
		r.stopNotify()
		r.stopNotify = nil
	}
}

// reviewSoon lets a busy leader review which voters its quorum needs.
func (r *raftActor) reviewSoon() {
	if r.reviewing || !r.core.WantsReview() {
		return
	}
	r.reviewing = true
	r.After(consensus.ReviewEvery, func() {
		r.reviewing = false
		r.core.Review()
	})
}

// tick lets time pass for Raft, and runs the chores.
func (r *raftActor) tick(count int) {
	now := r.Sched.Now()
	r.lookAround()

	// The core learns what limits this node, before it may stand for election.
	if v, ok := r.cfg.Replay.View(); ok {
		commit := r.core.Status().Commit
		r.core.Replaying(commit - min(v.Applied, commit))
	}
	r.duplicate.tick(now, r.isCounted())
	r.core.Suspend(r.duplicate.suspends())
	r.core.Replaced(r.Network.Replaced())
	r.core.RoundTrips(func(p codec.PeerID) time.Duration { recent, _ := r.Network.Distance(p); return recent })
	for range count {
		r.core.Tick()
	}

	// These chores can end the core or the ledger.
	r.policy.tick()
	r.handOver.checkSave()
	r.disks.tick()
	r.placer.tick()
	r.mend.tick()
	if err := cmp.Or(r.core.Failed(), r.Ledger.Failed()); err != nil {
		r.Fail(err)
		return
	}

	// These keep this node's place in the group. A node that was removed must learn that before it asks to join.
	r.removal.tick()
	r.stepHeld()
	r.progress.send(r.core.Configuration(), r.seen.leads())
	r.joiner.tick()
	waitsToJoin := !r.removal.wasMember && r.joiner.heardLeader(now) // a leader only writes to members
	r.sync.lookForLeader(count, r.core.Status().LeaderID != 0 || waitsToJoin)

	r.progress.rate.add(now, r.core.Status().Commit)
	r.Publish()
}

// lookAround does the chores of a tick that need no Raft.
func (r *raftActor) lookAround() {
	now := r.Sched.Now()
	r.quorum.tick(now, r.members(), r.Self, r.Ledger.RaftID(), r.Network.Bonds())
	if v, ok := r.cfg.Replay.View(); ok {
		r.sync.lookForState(now, v.Applied < r.Ledger.Begin().Index, r.phase == running && r.cfg.Replay.WantsState())
	}
}

// bond tells the core that a member's connection came or went.
func (r *raftActor) bond(peer codec.PeerID, up bool) {
	r.quorum.bondChanged(peer)
	r.progress.resting.bondChanged(peer)
	for _, m := range r.core.Configuration().Members {
		if m.Peer != peer { // a peer has more than one id for a moment, when it came back without its directory
			continue
		}
		r.core.Bond(m.RaftID, up)
		r.cfg.Rules.BondChanged(r.facts(), m)
		// A node that has just started needs the group's time before it may lead, or else the voters' clocks.
		if up && (r.seen.leads() || r.seen.leader == "" && m.Role == codec.RoleVoter) {
			r.progress.hurry()
		}
	}
	r.progress.send(r.core.Configuration(), r.seen.leads())
}

// isCounted reports whether this node leads or follows with the votes of others.
func (r *raftActor) isCounted() bool {
	if r.phase != running {
		return false
	}
	st := r.core.Status()
	return st.LeaderID != 0 && (!st.Lead || st.Config.Voters() > 1)
}

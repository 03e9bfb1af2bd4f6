package raft

import (
	"fmt"
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
)

// A phase says how far the actor is on its way into the group. It is a matter of this actor alone: people see a status.Phase.
type phase int

const (
	waiting    phase = iota // the founder holds this node back
	repairing               // the ledger has holes; the node neither votes nor acknowledges until they are filled
	catchingUp              // a new ledger gets the group's log
	running                 // Raft is open
	failed                  // Raft could not be opened, and the group stops
)

const (
	syncRetry = time.Second // after a sync session failed without which Raft cannot be opened
	fewBlocks = 64          // a member that lacks at most this many blocks leaves them to Raft
)

// begin enters the first phase that is not over.
func (r *raftActor) begin() {
	switch {
	case r.phase >= running: // another session has ended while the timer for this retry ran
	case r.founder.wait != "":
		r.phase = waiting
		r.Publish()
	case len(r.Ledger.Holes()) > 0:
		r.phase = repairing
		r.Publish()
		r.Readable(r.Ledger.Whole())
		if isAlone(r.members(), r.Self) {
			r.skipHoles()
		} else {
			r.sync.start(coordinator.Want{Why: "blocks were damaged here", Repair: r.Ledger})
		}
	case !r.Ledger.HasRaftView():
		r.phase = catchingUp
		r.Publish()
		r.sync.start(coordinator.Want{Why: "this node is new"})
	default:
		if err := r.open(); err != nil {
			r.Fail(err)
			return
		}
		r.sync.start(coordinator.Want{Why: "start", Behind: fewBlocks})
	}
}

// syncDone continues after a sync session.
func (r *raftActor) syncDone(err error) {
	r.sync.ended()
	r.mend.syncDone(err)
	switch {
	case r.phase == failed:
	case r.phase == running:
		r.stepHeld()
	case r.phase == repairing && err != nil:
		r.skipHoles()
	case r.phase == repairing:
		r.begin()
	case err != nil:
		r.After(syncRetry, r.begin)
	default:
		if r.Ledger.Head().Blocks == 0 {
			err = r.Ledger.OpenEmpty()
		}
		if err == nil {
			err = r.open()
		}
		if err != nil {
			r.Fail(err)
		} else {
			r.joiner.tick()
		}
	}
}

func (r *raftActor) tickWithoutRaft() {
	switch err := r.Ledger.Damaged(); {
	case r.phase == failed:
	case err != nil && len(r.Ledger.Holes()) > 0: // the next opening repairs it again
		r.Fail(err)
	case r.phase == waiting:
		r.founder.tick()
		r.begin()
	default:
		r.lookAround()
		r.refresh()
	}
}

// open opens Raft. A synced view that is ahead of what Raft had is adopted first.
func (r *raftActor) open() error {
	r.phase = failed // unless it succeeds
	if _, err := r.Ledger.AdoptHead(); err != nil {
		return fmt.Errorf("adopt the synced log: %w", err)
	}
	config := r.cfg.Core
	config.ID, config.Log, config.Logger, config.Admit = r.Ledger.RaftID(), r.Ledger, r.Logger, r.policy.admit
	core, err := consensus.Open(config)
	if err != nil {
		return fmt.Errorf("open Raft: %w", err)
	}
	r.phase, r.core, r.driver = running, core, consensus.NewDriver(core, r.Ledger, r)
	own, _ := core.Configuration().Member(r.Ledger.RaftID())
	r.readiness = readiness{ready: own.Role == codec.RoleVoter}
	r.progress.rate, r.disks.diskAnswers = commitRate{}, diskAnswers{room: map[codec.PeerID]bool{}}
	r.Readable(max(r.Ledger.HardState().Commit, r.Ledger.HeadCursor().Index))
	for _, p := range r.Network.Bonds() {
		r.bond(p, true)
	}
	r.removal.askMembers()
	r.Publish()
	r.react() // the caller may go on with Raft
	return nil
}

// stepHeld steps the held MsgSnap if the ledger has reached it. Otherwise it asks for another session.
func (r *raftActor) stepHeld() {
	held, ok := r.core.Held()
	if !ok {
		return
	}
	if r.Ledger.HeadCursor().Index < held.Cursor.Index {
		r.sync.reach(held.Cursor.Index)
		return
	}
	// This check must come before Raft sees the message, because Raft cannot refuse it afterwards.
	err := r.Ledger.CheckAdopt(held.Cursor, held.IDs)
	if err == nil {
		err = r.core.StepHeld()
	}
	if err != nil {
		r.Fail(fmt.Errorf("take over the synced log: %w", err))
	}
}

// align makes the log fit a state that has come from other members. It closes Raft meanwhile, but only if the log
// does not have the state's index.
func (r *raftActor) align(m replay.AlignLog) {
	wasRunning := r.phase == running
	if wasRunning && r.driver.Saving() {
		r.After(time.Millisecond, func() { r.align(m) })
		return
	}
	reopens := wasRunning && !groupdir.Has(r.Ledger, m.Origin.At.Index, m.Origin.At.Term)
	if reopens {
		r.driver.Close(actor.ClosedAnswer)
		r.phase = failed // unless it is opened again
	}
	err := groupdir.Align(r.Ledger, m.Origin)
	if err == nil && reopens {
		err = r.open()
	}
	if err != nil {
		r.Fail(err)
		return
	}
	r.cfg.Replay.Send(replay.LogAligned(m))
}

// skipHoles lets the log begin behind the missing blocks, because no peer has them, if the rows have all that was in
// them. Otherwise this node asks again.
func (r *raftActor) skipHoles() {
	r.flush(func(durable codec.Index, err error) {
		done := false
		if err == nil {
			done, err = r.Ledger.Skip(durable)
		}
		if done {
			r.Logger.Info("nobody has the damaged blocks any more; the log begins behind them", "index", uint64(r.Ledger.Begin().Index))
		} else if err != nil {
			r.Logger.Warn("the log does not begin behind the damaged blocks", "err", err)
		}
		r.After(syncRetry, r.begin)
	})
}

// flush lets replay begin to flush the rows. This actor then calls done with the index that they have after a crash.
func (r *raftActor) flush(done func(durable codec.Index, err error)) {
	r.flushes = append(r.flushes, done)
	r.cfg.Replay.Send(replay.Flush{})
}

// isAlone reports whether a peer is the only member.
func isAlone(c codec.Configuration, peer codec.PeerID) bool {
	return len(c.Members) == 1 && c.Members[0].Peer == peer
}

package actors

import (
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// sync starts a sync session. syncDone follows.
func (r *raftActor) sync(w syncWanted) {
	r.syncing = true
	w.reply = r.address
	r.coord.send(w)
}

// begin opens Raft if this ledger has a raft view, and then checks whether it is
// behind. A new ledger catches up first. A ledger with holes is repaired first: until
// then it neither votes nor acknowledges.
func (r *raftActor) begin() {
	r.repairing = len(r.ledger.Holes()) > 0
	switch {
	case r.founding != "":
		r.Publish()
	case r.repairing:
		r.Publish()
		r.Readable(r.ledger.Whole())
		if r.alone() {
			r.skip()
		} else {
			r.sync(syncWanted{why: "blocks were damaged here", repair: true})
		}
	case !r.ledger.HasRaftView():
		r.Publish()
		r.sync(syncWanted{why: "this node is new"})
	default:
		if err := r.open(); err != nil {
			r.fail(err)
			return
		}
		r.sync(syncWanted{why: "start", behind: fewBlocks})
	}
}

// syncDone continues after a sync session. A joiner opens Raft. A member that holds a
// MsgSnap steps it.
func (r *raftActor) syncDone(err error) {
	r.syncing, r.syncFor = false, 0
	if r.mend.fetching {
		r.mend.fetched(err)
	}
	switch {
	case r.repairing && err != nil:
		r.skip()
	case r.core == nil && err != nil:
		r.after(syncRetry, r.begin)
	case r.repairing:
		r.begin()
	case r.core == nil:
		if r.ledger.Head().Blocks == 0 {
			err = r.ledger.OpenEmpty()
		}
		if err == nil {
			err = r.open()
		}
		if err != nil {
			r.fail(err)
		} else {
			r.keepJoining()
		}
	default:
		r.stepHeld()
	}
}

// stepHeld steps the held MsgSnap if the ledger has reached it. Otherwise it starts
// another session.
func (r *raftActor) stepHeld() {
	held, ok := r.core.Held()
	if !ok {
		return
	}
	if r.ledger.HeadCursor().Index < held.Cursor.Index {
		if !r.syncing || r.syncFor < held.Cursor.Index {
			r.syncFor = held.Cursor.Index
			r.sync(syncWanted{why: "fell behind the leader's horizon", until: held.Cursor.Index})
		}
		return
	}
	// This check must come before Raft sees the message, because Raft cannot refuse it
	// afterwards.
	err := r.ledger.CheckAdopt(held.Cursor, held.IDs)
	if err == nil {
		err = r.core.StepHeld()
	}
	if err != nil {
		r.fail(fmt.Errorf("take over the synced log: %w", err))
	}
}

// lookForLeader asks the peers when no leader was heard for several election timeouts.
// This node may have been away until the log was past it.
func (r *raftActor) lookForLeader(ticks int) {
	waits := !r.wasMember && r.sched.Now().Sub(r.answeredAt) < joinTimeout // a leader only writes to members
	if r.core.Status().LeaderID != 0 || waits {
		r.leaderless, r.leaderlessMax = 0, noLeaderTicks
		return
	}
	r.leaderless += ticks
	if r.leaderless >= r.leaderlessMax && !r.syncing {
		r.leaderless, r.leaderlessMax = 0, min(2*r.leaderlessMax, maxNoLeaderTicks)
		r.sync(syncWanted{why: "no leader is heard", behind: fewBlocks})
	}
}

// lookForState fetches the group's state if this node's rows are damaged, or were, and the log cannot make them again.
func (r *raftActor) lookForState() {
	now, v := r.sched.Now(), r.replayView()
	if v == nil || r.syncing || now.Sub(r.stateAt) < stateRetry {
		return
	}
	if v.applied < r.ledger.Begin().Index {
		r.stateAt = now
		r.sync(syncWanted{why: "the rows of this node are gone, and its log begins later", state: true})
	} else if r.core != nil && r.wantsState() {
		r.stateAt = now
		r.sync(syncWanted{why: "the rows of this node are damaged", state: true, again: true})
	}
}

// alone reports whether this node is the only member.
func (r *raftActor) alone() bool {
	members := r.members().Members
	return len(members) == 1 && members[0].Peer == r.self
}

// durable begins to flush the rows, and calls done with the index that they have after a crash.
func (r *raftActor) durable(done func(codec.Index, error)) {
	r.replay.send(run(func() { // only replay may call these
		_ = r.state.StartFlush() // later errors are the same
		durable, err := r.state.Durable()
		r.post(func() { done(durable, err) })
	}))
}

// skip lets the log begin behind the missing blocks, because no peer has them, if the rows have all that was in
// them. Otherwise this node asks again.
func (r *raftActor) skip() {
	r.durable(func(durable codec.Index, err error) {
		done := false
		if err == nil {
			done, err = r.ledger.Skip(durable)
		}
		if done {
			r.log.Info("nobody has the damaged blocks any more; the log begins behind them", "index", uint64(r.ledger.Begin().Index))
		} else if err != nil {
			r.log.Warn("the log does not begin behind the damaged blocks", "err", err)
		}
		r.after(syncRetry, r.begin)
	})
}

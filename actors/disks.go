package actors

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	stuckAfter    = time.Second     // time without a commit after which a leader asks about disks
	spentAfter    = 2 * time.Second // time without a commit after which full disks are taken to have no room for deletes either
	askDisksEvery = time.Second     // the interval between questions about disks
	askDisksTime  = 2 * time.Second // timeout of an answer
	askDisksAfter = 16              // blocks after which a leader asks, so that it stops writes before the followers drop them
	// spentShare is the part of Ledger.Left that a follower with a spent disk stores in one tick. An entry takes several times
	// its size until the databases have flushed it.
	spentShare = 16
)

// askRoom asks a member whether its disk has room. On the wire, that is a Propose without commands.
var askRoom = &codec.Propose{}

// DiskFullError says that the group takes no writes, because the disk of the leader or
// the disks of too many voters are full. Reads and deletes continue. Writes continue as soon as
// there is room.
type DiskFullError struct{ Reason string } // names the voters

func (e *DiskFullError) Error() string { return "the group takes no writes: " + e.Reason }

// Is tells the workers of a queue to go on.
func (e *DiskFullError) Is(target error) bool { return target == state.ErrTemporary } //nolint:errorlint // it is never wrapped

// disks records which voters have room on their disks. The leader asks them when its
// own disk is full, when nothing commits, as the log grows, and while any disk is full. All members hold
// the same log, so their disks often fill up together, and then no voter can take over.
//
// A follower with a spent disk asks the leader. If the leader has no room either, it sends only deletes, and the few
// entries that were on their way. The follower stores these.
type disks struct {
	room       map[codec.PeerID]bool // the last answer of each voter; absent: unknown
	asked      time.Time
	blocks     uint64 // of the log when the leader last asked
	leaderFull bool   // the answer to a follower
	commit     codec.Index
	progressAt time.Time // when the commit index last rose, or all entries were committed
}

// checkDisks runs at each tick and tells the core whether this node's disk is full. A
// leader with a full disk hands over to a voter that has room. If there is none, it
// stays leader: it takes only deletes, and answers reads.
func (r *raftActor) checkDisks() {
	now, d := r.sched.Now(), &r.disks
	spent, st := r.ledger.Exhausted(now), r.core.Status()
	r.core.DiskExhausted(spent)
	if r.ledger.Full(now) && !r.driver.Saving() { // the horizon is nearer then, and no new block may come to move it
		if err := r.ledger.MoveHorizon(r.core.Floor()); err != nil {
			r.fail(err)
		}
	}
	if !st.Lead {
		*d = disks{room: map[codec.PeerID]bool{}, progressAt: now, asked: d.asked, leaderFull: d.leaderFull && spent}
		if spent {
			r.followSpent(now)
		}
		return
	}
	if st.Commit != d.commit || st.Commit == st.Last {
		d.commit, d.progressAt = st.Commit, now
	}
	full := r.fullDisks()
	if slices.Contains(full, r.self) {
		_ = r.core.HandOver(func(m codec.Member) bool { return d.room[m.Peer] }) // if no voter has room, the next tick tries again
	}
	blocks := r.ledger.Head().Blocks
	if blocks >= d.blocks+askDisksAfter || (now.Sub(d.progressAt) >= stuckAfter || len(full) > 0) && now.Sub(d.asked) >= askDisksEvery {
		d.asked, d.blocks = now, blocks
		r.askDisks()
	}
}

// followSpent lets a follower with a spent disk store entries while the leader takes only deletes.
func (r *raftActor) followSpent(now time.Time) {
	if r.disks.leaderFull {
		r.core.Allow(r.ledger.Left(now) / spentShare)
	}
	if leader := r.core.LeaderPeer(); leader != "" && now.Sub(r.disks.asked) >= askDisksEvery {
		r.disks.asked = now
		r.network.Call(leader, askRoom, askDisksTime, func(a codec.Answer, err error) {
			r.post(func() { r.disks.leaderFull = err == nil && a.Status == codec.CallNoQuorum })
		})
	}
}

// askDisks asks the other voters whether they have room.
func (r *raftActor) askDisks() {
	bonds := r.network.Bonds()
	for _, m := range r.core.Configuration().Members {
		if m.Role != codec.RoleVoter || !slices.Contains(bonds, m.Peer) {
			delete(r.disks.room, m.Peer)
			continue
		}
		r.network.Call(m.Peer, askRoom, askDisksTime, func(a codec.Answer, err error) {
			r.post(func() {
				if err != nil {
					delete(r.disks.room, m.Peer)
				} else {
					r.disks.room[m.Peer] = a.Status == codec.CallOK || a.Status == codec.CallNotLeader
				}
			})
		})
	}
}

// hasRoom answers whether this disk has room. A leader answers for the group.
func (r *raftActor) hasRoom() codec.Answer {
	if r.ledger.Full(r.sched.Now()) || r.leading != 0 && r.noRoom() != "" {
		return codec.Answer{Status: codec.CallNoQuorum, Reason: "disk full"}
	}
	return codec.Answer{Status: codec.CallOK}
}

// fullDisks lists the voters whose disks are known to be full, sorted.
func (r *raftActor) fullDisks() (full []codec.PeerID) {
	if r.ledger.Full(r.sched.Now()) {
		full = append(full, r.self)
	}
	for p, room := range r.disks.room {
		if m, ok := r.core.Configuration().ByPeer(p); ok && m.Role == codec.RoleVoter && !room {
			full = append(full, p)
		}
	}
	slices.Sort(full)
	return full
}

// noRoom returns why a leader takes only deletes: its own disk is full, or too many voters
// have a full disk to commit anything. It returns "" if the leader takes all writes.
func (r *raftActor) noRoom() string {
	full, config := r.fullDisks(), r.core.Configuration()
	if !slices.Contains(full, r.self) && config.Voters()-len(full) >= config.Quorum() {
		return ""
	}
	return fmt.Sprintf("disk full on %d of %d voters (%s)", len(full), config.Voters(), codec.ShortPeers(full))
}

package raft

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	suspectAfter  = time.Second     // time without a commit after which a leader asks about disks
	refuseAfter   = 2 * time.Second // time without a commit after which full disks are taken to have no room for deletes either
	askDisksEvery = time.Second     // the interval between questions about disks
	askDisksTime  = 2 * time.Second // timeout of an answer
	askDisksAfter = 16              // blocks after which a leader asks, so that it stops writes before the followers drop them
	// exhaustedShare is the part of Ledger.Left that a follower with an exhausted disk stores in one tick. An entry takes several times
	// its size until the databases have flushed it.
	exhaustedShare = 16
)

// askRoom asks a member whether its disk has room. On the wire, that is a Propose without commands.
var askRoom = &codec.Propose{}

// disks records which voters have room on their disks. The leader asks them when its
// own disk is full, when nothing commits, as the log grows, and while any disk is full. All members hold
// the same log, so their disks often fill up together, and then no voter can take over.
//
// A follower with an exhausted disk asks the leader. If the leader has no room either, it sends only deletes, and the few
// entries that were on their way. The follower stores these.
type disks struct {
	*base
	diskAnswers
}

// diskAnswers is the part of disks that is reset. Goroutines read the base meanwhile.
type diskAnswers struct {
	room       map[codec.PeerID]bool // the last answer of each voter; absent: unknown
	asked      time.Time
	blocks     uint64 // of the log when the leader last asked
	leaderFull bool   // the answer to a follower
	commit     codec.Index
	progressAt time.Time // when the commit index last rose, or all entries were committed
}

// tick tells the core whether this node's disk is exhausted. A leader with a full disk hands over to a voter that has room.
// If there is none, it stays leader: it takes only deletes, and answers reads.
func (d *disks) tick() {
	now := d.Sched.Now()
	exhausted, st := d.Ledger.Exhausted(now), d.core.Status()
	d.core.DiskExhausted(exhausted)
	if d.Ledger.Full(now) && !d.driver.Saving() { // the horizon is nearer then, and no new block may come to move it
		if err := d.Ledger.MoveHorizon(d.core.Floor()); err != nil {
			d.Fail(err)
		}
	}
	if !st.Lead {
		d.diskAnswers = diskAnswers{room: map[codec.PeerID]bool{}, progressAt: now, asked: d.asked, leaderFull: d.leaderFull && exhausted}
		if exhausted {
			d.followExhausted(now)
		}
		return
	}
	if st.Commit != d.commit || st.Commit == st.Last {
		d.commit, d.progressAt = st.Commit, now
	}
	full := d.fullDisks()
	if slices.Contains(full, d.Self) {
		_ = d.core.HandOver(func(m codec.Member) bool { return d.room[m.Peer] }) // if no voter has room, the next tick tries again
	}
	blocks := d.Ledger.Head().Blocks
	suspect := now.Sub(d.progressAt) >= suspectAfter || len(full) > 0
	if blocks >= d.blocks+askDisksAfter || suspect && now.Sub(d.asked) >= askDisksEvery {
		d.asked, d.blocks = now, blocks
		d.askVoters()
	}
}

// followExhausted lets a follower with an exhausted disk store entries while the leader takes only deletes.
func (d *disks) followExhausted(now time.Time) {
	if d.leaderFull {
		d.core.Allow(d.Ledger.Left(now) / exhaustedShare)
	}
	if leader := d.core.LeaderPeer(); leader != "" && now.Sub(d.asked) >= askDisksEvery {
		d.asked = now
		d.Network.Call(leader, askRoom, askDisksTime, func(a codec.Answer, err error) {
			d.Post(func() { d.leaderFull = err == nil && a.Status == codec.CallNoQuorum })
		})
	}
}

// askVoters asks the other voters whether they have room.
func (d *disks) askVoters() {
	bonds := d.Network.Bonds()
	for _, m := range d.core.Configuration().Members {
		if m.Role != codec.RoleVoter || !slices.Contains(bonds, m.Peer) {
			delete(d.room, m.Peer)
			continue
		}
		d.Network.Call(m.Peer, askRoom, askDisksTime, func(a codec.Answer, err error) {
			d.Post(func() {
				if err != nil {
					delete(d.room, m.Peer)
				} else {
					d.room[m.Peer] = a.Status == codec.CallOK || a.Status == codec.CallNotLeader
				}
			})
		})
	}
}

// answer says whether this disk has room. A leader answers for the group.
func (d *disks) answer(leads bool) codec.Answer {
	if d.Ledger.Full(d.Sched.Now()) || leads && d.noRoom() != "" {
		return codec.Answer{Status: codec.CallNoQuorum, Reason: "disk full"}
	}
	return codec.Answer{Status: codec.CallOK}
}

// stuck reports whether nothing has been committed for so long that full disks seem to have no room for deletes either.
func (d *disks) stuck() bool { return d.Sched.Now().Sub(d.progressAt) >= refuseAfter }

// fullDisks lists the voters whose disks are known to be full, sorted.
func (d *disks) fullDisks() (full []codec.PeerID) {
	if d.Ledger.Full(d.Sched.Now()) {
		full = append(full, d.Self)
	}
	for p, room := range d.room {
		if m, ok := d.core.Configuration().ByPeer(p); ok && m.Role == codec.RoleVoter && !room {
			full = append(full, p)
		}
	}
	slices.Sort(full)
	return full
}

// noRoom returns why a leader takes only deletes: its own disk is full, or too many voters
// have a full disk to commit anything. It returns "" if the leader takes all writes.
func (d *disks) noRoom() string {
	full, config := d.fullDisks(), d.core.Configuration()
	if !slices.Contains(full, d.Self) && config.Voters()-len(full) >= config.Quorum() {
		return ""
	}
	return fmt.Sprintf("disk full on %d of %d voters (%s)", len(full), config.Voters(), codec.ShortPeers(full))
}

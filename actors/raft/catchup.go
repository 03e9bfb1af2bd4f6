package raft

import (
	"time"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/codec"
)

const (
	noLeaderTicks    = 50              // ticks without a leader after which peers are asked; the time doubles
	maxNoLeaderTicks = 400             // its limit
	stateRetry       = 5 * time.Second // between two sessions for the rows
)

// syncTrigger decides when this node needs a sync session, and asks the coordinator for it.
type syncTrigger struct {
	send func(coordinator.Want)

	active        bool        // a session has been asked for, and has not ended
	until         codec.Index // index of the held snapshot that it is for; 0: none
	leaderless    int         // ticks without a leader
	leaderlessMax int         // number of ticks without a leader after which peers are asked next
	stateAt       time.Time   // when lookForState last asked; zero: never
}

func newSyncTrigger(send func(coordinator.Want)) syncTrigger {
	return syncTrigger{send: send, leaderlessMax: noLeaderTicks}
}

// start starts a session, or widens the active one. Call ended at its coordinator.Done.
func (t *syncTrigger) start(w coordinator.Want) {
	t.active = true
	t.send(w)
}

func (t *syncTrigger) ended() { t.active, t.until = false, 0 }

// reach makes sure that a session brings the ledger up to an index.
func (t *syncTrigger) reach(index codec.Index) {
	if !t.active || t.until < index {
		t.until = index
		t.start(coordinator.Want{Why: "fell behind the leader's horizon", Until: index})
	}
}

// lookForLeader asks the peers when no leader was heard for several election timeouts. This node may have been away until
// the log was past it.
func (t *syncTrigger) lookForLeader(ticks int, heard bool) {
	if heard {
		t.leaderless, t.leaderlessMax = 0, noLeaderTicks
		return
	}
	t.leaderless += ticks
	if t.leaderless >= t.leaderlessMax && !t.active {
		t.leaderless, t.leaderlessMax = 0, min(2*t.leaderlessMax, maxNoLeaderTicks)
		t.start(coordinator.Want{Why: "no leader is heard", Behind: fewBlocks})
	}
}

// lookForState fetches the group's state if this node's rows are gone or damaged, and the log cannot make them again.
func (t *syncTrigger) lookForState(now time.Time, gone, damaged bool) {
	switch {
	case t.active || now.Sub(t.stateAt) < stateRetry:
	case gone:
		t.stateAt = now
		t.start(coordinator.Want{Why: "the rows of this node are gone, and its log begins later", State: true})
	case damaged:
		t.stateAt = now
		t.start(coordinator.Want{Why: "the rows of this node are damaged", State: true, InBackground: true})
	}
}

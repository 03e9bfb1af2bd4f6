package raft

import (
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
)

const (
	slowDisk   = time.Second // a leader whose sync takes longer hands over
	yieldEvery = time.Minute // the shortest time between two hand-overs for a missing procedure
)

// handOver gives leadership away when another voter would lead better. A leader with a full disk is the matter of disks.
// Priorities and distances are the matter of placer.
type handOver struct {
	*base
	saveBegan time.Time    // of the last save
	slowAt    time.Time    // when a sync last took slowDisk; zero: never
	yieldedAt time.Time    // zero: never
	yieldedTo codec.PeerID // until the next leader is known
}

// checkSave hands over if the running save takes long, and a voter has saved the same entries.
func (h *handOver) checkSave() {
	if now := h.Sched.Now(); h.driver.Saving() && now.Sub(h.saveBegan) >= slowDisk {
		h.slowAt = now
		_ = h.core.HandOver(h.driver.SavedBy) // if there is no successor, this node still answers reads
	}
}

// yield answers replay.Yield.
func (h *handOver) yield(to codec.PeerID) {
	now := h.Sched.Now()
	if !h.yieldedAt.IsZero() && now.Sub(h.yieldedAt) < yieldEvery {
		return
	}
	if h.core.HandOver(func(m codec.Member) bool { return m.Peer == to }) == nil {
		h.yieldedAt, h.yieldedTo = now, to
	}
}

// leaderChanged asks the voter that has the missing procedure to keep the lead, as an operator's transfer does.
func (h *handOver) leaderChanged(leader codec.PeerID) {
	if leader == "" || h.yieldedTo == "" {
		return
	}
	if m, ok := h.core.Configuration().ByPeer(leader); ok && leader == h.yieldedTo {
		h.Network.Call(leader, &codec.Transfer{RaftID: m.RaftID}, actor.RequestTimeout, func(codec.Answer, error) {})
	}
	h.yieldedTo = ""
}

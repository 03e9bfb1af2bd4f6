package raft

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	slowDisk   = time.Second // a leader whose sync takes longer hands over
	yieldEvery = time.Minute // the shortest time between two hand-overs for a missing procedure
)

// handOver gives leadership away when another voter would lead better. A leader with a full disk is the matter of disks.
type handOver struct {
	*base
	saveBegan time.Time // of the last save
	slowAt    time.Time // when a sync last took slowDisk; zero: never
	yieldedAt time.Time // zero: never
}

// requested hands over to any voter that can lead.
func (h *handOver) requested() {
	if err := h.core.HandOver(nil); err != nil {
		h.Logger.Debug("leadership was not handed over", "err", err)
	}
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
		h.yieldedAt = now
	}
}

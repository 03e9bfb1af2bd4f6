package actors

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	pruneEvery = time.Second
	// defaultLog is the size of the log that is kept at least, unless KeepLog says otherwise.
	defaultLog = 256 << 20
	// fullLog replaces it while the disk is full. It has enough deletes for a member that was away.
	fullLog = 16 << 20
)

// prune deletes old blocks from time to time: those that neither Raft nor the state needs after a crash, and
// that are above the size to keep.
func (r *replayer) prune() {
	r.after(pruneEvery, r.prune)
	r.alive.Store(new(r.sched.Now()))
	if r.keepLog < 0 || r.dead || r.mend.needsLog() {
		return
	}
	durable, err := r.state.Durable()
	if err != nil {
		r.log.Warn("the stored state cannot be read", "err", err)
		return
	}
	keep := r.keepLog
	if keep == 0 && r.ledger.Full(r.sched.Now()) {
		keep = fullLog
	} else if keep == 0 {
		keep = max(r.state.Size(), defaultLog)
	}
	size, made := r.ledger.Size(), r.checkpoints.made()
	if size > uint64(keep) && durable <= r.ledger.Begin().Index+codec.BlockEntries {
		_ = r.state.StartFlush() // only the unsaved rows need the old blocks; later errors are the same
	}
	if made != 0 && size < 2*uint64(keep) { // a member that fetches the checkpoint needs the blocks behind it
		durable = min(durable, made)
	}
	r.sched.Go(func() { _, _ = r.ledger.Prune(uint64(keep), durable) }) // a failed write stops the group anyway
	if made != 0 && made < r.ledger.Begin().Index {
		r.checkpoints.provider.send(checkpointMade{})
	}
}

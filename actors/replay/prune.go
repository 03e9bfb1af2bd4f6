package replay

import (
	"time"

	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
)

const (
	pruneEvery = time.Second
	// defaultLog is the size of the log that is kept at least, unless KeepLog says otherwise.
	defaultLog = 256 << 20
	// fullLog replaces it while the disk is full. It has enough deletes for a member that was away.
	fullLog = 16 << 20
)

// pruner deletes old blocks from time to time: those that neither Raft nor the state needs after a crash, and
// that are above the size to keep.
type pruner struct {
	replay *replayer
	keep   int64 // see Config.KeepLog
}

func (p *pruner) run() {
	r := p.replay
	r.After(pruneEvery, p.run)
	r.shared.alive.Store(new(r.Sched.Now()))
	if p.keep < 0 || r.dead || r.mend.needsLog() {
		return
	}
	durable, err := r.state.Durable()
	if err != nil {
		r.Logger.Warn("the stored state cannot be read", "err", err)
		return
	}
	keep := p.keep
	if keep == 0 && r.Ledger.Full(r.Sched.Now()) {
		keep = fullLog
	} else if keep == 0 {
		keep = max(r.state.Size(), defaultLog)
	}
	size, made := r.Ledger.Size(), r.checkpoints.made()
	if size > uint64(keep) && durable <= r.Ledger.Begin().Index+codec.BlockEntries {
		_ = r.state.StartFlush() // only the unsaved rows need the old blocks; later errors are the same
	}
	if made != 0 && size < 2*uint64(keep) { // a member that fetches the checkpoint needs the blocks behind it
		durable = min(durable, made)
	}
	r.Sched.Go(func() { _, _ = r.Ledger.Prune(uint64(keep), durable) }) // a failed write stops the group anyway
	if made != 0 && made < r.Ledger.Begin().Index {
		r.checkpoints.provider.Send(provider.CheckpointsOutdated{})
	}
}

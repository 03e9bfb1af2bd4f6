package actors

import "time"

const (
	reclaimEvery = time.Second
	// quietBlocks is how many blocks a group may write in reclaimEvery and still count as quiet. Under more load, the databases
	// compact by themselves, and have no time for more.
	quietBlocks = 4
)

// reclaim is the chore that brings the space of deleted rows and blocks back: when the group is quiet, or the disk is full.
// It works in the replay actor.
type reclaim struct {
	replay *replayer
	blocks uint64 // of the log at the last run
}

func (c *reclaim) start(r *replayer) {
	c.replay, c.blocks = r, r.ledger.Head().Blocks
	r.after(reclaimEvery, c.run)
	r.after(checkpointRest, r.checkpoints.dropOldCopy)
}

func (c *reclaim) run() {
	r := c.replay
	r.after(reclaimEvery, c.run)
	blocks, full := r.ledger.Head().Blocks, r.ledger.Full(r.sched.Now())
	quiet := blocks <= c.blocks+quietBlocks && r.applied()+level >= r.target
	if c.blocks = blocks; !full && !quiet {
		return
	}
	r.ledger.Reclaim(full)
	rewrote := r.state.Reclaim(full)
	r.checkpoints.spare(full || rewrote)
}

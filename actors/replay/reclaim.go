package replay

import (
	"time"

	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

const (
	reclaimEvery = time.Second
	// quietBlocks is how many blocks a group may write in reclaimEvery and still count as quiet. Under more load, the databases
	// compact by themselves, and have no time for more.
	quietBlocks = 4
)

// reclaim is the chore that brings the space of deleted rows and blocks back: when the group is quiet, or the disk is full.
type reclaim struct {
	replay  *replayer
	blocks  uint64 // of the log at the last run
	served  func() provider.Counts
	joiners catchup.Precedence
}

func (c *reclaim) start() {
	r := c.replay
	c.blocks = r.Ledger.Head().Blocks
	r.After(reclaimEvery, c.run)
	r.After(provider.MaxIdle, r.checkpoints.dropOldCopy)
}

func (c *reclaim) run() {
	r := c.replay
	r.After(reclaimEvery, c.run)
	blocks, full := r.Ledger.Head().Blocks, r.Ledger.Full(r.Sched.Now())
	quiet := blocks <= c.blocks+quietBlocks && r.applied()+MaxLag >= r.target
	waits := c.joiners.Waits(c.served().Bytes)
	if c.blocks = blocks; !full && (!quiet || waits) {
		return
	}
	r.Ledger.Reclaim(full)
	rewrote := r.state.Reclaim(full)
	r.checkpoints.freeSpace(full, rewrote)
}

package replay

import (
	"time"

	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

const (
	upkeepEvery = time.Second
	// quietBlocks is how many blocks a group may write in upkeepEvery and still count as quiet. Under more load, the databases
	// compact by themselves, and have no time for more.
	quietBlocks = 4
)

// upkeep is the chore that brings the space of deleted rows and blocks back: when the group is quiet, or the disk is full. Then
// it lets a checkpoint be prepared.
type upkeep struct {
	replay  *replayer
	served  func() provider.Counts
	joiners catchup.Precedence

	// Of the last run.
	blocks    uint64 // of the log
	reclaimed bool   // it has let the databases look for garbage
}

func (c *upkeep) start() {
	r := c.replay
	c.blocks = r.Ledger.Head().Blocks
	r.After(upkeepEvery, c.run)
	r.After(provider.MaxIdle, r.checkpoints.dropOldCopy)
}

func (c *upkeep) run() {
	r := c.replay
	r.After(upkeepEvery, c.run)
	blocks, full := r.Ledger.Head().Blocks, r.Ledger.Full(r.Sched.Now())
	quiet := blocks <= c.blocks+quietBlocks && r.applied()+MaxLag >= r.target
	yield := c.joiners.Waits(c.served().Bytes)
	settled := c.reclaimed && !r.state.Compacting()
	if c.blocks, c.reclaimed = blocks, full || quiet && !yield; c.reclaimed {
		r.Ledger.Reclaim(full)
		r.checkpoints.freeSpace(full, r.state.Reclaim(full))
	}
	if !r.dead && r.applied() >= r.target {
		r.checkpoints.prepare(yield, settled)
	}
}

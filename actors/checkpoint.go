package actors

import (
	"errors"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	markPatience = 3 * time.Second       // how long a mark that is not reached keeps others away
	originRetry  = 50 * time.Millisecond // until the blocks before a checkpoint are sealed
	originTries  = 200
	copyRetry    = 10 * time.Second // after the state could not be copied: the disk may be full
	makingRest   = 4                // after a checkpoint, no other one is made for this many times the time that it took

	prepareEvery  = time.Second
	prepareParts  = 4  // the log behind the last checkpoint must have a quarter of the state's size
	prepareWithin = 16 // a group that writes reaches the next common index within this number of seconds
	prepareShare  = 20 // after a slow checkpoint, the limit is this multiple of its duration
	// maxPrepared is the size of the largest state, in bytes, for which checkpoints are prepared. To hash it takes a
	// processor some seconds.
	maxPrepared = 1 << 30
)

// checkpoints makes checkpoints for members that need the state. It works in the replay actor, which
// alone knows when the state is at an index. The copies are hashed in the background.
type checkpoints struct {
	env      *env // of replay
	state    *state.State
	provider *address
	changed  func() // called when mark or making has changed

	mark        codec.Index // a checkpoint is wanted there; 0: none is
	markedAt    time.Time
	prepared    bool                              // no member has asked for the mark or the last checkpoint, so a request need not wait
	least       int64                             // see Config.Prepare; 0: none is prepared
	last        codec.Index                       // of the last call of prepare
	making      codec.Index                       // index of the checkpoint that is being cut; 0: none is
	named       *atomic.Pointer[codec.Checkpoint] // the one that the provider has; nil: none yet
	cutting     chan struct{}                     // closed when no goroutine reads the copy any more
	ready       atomic.Pointer[state.Checkpoint]  // on its way to this actor
	triedResume bool                              // with a copy of the last run
	rest        time.Time                         // no checkpoint is made before, so that requests cannot keep this node busy
	spareUntil  time.Time                         // no checkpoint is prepared before, and unused ones are discarded; see spare
	took        time.Duration                     // how long the last one took
	stopped     atomic.Bool
}

// stop waits until no goroutine reads a copy.
func (c *checkpoints) stop() {
	c.stopped.Store(true)
	if c.cutting != nil {
		<-c.cutting
	}
	if made := c.ready.Swap(nil); made != nil {
		_ = made.Close() // it was only read
	}
}

// next returns the index at which a checkpoint is wanted or made, or 0.
func (c *checkpoints) next() codec.Index { return max(c.making, c.mark) }

// made returns the index of the provider's checkpoint, or 0.
func (c *checkpoints) made() codec.Index {
	if named := c.named.Load(); named != nil {
		return named.Index
	}
	return 0
}

type (
	// markWanted asks replay for a checkpoint at an index.
	markWanted struct{ at codec.Index }
	// checkpointMade gives the provider a checkpoint, which replaces the last one. Nil: that is of no use any more.
	checkpointMade struct{ *state.Checkpoint }
	// spaceWanted tells the provider that its checkpoints hold space that the disk needs.
	spaceWanted struct{ rest time.Duration } // how long they may stay after their last use
)

// want asks for a checkpoint at an index. Replay works on one at a time.
func (c *checkpoints) want(at codec.Index) {
	now := c.env.sched.Now()
	if c.making != 0 || now.Before(c.rest) && !c.prepared || c.mark != 0 && !c.prepared && at >= c.mark && now.Sub(c.markedAt) < markPatience {
		return
	}
	if !c.triedResume {
		c.triedResume = true
		if c.resumeCopy() {
			return
		}
	}
	if at < c.state.At().Index || at == c.made() {
		return
	}
	c.mark, c.markedAt, c.prepared = at, now, false
	if c.mark > c.state.At().Index {
		_ = c.state.StartFlush() // so that little is left to write at the mark
	}
	c.reached()
	c.changed()
}

// prepare makes a checkpoint before a member asks for one, so that the member need not wait until the others have
// copied and hashed their rows. A majority must have it at the same index. Members that write nothing are at the
// same one. Otherwise they choose the next multiple of a power of two, which they reach soon.
func (c *checkpoints) prepare() {
	at, now, size := c.state.At().Index, c.env.sched.Now(), c.state.Size()
	growth := at - min(c.last, at)
	c.last = at
	l := c.env.ledger
	if c.least == 0 || size < c.least || size > maxPrepared || at <= l.Begin().Index || c.making != 0 || c.mark != 0 && !c.prepared || now.Before(c.rest) || now.Before(c.spareUntil) {
		return
	}
	entry := max(l.Size()/uint64(at-l.Begin().Index), 1)
	if uint64(at-min(c.made(), at))*entry < uint64(size/prepareParts) {
		return
	}
	if next := commonIndex(at, growth, max(prepareWithin, prepareShare*c.took.Seconds())); next != c.mark {
		c.mark = 0
		c.want(next)
		c.prepared = c.next() != 0
	}
}

// commonIndex returns the index at which a member that is at an index should prepare a checkpoint. growth is how far
// it came in the last second. Others may choose another multiple: then one of both is a multiple of the other.
func commonIndex(at, growth codec.Index, within float64) codec.Index {
	multiple := codec.Index(1) << bits.Len64(uint64(float64(growth)*within)/2)
	return (at + multiple - 1) / multiple * multiple
}

// spare gives up the checkpoints that no member reads, if space is wanted now or was lately. Their links keep the files of
// deleted rows on the disk.
func (c *checkpoints) spare(wanted bool) {
	now := c.env.sched.Now()
	if wanted || c.making != 0 && now.Before(c.spareUntil) {
		c.spareUntil = now.Add(spareRest)
	}
	if !now.Before(c.spareUntil) {
		return
	}
	rest := spareRest
	if c.prepared { // no member is about to fetch it
		rest = preparedRest
	}
	if c.dropOldCopy(); c.made() != 0 {
		c.provider.send(spaceWanted{rest})
	}
}

// dropOldCopy deletes the copy of the last run, unless a checkpoint was made of it.
func (c *checkpoints) dropOldCopy() {
	if c.triedResume {
		return
	}
	c.triedResume = true
	rows, _, err := c.state.Kept()
	if rows != nil {
		err = rows.Discard()
	}
	if err != nil {
		c.env.log.Warn("the copy of the state was not deleted", "err", err)
	}
}

// resumeCopy goes on with the copy of the last run, if there is one and the log still begins before it.
func (c *checkpoints) resumeCopy() bool {
	rows, at, err := c.state.Kept()
	if err != nil {
		c.env.log.Warn("the copy of the state cannot be read", "err", err)
	}
	if rows == nil {
		return false
	}
	if at.Index == 0 || at.Index > c.state.At().Index || at.BlockEnd < c.env.ledger.Begin().Index {
		_ = rows.Discard() // the next Kept tries again
		return false
	}
	c.cut(rows, at, 0)
	return true
}

// reached copies the rows if the state is at the mark.
func (c *checkpoints) reached() {
	if c.mark == 0 || c.state.At().Index != c.mark {
		return
	}
	c.mark = 0
	rows, err := c.state.Keep()
	if err != nil {
		c.rest = c.env.sched.Now().Add(copyRetry)
		c.env.log.Warn("the state was not copied for a member that needs it", "err", err)
		return
	}
	c.cut(rows, c.state.At(), 0)
}

// cut makes a checkpoint of copied rows in the background, and gives it to the provider.
func (c *checkpoints) cut(rows state.Copy, at state.Position, tries int) {
	c.making = at.Index
	began := c.env.sched.Now()
	end := func(err error) {
		now := c.env.sched.Now()
		c.took = now.Sub(began)
		c.making, c.rest = 0, now.Add(makingRest*c.took)
		if err != nil && !c.stopped.Load() {
			c.env.log.Warn("no checkpoint was made", "index", uint64(at.Index), "err", err)
		}
		c.changed()
	}
	o, err := groupdir.OriginOf(c.env.ledger, at)
	switch {
	case errors.Is(err, codec.ErrUnavailable) && tries < originTries: // consensus seals the blocks soon
		c.env.after(originRetry, func() { c.cut(rows, at, tries+1) })
		return
	case err != nil:
		end(errors.Join(err, rows.Discard()))
		return
	}
	done := make(chan struct{})
	c.cutting = done
	c.env.sched.Go(func() {
		defer close(done)
		made, err := state.NewCheckpoint(rows, o, c.stopped.Load)
		c.ready.Store(made)
		c.env.post(func() {
			if made := c.ready.Swap(nil); made != nil {
				c.provider.send(checkpointMade{made})
			}
			end(err)
		})
	})
}

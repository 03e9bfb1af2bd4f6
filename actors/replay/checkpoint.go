package replay

import (
	"errors"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	markTimeout   = 3 * time.Second       // how long a mark that is not reached keeps others away
	originRetry   = 50 * time.Millisecond // until the blocks before a checkpoint are sealed
	originTries   = 200
	copyRetry     = 10 * time.Second // after the state could not be copied: the disk may be full
	backoffFactor = 4                // after a checkpoint, no other one is made for this many times the time that it took

	// While the disk needs the space, a checkpoint stays for tightIdle after its last use, and for preparedIdle if no
	// member has asked for it.
	tightIdle    = 10 * time.Second
	preparedIdle = 2 * time.Second
	// On a disk with room, a prepared checkpoint stays until the state has shrunk by this part of its size.
	shrinkParts = 4

	prepareParts  = 4  // the log behind the last checkpoint must have a quarter of the state's size
	prepareWithin = 16 // a group that writes reaches the next common index within this number of seconds
	prepareShare  = 20 // after a slow checkpoint, the limit is this multiple of its duration
	// maxPrepared is the size of the largest state, in bytes, for which checkpoints are prepared. To hash it takes a
	// processor some seconds.
	maxPrepared = 1 << 30
	// cachedSeconds is how long a prepared checkpoint must be expected to stay the newest, for its pages to be cached. The cache
	// is a second copy of the state, which a group that writes much would write again and again.
	cachedSeconds = 60
)

// MarkWanted asks replay for a checkpoint at an index.
type MarkWanted struct{ At codec.Index }

// checkpoints makes checkpoints for members that need the state. It works in the replay actor, which
// alone knows when the state is at an index. The copies are hashed in the background.
type checkpoints struct {
	env      *actor.Env
	state    *state.State
	provider *actor.Address
	offered  func() codec.Checkpoint // by the provider
	changed  func()                  // called when mark or making has changed
	least    int64                   // see Config.Prepare

	mark           codec.Index // a checkpoint is wanted there; 0: none is
	markedAt       time.Time
	prepared       bool          // no member has asked for the mark or the last checkpoint, so a request need not wait
	cached         codec.Index   // the checkpoint at this index gets a cache of its pages; 0: none does
	last           codec.Index   // of the last call of prepare
	making         codec.Index   // index of the checkpoint that is being cut; 0: none is
	took           time.Duration // how long the last one took
	backoffUntil   time.Time     // no checkpoint is made before, so that requests cannot keep this node busy
	tightUntil     time.Time     // no checkpoint is prepared before, and unused ones are discarded; see freeSpace
	size           int64         // of the state when the last checkpoint was begun
	oldCopyHandled bool          // the copy of the rows that the last run of the process may have left was used or deleted

	cutting chan struct{}                    // closed when no goroutine reads the copy any more
	ready   atomic.Pointer[state.Checkpoint] // on its way to this actor
	stopped atomic.Bool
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
func (c *checkpoints) made() codec.Index { return c.offered().Index }

// requested reports whether a member has asked for the present mark.
func (c *checkpoints) requested() bool { return c.mark != 0 && !c.prepared }

// want asks for a checkpoint at an index. Replay works on one at a time.
func (c *checkpoints) want(at codec.Index) {
	now := c.env.Sched.Now()
	backsOff := now.Before(c.backoffUntil) && !c.prepared
	earlierMark := c.requested() && c.mark <= at && now.Sub(c.markedAt) < markTimeout // another member's request goes first
	if c.making != 0 || backsOff || earlierMark {
		return
	}
	if !c.oldCopyHandled {
		c.oldCopyHandled = true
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
//
// Call it once a second. A member that writes nothing waits until its rows have settled, because their copy would hold the old files.
func (c *checkpoints) prepare(yield, settled bool) {
	at, now, size := c.state.At().Index, c.env.Sched.Now(), c.state.Size()
	growth := at - min(c.last, at)
	c.last = at
	l := c.env.Ledger
	worthwhile := c.least != 0 && c.least <= size && size <= maxPrepared
	busy := c.making != 0 || c.requested()
	paused := yield || growth == 0 && !settled || now.Before(c.backoffUntil) || now.Before(c.tightUntil)
	if !worthwhile || busy || paused || at <= l.Begin().Index {
		return
	}
	entry := max(l.Size()/uint64(at-l.Begin().Index), 1)
	if uint64(at-min(c.made(), at))*entry < uint64(size/prepareParts) {
		return
	}
	if next := commonIndex(at, growth, max(prepareWithin, prepareShare*c.took.Seconds())); next != c.mark {
		c.mark, c.cached = 0, 0
		if uint64(growth)*entry*cachedSeconds < uint64(size/prepareParts) {
			c.cached = next
		}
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

// freeSpace gives up the checkpoints that no member reads, if the disk is full or tables were rewritten, now or lately. Their
// links keep the files of deleted rows on the disk. Members rewrite tables at different times, and would then lack a common
// checkpoint. So on a disk with room, a prepared one goes only when the files have shrunk much, as after many deletions.
func (c *checkpoints) freeSpace(full, rewrote bool) {
	now := c.env.Sched.Now()
	idle, pause := tightIdle, tightIdle
	if c.prepared { // no member is about to fetch it
		idle = preparedIdle
		if !full {
			pause = preparedIdle + 2*upkeepEvery
			rewrote = c.made() != 0 && now.After(c.tightUntil) && c.state.Size() < c.size-c.size/shrinkParts
		}
	}
	if until := now.Add(pause); (full || rewrote || c.making != 0 && now.Before(c.tightUntil)) && until.After(c.tightUntil) {
		c.tightUntil = until
	}
	if !now.Before(c.tightUntil) {
		return
	}
	if c.dropOldCopy(); c.made() != 0 {
		c.provider.Send(provider.SpaceWanted{MaxIdle: idle})
	}
}

// dropOldCopy deletes the copy of the last run, unless a checkpoint was made of it.
func (c *checkpoints) dropOldCopy() {
	if c.oldCopyHandled {
		return
	}
	c.oldCopyHandled = true
	rows, _, err := c.state.Kept()
	if rows != nil {
		err = rows.Discard()
	}
	if err != nil {
		c.env.Logger.Warn("the copy of the state was not deleted", "err", err)
	}
}

// resumeCopy goes on with the copy of the last run, if there is one and the log still begins before it.
func (c *checkpoints) resumeCopy() bool {
	rows, at, err := c.state.Kept()
	if err != nil {
		c.env.Logger.Warn("the copy of the state cannot be read", "err", err)
	}
	if rows == nil {
		return false
	}
	if at.Index == 0 || at.Index > c.state.At().Index || at.BlockEnd < c.env.Ledger.Begin().Index {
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
		c.backoffUntil = c.env.Sched.Now().Add(copyRetry)
		c.env.Logger.Warn("the state was not copied for a member that needs it", "err", err)
		return
	}
	c.cut(rows, c.state.At(), 0)
}

// cut makes a checkpoint of copied rows in the background, and gives it to the provider.
func (c *checkpoints) cut(rows state.Copy, at state.Position, tries int) {
	c.making, c.size = at.Index, c.state.Size()
	began := c.env.Sched.Now()
	end := func(err error) {
		now := c.env.Sched.Now()
		c.took = now.Sub(began)
		c.making, c.backoffUntil = 0, now.Add(backoffFactor*c.took)
		if err != nil && !c.stopped.Load() {
			c.env.Logger.Warn("no checkpoint was made", "index", uint64(at.Index), "err", err)
		}
		c.changed()
	}
	o, err := groupdir.OriginOf(c.env.Ledger, at)
	switch {
	case errors.Is(err, codec.ErrUnavailable) && tries < originTries: // the Raft actor seals the blocks soon
		c.env.After(originRetry, func() { c.cut(rows, at, tries+1) })
		return
	case err != nil:
		end(errors.Join(err, rows.Discard()))
		return
	}
	newCheckpoint := state.NewCheckpoint // for one member, each page is read once, which costs less than to cache it everywhere
	if at.Index == c.cached {
		newCheckpoint = state.NewCachedCheckpoint
	}
	done := make(chan struct{})
	c.cutting = done
	c.env.Sched.Go(func() {
		defer close(done)
		made, err := newCheckpoint(rows, o, c.stopped.Load)
		c.ready.Store(made)
		c.env.Post(func() {
			if made := c.ready.Swap(nil); made != nil {
				c.provider.Send(provider.CheckpointMade{Checkpoint: made})
			}
			end(err)
		})
	})
}

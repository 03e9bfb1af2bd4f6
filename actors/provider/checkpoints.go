package provider

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	// MaxIdle is how long the newest checkpoint stays after its last use. Its files keep rows on the disk that have changed.
	MaxIdle = 10 * time.Minute
	// replacedIdle is how long a replaced checkpoint stays after its last use. A member may still be fetching it.
	replacedIdle = time.Minute
	// maxCheckpoints is how many are kept: the newest, and those that were read last.
	maxCheckpoints = 3
)

// Messages about checkpoints.
type (
	// CheckpointMade hands a checkpoint over to the provider, which offers it instead of the last one.
	CheckpointMade struct{ *state.Checkpoint }
	// CheckpointsOutdated says that all checkpoints are of no use: the log does not continue them, or their files are damaged.
	CheckpointsOutdated struct{}
	// SpaceWanted says that the checkpoints hold space that the disk needs. They may stay for MaxIdle after their last use.
	SpaceWanted struct{ MaxIdle time.Duration }

	// ReadLeaves asks for the hashes of the pages [From, To) of a checkpoint. Done must return at once. Its error is
	// codec.ErrUnavailable if the checkpoint is gone.
	ReadLeaves struct {
		Of       codec.Checkpoint
		From, To uint64
		Done     func([]codec.Hash, error)
	}
	// ReadPage asks for one page, as ReadLeaves does for hashes.
	ReadPage struct {
		Of     codec.Checkpoint
		Number uint64
		Done   func([]byte, error)
	}
)

// checkpoints are the checkpoints that members can fetch.
type checkpoints struct {
	env     *actor.Env
	offered *atomic.Pointer[[]codec.Checkpoint]

	list     []*servedCheckpoint // the newest is the last
	stopTidy func()              // stops the timer for tidy; may be nil
}

type servedCheckpoint struct {
	*state.Checkpoint
	usedAt  time.Time     // when it was made, or last read
	maxIdle time.Duration // see SpaceWanted; 0: none has come
}

// add adds the checkpoint that members begin to fetch from now on.
func (cs *checkpoints) add(next *state.Checkpoint) {
	if len(cs.list) == maxCheckpoints {
		cs.discard(slices.MinFunc(cs.list, func(a, b *servedCheckpoint) int { return a.usedAt.Compare(b.usedAt) }))
	}
	cs.list = append(cs.list, &servedCheckpoint{Checkpoint: next, usedAt: cs.env.Sched.Now()})
	cs.tidy()
}

// shorten sets how long the present checkpoints stay after their last use.
func (cs *checkpoints) shorten(maxIdle time.Duration) {
	for _, c := range cs.list {
		c.maxIdle = maxIdle
	}
	cs.tidy()
}

func (cs *checkpoints) discardAll() {
	for _, c := range slices.Clone(cs.list) {
		cs.discard(c)
	}
	cs.tidy()
}

func (cs *checkpoints) discard(c *servedCheckpoint) {
	if err := c.Discard(); err != nil {
		cs.env.Logger.Warn("an old checkpoint was not deleted", "index", uint64(c.Index), "err", err)
	}
	cs.list = slices.DeleteFunc(cs.list, func(other *servedCheckpoint) bool { return other == c })
}

// tidy discards the checkpoints that were not used for a while.
func (cs *checkpoints) tidy() {
	offered, next := []codec.Checkpoint{}, MaxIdle
	for i, c := range slices.Backward(slices.Clone(cs.list)) {
		left := replacedIdle
		if c.maxIdle != 0 {
			left = c.maxIdle
		} else if i == len(cs.list)-1 {
			left = MaxIdle
		}
		if left -= cs.env.Sched.Now().Sub(c.usedAt); left <= 0 {
			cs.discard(c)
			continue
		}
		next = min(next, left)
		offered = append(offered, c.Checkpoint.Checkpoint)
	}
	cs.offered.Store(&offered)
	if cs.stopTidy != nil {
		cs.stopTidy()
	}
	if len(cs.list) > 0 {
		cs.stopTidy = cs.env.After(next, cs.tidy)
	}
}

// use returns the checkpoint at an index, or nil.
func (cs *checkpoints) use(at codec.Index) *state.Checkpoint {
	for _, c := range cs.list {
		if c.Index == at {
			c.usedAt = cs.env.Sched.Now()
			return c.Checkpoint
		}
	}
	return nil
}

func (cs *checkpoints) readLeaves(m ReadLeaves) {
	if c := cs.use(m.Of.Index); c != nil && c.Checkpoint == m.Of {
		m.Done(c.Leaves(m.From, m.To))
	} else {
		m.Done(nil, codec.ErrUnavailable)
	}
}

func (cs *checkpoints) readPage(m ReadPage) {
	if c := cs.use(m.Of.Index); c != nil && c.Checkpoint == m.Of {
		m.Done(c.Encoded(m.Number, new([]byte)))
	} else {
		m.Done(nil, codec.ErrUnavailable)
	}
}

func (cs *checkpoints) close() {
	for _, c := range cs.list {
		_ = c.Close() // it was only read
	}
}

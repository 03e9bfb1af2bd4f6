package replay

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Messages about the state of the other members, in their order.
type (
	// ReplaceState gives replay all pages of a checkpoint at an index.
	ReplaceState struct {
		Session uint64
		At      codec.Index
		Pages   state.Incoming
		Reply   *actor.Address // gets StateReplaced
	}
	// AlignLog asks the Raft actor to make the log fit the new state.
	AlignLog struct {
		Origin  *state.Origin
		request ReplaceState
	}
	// LogAligned is its reply.
	LogAligned AlignLog
	// StateReplaced says that replay does not use the pages of a session any more. Without Err, the log fits the state.
	StateReplaced struct {
		Session uint64
		Err     error
	}
)

func (m ReplaceState) done(err error) { m.Reply.Send(StateReplaced{Session: m.Session, Err: err}) }

// replace goes on with the state of a checkpoint, unless replay has come further meanwhile. No entries are
// applied while the disk takes the pages.
func (r *replayer) replace(m ReplaceState) {
	if m.At <= r.applied() && r.mend.wanted.Load() {
		r.mend.from(m.Pages, func() { m.done(nil) })
		return
	}
	if m.At < r.applied() {
		m.done(m.Pages.Close())
		return
	}
	store, err := m.Pages.Finish()
	if err != nil {
		m.done(fmt.Errorf("store the group's state: %w", errors.Join(err, m.Pages.Close())))
		return
	}
	if r.replaceStore(store); r.dead {
		return
	}
	if r.mend.wanted.Load() {
		r.mend.end(nil)
	}
	r.Logger.Info("the state was replaced by a checkpoint of the other members", "index", uint64(r.applied()))
	r.target = max(r.target, r.applied())
	r.execution.executor.Applied()
	r.client.Missed(r.state.Ended)
	r.publish()
	r.answerWaiting()
	r.raft.Send(AlignLog{Origin: r.state.Origin(), request: m})
}

// aligned goes on with the log behind the checkpoint.
func (r *replayer) aligned(m ReplaceState) {
	if err := r.state.MarkAligned(); err != nil {
		r.die(err)
		return
	}
	r.checkpoints.reached() // others may wait for a copy at this very index
	r.continueReplay()
	m.done(nil)
}

// replaceStore goes on with other rows, and deletes the old ones once nobody reads them.
func (r *replayer) replaceStore(store state.Store) {
	old, err := r.state.Replace(r.Sched.Now(), store)
	if err != nil {
		r.die(err)
		return
	}
	r.Sched.Go(func() {
		if err := old.Detach(); err != nil {
			r.Logger.Warn("the old rows were not deleted", "err", err)
		}
	})
}

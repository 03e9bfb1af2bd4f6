package actors

import (
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// replaceState gives replay all pages of a checkpoint at an index. done is called when the log fits it, or
// with an error.
type replaceState struct {
	at    codec.Index
	pages state.Incoming
	done  func(error)
}

// replace goes on with the state of a checkpoint, unless replay has come further meanwhile. No entries are
// applied while the disk takes the pages.
func (r *replayer) replace(m replaceState) {
	if m.at <= r.applied() && r.mend.wanted.Load() {
		r.mend.from(m.pages, func() { m.done(nil) })
		return
	}
	if m.at < r.applied() {
		m.done(m.pages.Close())
		return
	}
	store, err := m.pages.Finish()
	if err != nil {
		m.done(fmt.Errorf("store the group's state: %w", errors.Join(err, m.pages.Close())))
		return
	}
	if r.replaceStore(store); r.dead {
		return
	}
	if r.mend.wanted.Load() {
		r.mend.end(nil)
	}
	r.log.Info("the state was replaced by a checkpoint of the other members", "index", uint64(r.applied()))
	r.target = max(r.target, r.applied())
	r.execution.executor.Applied()
	r.missed(r.state.Ended)
	r.publish()
	r.answerWaiting()
	r.settle(r.state.Origin(), func() {
		r.post(func() {
			if err := r.state.MarkAligned(); err != nil {
				r.die(err)
				return
			}
			r.checkpoints.reached() // others may wait for a copy at this very index
			r.continueReplay()
			m.done(nil)
		})
	})
}

// replaceStore goes on with other rows, and deletes the old ones once nobody reads them.
func (r *replayer) replaceStore(store state.Store) {
	old, err := r.state.Replace(r.sched.Now(), store)
	if err != nil {
		r.die(err)
		return
	}
	r.sched.Go(func() {
		if err := old.Detach(); err != nil {
			r.log.Warn("the old rows were not deleted", "err", err)
		}
	})
}

// settle makes the log fit the state. done is called then. It closes Raft meanwhile, but only if the log
// does not have the state's index.
func (r *raftActor) settle(o *state.Origin, done func()) {
	if r.driver != nil && r.driver.Saving() {
		r.after(time.Millisecond, func() { r.settle(o, done) })
		return
	}
	open := r.core != nil && !groupdir.Has(r.ledger, o.At.Index, o.At.Term)
	if open {
		r.driver.Close(closedAnswer)
		r.core, r.driver = nil, nil
	}
	err := groupdir.Align(r.ledger, o)
	if err == nil && open {
		err = r.open()
	}
	if err != nil {
		r.fail(err)
		return
	}
	done()
}

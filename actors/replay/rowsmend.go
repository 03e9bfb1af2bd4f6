package replay

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	rowsMendEvery = time.Second
	// fewEntries is how many entries the new rows may lack when replay stops to apply them.
	fewEntries = 1024
	// saveRetry is the wait for entries that replay has, and whose commit the ledger does not know yet.
	saveRetry = 5 * time.Millisecond
	saveTries = 1000
)

var errOnlyRows = errors.New("no other voter has the rows, and the log no longer has their beginning: " +
	"save what can be read with `logmesh kv export`, and restore a backup")

// rowsMend repairs the damaged rows of a running member, which goes on using them; see state.Rebuild. The new rows come
// from the log if that is whole, and otherwise from a checkpoint of the other voters.
type rowsMend struct {
	replay *replayer
	env    *actor.Env
	repair actor.Repair

	wanted  *atomic.Bool // see Actor.WantsState
	working bool         // new rows are being made, so the log must stay
	rebuild *state.Rebuild
	busy    chan struct{} // closed when no goroutine uses rebuild any more
}

func (m *rowsMend) start() {
	if m.replay.state.Files() != nil {
		m.tick()
	}
}

// tick begins a repair if the rows are damaged.
func (m *rowsMend) tick() {
	r := m.replay
	r.After(rowsMendEvery, m.tick)
	if !m.repair.Begin(r.state.Files().Damaged()) {
		return
	}
	if m.onlyVoter() && r.Ledger.Begin().Index > 0 {
		m.repair.Failed(errOnlyRows)
	} else if lack := r.state.Size() + ledger.DefaultReserve - r.Ledger.Left(r.Sched.Now()); lack > 0 {
		m.repair.Failed(fmt.Errorf("a second copy of the rows needs %d MiB more free space", lack>>20+1))
	} else if r.Ledger.Begin().Index == 0 {
		m.from(nil, func() {})
	} else {
		m.wanted.Store(true)
	}
}

// onlyVoter reports whether no other voter could send the rows.
func (m *rowsMend) onlyVoter() bool {
	_, config := m.env.Ledger.RaftApplied()
	own, _ := config.ByPeer(m.env.Self)
	return own.Role == codec.RoleVoter && config.Voters() == 1
}

// needsLog reports whether the log must not be pruned: new rows are being made, or only the log has the damaged rows.
func (m *rowsMend) needsLog() bool {
	r := m.replay
	files := r.state.Files()
	damaged := files != nil && files.Damaged() != nil
	return m.working || damaged && r.Ledger.Begin().Index == 0 && m.onlyVoter()
}

// from makes new rows from the pages of a checkpoint that is not ahead of the old ones, or from nothing. It calls taken
// when it does not use pages any more.
func (m *rowsMend) from(pages state.Incoming, taken func()) {
	m.wanted.Store(false)
	m.working = true
	files := m.replay.state.Files()
	m.background(func() (err error) {
		defer taken()
		m.rebuild, err = state.NewRebuild(files, pages)
		return err
	})
}

// background calls do, which alone uses rebuild meanwhile, and goes on afterwards.
func (m *rowsMend) background(do func() error) {
	busy := make(chan struct{})
	m.busy = busy
	m.env.Sched.Go(func() {
		defer close(busy)
		err := do()
		m.env.Post(func() { m.next(err, saveTries) })
	})
}

// next brings the new rows nearer to the old ones, and replaces these when both are at one index.
func (m *rowsMend) next(err error, tries int) {
	r := m.replay
	switch {
	case err != nil:
		m.end(err)
		return
	case r.state.Files().Damaged() == nil: // a later checkpoint has replaced them meanwhile
		m.end(nil)
		return
	}
	if r.finish(); r.dead {
		return
	}
	to := min(r.applied(), max(r.Ledger.HardState().Commit, r.Ledger.Whole()))
	if m.rebuild.Index()+fewEntries >= to {
		err = m.apply(to)
	}
	switch {
	case err != nil:
		m.end(err)
	case m.rebuild.Index() < to:
		m.background(func() error { return m.apply(to) })
	case to < r.applied() && tries > 0:
		r.After(saveRetry, func() { m.next(nil, tries-1) })
	default:
		m.end(m.replace())
	}
}

// apply applies one chunk of the entries up to an index to the new rows.
func (m *rowsMend) apply(to codec.Index) error {
	from := m.rebuild.Index() + 1
	if from > to {
		return nil
	}
	entries, err := m.env.Ledger.Read(from, to, replayChunk)
	if err != nil {
		return fmt.Errorf("read the log from index %d: %w", from, err)
	}
	return m.rebuild.Apply(m.env.Sched.Now(), entries)
}

// replace replaces the damaged rows.
func (m *rowsMend) replace() error {
	store, err := m.rebuild.Finish(m.replay.state.At())
	if m.rebuild = nil; err != nil {
		return err
	}
	m.replay.replaceStore(store)
	return nil
}

// end ends the attempt.
func (m *rowsMend) end(err error) {
	m.stop()
	m.wanted.Store(false)
	if m.working = false; err != nil {
		m.repair.Failed(err)
		return
	}
	m.replay.checkpoints.dropOldCopy()
	m.replay.checkpoints.provider.Send(provider.CheckpointsOutdated{}) // they have links to the damaged files
	m.repair.Repaired()
}

// stop deletes new rows that are not finished.
func (m *rowsMend) stop() {
	if m.busy != nil {
		<-m.busy
	}
	if m.rebuild != nil {
		_ = m.rebuild.Discard() // the next start deletes what is left
	}
	m.rebuild = nil
}

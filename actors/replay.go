package actors

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	// replayChunk is how many bytes of entries are read from the ledger and applied
	// before waiting callers are answered.
	replayChunk = 8 << 20
	minSweep    = 64
)

// Messages to replay.
type (
	// committed has entries that Raft committed, or that catch-up verified and stored.
	committed struct {
		entries []codec.Entry
		bytes   int64
	}
	// advance allows replay to read the ledger up to an index.
	advance struct{ to codec.Index }
	// waitApplied requests a call of done after index at was applied.
	waitApplied struct {
		ctx  context.Context // of the caller
		at   codec.Index
		done func() // must return at once
	}
)

// replayView is an immutable view of replay for other goroutines.
type replayView struct {
	applied  codec.Index
	target   codec.Index
	digest   codec.Digest
	block    codec.BlockDigest
	blockEnd codec.Index
	perSec   float64
	started  time.Time   // when replay began to read the ledger; zero: it is not behind
	making   codec.Index // index at which a checkpoint is being made; 0: none is
}

// replayer is the replay actor. It owns the state. It accepts entries from Raft and from the
// ledger, in any order, and applies each once. These parts of it have files of their own: execution,
// checkpoints, reclaim and rowsMend.
type replayer struct {
	// set once
	env
	state  *state.State
	result func(state.Outcome)

	// shared
	view  atomic.Pointer[replayView]
	alive atomic.Pointer[time.Time] // when prune last ran; it stands still while a write of rows hangs

	// owned by the actor
	target  codec.Index   // entries up to here may be applied
	ahead   []committed   // entries that wait for earlier ones from the ledger, in order
	entries []codec.Entry // scratch of applyAhead
	taking  bool          // a call of applyAhead is in the mailbox
	reading chan struct{} // closed when the chunk that is being read was sent; nil: none
	waiters []waitApplied
	dead    bool

	sweep int // number of waiters at which the cancelled ones are removed

	behind struct { // since and from when it reads the ledger
		since time.Time
		from  codec.Index
	}

	execution   execution
	checkpoints checkpoints
	reclaim     reclaim
	mend        rowsMend

	settle  func(*state.Origin, func())              // raftActor.settle
	missed  func(func(codec.SessionID, uint64) bool) // client.missed
	keepLog int64                                    // see Config.KeepLog
	bulk    int                                      // see Config.Bulk
}

// init sets the parts up, before the actor starts. named is the checkpoint of the provider.
func (r *replayer) init(e env, s *state.State, procedures map[string]state.Procedure, named *atomic.Pointer[codec.Checkpoint]) {
	r.env, r.state = e, s
	r.execution = execution{env: &r.env, executor: state.NewExecutor(s, procedures)}
	r.checkpoints = checkpoints{env: &r.env, state: s, changed: r.publish, named: named}
}

func (r *replayer) Receive(m any) {
	if m == (stopping{}) {
		r.credit.end()
		if r.reading != nil {
			<-r.reading // the ledger may be closed after this returns
		}
		r.checkpoints.stop()
		r.mend.stop()
		return
	}
	if r.dead {
		if m, ok := m.(execute); ok {
			m.reply(closedAnswer)
		}
		return
	}
	switch m := m.(type) {
	case started:
		r.publish() // the state may have all of the log
		r.mend.start(r)
		r.prune()
		r.reclaim.start(r)
		r.prepare()
	case committed:
		r.committed(m)
	case advance:
		r.target = max(r.target, m.to)
		r.continueReplay()
	case leads:
		if r.finish(); !r.dead {
			r.execution.leads(m)
		}
	case execute:
		r.execution.execute(m)
	case markWanted:
		r.checkpoints.want(m.at)
	case replaceState:
		r.replace(m)
	case state.Voters:
		if !r.dead {
			r.execution.clocks(m)
		}
	case waitApplied:
		r.wait(m)
	case run:
		m()
	}
}

// committed adds entries to ahead. applyAhead applies them together with those that are in the
// mailbox now: large commits cost less.
func (r *replayer) committed(m committed) {
	have, last := r.applied(), lastIndex(m.entries)
	if n := len(r.ahead); n > 0 {
		have = max(have, lastIndex(r.ahead[n-1].entries))
	}
	if last <= have { // they came from both Raft and catch-up
		r.credit.giveBack(m.bytes)
		return
	}
	if first := m.entries[0].Index; first <= have {
		m.entries = m.entries[have+1-first:]
	}
	r.ahead = append(r.ahead, m)
	if m.entries[0].Index <= max(r.target, r.applied())+1 {
		r.target = max(r.target, last)
	}
	r.continueReplay()
}

// continueReplay fetches the next entries that may be applied: from memory if possible,
// otherwise from the ledger.
func (r *replayer) continueReplay() {
	next := r.applied() + 1
	if r.dead || next > r.target {
		return
	}
	if r.behind.since.IsZero() {
		r.behind.since, r.behind.from = r.sched.Now(), r.applied()
	}
	if len(r.ahead) == 0 || r.ahead[0].entries[0].Index > next {
		r.read(next)
	} else if !r.taking {
		r.taking = true
		r.post(func() {
			r.taking = false
			r.applyAhead()
		})
	}
}

// applyAhead applies the first entries in ahead, if they are next.
func (r *replayer) applyAhead() {
	next := r.applied() + 1
	entries := r.entries[:0]
	var bytes int64
	n := 0
	for ; n < len(r.ahead) && r.ahead[n].entries[0].Index <= next && bytes < replayChunk; n++ {
		m := &r.ahead[n]
		if last := lastIndex(m.entries); last >= next { // others came from the ledger meanwhile
			entries = append(entries, m.entries[next-m.entries[0].Index:]...)
			next = last + 1
		}
		bytes += m.bytes
	}
	clear(r.ahead[:n])
	r.ahead = r.ahead[n:]
	if len(entries) > 0 {
		r.apply(entries)
	}
	clear(entries)
	r.entries = entries
	r.credit.giveBack(bytes)
	r.continueReplay()
	r.execution.work()
}

// read starts reading the next chunk from index next on, unless one is being read, or
// ahead has the entries.
func (r *replayer) read(next codec.Index) {
	to := r.target
	for _, m := range r.ahead {
		if first := m.entries[0].Index; first > next {
			to = min(to, first-1)
			break
		} else if lastIndex(m.entries) >= next {
			return
		}
	}
	if r.reading != nil || next > to || next <= r.ledger.Begin().Index { // below, this node waits for the group's state
		return
	}
	sent := make(chan struct{})
	r.reading = sent
	r.sched.Go(func() {
		defer close(sent)
		entries, err := r.ledger.Read(next, to, replayChunk)
		if err != nil {
			err = fmt.Errorf("replay from index %d: %w", next, err)
		}
		r.post(func() { r.chunk(next, entries, err) })
	})
}

// chunk applies a chunk while the next one is being read.
func (r *replayer) chunk(from codec.Index, entries []codec.Entry, err error) {
	r.reading = nil
	if err != nil && from > r.applied() { // otherwise a checkpoint has replaced the state, and the log
		r.die(err)
		return
	}
	applied, last := r.applied(), lastIndex(entries)
	r.read(max(applied, last) + 1) // entries from Raft may not be in the ledger yet
	if last > applied {
		r.apply(entries[applied+1-entries[0].Index:])
	}
	r.continueReplay()
	r.execution.work()
}

// lastIndex returns the index of the last entry, or 0 without entries.
func lastIndex(entries []codec.Entry) codec.Index {
	if len(entries) == 0 {
		return 0
	}
	return entries[len(entries)-1].Index
}

func (r *replayer) applied() codec.Index { return r.state.At().Index }

// apply applies entries, and stops at a mark for a moment.
func (r *replayer) apply(entries []codec.Entry) {
	if first, mark := r.applied()+1, r.checkpoints.mark; mark >= first && mark-first < codec.Index(len(entries)-1) {
		n := mark - first + 1
		r.applyAll(entries[:n])
		entries = entries[n:]
	}
	if !r.dead {
		r.applyAll(entries)
	}
}

// applyAll applies entries. Many of them are written in the background, while the next ones are applied. A leader
// computes on what it has applied, so it waits.
func (r *replayer) applyAll(entries []codec.Entry) {
	write, err := r.state.Begin(r.sched.Now(), entries, r.result)
	if err != nil {
		r.die(err)
		return
	}
	if len(entries) < r.bulk || r.execution.executor.Term() != 0 {
		r.finish()
		return
	}
	r.sched.Go(func() {
		write()
		r.post(func() {
			if r.state.Written() { // otherwise the next ones are being written
				r.finish()
			}
		})
	})
	r.progressed()
}

// finish makes all entries visible that were applied.
func (r *replayer) finish() {
	if r.dead {
		return
	}
	if err := r.state.Finish(); err != nil {
		r.die(err)
		return
	}
	r.progressed()
}

func (r *replayer) progressed() {
	r.execution.executor.Applied()
	if r.applied() >= r.target {
		r.behind.since = time.Time{}
	}
	r.checkpoints.reached()
	r.publish()
	r.answerWaiting()
}

func (r *replayer) publish() {
	at := r.state.Seen()
	v := &replayView{making: r.checkpoints.next(), applied: at.Index, target: r.target, digest: at.Hash, blockEnd: at.BlockEnd, started: r.behind.since}
	if at.Blocks > 0 {
		v.block = codec.BlockDigest{Block: at.Blocks - 1, Digest: at.AtBlock}
	}
	if d := r.sched.Now().Sub(r.behind.since).Seconds(); !r.behind.since.IsZero() && d > 0 {
		v.perSec = float64(v.applied-r.behind.from) / d
	}
	r.view.Store(v)
}

// prepare lets the checkpoints look from time to time whether one should be prepared, unless this node is behind.
func (r *replayer) prepare() {
	r.after(prepareEvery, r.prepare)
	if !r.dead && r.applied() >= r.target {
		r.checkpoints.prepare()
	}
}

// wait adds a waiter for an index.
func (r *replayer) wait(w waitApplied) {
	if w.at <= r.state.Seen().Index {
		w.done()
		return
	}
	if len(r.waiters) >= r.sweep {
		r.waiters = slices.DeleteFunc(r.waiters, func(w waitApplied) bool { return w.ctx.Err() != nil })
		r.sweep = 2*len(r.waiters) + minSweep
	}
	r.waiters = append(r.waiters, w)
}

func (r *replayer) answerWaiting() {
	applied := r.state.Seen().Index
	waiters := r.waiters[:0]
	for _, w := range r.waiters {
		if w.at <= applied {
			w.done()
		} else {
			waiters = append(waiters, w)
		}
	}
	clear(r.waiters[len(waiters):])
	r.waiters = waiters
}

// die ends replay for good, because the state can no longer be trusted.
func (r *replayer) die(err error) {
	r.dead = true
	r.credit.end()
	r.waiters, r.ahead = nil, nil
	r.execution.end()
	r.fail(err)
}

// appliedNow returns the last applied index as replay has published it. Any goroutine may call it.
func (r *replayer) appliedNow() codec.Index {
	if v := r.view.Load(); v != nil {
		return v.applied
	}
	return 0
}

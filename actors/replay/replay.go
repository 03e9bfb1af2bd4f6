package replay

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	// replayChunk is how many bytes of entries are read from the ledger and applied
	// before waiting callers are answered.
	replayChunk = 8 << 20
	minSweep    = 64
)

// replayer is the replay actor.
type replayer struct {
	actor.Env
	shared *Actor
	state  *state.State
	client *clientsession.Client
	raft   *actor.Address
	bulk   int // see Config.Bulk

	target  codec.Index   // entries up to here may be applied
	ahead   []committed   // entries that wait for earlier ones from the ledger, in order
	entries []codec.Entry // scratch of applyAhead
	taking  bool          // a call of applyAhead is in the mailbox
	reading chan struct{} // closed when the chunk that is being read was sent; nil: none
	waiters []Wait
	dead    bool

	sweep int // number of waiters at which the cancelled ones are removed

	behind struct { // since and from when it reads the ledger
		since time.Time
		from  codec.Index
	}

	execution   execution
	checkpoints checkpoints
	gather      gather
	pruner      pruner
	upkeep      upkeep
	mend        rowsMend
}

func newReplayer(a *Actor, env actor.Env, cfg Config) *replayer {
	a.credit = newCredit()
	r := &replayer{Env: env, shared: a, state: cfg.State, client: cfg.Client, raft: cfg.Raft, bulk: cfg.Bulk}
	r.execution = execution{env: &r.Env, raft: cfg.Raft, executor: cfg.Executor}
	r.checkpoints = checkpoints{
		env: &r.Env, state: cfg.State, provider: &cfg.Provider.Address, offered: cfg.Provider.Checkpoint, changed: r.publish, least: cfg.Prepare,
	}
	r.gather = gather{replay: r}
	r.pruner = pruner{replay: r, keep: cfg.KeepLog}
	r.upkeep = upkeep{replay: r, served: cfg.Provider.Counts}
	r.mend = rowsMend{
		replay: r, env: &r.Env, wanted: &a.wantsState,
		repair: actor.Repair{Sched: env.Sched, Logger: cfg.RepairLogger, Part: "state", Counts: &a.damage},
	}
	return r
}

func (r *replayer) Receive(m any) {
	if m == (actor.Stopping{}) {
		r.shared.credit.end()
		if r.reading != nil {
			<-r.reading // the ledger may be closed after this returns
		}
		r.checkpoints.stop()
		r.mend.stop()
		return
	}
	if r.dead {
		if m, ok := m.(Execute); ok {
			m.Reply(actor.ClosedAnswer)
		}
		return
	}
	switch m := m.(type) {
	case actor.Started:
		r.publish() // the state may have all of the log
		r.mend.start()
		r.pruner.run()
		r.upkeep.start()
	case committed:
		r.committed(m)
	case Gather:
		r.gather.more = bool(m)
	case Advance:
		r.target = max(r.target, m.To)
		r.continueReplay()
	case Wait:
		r.wait(m)
	case Leads:
		if r.finish(); !r.dead {
			r.execution.leads(m)
		}
	case Clocks:
		r.execution.clocks(m.Voters)
	case Execute:
		r.execution.execute(m)
	case ProposalRefused:
		r.execution.refused(m.batch)
	case MarkWanted:
		r.checkpoints.want(m.At)
	case ReplaceState:
		r.replace(m)
	case LogAligned:
		r.aligned(m.request)
	case Flush:
		_ = r.state.StartFlush() // later errors are the same
		durable, err := r.state.Durable()
		r.raft.Send(Flushed{Durable: durable, Err: err})
	case actor.Callback:
		m.Run()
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
		r.shared.credit.giveBack(m.bytes)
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
		r.behind.since, r.behind.from = r.Sched.Now(), r.applied()
	}
	if len(r.ahead) == 0 || r.ahead[0].entries[0].Index > next {
		r.read(next)
	} else if !r.taking && !r.gather.hold() {
		r.taking = true
		r.Post(func() {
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
	r.shared.credit.giveBack(bytes)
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
	if r.reading != nil || next > to || next <= r.Ledger.Begin().Index { // below, this node waits for the group's state
		return
	}
	sent := make(chan struct{})
	r.reading = sent
	r.Sched.Go(func() {
		defer close(sent)
		entries, err := r.Ledger.Read(next, to, replayChunk)
		if err != nil {
			err = fmt.Errorf("replay from index %d: %w", next, err)
		}
		r.Post(func() { r.chunk(next, entries, err) })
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

// applyAll applies entries. Many or large ones are written in the background, while the next ones are applied. A leader
// computes on what it has applied, so it waits.
func (r *replayer) applyAll(entries []codec.Entry) {
	write, err := r.state.Begin(r.Sched.Now(), entries, r.client.Deliver)
	if err != nil {
		r.die(err)
		return
	}
	if few := len(entries) < r.bulk && sizeOf(entries) < replayChunk/2; few || r.execution.executor.Term() != 0 {
		r.finish()
		return
	}
	r.Sched.Go(func() {
		write()
		r.Post(func() {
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
	v := &View{Applied: at.Index, Target: r.target, Digest: at.Hash, BlockEnd: at.BlockEnd, Mark: r.checkpoints.next(), started: r.behind.since}
	if at.Blocks > 0 {
		v.Block = codec.BlockDigest{Block: at.Blocks - 1, Digest: at.AtBlock}
	}
	if d := r.Sched.Now().Sub(r.behind.since).Seconds(); !r.behind.since.IsZero() && d > 0 {
		v.perSec = float64(v.Applied-r.behind.from) / d
	}
	r.shared.view.Store(v)
}

// wait adds a waiter for an index.
func (r *replayer) wait(w Wait) {
	if w.At <= r.state.Seen().Index {
		w.Done()
		return
	}
	if len(r.waiters) >= r.sweep {
		r.waiters = slices.DeleteFunc(r.waiters, func(w Wait) bool { return w.Ctx.Err() != nil })
		r.sweep = 2*len(r.waiters) + minSweep
	}
	r.waiters = append(r.waiters, w)
}

func (r *replayer) answerWaiting() {
	applied := r.state.Seen().Index
	waiters := r.waiters[:0]
	for _, w := range r.waiters {
		if w.At <= applied {
			w.Done()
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
	r.shared.credit.end()
	r.waiters, r.ahead = nil, nil
	r.execution.end()
	r.Fail(err)
}

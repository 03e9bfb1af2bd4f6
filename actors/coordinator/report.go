package coordinator

import (
	"maps"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/status"
)

const (
	publishEvery = 100 * time.Millisecond
	reportEvery  = 5 * time.Second // interval of the news about a session
	keptSessions = 16              // sessions that ended
	keptCells    = 512             // cells of their maps
)

// endedSession is a session that ended, with its map.
type endedSession struct {
	*status.SyncStatus
	blocks catchup.Map
}

// reporter shows the sessions to others: in the Actor, as news, and in the log.
type reporter struct {
	env    *actor.Env
	shared *Actor
	took   func(time.Duration) // see Config.Took

	sums    Totals                // of the sessions that have ended
	dispute *catchup.DisputeError // the first one
}

// requested publishes what the next session is for.
func (r *reporter) requested(w Want) {
	r.shared.inBackground.Store(w.InBackground && (w.Repair != nil || w.State))
}

// disputed reports the first dispute among the voters. d may be nil.
func (r *reporter) disputed(d *catchup.DisputeError) {
	if d != nil && r.dispute == nil {
		r.dispute = d
		r.env.Logger.Error("members hold different logs", "err", d)
	}
}

// status returns the state of a session.
func (r *reporter) status(s *session) *status.SyncStatus {
	st := s.plan.Status()
	st.Started, st.Moved, st.Entries, st.Counts.StrayFrames = s.started, s.storedAt, s.stored, s.stray.Load()
	st.Finished = false // the plan may have ended: the session goes on until the ledger has what it brought
	if a := s.agree; a != nil && s.state == nil {
		var root codec.SizedRoot
		root, st.ProvedBy, _ = a.Agreed()
		st.Root, st.RootOf, st.Voters = root.Root, root.Blocks, len(a.Voters())
		if silent := a.Silent(); root.Blocks == 0 && len(silent) > 0 {
			st.Waiting = "a majority of the voters has to state the log's root; not heard: " + codec.ShortPeers(silent)
		}
	}
	if f := s.state; f != nil {
		st.State, st.Root, st.RootOf, st.ProvedBy = f.of.Index, f.of.Root, f.of.Pages, f.by
		if f.choice != nil {
			st.Voters = len(f.choice.Voters())
		}
		if f.choice != nil && f.incoming == nil {
			st.Waiting = "a majority of the voters has to make a copy of the state"
			if silent := f.choice.Silent(); len(silent) > 0 {
				st.Waiting += "; not heard: " + codec.ShortPeers(silent)
			}
		}
	}
	if r.dispute != nil {
		st.Dispute = r.dispute.Error()
	}
	return &st
}

// publish shows a session's status and the totals to others.
func (r *reporter) publish(s *session, st *status.SyncStatus) {
	totals := r.sums
	if !st.Finished {
		totals = totals.plus(st)
		s.publishedAt = r.env.Sched.Now()
	}
	r.shared.totals.Store(&totals)
	r.shared.view.Store(st)
}

// began reports that a session fetches the blocks up to a number.
func (r *reporter) began(s *session, to uint64) {
	r.env.Announce(SyncBegan{Session: s.id, From: s.from, To: to, Why: s.want.Why})
	r.env.Logger.Info("catch-up begins", "why", s.want.Why, "from_block", s.from, "to_block", to, "session", s.id)
}

// progress reports the progress every reportEvery, and every second time in the log.
func (r *reporter) progress(s *session, st *status.SyncStatus) {
	now := r.env.Sched.Now()
	if now.Sub(s.reportedAt) < reportEvery || st.Needed == 0 {
		return
	}
	s.reportedAt = now
	s.reports++
	r.env.Announce(SyncMoved{st})
	if s.reports%2 > 0 {
		return
	}
	attrs := []any{
		"session", s.id, "blocks", st.Done, "to_block", s.from + st.Needed,
		"percent", 100 * st.Done / st.Needed, "bytes_per_s", int64(st.PerSec),
	}
	if st.Left >= 0 {
		attrs = append(attrs, "left_seconds", int(st.Left.Seconds()))
	}
	if st.Waiting != "" {
		attrs = append(attrs, "bound_by", st.Waiting)
	}
	r.env.Logger.Info("catch-up goes on", attrs...)
}

// ended counts and reports the end of a session, and returns its last status.
func (r *reporter) ended(s *session, err error) *status.SyncStatus {
	st, blocks, outcome := r.status(s), s.plan.Map(keptCells), OutcomeNothing
	st.Finished, st.Map = true, blocks.Draw(keptCells)
	switch {
	case err != nil:
		outcome, st.Error = OutcomeFailed, err.Error()
	case st.Done > 0:
		if outcome = OutcomeDone; r.took != nil {
			r.took(st.Elapsed)
		}
	}
	r.sums = r.sums.plus(st)
	r.sums.Ended = maps.Clone(r.sums.Ended)
	if r.sums.Ended == nil {
		r.sums.Ended = map[Outcome]uint64{}
	}
	r.sums.Ended[outcome]++
	if err != nil || st.Needed > 0 && s.early == nil { // an early fetch that nobody confirmed has not begun
		r.announceEnd(st, err)
		past := []endedSession{{st, blocks}}
		if old := r.shared.past.Load(); old != nil {
			past = append(past, (*old)[:min(len(*old), keptSessions-1)]...)
		}
		r.shared.past.Store(&past)
	}
	return st
}

func (r *reporter) announceEnd(s *status.SyncStatus, err error) {
	r.env.Announce(SyncEnded{Status: s, Err: err})
	peers := 0
	for _, p := range s.Peers {
		if p.Blocks > 0 {
			peers++
		}
	}
	attrs := []any{
		"session", s.Session, "from_block", s.From, "blocks", s.Done, "entries", s.Entries, "bytes", s.Bytes,
		"seconds", s.Elapsed.Round(100 * time.Millisecond).Seconds(), "bytes_per_s", int64(s.PerSec), "peers", peers, "doubled_bytes", s.Doubled,
		"fetched_bytes", s.Fetched, "reused_bytes", s.Reused,
	}
	if err != nil {
		r.env.Logger.Warn("catch-up failed", append(attrs, "err", err)...)
		return
	}
	r.env.Logger.Info("catch-up done", attrs...)
}

// Outcome says how a sync session ended.
type Outcome string

// The outcomes.
const (
	OutcomeDone    Outcome = "done"
	OutcomeNothing Outcome = "nothing" // no block was missing, or Raft sends the entries
	OutcomeFailed  Outcome = "failed"
)

// Outcomes returns all outcomes.
func Outcomes() []Outcome { return []Outcome{OutcomeDone, OutcomeNothing, OutcomeFailed} }

// Totals sums the sync sessions of a group, including the running one. The sums
// never decrease.
type Totals struct {
	status.SyncCounts
	Done    uint64 // blocks that were stored
	Bytes   uint64 // size of the blocks in Done
	Entries uint64 // entries in the blocks of Done
	Doubled uint64 // bytes of blocks that had arrived before
	Ended   map[Outcome]uint64
}

// plus returns t with a session added.
func (t Totals) plus(s *status.SyncStatus) Totals {
	t.SyncCounts = t.SyncCounts.Plus(s.Counts)
	t.Done += s.Done
	t.Bytes += s.Bytes
	t.Entries += s.Entries
	t.Doubled += s.Doubled
	return t
}

package actors

import (
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// Counts counts events in a group on this node since it was opened. Fields whose
// comment says "now" can decrease.
type Counts struct {
	LeaderChanges uint64 // changes of the leader
	RaftRefused   uint64 // Raft messages that were refused
	Commands      CommandCounts
	Reads         ReadCounts
	Served        ServeCounts
	Synced        SyncTotals
	LogDamage     DamageCounts
	RowsDamage    DamageCounts
	Scrubs        uint64         // passes of the scrub that have ended
	ScrubBytes    uint64         // that it has read
	Mailboxes     map[string]int // waiting messages now, by actor; all fetchers count as one
	ReplayTarget  codec.Index    // the machine may apply entries up to here, now
	ReplayBytes   int64          // bytes of the entries on the way to replay, now
	Window        int64          // bytes that a catch-up may hold or request at once
}

// CommandCounts counts the requests of this node, by their outcome.
type CommandCounts struct {
	Applied   uint64 // committed
	Rejected  uint64 // ended without an effect: an error, a conflict, or a wait
	Refused   uint64 // refused by the leader, without a retry
	Unknown   uint64 // their session or result was forgotten
	Abandoned uint64 // the caller stopped waiting
	Stopped   uint64 // the group stopped on this node
}

// ReadCounts counts linearizable reads on this node.
type ReadCounts struct {
	Strong uint64 // reads that a leader confirmed
	Failed uint64 // reads without a confirmation
	Rounds uint64 // confirmations; several reads share one
}

// ServeCounts counts what this node served to peers that catch up.
type ServeCounts struct {
	Blocks   uint64
	Bytes    uint64 // blocks and leaves, before compression
	Ended    uint64 // leases that ended
	Busy     uint64 // leases that were refused because too many are served
	Sessions int64  // streams of peers now
	Leases   int64  // open leases now
	Unsent   int64  // bytes queued in streams now
}

// SyncOutcome says how a sync session ended.
type SyncOutcome string

// The outcomes.
const (
	SyncDone    SyncOutcome = "done"
	SyncNothing SyncOutcome = "nothing" // no block was missing, or Raft sends the entries
	SyncFailed  SyncOutcome = "failed"
)

// SyncOutcomes returns all outcomes.
func SyncOutcomes() []SyncOutcome { return []SyncOutcome{SyncDone, SyncNothing, SyncFailed} }

// SyncTotals sums the sync sessions of a group, including the running one. The sums
// never decrease.
type SyncTotals struct {
	status.SyncCounts
	Done    uint64 // blocks that were stored
	Bytes   uint64 // size of the blocks in Done
	Entries uint64 // entries in the blocks of Done
	Doubled uint64 // bytes of blocks that had arrived before
	Ended   map[SyncOutcome]uint64
}

// plus returns t with a session added.
func (t SyncTotals) plus(s *status.SyncStatus) SyncTotals {
	t.SyncCounts = t.SyncCounts.Plus(s.Counts)
	t.Done += s.Done
	t.Bytes += s.Bytes
	t.Entries += s.Entries
	t.Doubled += s.Doubled
	return t
}

// counters holds the Counts that actors and callers change.
type counters struct {
	mu     sync.Mutex
	counts Counts
}

// add lets f change the counts.
func (c *counters) add(f func(*Counts)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.counts)
}

func (c *counters) read() Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts
}

// ended counts a command by its outcome.
func (c *counters) ended(o state.Outcome) {
	c.add(func(c *Counts) {
		switch {
		case o.Err == nil && o.Result != state.ResultOK:
			c.Commands.Rejected++
		case o.Err == nil:
			c.Commands.Applied++
		case o.Err == ErrClosed: //nolint:errorlint // never wrapped here
			c.Commands.Stopped++
		case o.Err == ErrSessionExpired: //nolint:errorlint // never wrapped here
			c.Commands.Unknown++
		default:
			c.Commands.Refused++
		}
	})
}

// Counts returns the current counts.
func (g *Group) Counts() Counts {
	c := g.counters.read()
	c.Mailboxes, c.Window = g.system.waiting(), g.cfg.Window
	if !g.started.Load() {
		return c
	}
	c.ReplayBytes = g.credit.used.Load()
	if v := g.replay.view.Load(); v != nil {
		c.ReplayTarget = v.target
	}
	if t := g.coordinator.totals.Load(); t != nil {
		c.Synced = *t
	}
	return c
}

// Observer gets a duration after each operation. It must not block. It may be nil.
type Observer func(time.Duration)

func (o Observer) observe(d time.Duration) {
	if o != nil {
		o(d)
	}
}

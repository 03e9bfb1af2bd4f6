// Package replay has the actor that owns the state. It takes entries from Raft and from the catch-up, in any order, and
// applies each once. On the leader it also executes the clients' requests, and proposes their entries to the Raft actor.
//
// These parts of it have files of their own:
//
//	execution    runs requests in batches while this node leads; triage chooses among them while disks are full
//	checkpoints  copies the state for members that need it
//	gather       joins the entries of a catch-up to large commits
//	pruner       deletes old blocks
//	upkeep       brings back the space of deleted rows and blocks, and lets checkpoints be prepared
//	rowsMend     repairs damaged rows
//
// Credit bounds the entries in the mailbox: a sender without credit sends only an Advance, and replay reads the ledger.
// There is one Wait for each goroutine that waits, and one Execute for each call that the Raft actor holds.
//
// The actor waits for the writes of rows. While it applies one chunk of the ledger, a goroutine reads the next.
package replay

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// Messages to replay. Actor.Apply sends entries.
type (
	// Advance allows replay to read the ledger up to an index.
	Advance struct{ To codec.Index }
	// Gather precedes the entries of a catch-up. It says whether further ones will follow so soon that these should wait for them.
	Gather bool
	// Wait asks for a call of Done once the entry At is applied. Done may not be called after Ctx has ended.
	Wait struct {
		Ctx  context.Context
		At   codec.Index
		Done func() // must return at once
	}
	// Flush lets replay begin to make the rows durable. Flushed is the reply to the Raft actor.
	Flush struct{}
	// Flushed has the index that the rows have after a crash.
	Flushed struct {
		Durable codec.Index
		Err     error
	}

	// committed has entries that Raft has committed, or that the catch-up has verified and stored.
	committed struct {
		entries []codec.Entry
		bytes   int64
	}
)

// Config configures the replay actor.
type Config struct {
	State    *state.State
	Executor *state.Executor       // of State
	Client   *clientsession.Client // gets the outcomes of this node's requests
	Raft     *actor.Address        // gets Proposal, Yield, AlignLog and Flushed
	Provider *provider.Actor       // gets the checkpoints

	// KeepLog is how many bytes of the log are kept at least. 0: the size of the state, but at least 256 MiB. Negative: all.
	KeepLog int64
	// Bulk is the number of entries that are written in the background, if they arrive together.
	Bulk int
	// Prepare is the size of a state, in bytes, from which checkpoints are made before a member asks for one. 0: never.
	Prepare int64
	// RepairLogger logs the repair of the rows.
	RepairLogger *slog.Logger
}

// Actor is what others have of the replay actor: its address, and what it publishes. Any goroutine may use it.
type Actor struct {
	actor.Address
	credit     *credit
	view       atomic.Pointer[View]
	alive      atomic.Pointer[time.Time]
	wantsState atomic.Bool
	damage     actor.Counter[actor.DamageCounts]
}

// Start starts the actor.
func (a *Actor) Start(env actor.Env, cfg Config) {
	r := newReplayer(a, env, cfg)
	r.Spawn(&a.Address, "replay", r, env.Fail)
}

// Apply sends committed entries to the actor, unless too many are on the way. Then it reads them from the ledger, after an
// Advance.
func (a *Actor) Apply(entries []codec.Entry) {
	if size := sizeOf(entries); a.credit.take(size) {
		a.Send(committed{entries: entries, bytes: size})
	}
}

// ApplyOrWait is like Apply, but waits for room until late is closed or the actor has ended. It reports whether it has sent
// the entries. Only one goroutine may call it at a time.
func (a *Actor) ApplyOrWait(entries []codec.Entry, late <-chan struct{}) bool {
	size := sizeOf(entries)
	if !a.credit.await(size, late) {
		return false
	}
	a.Send(committed{entries: entries, bytes: size})
	return true
}

// Queued returns the size of the entries on the way to the actor, in bytes.
func (a *Actor) Queued() int64 { return a.credit.used.Load() }

// View returns how far replay is. ok is false until the actor has handled its first message.
func (a *Actor) View() (v View, ok bool) {
	if p := a.view.Load(); p != nil {
		return *p, true
	}
	return v, false
}

// Alive returns a time that the actor renews each second. It stands still while a write of rows hangs. Zero: not started.
func (a *Actor) Alive() (t time.Time) {
	if p := a.alive.Load(); p != nil {
		t = *p
	}
	return t
}

// WantsState reports whether the rows are damaged, and only a checkpoint of the other voters can repair them.
func (a *Actor) WantsState() bool { return a.wantsState.Load() }

// Damage returns the counts about damaged rows.
func (a *Actor) Damage() actor.DamageCounts { return a.damage.Read() }

// MaxLag is how many entries a state may lack and still count as up to date.
const MaxLag = 1024

// View says how far replay is.
type View struct {
	Applied  codec.Index
	Target   codec.Index // entries up to here may be applied
	Digest   codec.Digest
	Block    codec.BlockDigest // at the end of the last whole block
	BlockEnd codec.Index
	Mark     codec.Index // index at which a checkpoint is wanted or being made; 0: none is

	perSec  float64
	started time.Time // when replay began to read the ledger; zero: it is not behind
}

// Status returns how far replay is on its way to the commit index.
func (v View) Status(committed codec.Index, now time.Time) *status.ReplayStatus {
	s := &status.ReplayStatus{Index: v.Applied, Of: max(v.Target, committed), Left: -1}
	if !v.started.IsZero() {
		s.PerSec, s.Elapsed = v.perSec, now.Sub(v.started)
	}
	if s.PerSec > 0 {
		s.Left = time.Duration(float64(s.Of-s.Index) / s.PerSec * float64(time.Second))
	}
	return s
}

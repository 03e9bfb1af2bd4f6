// Package coordinator has the actor that runs a catch-up. It asks the peers what they have, merges their offers, and
// dispatches leases to the fetch actors. Blocks that the plan has verified go to the storer.
//
// The decisions are in the pure package catchup: an Agreement finds the root that a majority of the voters states, and a
// Plan assigns the leases and verifies each block against that root. The coordinator turns messages into the plan's events,
// and its effects into messages. It never blocks.
//
//	session.go  one catch-up, from Want to Done
//	agree.go    which voters count, and the root that they agree on
//	early.go    the first blocks from a far peer, while the other voters are dialled
//	state.go    a session that fetches the state instead of the log
//	signed.go   a session of a replica, for which the voters have signed the root
//	report.go   what people see of the sessions
//
// The mailbox has the frames that the fetch actors pass on, which the streams and the plan's window bound, and the offers by
// gossip, which the sender bounds. New and lost bonds are not bounded here.
package coordinator

import (
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/actors/storer"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// Messages to the coordinator, besides those of the fetch actors, storer.Stored and replay.StateReplaced.
type (
	// Want starts a session, or widens the running one.
	Want struct {
		Why          string
		Until        codec.Index    // the session ends when the ledger has this index; 0: at the leader's head
		Behind       uint64         // without Until: skip the session unless the leader is more than this many blocks ahead
		Repair       storer.Filler  // fill its holes instead. Any peer may help: the ledger's own tree proves the blocks
		State        bool           // fetch the group's state first, and then the log behind it
		InBackground bool           // this member lacks nothing, and replaces damaged data. A checkpoint need not be ahead of its rows
		Reply        *actor.Address // gets VotersStated and Done

		Signed *Signed // for a replica; nil: the voters have to agree
		// Patience is for a replica, where nobody reports the end of a bond. A session that stores nothing for so long asks its
		// peers again, and they have as long to answer. Zero: it waits.
		Patience time.Duration

		afterState bool // an earlier session for this Want has chosen or fetched the state
		optional   bool // State is set only to fetch differences, and the log would do
	}
	// LeaderSeen names the leader that Raft follows. It is empty if there is none.
	LeaderSeen struct{ Peer codec.PeerID }
	// Draw asks for the running session with a map of at most Cells cells. Done gets nil if none runs, and must return at once.
	Draw struct {
		Cells int
		Done  func(*status.SyncStatus)
	}
)

// Replies to Want.
type (
	// VotersStated has the configuration that a peer has stated, and that the session uses.
	VotersStated struct{ Config codec.Configuration }
	// Done says that the ledger has reached the agreed root, or that the session has failed with Err.
	Done struct {
		Err    error
		Leader codec.PeerID // a voter that has said that it leads; it may be empty

		// NeedsState says that a session with a signed root has fetched nothing, because the state costs less than the blocks.
		NeedsState bool
	}
)

// Config configures the coordinator. Its functions must return at once.
type Config struct {
	Group  codec.GroupID
	State  *state.State // receives the pages of a checkpoint
	Storer *actor.Address
	Replay *replay.Actor

	Trust        codec.SizedRoot // a root that the operator configured; 0 blocks: none
	Window       int64           // limit of the bytes that a session holds or requests at once
	Uncompressed bool            // never ask for compressed blocks
	Archive      bool            // this node keeps the whole log, and so it fetches the state only if there is no other way

	Nonce       func() uint64          // returns a random number that is not 0
	Relayed     func() bool            // reports whether connections may need relays; nil: they do not
	Took        func(time.Duration)    // gets the duration of each session that fetched blocks; may be nil
	FetchFailed func(error)            // gets the panic of a fetch actor
	Diverged    func(Divergence) error // returns the error with which a divergence stops the group
}

// Actor is what others have of the coordinator: its address, and what it publishes. Any goroutine may use it.
type Actor struct {
	actor.Address
	view         atomic.Pointer[status.SyncStatus]
	inBackground atomic.Bool
	totals       atomic.Pointer[Totals]
	past         atomic.Pointer[[]endedSession] // newest first
}

// Start starts the actor.
func (a *Actor) Start(env actor.Env, cfg Config) {
	c := newCoordinator(a, env, cfg)
	c.Spawn(&a.Address, "coordinator", c, env.Fail)
}

// Session returns the running session, or else the last one, or nil. Do not change it.
func (a *Actor) Session() *status.SyncStatus { return a.view.Load() }

// InBackground reports whether that session only replaces damaged data of a member that goes on working.
func (a *Actor) InBackground() bool { return a.inBackground.Load() }

// Totals returns the sums of all sessions.
func (a *Actor) Totals() (t Totals) {
	if p := a.totals.Load(); p != nil {
		t = *p
	}
	return t
}

// Ended returns the last sessions that had something to fetch, newest first. If cells > 0, each has a map of at most that many cells.
func (a *Actor) Ended(cells int) (out []status.SyncStatus) {
	past := a.past.Load()
	if past == nil {
		return nil
	}
	for _, ended := range *past {
		s := *ended.SyncStatus
		if s.Map = nil; cells > 0 {
			s.Map = ended.blocks.Draw(cells)
		}
		out = append(out, s)
	}
	return out
}

// Package raft has the actor that takes part in the group's consensus. It owns the Raft core of package consensus and the
// raft view of the ledger. It hands committed entries to replay, and asks the coordinator for a catch-up when this node is
// behind. Package membership decides who may join, return or stay.
//
// The actor goes through phases, and runs Raft only in the last one; see phase.go. Each chore is a type with its own file:
//
//	founder      waits until this node may found or join the group
//	syncTrigger  decides when a catch-up is needed
//	joiner       asks the leader to add this node
//	progress     exchanges the members' reports and clocks
//	quorum       notices that a majority of the voters is missing
//	readiness    tells a supervisor when it may stop the next member
//	policy       carries out the rules of membership
//	removal      finds out that this node was removed
//	duplicate    stops one of two processes with one identity
//	disks        knows which voters have room
//	handOver     gives leadership away for a slow disk or a missing procedure
//	placer       gives leadership away for priority or distance
//	logMend      repairs a damaged ledger
//
// The actor first handles all messages in its mailbox, and then does the work of Raft. While the saver syncs, new proposals
// collect, and share the next sync. The actor itself waits for a sync only when it founds the group, opens Raft after a
// catch-up, finishes a repair, or records its removal.
//
// The senders bound the mailbox: there is one Tick, and the Group limits the Calls and Frames.
package raft

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/membership"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// TickEvery is the duration of one tick.
const TickEvery = 100 * time.Millisecond

// Messages to the Raft actor, besides actor.BondUp, actor.BondDown and the replies of other actors. Their functions must
// return at once.
type (
	// Tick is the passing of Count times TickEvery. The next one may be sent after the call of Taken.
	Tick struct {
		Count int
		Taken func()
	}
	// Frame is a message on a peer's Raft stream. Done is called after it was handled.
	Frame struct {
		Peer    codec.PeerID
		From    codec.RaftID
		Message codec.Message // nil: it is still arriving
		Done    func()
	}
	// Call is a request of this node or of a peer. Reply is called once.
	Call struct {
		Peer    codec.PeerID
		Message codec.Message
		Reply   func(codec.Answer)
	}
	// HandOver asks this node, if it leads, to let another voter lead.
	HandOver struct{}
	// PriorityChanged follows a call of Actor.SetPriority.
	PriorityChanged struct{}
	// FindHolder asks for membership.Rules.Holder.
	FindHolder struct {
		ID   codec.RaftID
		Done func(codec.Member)
	}
	// InvitationAnswered has a peer's reason why this node may not join, or an empty one.
	InvitationAnswered struct{ Refusal string }
	// RemovalClaimed says that a peer claims that the entry at an index has removed this node.
	RemovalClaimed struct {
		Peer  codec.PeerID
		Index codec.Index
	}
	// Left says that the leader has removed this node at its own request, by the entry at an index.
	Left struct{ Index codec.Index }
	// DuplicateProved says that another process runs with the identity of this node. Err stops the group if this one has to go.
	DuplicateProved struct{ Err error }
)

// The news that the Raft actor announces.
type (
	// LeaderIs says that the leader has changed. Peer is empty if none is known.
	LeaderIs struct {
		Peer codec.PeerID
		Term codec.Term
	}
	// MembersAre says that the configuration has changed. Before has index 0 if none was known.
	MembersAre struct{ Before, Now codec.Configuration }
)

// Config configures the Raft actor. Its functions must return at once.
type Config struct {
	Core    consensus.Config // what is the same at each opening of Raft
	State   *state.State     // for the group's time
	Role    codec.Role       // that this node asks for
	Addrs   func() []string  // at which other members reach this node
	Archive bool             // the log must keep its beginning
	Invited bool             // this node was invited to a restricted group
	Start   Start

	Rules *membership.Rules
	// Write sends a write of the Rules to the leader, and calls done when it has ended.
	Write func(w membership.Write, done func()) (abandon func())

	Saver       *actor.Address
	Coordinator *actor.Address
	Provider    *actor.Address
	Replay      *replay.Actor

	LeaderChanged func(LeaderIs)
	// Removed returns the error that stops the group because the entry at an index has removed this node.
	Removed func(index codec.Index, restricted bool) error
	// RepairLogger logs the repair of the ledger.
	RepairLogger *slog.Logger
}

// Counts counts events of the Raft actor.
type Counts struct {
	LeaderChanges uint64 // to a known leader
	Refused       uint64 // Raft messages
}

// Actor is what others have of the Raft actor: its address, and what it publishes. Any goroutine may use it.
type Actor struct {
	actor.Address
	view     atomic.Pointer[View]
	priority atomic.Uint32
	counts   actor.Counter[Counts]
	damage   actor.Counter[actor.DamageCounts]
}

// Start starts the actor.
func (a *Actor) Start(env actor.Env, cfg Config) {
	r := newRaftActor(a, env, cfg)
	r.Spawn(&a.Address, "consensus", r, env.Fail) // the name is a label of a metric
}

// View returns the newest view, or nil until the actor has handled its first message. Do not change it.
func (a *Actor) View() *View { return a.view.Load() }

// Priority returns this node's priority.
func (a *Actor) Priority() codec.Priority { return codec.Priority(a.priority.Load()) }

// SetPriority sets this node's priority, also before Start.
func (a *Actor) SetPriority(p codec.Priority) { a.priority.Store(uint32(p)) }

// Counts returns the present counts.
func (a *Actor) Counts() Counts { return a.counts.Read() }

// Damage returns the counts about a damaged ledger.
func (a *Actor) Damage() actor.DamageCounts { return a.damage.Read() }

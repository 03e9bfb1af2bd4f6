package actor

import (
	"log/slog"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Env is what an actor has of its group. Each actor has its own copy.
type Env struct {
	System  *System
	Self    codec.PeerID
	Ledger  Ledger
	Network Port
	Sched   Scheduler // also the clock
	Logger  *slog.Logger

	Fail     func(error)             // stops the group
	Announce func(news any)          // tells the owner of the group; it returns at once
	Trusted  func(codec.PeerID) bool // reports whether a peer is a bootstrap peer

	own *Address
}

// Spawn starts the actor that has this Env at an address. A panic ends the actor, and panicked gets a *PanicError.
// No actor is ever restarted.
func (e *Env) Spawn(at *Address, name string, r Receiver, panicked func(error)) {
	e.own = at
	e.System.spawn(at, name, r, panicked)
}

// Address returns the address of the actor, for messages to itself and for replies.
func (e *Env) Address() *Address { return e.own }

// Callback is the message with which an actor continues its own work: after a timer, a read in the background, or the
// answer of a peer. Only Post makes one, so no actor can run code in another.
type Callback struct{ f func() }

// Run continues the work.
func (c Callback) Run() { c.f() }

// Post lets the actor call f after the messages in its mailbox. Any goroutine that the actor has started may call it.
func (e *Env) Post(f func()) { e.own.Send(Callback{f}) }

// After lets the actor call f after d.
func (e *Env) After(d time.Duration, f func()) (stop func()) {
	return e.Sched.AfterFunc(d, func() { e.Post(f) })
}

// Counter has counts that an actor changes and any goroutine reads. T must not hold a map, slice or pointer that changes.
type Counter[T any] struct {
	mu     sync.Mutex
	counts T
}

// Add lets f change the counts.
func (c *Counter[T]) Add(f func(*T)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.counts)
}

// Read returns the counts.
func (c *Counter[T]) Read() T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts
}

// Answers to calls that no actor takes.
var (
	ClosedAnswer = codec.Answer{Status: codec.CallUnavailable, Reason: state.ErrClosed.Error()}
	BusyAnswer   = codec.Answer{Status: codec.CallUnavailable, Reason: "too many calls at once"}
)

// Package actor runs the actors of a group, and has what they all use: their addresses, the clock, the ledger and the
// network. It is the only package that knows the actor library.
package actor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	protoactor "github.com/asynkron/protoactor-go/actor"
)

// Receiver is the code of an actor. Receive gets one message at a time: first Started, at the end Stopping.
type Receiver interface{ Receive(m any) }

type (
	// Started is the first message of an actor.
	Started struct{}
	// Stopping is the last message of an actor.
	Stopping struct{}
)

// Address is where an actor gets its messages. It is valid once Env.Spawn has been called with it. Any goroutine may use it.
type Address struct {
	system *System
	name   string
	number int // distinguishes the actors of a system
	pid    *protoactor.PID
	box    protoactor.Mailbox
}

// Send puts a message into the actor's mailbox. The message must not change afterwards.
func (a *Address) Send(m any) { a.system.library.Root.Send(a.pid, m) }

// Stop stops the actor without waiting for it.
func (a *Address) Stop() { a.system.library.Root.Stop(a.pid) }

// System runs the actors of a group.
type System struct {
	library   *protoactor.ActorSystem
	scheduler Scheduler

	mu      sync.Mutex
	last    int
	running map[*Address]bool
}

// NewSystem returns a system whose library logs to log instead of a console. The library does not log dead letters:
// a late block or timer for an actor that has ended is normal.
func NewSystem(log *slog.Logger, scheduler Scheduler) *System {
	return &System{scheduler: scheduler, running: map[*Address]bool{}, library: protoactor.NewActorSystem(
		protoactor.WithLoggerFactory(func(*protoactor.ActorSystem) *slog.Logger { return slog.New(warningsOnly{log.Handler()}) }),
		protoactor.WithDeadLetterRequestLogging(false),
		protoactor.WithDeadLetterThrottleCount(0),
		protoactor.WithDeadLetterThrottleInterval(time.Millisecond), // how long a goroutine of the library stays
	)}
}

// spawn starts an actor at an address. A panic ends it, and panicked gets a *PanicError.
func (s *System) spawn(a *Address, name string, r Receiver, panicked func(error)) {
	s.mu.Lock()
	s.last++
	*a = Address{system: s, name: name, number: s.last, pid: s.library.NewLocalPID(fmt.Sprint(name, "-", s.last)), box: protoactor.Unbounded()()}
	s.running[a] = true
	s.mu.Unlock()
	receive := func(ctx protoactor.Context) {
		defer func() {
			if v := recover(); v != nil {
				a.Stop()
				panicked(&PanicError{Actor: a.name, Value: v, Stack: debug.Stack()})
			}
		}()
		switch m := ctx.Message().(type) {
		case *protoactor.Started:
			r.Receive(Started{})
		case *protoactor.Stopping:
			r.Receive(Stopping{})
		case *protoactor.Stopped:
			s.mu.Lock()
			delete(s.running, a)
			s.mu.Unlock()
		default:
			r.Receive(m)
		}
	}
	props := protoactor.PropsFromFunc(receive,
		protoactor.WithMailbox(func() protoactor.Mailbox { return a.box }), protoactor.WithDispatcher(dispatcher{s.scheduler, a.name}))
	if _, err := s.library.Root.SpawnNamed(props, a.pid.Id); err != nil {
		panic("actor " + a.name + ": " + err.Error()) // the ids are distinct
	}
}

// actors returns the actors that run, in their order.
func (s *System) actors() (list []*Address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for a := range s.running {
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b *Address) int { return cmp.Compare(a.number, b.number) })
	return list
}

// Stop stops all actors, also those that are started meanwhile, and waits for them.
func (s *System) Stop() (err error) {
	for list := s.actors(); len(list) > 0 && err == nil; list = s.actors() {
		ends := make([]*protoactor.Future, len(list))
		for i, a := range list {
			ends[i] = s.library.Root.StopFuture(a.pid)
		}
		for _, end := range ends {
			err = errors.Join(err, end.Wait())
		}
	}
	s.library.Shutdown()
	return err
}

// Waiting returns the number of waiting messages, by the names of the actors.
func (s *System) Waiting() map[string]int {
	out := map[string]int{}
	for _, a := range s.actors() {
		out[a.name] += a.box.UserMessageCount()
	}
	return out
}

// dispatcher lets a Scheduler run an actor, instead of the library's goroutines.
type dispatcher struct {
	scheduler Scheduler
	actor     string
}

func (d dispatcher) Schedule(f func()) { d.scheduler.Dispatch(d.actor, f) }
func (dispatcher) Throughput() int     { return 300 } // messages before other goroutines run; the library's default

// warningsOnly drops records below level warning.
type warningsOnly struct{ slog.Handler }

func (h warningsOnly) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelWarn && h.Handler.Enabled(ctx, l)
}

func (h warningsOnly) WithAttrs(as []slog.Attr) slog.Handler {
	return warningsOnly{h.Handler.WithAttrs(as)}
}

func (h warningsOnly) WithGroup(name string) slog.Handler {
	return warningsOnly{h.Handler.WithGroup(name)}
}

// PanicError reports a panic in an actor.
type PanicError struct {
	Actor string
	Value any
	Stack []byte
}

func (e *PanicError) Error() string {
	return fmt.Sprintf("panic in the %s actor: %v", e.Actor, e.Value)
}

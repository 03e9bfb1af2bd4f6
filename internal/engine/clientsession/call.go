package clientsession

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// Call is a command without an outcome yet.
type Call struct {
	command []byte
	begun   time.Time
	then    func(state.Outcome)
	done    chan state.Outcome // for Await
	invokes bool               // see Invoke
	late    bool               // the outcome matters after the caller has left; only the caller uses it
	// guarded by Client.mu
	seq      uint64
	proposed time.Time // when it was last accepted; zero: never, or it is lost
	refused  time.Time // when it last found no room; zero: never
	flying   int       // number of proposals without an answer that have it
	sent     bool      // one of them is in the chain of flights
	maybe    bool      // a leader may have it from a proposal that has ended
}

// uncertain reports whether a leader may have the command.
func (call *Call) uncertain() bool { return call.maybe || call.flying > 0 }

// due reports whether a call must be proposed, for the first time or again.
func (call *Call) due(now time.Time) bool {
	return !call.sent && call.proposed.IsZero() && (call.refused.IsZero() || now.Sub(call.refused) >= fullRetry)
}

// Begin queues a command. Await returns its outcome. The only error is state.ErrClosed.
func (c *Client) Begin(command []byte) (*Call, error) {
	done := make(chan state.Outcome, 1)
	return c.add(&Call{command: command, done: done, then: func(o state.Outcome) { done <- o }})
}

// Invoke is like Begin for a caller that may only read. The command travels alone, in a codec.Invoke.
func (c *Client) Invoke(command []byte) (*Call, error) {
	done := make(chan state.Outcome, 1)
	return c.add(&Call{command: command, invokes: true, done: done, then: func(o state.Outcome) { done <- o }})
}

// BeginThen is like Begin for a caller that does not wait. It calls done with the outcome, whose Err can be ErrExpired,
// state.ErrClosed or an error of Config.Refusal. done must return at once.
func (c *Client) BeginThen(command []byte, done func(state.Outcome)) (*Call, error) {
	return c.add(&Call{command: command, then: done})
}

// Await waits for the outcome of a call. If ctx ends first, maybe reports whether the
// command may have been applied, or may still be. err is then the error of ctx, with
// the refusal if the command waited for space. state.WithAcquisition tells the outcome later.
func (c *Client) Await(ctx context.Context, call *Call) (o state.Outcome, maybe bool, err error) {
	select {
	case o := <-call.done:
		return o, false, nil
	case <-ctx.Done():
	}
	acquisition := state.AcquisitionOf(ctx)
	call.late = acquisition != nil
	maybe = c.Abandon(call)
	select {
	case o := <-call.done: // the outcome arrived at the same time
		return o, false, nil
	default:
	}
	if maybe && acquisition != nil {
		acquisition.Late(func() ([]byte, bool) {
			o := <-call.done
			return o.Answer, o.Err == nil && o.Result == state.ResultOK
		})
	}
	return state.Outcome{}, maybe, c.withReason(ctx.Err())
}

// withReason adds to err, with which a context ended, the reason for which the command waited.
func (c *Client) withReason(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.full != nil {
		return fmt.Errorf("%w: %w", c.full, err)
	}
	return err
}

// Abandon stops waiting for a call. It reports whether the command may have been
// applied, or may still be. If such a call is late, it stays until its outcome comes.
func (c *Client) Abandon(call *Call) (maybe bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call.late && c.call(call.seq) == call && call.uncertain() {
		return true
	}
	if c.remove(call) {
		maybe = call.uncertain()
	} else if i := slices.Index(c.queue, call); i >= 0 {
		c.queue = slices.Delete(c.queue, i, i+1)
	} else {
		return false
	}
	c.counts.Abandoned++
	return maybe
}

// Counts counts the requests of this node, by their outcome.
type Counts struct {
	Applied   uint64 // committed
	Rejected  uint64 // ended without an effect: an error, a conflict, or a wait
	Refused   uint64 // refused by the leader, without a retry
	Unknown   uint64 // their session or result was forgotten
	Abandoned uint64 // the caller stopped waiting
	Stopped   uint64 // the group stopped on this node
}

func (c *Counts) add(o state.Outcome) {
	switch {
	case o.Err == nil && o.Result != state.ResultOK:
		c.Rejected++
	case o.Err == nil:
		c.Applied++
	case errors.Is(o.Err, state.ErrClosed):
		c.Stopped++
	case errors.Is(o.Err, ErrExpired):
		c.Unknown++
	default:
		c.Refused++
	}
}

// Counts returns the present counts.
func (c *Client) Counts() Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts
}

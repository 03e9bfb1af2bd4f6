package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/status"
)

// A Function takes an argument of type A and returns a result of type R. Any number of
// nodes can serve it.
type Function[A, R any] struct {
	// Name identifies the function. Servers and callers use the same name. If you change
	// what a function means, give it a new name. The methods panic if CheckName refuses it.
	Name string

	// MaxCalls is the number of calls that Serve runs at a time. Zero means 100. Serve
	// refuses further calls, and Call tries another node. One caller's node can have 256 of
	// them.
	MaxCalls int

	// Right is the least right of a caller in a restricted group. Zero means RightWrite. Serve checks it at each call, so only
	// the value of the serving node counts.
	Right codec.Right
}

func (f Function[A, R]) service() string { return service("function/", f.Name) }

// Servers waits until at least n nodes serve the function, and returns all that do, the
// nearest first. If n is zero, it returns immediately. Call waits by itself.
func (f Function[A, R]) Servers(ctx context.Context, h Host, n int) ([]Peer, error) {
	return await(ctx, h, f.service(), n)
}

// Serve announces that the node serves the function, and runs handler on a new goroutine
// for each call. It fails if the node already serves the function. When ctx ends, Serve
// refuses new calls, waits for the running ones, and returns nil. If the node or group is closed
// before, it does the same and returns an error.
//
// The handler's context has the caller's deadline. It ends when the caller's context
// ends or the connection fails, and not when ctx ends. If handler panics, the panic is
// logged and the caller gets an error.
func (f Function[A, R]) Serve(ctx context.Context, h Host, handler func(ctx context.Context, argument A) (R, error)) error {
	return f.serve(ctx, h, true, func(ctx context.Context, argument A, send func(R) error) error {
		r, err := handler(ctx, argument)
		if err != nil {
			return err
		}
		return send(r)
	})
}

// ServeSeq is like Serve, for a handler that sends any number of results. send waits
// while the caller is slow, and fails if the call has ended. The call ends if send waits for a
// minute. send must not be called from several goroutines at a time.
func (f Function[A, R]) ServeSeq(ctx context.Context, h Host, handler func(ctx context.Context, argument A, send func(R) error) error) error {
	return f.serve(ctx, h, false, handler)
}

// serve serves the function. single says that the handler sends one result, at its end.
func (f Function[A, R]) serve(ctx context.Context, h Host, single bool, handler func(context.Context, A, func(R) error) error) error {
	return serve(ctx, h, f.service(), orDefault(f.MaxCalls, 100), cmp.Or(f.Right, codec.RightWrite), func(ctx context.Context, argument []byte, send func([]byte, bool) error) error {
		a, err := decode[A](value.Decode, argument)
		if err != nil {
			return typeError{fmt.Errorf("the argument has another type: %w", err)}
		}
		return handler(ctx, a, func(r R) error {
			b, err := encode(r)
			if err != nil {
				return err
			}
			return send(b, single)
		})
	})
}

type callerKey struct{}

// Caller returns the peer that made the call, as it was when it connected, but with its present right. ctx is the
// handler's context.
func Caller(ctx context.Context) Peer {
	p, _ := ctx.Value(callerKey{}).(Peer)
	return p
}

// Call runs the function on one node and returns its result. It chooses among the
// nearest nodes at random. If a node refuses, because it is busy, does not admit the
// caller, or expects another type of argument, Call tries the next. If all refuse, or no
// node serves the function, Call tries again until ctx ends. If all expect another type, it
// fails at once. If this node lacks the right for all, it fails at once with ErrDenied.
//
// Call returns one of three errors. A *machine.RejectedError comes from the handler. An
// error that matches ctx.Err() means that ctx ended; its text states what Call was
// waiting for. Other errors come from the network or the encoding.
//
// If the connection fails during a call, Call runs the function on another node, three
// times in all. It does the same if the node falls silent while another one serves the
// function. The function may therefore run more than once. If that matters, pass an
// ID in the argument, and store it in the transaction that has the effect.
//
// If the handler sends several results, Call returns the last.
func (f Function[A, R]) Call(ctx context.Context, h Host, argument A) (R, error) {
	var last R
	err := f.call(ctx, h, argument, func(r R) bool { last = r; return true }, func() bool { return true })
	return last, err
}

// CallSeq is like Call, and iterates over the results as they arrive. An error is the last
// element. Breaking out of the loop cancels the handler's context. If the connection
// fails after the first result, CallSeq returns an error and tries no other node.
func (f Function[A, R]) CallSeq(ctx context.Context, h Host, argument A) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		var started atomic.Bool
		stopped := false
		err := f.call(ctx, h, argument, func(r R) bool {
			started.Store(true)
			stopped = !yield(r, nil)
			return !stopped
		}, func() bool { return !started.Load() })
		if err != nil && !stopped {
			var zero R
			yield(zero, err)
		}
	}
}

// call passes results to yield. again reports whether the call may move to another node. It is
// called on any goroutine.
func (f Function[A, R]) call(ctx context.Context, h Host, argument A, yield func(R) bool, again func() bool) error {
	body, err := encode(argument)
	if err != nil {
		return err
	}
	service := f.service()
	return call(ctx, h, service, body, func(b []byte) (more bool, err error) {
		r, err := decode[R](value.DecodeKnown, b)
		if err != nil {
			return false, fmt.Errorf("mesh: the result of %s has another type: %w", f.Name, err)
		}
		return yield(r), nil
	}, again)
}

var errNoServer = errors.New("no node serves it")

const (
	maxLost    = 3                      // calls that a crash of the server may have interrupted
	silentTime = 500 * time.Millisecond // after which a call notices that its server is silent
)

// call tries the peers that serve a function until one has answered.
func call(ctx context.Context, h Host, service string, argument []byte, yield func([]byte) (bool, error), again func() bool) error {
	name := strings.TrimPrefix(service, "function/")
	reason := errNoServer
	for lost, delay := 0, time.Millisecond; ; delay = min(2*delay, time.Second) {
		peers, changed := h.Lookup(service)
		if changed == nil {
			return errClosed
		}
		mistyped, denied, candidates := 0, 0, shuffleNearest(withoutSilent(peers))
		for _, p := range candidates {
			if ctx.Err() != nil {
				break
			}
			outcome, err := try(ctx, h, target{p.ID, service}, argument, yield, again)
			if outcome == endDone || outcome == endFailed || outcome == endLost {
				h.Shared().count(service, func(c *status.MeshCounts) {
					c.Calls++
					if err != nil {
						c.Errors++
					}
				})
			}
			if err != nil && ctx.Err() != nil && outcome != endRefused && outcome != endBusy && outcome != endMistyped {
				reason = fmt.Errorf("it was running on peer %s", p.ID)
				break
			}
			if outcome == endDone || outcome == endFailed {
				return err
			}
			if errors.Is(err, ErrDenied) {
				if denied++; denied == len(candidates) {
					return fmt.Errorf("mesh: call %s: %w", name, err)
				}
			}
			reason = fmt.Errorf("peer %s: %w", p.ID, err)
			if outcome == endMistyped {
				mistyped++
			}
			if outcome == endLost {
				if lost++; lost == maxLost || !again() {
					return fmt.Errorf("mesh: call %s: the connection failed, and the function may have run: %w", name, reason)
				}
			}
		}
		if mistyped > 0 && mistyped == len(peers) {
			return fmt.Errorf("mesh: call %s: %w", name, reason)
		}
		select {
		case <-changed:
		case <-time.After(delay/2 + rand.N(delay)):
		case <-ctx.Done():
			return fmt.Errorf("mesh: call %s: %w: %v", name, ctx.Err(), reason) //nolint:errorlint // the reason may be a context's error, which is not the caller's
		}
	}
}

const endLost = 100 // the connection failed after the argument was sent

// withoutSilent returns the peers that are not silent, or all if there is no other.
func withoutSilent(peers []Peer) []Peer {
	silent := func(p Peer) bool { return p.Silent }
	if i := slices.IndexFunc(peers, silent); i > 0 { // silent peers are last
		return peers[:i]
	}
	return peers
}

// errSilent is the reason why a call leaves a peer.
var errSilent = errors.New("the peer has fallen silent")

// awaitSilence waits until the target is silent and another peer serves the function. It reports
// false if ctx ends or the node closes first.
func awaitSilence(ctx context.Context, h Host, t target) bool {
	_, err := watch(ctx, h, t.service, func(peers []Peer) bool {
		return slices.ContainsFunc(peers, func(p Peer) bool { return p.ID == t.peer && p.Silent }) && !peers[0].Silent
	})
	return err == nil && ctx.Err() == nil
}

// try calls a function on one peer. It closes the connection if the peer falls silent while
// another one serves the function, and the call may move there.
func try(ctx context.Context, h Host, t target, argument []byte, yield func([]byte) (bool, error), again func() bool) (outcome uint64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var silent atomic.Bool
	defer time.AfterFunc(silentTime, func() {
		if awaitSilence(ctx, h, t) && again() {
			silent.Store(true)
			cancel()
		}
	}).Stop()
	defer func() {
		if err != nil && silent.Load() {
			err = errSilent
		}
	}()
	for {
		c, err := h.Shared().session(ctx, h, t)
		if err != nil {
			return endRefused, err
		}
		used := c.used
		if outcome, err = c.callOnce(ctx, h, t, argument, yield); !used || outcome != endRefused || ctx.Err() != nil {
			return outcome, err
		}
		h.Shared().drop(t) // the server has closed all idle connections
	}
}

// callOnce makes one call, and keeps the connection if it can carry another one.
func (c *session) callOnce(ctx context.Context, h Host, t target, argument []byte, yield func([]byte) (bool, error)) (outcome uint64, err error) {
	release := context.AfterFunc(ctx, func() { _ = c.Close() })
	ended := false
	defer func() { // also if yield panics
		if release() && ended {
			h.Shared().give(t, c)
		} else {
			_ = c.Close()
			h.Shared().give(t, nil)
		}
	}()
	outcome, err = c.call(ctx, t, argument, yield)
	ended = outcome == endDone && !c.open || outcome == endFailed || outcome == endBusy || outcome == endMistyped
	return outcome, err
}

// call makes one call on the connection.
func (c *session) call(ctx context.Context, t target, argument []byte, yield func([]byte) (bool, error)) (outcome uint64, err error) {
	var ms uint64
	if end, ok := ctx.Deadline(); ok {
		ms = uint64(max(time.Until(end).Milliseconds()+1, 1)) //nolint:gosec // it is positive
	}
	c.buf = appendFrame(c.buf[:0], frameOpen, ms, argument)
	if _, err := c.Write(c.buf); err != nil && c.used {
		return endRefused, err // nothing has run
	}
	for { // after a failed write, too: the peer may have sent its reason
		f, err := readFrame(c.r, maxValue)
		if errors.Is(err, ErrRefused) {
			return endRefused, err
		}
		if err != nil {
			return endLost, err
		}
		switch f.kind {
		case frameItem:
			if more, err := yield(f.body); err != nil || !more {
				c.open = true
				return endDone, err
			}
		case frameEnd:
			err := value.DecodeError(f.body, t.peer)
			switch f.n {
			case endDone:
				return endDone, nil
			case endRefused, endBusy, endMistyped:
				if c.lacksRight(err.Error()) {
					return f.n, c.denied(err.Error())
				}
				return f.n, errors.New(err.Error())
			}
			return endFailed, err
		default:
			return endLost, errFrame
		}
	}
}

// denied returns the error for a call that lacks a right.
func (c *session) denied(reason string) error {
	if conn, ok := c.ReadWriteCloser.(interface{ Denied(string) error }); ok {
		return conn.Denied(reason)
	}
	return fmt.Errorf("%w: %s", ErrDenied, reason)
}

// lacksRight reports whether a reason asks for a right that this node does not have. If it has that right, the server
// has not heard of it yet, and the call is tried again.
func (c *session) lacksRight(reason string) bool {
	name, ok := strings.CutPrefix(reason, needsRight)
	var needed codec.Right
	if !ok || needed.UnmarshalText([]byte(name)) != nil {
		return false
	}
	own, _ := callerRight(c.ReadWriteCloser)
	return own < needed
}

// shuffleNearest shuffles the peers that are about as near as the nearest, and those whose distance
// is unknown.
func shuffleNearest(peers []Peer) []Peer {
	if len(peers) < 2 {
		return peers
	}
	peers = slices.Clone(peers)
	near := 0
	for i, p := range peers {
		if p.RTT <= 2*peers[0].RTT+time.Millisecond {
			peers[near], peers[i] = p, peers[near]
			near++
		}
	}
	rand.Shuffle(near, func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers
}

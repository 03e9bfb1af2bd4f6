// Package clientsession sends the requests of a node to the leader, so that each is applied exactly once.
//
// A Client numbers its requests in a client session, which is part of the replicated state. It proposes a request again
// after a change of the leader or a timeout, until the outcome arrives from this node's own state. Each proposal has all
// requests that wait. To a near leader, one proposal is in flight at a time. To a far one they overlap, and its Sequencer keeps
// their order.
package clientsession

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/memory"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// RepeatAfter is the time without an outcome after which an accepted command is proposed again, or probed; see probe.go.
const RepeatAfter = 2 * time.Second

// NoLeaderPause is the time before a request is repeated that no leader has answered.
const NoLeaderPause = 100 * time.Millisecond

const (
	sessionWindow = state.Window - 1 // limit of a session's commands without an answer; the last number is for a probe
	sessionBytes  = 8 << 20          // limit of their sizes, but for a single one
	pollEvery     = 50 * time.Millisecond
	fullRetry     = 250 * time.Millisecond // after which a command that found no room is proposed again
	fullTimeout   = 3 * time.Second        // how long a command waits for a leader with room
)

// ErrExpired says that the group forgot the session of a command, so it is unknown whether the command was applied.
var ErrExpired = errors.New("session expired")

// Scheduler is a clock that runs code in the background.
type Scheduler interface {
	Now() time.Time
	AfterFunc(d time.Duration, f func()) (stop func())
	Go(f func())
}

// Config configures a Client. Its functions must return at once.
type Config struct {
	// Propose sends a proposal to the leader. It calls done once, later.
	Propose func(m *codec.Propose, done func(codec.Answer, error))
	// Invoke sends a reader's command to the leader. It calls done once, later.
	Invoke func(m *codec.Invoke, done func(codec.Answer, error))
	// Overlap returns how many proposals may be in flight, from 1 to MaxOverlap.
	Overlap func() int
	// HasLeader reports whether a leader is known.
	HasLeader func() bool
	// Nonce returns a new state.Nonce.
	Nonce func() [codec.OpenNonce]byte
	// Refusal returns the error for commands that the leader does not take. The status of the answer is codec.CallRefused,
	// or codec.CallNoQuorum if disks are full.
	Refusal func(codec.Answer) error
	// Took gets the duration of each command that has an outcome from the state. It may be nil.
	Took   func(time.Duration)
	Sched  Scheduler
	Logger *slog.Logger
}

// Client is the client session of one node. Any goroutine may use it.
type Client struct {
	cfg     Config
	window  int           // limit of size, but for a single command; with little memory it is less than sessionBytes
	session atomic.Uint64 // the open session; 0: none

	mu      sync.Mutex
	opening *[codec.OpenNonce]byte // nonce of the session that is being opened
	openAt  time.Time              // when the opening was last proposed
	low     uint64                 // the lowest number without an answer
	queue   []*Call                // commands without a number
	pending []*Call                // by number, from low on; nil: it has ended
	size    int                    // bytes of the pending commands
	full    error                  // the leader's last answer about its disk; nil: it takes commands
	single  bool                   // disks are full, so the leader takes or refuses one command at a time
	flights flights
	probe   *Call // nil: none is pending
	counts  Counts
	closed  bool
	busy    bool // a turn will start
	timed   bool // a timer will start the next turn
}

// New returns a client without a session. It opens one for its first command.
func New(cfg Config) *Client {
	return &Client{cfg: cfg, window: memory.Fit(sessionBytes), low: 1, flights: flights{pace: Pace{Limit: cfg.Overlap}}}
}

// add queues a command.
func (c *Client) add(call *Call) (*Call, error) {
	call.begun = c.cfg.Sched.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, state.ErrClosed
	}
	c.queue = append(c.queue, call)
	c.poke()
	return call, nil
}

// end answers a call that was removed. c.mu is held.
func (c *Client) end(call *Call, o state.Outcome) {
	if call == c.probe {
		c.probeEnded()
		return
	}
	c.counts.add(o)
	if o.Err == nil && c.cfg.Took != nil {
		c.cfg.Took(c.cfg.Sched.Now().Sub(call.begun))
	}
	call.then(o)
}

// call returns the pending call with a sequence number, or nil.
func (c *Client) call(seq uint64) *Call {
	if seq < c.low || seq-c.low >= uint64(len(c.pending)) {
		return nil
	}
	return c.pending[seq-c.low]
}

// remove removes a numbered call and moves the low-water mark. It returns false if the call
// was not there.
func (c *Client) remove(call *Call) bool {
	if c.call(call.seq) != call { // a later session may have given its number to another call
		return false
	}
	c.pending[call.seq-c.low] = nil
	c.size -= len(call.command)
	for len(c.pending) > 0 && c.pending[0] == nil {
		c.pending, c.low = c.pending[1:], c.low+1
	}
	if len(c.queue) > 0 { // the window may have room for more
		c.poke()
	}
	return true
}

// Owns reports whether a session is the open one of this client.
func (c *Client) Owns(session codec.SessionID) bool {
	return session != 0 && session == codec.SessionID(c.session.Load())
}

// Deliver takes the outcome of an entry that this node has applied. The client may have left its session since the entry was applied.
func (c *Client) Deliver(o state.Outcome) {
	if len(o.Nonce) == 0 && !c.Owns(o.Session) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.call(o.Seq)
	switch {
	case len(o.Nonce) > 0:
		if c.opening != nil && bytes.Equal(c.opening[:], o.Nonce) {
			c.opening = nil
			c.session.Store(uint64(o.Session))
			c.poke()
		}
	case o.Result == state.ResultExpired && !o.Skipped:
		c.expired()
	case call == nil:
	case o.Skipped:
		call.proposed = time.Time{}
		c.poke()
	default:
		c.remove(call)
		o.Answer = bytes.Clone(o.Answer)
		c.end(call, o)
	}
}

// numbered returns the calls with a sequence number, in order.
func (c *Client) numbered() []*Call {
	return slices.DeleteFunc(slices.Clone(c.pending), func(call *Call) bool { return call == nil })
}

// expired replaces a session that the group forgot. Commands that no leader has go into the
// next session. The outcome of the others is unknown.
func (c *Client) expired() {
	var again []*Call
	for _, call := range c.numbered() {
		if call.uncertain() || call == c.probe {
			c.end(call, state.Outcome{Err: ErrExpired, Maybe: true})
		} else {
			call.seq, call.proposed = 0, time.Time{}
			again = append(again, call)
		}
	}
	c.session.Store(0)
	c.openAt, c.pending, c.size, c.low = time.Time{}, nil, 0, 1
	c.queue = append(again, c.queue...)
	c.poke()
}

// LeaderChanged proposes all commands without an outcome again at once.
func (c *Client) LeaderChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flights.drop(0, len(c.flights.chain))
	for _, call := range c.numbered() {
		call.proposed = time.Time{}
	}
	c.openAt = time.Time{}
	c.poke()
}

// Close ends all calls with state.ErrClosed.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, call := range append(c.numbered(), c.queue...) {
		c.end(call, state.Outcome{Err: state.ErrClosed, Maybe: call.uncertain()})
	}
	c.queue, c.pending = nil, nil
}

// Missed ends the calls whose outcome this node will not see, because it has the state from others. ended
// reports whether a request of a client session has ended.
func (c *Client) Missed(ended func(codec.SessionID, uint64) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	session := codec.SessionID(c.session.Load())
	for _, call := range c.numbered() {
		if ended(session, call.seq) && c.remove(call) {
			c.end(call, state.Outcome{Err: errMissed, Maybe: true})
		}
	}
	if session != 0 && ended(session, c.low+uint64(len(c.pending))) { // no request has that number, so the group forgot the session
		c.expired()
	}
}

var errMissed = errors.New("this node was far behind and has fetched the state of the others, which does not tell the outcome")

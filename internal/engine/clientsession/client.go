// Package clientsession sends the requests of a node to the leader, so that each is applied exactly once.
//
// A Client numbers its requests in a client session, which is part of the replicated state. It proposes a request again
// after a change of the leader or a timeout, until the outcome arrives from this node's own state. One proposal is in flight
// at a time, with all requests that wait.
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

// RepeatAfter is the time without an outcome after which a command is proposed again.
const RepeatAfter = 2 * time.Second

// NoLeaderPause is the time before a request is repeated that no leader has answered.
const NoLeaderPause = 100 * time.Millisecond

const (
	sessionWindow = 1024    // limit of a session's commands without an answer
	sessionBytes  = 8 << 20 // limit of their sizes, but for a single one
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
	next    uint64                 // sequence number of the next command
	low     uint64                 // the lowest number without an answer
	queue   []*Call                // commands without a number
	pending map[uint64]*Call
	size    int    // bytes of the pending commands
	epoch   uint64 // number of leader changes so far
	full    error  // the leader's last answer about its disk; nil: it takes commands
	single  bool   // disks are full, so the leader takes or refuses one command at a time
	counts  Counts
	closed  bool
	busy    bool // a turn is running; see turn
	timed   bool // a timer will start the next turn
}

// New returns a client without a session. It opens one for its first command.
func New(cfg Config) *Client {
	return &Client{cfg: cfg, window: memory.Fit(sessionBytes), next: 1, low: 1, pending: map[uint64]*Call{}}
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

// poke starts a turn, unless one is running, which another follows. c.mu is held.
func (c *Client) poke() {
	if !c.busy {
		c.busy = true
		c.cfg.Sched.Go(c.turn)
	}
}

// end answers a call that was removed. c.mu is held.
func (c *Client) end(call *Call, o state.Outcome) {
	c.counts.add(o)
	if o.Err == nil && c.cfg.Took != nil {
		c.cfg.Took(c.cfg.Sched.Now().Sub(call.begun))
	}
	call.then(o)
}

// remove removes a numbered call and moves the low-water mark. It returns false if the call
// was not there.
func (c *Client) remove(call *Call) bool {
	if call.seq == 0 || c.pending[call.seq] != call { // a later session may have given its number to another call
		return false
	}
	delete(c.pending, call.seq)
	c.size -= len(call.command)
	for c.low < c.next && c.pending[c.low] == nil {
		c.low++
	}
	if len(c.queue) > 0 { // the window may have room for more
		c.poke()
	}
	return true
}

// proposal is a batch of commands for the leader.
type proposal struct {
	commands [][]byte
	calls    []*Call // one for each command; nil: it opens the client's session
	size     int     // bytes of the commands
	epoch    uint64  // Client.epoch when it was made
}

// add adds a command. It returns false if there is no room.
func (p *proposal) add(call *Call, data []byte) bool {
	if p.size > 0 && p.size+len(data) > codec.MaxProposal || len(p.calls) == codec.MaxProposals {
		return false
	}
	p.size += len(data)
	p.commands, p.calls = append(p.commands, data), append(p.calls, call)
	return true
}

// turn proposes a batch, and then starts the next turn. If there is nothing to propose, the
// next turn starts after pollEvery at the latest, while commands have no answer.
func (c *Client) turn() {
	c.mu.Lock()
	p := c.batch()
	if len(p.calls) == 0 {
		defer c.mu.Unlock()
		c.busy = false
		if !c.closed && !c.timed && len(c.pending)+len(c.queue) > 0 {
			c.timed = true
			c.cfg.Sched.AfterFunc(pollEvery, func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.timed = false
				c.poke()
			})
		}
		return
	}
	c.mu.Unlock()
	c.cfg.Propose(&codec.Propose{Commands: p.commands}, func(answer codec.Answer, err error) {
		if c.proposed(p, answer, err) {
			c.turn()
		} else {
			c.cfg.Sched.AfterFunc(NoLeaderPause, c.turn)
		}
	})
}

// batch collects the commands to propose now: those that were not accepted yet or wait too
// long for an answer. Without a session, it only opens one.
func (c *Client) batch() *proposal {
	p, now := &proposal{epoch: c.epoch}, c.cfg.Sched.Now()
	switch {
	case c.closed:
		return p
	case !c.cfg.HasLeader(): // the outcome of a command in a proposal would be unknown until the answer
		c.full = nil
		return p
	case c.session.Load() == 0:
		if len(c.queue) > 0 && now.Sub(c.openAt) >= RepeatAfter {
			if c.opening == nil {
				nonce := c.cfg.Nonce()
				c.opening = &nonce
			}
			c.openAt = now
			p.add(nil, codec.AppendCommand(nil, codec.Command{Payload: c.opening[:]}))
		}
		return p
	}
	for len(c.queue) > 0 && c.next < c.low+sessionWindow {
		call := c.queue[0]
		if c.size > 0 && c.size+len(call.command) > c.window {
			break
		}
		c.size += len(call.command)
		c.queue = c.queue[1:]
		call.seq = c.next
		c.pending[c.next] = call
		c.next++
	}
	from, to := c.low, c.next
	if c.single {
		from = c.longestRefused(now)
		to = from + 1
	}
	for seq := from; seq < to; seq++ {
		call := c.pending[seq]
		if call == nil || !call.due(now) {
			continue
		}
		data := codec.AppendCommand(nil, codec.Command{
			Session: codec.SessionID(c.session.Load()), Seq: seq, Low: c.low, Payload: call.command,
		})
		if !p.add(call, data) {
			break
		}
		call.flying = true
	}
	return p
}

// longestRefused returns the number of the due call that was refused longest ago, or never. So writes that find no room do
// not hold up a delete. It returns 0 if no call is due.
func (c *Client) longestRefused(now time.Time) (seq uint64) {
	for _, call := range c.numbered() {
		if call.due(now) && (seq == 0 || call.refused.Before(c.pending[seq].refused)) {
			seq = call.seq
		}
	}
	return seq
}

// proposed handles the answer to a proposal. It reports whether the next proposal may follow at once.
func (c *Client) proposed(p *proposal, answer codec.Answer, err error) (next bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	accepted := 0     // the first calls
	var refused error // why the leader takes no commands; nil: it takes them, or there is no leader
	c.full, c.single = nil, false
	switch {
	case err != nil:
	case answer.Status == codec.CallOK:
		accepted, c.single = min(int(answer.Index), len(p.calls)), answer.Reason != ""
	case answer.Status == codec.CallRefused:
		c.cfg.Logger.Warn("the leader refused commands", "reason", answer.Reason)
		refused = c.cfg.Refusal(answer)
	case answer.Status == codec.CallNoQuorum && answer.Reason != "":
		c.full, c.single = c.cfg.Refusal(answer), true
		refused = c.full
	}
	now := c.cfg.Sched.Now()
	// A full disk ends a call only after fullTimeout: a voter with room may take over, or
	// somebody may free space.
	over := func(call *Call) bool {
		return refused != nil && (c.full == nil || now.Sub(call.begun) >= fullTimeout)
	}
	for i, call := range p.calls {
		if call == nil { // the queue waits for the session
			c.queue = slices.DeleteFunc(c.queue, func(call *Call) bool {
				if !over(call) {
					return false
				}
				c.end(call, state.Outcome{Err: refused})
				return true
			})
			continue
		}
		if i < accepted && p.epoch == c.epoch { // otherwise it may be lost with its leader
			call.proposed = now
		}
		call.flying = false
		// Without an answer in time, the command may still be accepted.
		if i < accepted || err != nil || answer.Status == codec.CallUnavailable {
			call.maybe = true
		}
		if c.full != nil {
			if i > 0 {
				continue // the leader has not looked at it
			}
			call.refused = now
		}
		if over(call) && c.remove(call) {
			c.end(call, state.Outcome{Err: refused, Maybe: call.maybe})
		}
	}
	if accepted == 0 || p.epoch != c.epoch {
		c.openAt = time.Time{}
	}
	examined := accepted > 0 || c.full != nil && p.calls[0] != nil // the leader has decided on the first command
	return accepted == len(p.calls) || c.single && examined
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
	call := c.pending[o.Seq]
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
func (c *Client) numbered() (out []*Call) {
	for seq := c.low; seq < c.next; seq++ {
		if call := c.pending[seq]; call != nil {
			out = append(out, call)
		}
	}
	return out
}

// expired replaces a session that the group forgot. Commands that no leader has go into the
// next session. The outcome of the others is unknown.
func (c *Client) expired() {
	var again []*Call
	for _, call := range c.numbered() {
		if call.maybe || call.flying {
			c.end(call, state.Outcome{Err: ErrExpired, Maybe: true})
		} else {
			call.seq, call.proposed = 0, time.Time{}
			again = append(again, call)
		}
	}
	c.session.Store(0)
	c.openAt, c.pending, c.size, c.next, c.low = time.Time{}, map[uint64]*Call{}, 0, 1, 1
	c.queue = append(again, c.queue...)
	c.poke()
}

// LeaderChanged proposes all commands without an outcome again at once.
func (c *Client) LeaderChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch++
	for _, call := range c.pending {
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
		c.end(call, state.Outcome{Err: state.ErrClosed, Maybe: call.maybe || call.flying})
	}
	c.queue, c.pending = nil, map[uint64]*Call{}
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
}

var errMissed = errors.New("this node was far behind and has fetched the state of the others, which does not tell the outcome")

package actors

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/memory"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	sessionWindow  = 1024            // limit of a session's commands without an answer
	sessionBytes   = 8 << 20         // limit of their sizes, but for a single one
	proposeTimeout = 5 * time.Second // timeout for the leader to accept a proposal
	repeatAfter    = 2 * time.Second // time without an answer after which a command is proposed again
	pollEvery      = 50 * time.Millisecond
	noLeaderPause  = 100 * time.Millisecond
	fullRetry      = 250 * time.Millisecond // after which a command that found no room is proposed again
	fullPatience   = 3 * time.Second        // how long a command waits for a leader with room before it ends with a DiskFullError
)

// client sends requests to the leader. Each is applied exactly once, because the client
// numbers them in a client session. After a change of the leader, it proposes them again
// until their results arrive from this node's replay. It has one proposal in flight at a
// time.
type client struct {
	// set once
	propose  func(m *codec.Propose, done func(codec.Answer, error))
	led      func() bool // reports whether a leader is known
	sched    Scheduler
	random   func() [codec.OpenNonce]byte
	log      *slog.Logger
	took     Observer // gets the duration of each applied command
	counters *counters
	session  atomic.Uint64 // the open session; 0: none
	window   int           // limit of size, but for a single command; with little memory it is less than sessionBytes

	mu      sync.Mutex
	opening *[codec.OpenNonce]byte // nonce of the session that is being opened
	openAt  time.Time              // when the opening was last proposed
	next    uint64                 // sequence number of the next command
	low     uint64                 // the lowest number without an answer
	queue   []*Call                // commands without a number
	pending map[uint64]*Call
	size    int            // bytes of the pending commands
	epoch   uint64         // number of leader changes so far
	full    *DiskFullError // the leader's last answer about its disk; nil: it takes commands
	single  bool           // disks are full, so the leader takes or refuses one command at a time; see triage
	closed  bool
	busy    bool // a turn is running; see turn
	timed   bool // a timer will start the next turn
}

// Call is a command without an answer yet.
type Call struct {
	command []byte
	begun   time.Time
	then    func(state.Outcome) // see Group.BeginThen
	done    chan state.Outcome  // of Group.Begin
	late    bool                // the outcome matters after the caller has left; only the caller uses it
	// guarded by client.mu
	seq      uint64
	proposed time.Time // when it was last accepted; zero: never
	refused  time.Time // when it last found no room; zero: never
	flying   bool      // it is in the running proposal
	maybe    bool      // a leader may have it
}

// newCall returns a Call whose outcome arrives in done.
func newCall(command []byte) *Call {
	done := make(chan state.Outcome, 1)
	return &Call{command: command, done: done, then: func(o state.Outcome) { done <- o }}
}

// due reports whether a call must be proposed, for the first time or again.
func (call *Call) due(now time.Time) bool {
	return (call.proposed.IsZero() || now.Sub(call.proposed) >= repeatAfter) && (call.refused.IsZero() || now.Sub(call.refused) >= fullRetry)
}

func newClient(propose func(*codec.Propose, func(codec.Answer, error)), sched Scheduler, random func() [codec.OpenNonce]byte, log *slog.Logger) *client {
	return &client{
		propose: propose, led: func() bool { return true }, sched: sched, random: random, log: log,
		window: memory.Fit(sessionBytes), next: 1, low: 1, pending: map[uint64]*Call{}, counters: &counters{},
	}
}

// add queues a command.
func (c *client) add(call *Call) (*Call, error) {
	call.begun = c.sched.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	c.queue = append(c.queue, call)
	c.poke()
	return call, nil
}

// poke starts a turn, unless one is running, which another follows. c.mu is held.
func (c *client) poke() {
	if !c.busy {
		c.busy = true
		c.sched.Go(c.turn)
	}
}

// abandon stops waiting for a call. It reports whether the command may have been
// applied, or may still be. If such a call is late, it stays until its outcome comes.
func (c *client) abandon(call *Call) (maybe bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if call.late && c.pending[call.seq] == call && (call.maybe || call.flying) {
		return true
	}
	if c.remove(call) {
		maybe = call.maybe || call.flying
	} else if i := slices.Index(c.queue, call); i >= 0 {
		c.queue = slices.Delete(c.queue, i, i+1)
	} else {
		return false
	}
	c.counters.add(func(c *Counts) { c.Commands.Abandoned++ })
	return maybe
}

// end answers a call that was removed.
func (c *client) end(call *Call, o state.Outcome) {
	c.counters.ended(o)
	if o.Err == nil {
		c.took.observe(c.sched.Now().Sub(call.begun))
	}
	call.then(o)
}

// remove removes a numbered call and moves the low-water mark. It returns false if the call
// was not there.
func (c *client) remove(call *Call) bool {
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
	epoch    uint64  // client.epoch when it was made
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
func (c *client) turn() {
	c.mu.Lock()
	p := c.batch()
	if len(p.calls) == 0 {
		defer c.mu.Unlock()
		c.busy = false
		if !c.closed && !c.timed && len(c.pending)+len(c.queue) > 0 {
			c.timed = true
			c.sched.AfterFunc(pollEvery, func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.timed = false
				c.poke()
			})
		}
		return
	}
	c.mu.Unlock()
	c.propose(&codec.Propose{Commands: p.commands}, func(answer codec.Answer, err error) {
		if c.proposed(p, answer, err) {
			c.turn()
		} else {
			c.sched.AfterFunc(noLeaderPause, c.turn)
		}
	})
}

// batch collects the commands to propose now: those that were not accepted yet or wait too
// long for an answer. Without a session, it only opens one.
func (c *client) batch() *proposal {
	p, now := &proposal{epoch: c.epoch}, c.sched.Now()
	switch {
	case c.closed:
		return p
	case !c.led(): // the outcome of a command in a proposal would be unknown until the answer
		c.full = nil
		return p
	case c.session.Load() == 0:
		if len(c.queue) > 0 && now.Sub(c.openAt) >= repeatAfter {
			if c.opening == nil {
				nonce := c.random()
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
func (c *client) longestRefused(now time.Time) (seq uint64) {
	for _, call := range c.numbered() {
		if call.due(now) && (seq == 0 || call.refused.Before(c.pending[seq].refused)) {
			seq = call.seq
		}
	}
	return seq
}

// proposed handles the answer to a proposal. It reports whether the next proposal may follow at once.
func (c *client) proposed(p *proposal, answer codec.Answer, err error) (next bool) {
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
		c.log.Warn("the leader refused commands", "reason", answer.Reason)
		refused = &RefusedError{Reason: answer.Reason}
	case answer.Status == codec.CallNoQuorum && answer.Reason != "":
		c.full, c.single = &DiskFullError{answer.Reason}, true
		refused = c.full
	}
	now := c.sched.Now()
	// A full disk ends a call only after fullPatience: a voter with room may take over, or
	// somebody may free space.
	over := func(call *Call) bool {
		return refused != nil && (c.full == nil || now.Sub(call.begun) >= fullPatience)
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
		// Without an answer in time, the command may still be accepted; see
		// Group.Called.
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
	return accepted == len(p.calls) || c.single && (accepted > 0 || c.full != nil && p.calls[0] != nil)
}

// late adds to err, with which a context ended, the reason for which the command
// waited.
func (c *client) late(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.full != nil {
		return fmt.Errorf("%w: %w", c.full, err)
	}
	return err
}

// owns reports whether a session is the open one of this client.
func (c *client) owns(session codec.SessionID) bool {
	return session != 0 && session == codec.SessionID(c.session.Load())
}

// deliver handles an outcome from replay. The client may have left its session since the entry was applied.
func (c *client) deliver(o state.Outcome) {
	if len(o.Nonce) == 0 && !c.owns(o.Session) {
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
func (c *client) numbered() (out []*Call) {
	for seq := c.low; seq < c.next; seq++ {
		if call := c.pending[seq]; call != nil {
			out = append(out, call)
		}
	}
	return out
}

// expired replaces a session that the group forgot. Commands that no leader has go into the
// next session. The outcome of the others is unknown.
func (c *client) expired() {
	var again []*Call
	for _, call := range c.numbered() {
		if call.maybe || call.flying {
			c.end(call, state.Outcome{Err: ErrSessionExpired, Maybe: true})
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

// repropose proposes all commands without an answer again at once, because the leader
// has changed.
func (c *client) repropose() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.epoch++
	for _, call := range c.pending {
		call.proposed = time.Time{}
	}
	c.openAt = time.Time{}
	c.poke()
}

func (c *client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, call := range append(c.numbered(), c.queue...) {
		c.end(call, state.Outcome{Err: ErrClosed, Maybe: call.maybe || call.flying})
	}
	c.queue, c.pending = nil, map[uint64]*Call{}
}

// missed ends the calls whose outcome this node will not see, because it has the state from others. ended
// reports whether a request of a client session has ended.
func (c *client) missed(ended func(codec.SessionID, uint64) bool) {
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

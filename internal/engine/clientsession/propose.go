package clientsession

import (
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// poke starts a turn as soon as a proposal may begin. If that takes an answer, the answer starts the turn. c.mu is held.
func (c *Client) poke() {
	if c.busy {
		return
	}
	wait, ok := c.flights.wait(c.cfg.Sched.Now(), c.single)
	if !ok {
		return
	}
	c.busy = true
	turn := func() {
		c.mu.Lock()
		c.busy = false
		c.turn()
	}
	if wait > 0 {
		c.cfg.Sched.AfterFunc(wait, turn)
	} else {
		c.cfg.Sched.Go(turn)
	}
}

// turn proposes a batch, if one may begin. If there is nothing to propose, the next turn starts after pollEvery at the
// latest, while commands have no answer. c.mu is held, and turn unlocks it.
func (c *Client) turn() {
	now := c.cfg.Sched.Now()
	if wait, ok := c.flights.wait(now, c.single); wait > 0 || !ok {
		defer c.mu.Unlock()
		c.poke()
		return
	}
	p := c.batch(now)
	if len(p.calls) == 0 {
		defer c.mu.Unlock()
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
	c.flights.begin(p, now)
	c.poke() // more may wait than fits
	c.mu.Unlock()
	done := func(answer codec.Answer, err error) {
		c.mu.Lock()
		c.proposed(p, answer, err)
		c.turn()
	}
	if p.invokes {
		c.cfg.Invoke(&codec.Invoke{Command: p.Commands[0]}, done)
	} else {
		c.cfg.Propose(&p.Propose, done)
	}
}

// batch collects the commands to propose now: those that were not accepted yet or wait too
// long for an answer. Without a session, it only opens one.
func (c *Client) batch(now time.Time) *proposal {
	p := &proposal{}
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
			c.openAt, p.invokes = now, !slices.ContainsFunc(c.queue, func(call *Call) bool { return !call.invokes })
			p.add(nil, codec.AppendCommand(nil, codec.Command{Payload: c.opening[:]}))
		}
		return p
	}
	for len(c.queue) > 0 && len(c.pending) < sessionWindow {
		call := c.queue[0]
		if c.size > 0 && c.size+len(call.command) > c.window {
			break
		}
		c.queue = c.queue[1:]
		c.number(call)
	}
	c.checkOverdue(now)
	calls := c.pending
	if c.single {
		calls = []*Call{c.longestRefused(now)}
	}
	waits := func(invokes bool) bool {
		return slices.ContainsFunc(calls, func(call *Call) bool { return call != nil && call.invokes == invokes && call.due(now) })
	}
	p.invokes = waits(true) && (!c.flights.invoked || !waits(false)) // the two kinds take turns
	for _, call := range calls {
		if call == nil || !call.due(now) || call.invokes != p.invokes {
			continue
		}
		data := codec.AppendCommand(nil, codec.Command{
			Session: codec.SessionID(c.session.Load()), Seq: call.seq, Low: c.low, Payload: call.command,
		})
		if !p.add(call, data) || p.invokes {
			break
		}
	}
	return p
}

// number gives a call the next sequence number.
func (c *Client) number(call *Call) {
	c.size += len(call.command)
	call.seq = c.low + uint64(len(c.pending))
	c.pending = append(c.pending, call)
}

// longestRefused returns the due call that was refused longest ago, or never. So writes that find no room do
// not hold up a delete. It returns nil if no call is due.
func (c *Client) longestRefused(now time.Time) (longest *Call) {
	for _, call := range c.numbered() {
		if call.due(now) && (longest == nil || call.refused.Before(longest.refused)) {
			longest = call
		}
	}
	return longest
}

// proposed handles the answer to a proposal.
func (c *Client) proposed(p *proposal, answer codec.Answer, err error) {
	now := c.cfg.Sched.Now()
	accepted := 0 // the first calls
	if err == nil && answer.Status == codec.CallOK {
		accepted = int(min(answer.Index, codec.Index(len(p.calls))))
	}
	for i, call := range p.calls {
		// Without an answer in time, the command may still be accepted.
		if call != nil && (i < accepted || err != nil || answer.Status == codec.CallUnavailable) {
			call.maybe = true
		}
	}
	// The refusal of a reader concerns no other command.
	alone := p.invokes && err == nil && answer.Status == codec.CallRefused
	if !c.flights.end(p, accepted == len(p.calls) || alone, now) {
		return
	}
	if call := p.calls[0]; alone && call != nil && call.maybe && strings.HasPrefix(answer.Reason, state.RateRefusal) {
		call.proposed = now // it was a repeat, and its outcome may be on the way
		return
	}
	if alone {
		c.refuseReader(p.calls[0], c.cfg.Refusal(answer))
		return
	}
	var refused error // why the leader takes no commands; nil: it takes them, or there is no leader
	c.full, c.single = nil, false
	switch {
	case err != nil:
	case answer.Status == codec.CallOK:
		c.single = answer.Reason != ""
	case answer.Status == codec.CallRefused:
		c.cfg.Logger.Warn("the leader refused commands", "reason", answer.Reason)
		refused = c.cfg.Refusal(answer)
	case answer.Status == codec.CallNoQuorum && answer.Reason != "":
		c.full, c.single = c.cfg.Refusal(answer), true
		refused = c.full
	}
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
		if i < accepted {
			call.proposed = now
		}
		if c.full != nil {
			if i > 0 {
				continue // the leader has not looked at it
			}
			call.refused = now
		}
		if over(call) && c.remove(call) {
			c.end(call, state.Outcome{Err: refused, Maybe: call.uncertain()})
		}
	}
	if accepted == 0 {
		c.openAt = time.Time{}
	}
	examined := accepted > 0 || c.full != nil && p.calls[0] != nil // the leader has decided on the first command
	if accepted < len(p.calls) && (!c.single || !examined) {
		c.flights.resume = now.Add(NoLeaderPause)
	}
}

// refuseReader ends a call that the leader has refused. A nil call stands for the opening of the session, for which all readers wait.
func (c *Client) refuseReader(call *Call, err error) {
	if call != nil {
		if c.remove(call) {
			c.end(call, state.Outcome{Err: err, Maybe: call.uncertain()})
		}
		return
	}
	c.openAt = time.Time{}
	c.queue = slices.DeleteFunc(c.queue, func(call *Call) bool {
		if call.invokes {
			c.end(call, state.Outcome{Err: err})
		}
		return call.invokes
	})
}

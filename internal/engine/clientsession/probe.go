package clientsession

import (
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// A command that the leader has accepted can still be lost, for example during a hand-over that fails. On a slow link it can
// also be on its way to the followers, or back to this node, for minutes. No timeout tells these apart.
//
// So the client sends a probe behind large commands that are overdue: a request that reads and writes nothing. The leader
// executes requests in order. A command without an outcome when the probe has one is lost.

// repeatBytes is the size up to which overdue commands are repeated without a probe.
const repeatBytes = 4 << 10

var probeRequest = new(state.Request).Append(nil)

// checkOverdue makes the calls due that have waited RepeatAfter for their outcome, or starts a probe for them.
func (c *Client) checkOverdue(now time.Time) {
	var overdue []*Call
	size := 0
	limit := now.Add(-RepeatAfter)
	for _, call := range c.pending {
		switch {
		case call == nil || call.proposed.IsZero() || call.proposed.After(limit):
		case call == c.probe || call.invokes: // a reader cannot send a probe
			call.proposed = time.Time{}
		default:
			overdue, size = append(overdue, call), size+len(call.command)
		}
	}
	switch {
	case size <= repeatBytes || c.single || c.probe == nil && len(c.pending) >= state.Window:
		for _, call := range overdue {
			call.proposed = time.Time{}
		}
	case c.probe == nil:
		c.probe = &Call{command: probeRequest, begun: now}
		c.number(c.probe)
	}
}

// probeEnded makes the calls due that the leader accepted before the probe, and that have no outcome.
func (c *Client) probeEnded() {
	for _, call := range c.numbered() {
		if !call.proposed.After(c.probe.begun) {
			call.proposed = time.Time{}
		}
	}
	c.probe = nil
	c.poke()
}

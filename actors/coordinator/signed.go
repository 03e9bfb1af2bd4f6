package coordinator

import (
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// Signed has what the voters have signed for a replica. It takes the place of their agreement, so any peer may serve the
// session. The session fetches either blocks or a checkpoint, and the replica decides what comes next.
type Signed struct {
	Root       codec.SizedRoot
	Checkpoint codec.Checkpoint // with Want.State
	AfterState bool             // the replica has tried the state already
}

// begin begins a session whose peers have been asked.
func (g *Signed) begin(c *coordinator) {
	if c.s.want.afterState = g.AfterState; c.s.state != nil {
		c.s.state.of = g.Checkpoint
		c.fetchPages()
	}
}

// offered chooses between the log and the state when all peers have answered.
func (g *Signed) offered(c *coordinator) {
	if len(c.s.offers) == len(c.Network.Bonds()) {
		g.choose(c)
	}
}

// check runs each second. It asks the peers again that did not have what the session needs.
func (g *Signed) check(c *coordinator) {
	s := c.s
	if !s.aimed && len(s.offers) == 0 && c.Sched.Now().Sub(s.started) > 2*voterTimeout {
		c.finish(errNoSource)
		return
	}
	for _, p := range c.Network.Bonds() {
		if r, ok := s.offers[p]; !ok || r.Head.Blocks < g.Root.Blocks || s.state != nil && r.Checkpoint != g.Checkpoint {
			c.ask(p, nil)
		}
	}
	if c.Sched.Now().Sub(s.started) >= checkEvery {
		g.choose(c)
	}
}

// choose aims the plan at the root, or ends the session because the state costs less.
func (g *Signed) choose(c *coordinator) {
	s, reached := c.s, false
	for _, r := range s.offers {
		reached = reached || r.Head.Blocks >= g.Root.Blocks
	}
	switch {
	case s.aimed:
	case g.Root.Blocks <= s.from:
		c.finish(nil)
	case !reached && c.Sched.Now().Sub(s.started) > 2*voterTimeout:
		c.finish(errNoSource)
	case !reached:
	case c.prefersState(g.Root):
		s.needsState = true
		c.finish(nil)
	default:
		s.aimed, s.root = true, g.Root
		c.report.began(s, g.Root.Blocks)
		c.step(catchup.RootAgreed{Blocks: g.Root.Blocks, Root: g.Root.Root})
	}
}

// dropGone tells the plan of a stalled session which peers are gone, and ends the session if all are.
func (s *session) dropGone(c *coordinator) {
	now := c.Sched.Now()
	if d := s.want.Patience; d == 0 || now.Sub(s.storedAt) < d || now.Sub(s.doubtedAt) < d {
		return
	}
	if s.doubtedAt.After(s.storedAt) {
		if len(s.offers) == 0 {
			c.finish(errNoSource)
			return
		}
		for _, p := range c.Network.Bonds() {
			if _, offered := s.offers[p]; !offered && c.s == s {
				c.lost(p)
			}
		}
	}
	s.doubtedAt = now
	clear(s.offers) // so check asks for them
}

package coordinator

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// A new node may know only one voter's address. On a far link, its bonds with the others take several round trips more. Meanwhile it
// fetches from the peer that it was told to join, against that peer's root. It stores nothing until a majority has stated the same root.

// confirmTime is how long the early root may be missing from the voters' offers. The first offer on a stream never has it,
// unless it is that of the voter's head.
const confirmTime = 500 * time.Millisecond

// earlyFetch is such a fetch. The plan knows no other peer during it, so that a wrong root gets nobody blamed.
type earlyFetch struct {
	root codec.SizedRoot
	held *catchup.Release // nil: no block has arrived
}

// beginEarlyFetch begins an earlyFetch if that saves time. Only the first session may.
func beginEarlyFetch(c *coordinator) {
	s := c.s
	if c.sessions > 1 || c.Ledger.HasRaftView() || s.early != nil || s.aimed || s.state != nil || len(s.offers) != 1 || c.cfg.Trust.Blocks > 0 {
		return
	}
	peer := sortedPeers(s.offers)[0]
	root := codec.SizedRoot{Blocks: s.offers[peer].Head.Blocks, Root: s.offers[peer].Head.Root}
	otherVoter := func(p codec.PeerID) bool { return p != peer && slices.Contains(s.agree.Voters(), p) }
	switch {
	case !c.Trusted(peer), c.Network.RoundTrip(peer) < catchup.FarTrip, slices.ContainsFunc(c.Network.Bonds(), otherVoter):
	case root.Blocks <= s.from, c.prefersState(root), c.cfg.Relayed != nil && c.cfg.Relayed(): // see gathers
	default:
		s.early = &earlyFetch{root: root}
		c.step(catchup.RootAgreed{Blocks: root.Blocks, Root: root.Root})
	}
}

// confirm is called when the voters have agreed on any root. It ends the earlyFetch if they state its root too, and reports
// whether the session goes on. Without these statements a new session begins soon.
func (early *earlyFetch) confirm(c *coordinator) bool {
	s := c.s
	if !s.agree.Stated(early.root) {
		c.inSession(confirmTime, func() {
			if s.early != nil {
				c.restart()
			}
		})
		return false
	}
	s.early, s.root, s.aimed = nil, early.root, true
	c.report.began(s, s.root.Blocks)
	if early.held != nil {
		c.do(*early.held)
	}
	for _, p := range sortedPeers(s.offers) {
		if c.s == s {
			c.stepOffer(p, s.offers[p])
		}
	}
	return c.s == s
}

package coordinator

import (
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// freshWait is how long a session with old rows waits for a recent checkpoint. Then an older one will do.
const freshWait = 10 * time.Second

// costs returns what the choice between log and state depends on.
func (c *coordinator) costs() catchup.Costs {
	k := catchup.Costs{Far: len(c.s.offers) > 0}
	k.Block, k.State = c.s.sizes()
	outlines := false
	for peer, r := range c.s.offers {
		outlines = outlines || c.Network.Version(peer) >= codec.LinkVersion
		k.Far = k.Far && c.Network.RoundTrip(peer) >= catchup.FarRoundTrip
		if r.Head.Blocks > 0 {
			k.Entries = max(k.Entries, uint64(r.Head.Last)/r.Head.Blocks)
		}
	}
	if outlines {
		k.Old = c.s.oldRows
	}
	return k
}

// freshCheckpoint returns the index that a checkpoint should reach, so that the log behind it costs little beside the
// differences. It does not grow during the session, or a group that writes would outrun each checkpoint.
func (c *coordinator) freshCheckpoint() codec.Index {
	f := c.s.state
	if c.Sched.Now().Sub(c.s.started) > freshWait {
		return 0
	}
	if newest, _ := f.choice.Newest(); f.fresh == 0 {
		if f.fresh = c.costs().Fresh(newest); f.fresh == 0 {
			return 0
		}
		if begun := c.cfg.State.Receiving(); begun != 0 { // an interrupted transfer continues
			f.fresh = min(f.fresh, begun)
		}
	}
	return f.fresh
}

// withOutlines returns the plan's message. If it is a Fetch of pages, it allows outlines where they may help.
func (c *coordinator) withOutlines(e catchup.Send) any {
	m, ok := e.Message.(codec.Fetch)
	if !ok || m.Checkpoint == 0 {
		return e.Message
	}
	m.Outlines = c.Network.Version(e.Peer) >= codec.LinkVersion && c.costs().Reuses()
	return m
}

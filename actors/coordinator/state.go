package coordinator

import (
	"maps"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	pageWindow = 24 << 20                // window of a session that fetches pages
	markEvery  = 100 * time.Millisecond  // interval of the questions until there is a checkpoint
	markAhead  = 200 * time.Millisecond  // how far the first mark is ahead of a group that writes
	markMost   = 1600 * time.Millisecond // limit of that time, which doubles after each mark that came too late
	markRetry  = 5 * time.Second         // after this time another mark is tried
	pageWait   = 5 * time.Second         // after this time without a holder of a page, another checkpoint is chosen
	freshWait  = 10 * time.Second        // after this time a node with old rows takes a checkpoint that is not recent

	// optionalWait is how long a node waits for any checkpoint if the log would do. The session would fail after a minute.
	optionalWait = 45 * time.Second
)

// stateFetch is the part of a session that fetches the group's state, instead of its history: the pages
// of a checkpoint that a majority of the voters states.
type stateFetch struct {
	choice   *catchup.Checkpoints // nil: the voters are not known
	of       codec.Checkpoint     // zero: there is none yet
	by       int                  // how many voters state it
	incoming state.Incoming
	mark     codec.Index
	markedAt time.Time
	ahead    time.Duration // of mark
	first    codec.Index   // the newest index that a voter had applied at firstAt
	firstAt  time.Time
	fresh    codec.Index // see freshCheckpoint
}

// prefersState reports whether this node should fetch the state instead of the blocks up to a root. That is
// so if no peer has some of the blocks, or if they cost more than the state.
func (c *coordinator) prefersState(root codec.SizedRoot) bool {
	s := c.s
	have, missing := s.from, root.Blocks-s.from
	for range s.offers {
		for _, r := range s.offers {
			for _, held := range r.Held {
				if held.From <= have && have < held.To {
					have = held.To
				}
			}
		}
	}
	if have < root.Blocks {
		return len(s.offers) > 0
	}
	k := c.costs()
	free := max(c.Ledger.Left(c.Sched.Now()), ledger.DefaultReserve) - ledger.DefaultReserve
	k.Room = uint64(free) > k.State || c.cfg.State.Receiving() != 0 // an interrupted transfer has taken its part of the room
	k.AfterState = s.want.afterState
	return !c.cfg.Archive && k.PrefersState(missing)
}

// sizes returns the mean size of a block and the size of the state, as the peers offer them.
func (s *session) sizes() (block, rows uint64) {
	for _, r := range s.offers {
		blocks := uint64(0)
		for _, held := range r.Held {
			blocks += held.Len()
		}
		if blocks > 0 && r.Applied > 0 {
			block, rows = max(block, r.Bytes/blocks), max(rows, r.StateBytes)
		}
	}
	return block, rows
}

// unhashed reports whether the peers that have answered lack a common checkpoint.
func (s *session) unhashed() bool {
	holders := map[codec.Checkpoint]int{}
	for _, r := range s.offers {
		if holders[r.Checkpoint]++; r.Checkpoint.Index != 0 && holders[r.Checkpoint] >= min(2, len(s.offers)) {
			return false
		}
	}
	return true
}

// leastCheckpoint returns the index that a checkpoint must reach to be of use. It must be ahead of this node's
// state, and within its log. And the log behind it must be smaller than the state.
func (c *coordinator) leastCheckpoint() codec.Index {
	newest, _ := c.s.state.choice.Newest()
	v, _ := c.cfg.Replay.View()
	least := v.Applied + 1
	if c.s.want.InBackground {
		least = 1
	}
	return max(least, c.Ledger.Begin().Index, c.costs().Least(newest), c.freshCheckpoint())
}

// costs returns what the choice between log and state depends on.
func (c *coordinator) costs() catchup.Costs {
	k := catchup.Costs{Far: len(c.s.offers) > 0, Unhashed: c.s.unhashed()}
	k.Block, k.State = c.s.sizes()
	outlines := false
	for peer, r := range c.s.offers {
		outlines = outlines || c.Network.Version(peer) >= codec.LinkVersion
		k.Far = k.Far && c.Network.RoundTrip(peer) >= catchup.FarTrip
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

// askForState asks all peers for their checkpoints, and to make one. While the pages are on their way, it asks those
// that have another checkpoint to make the same one.
func (c *coordinator) askForState() {
	s, f, next := c.s, c.s.state, markEvery
	if f.incoming != nil {
		next = markRetry
	}
	if f.choice != nil && c.Sched.Now().Sub(s.started) > voterTimeout {
		f.choice.CountSelf()
	}
	for _, p := range c.Network.Bonds() {
		c.ask(p, nil)
	}
	c.inSession(next, c.askForState)
}

// stateOffered takes the offer of a peer in a session that fetches the state.
func (c *coordinator) stateOffered(peer codec.PeerID, r codec.AvailabilityReply) {
	f := c.s.state
	if f.incoming != nil {
		c.stepOffer(peer, r)
		return
	}
	if f.choice == nil {
		return
	}
	f.choice.Offered(peer, r)
	of, by := f.choice.Agreed(c.leastCheckpoint())
	// Many peers should serve the pages. All voters soon have the checkpoint that this node has asked for. Any other one
	// is taken only if all voters have it already, if near peers send it sooner than they hash another, or if the wait has been long.
	if of.Index > 0 && (of.Index == f.mark || by == f.choice.Others() || !c.costs().Far || c.Sched.Now().Sub(c.s.started) > markRetry) {
		f.of, f.by = of, by
		c.fetchPages()
		return
	}
	if r, ok := c.leaderOffer(c.s.started); ok && r.Checkpoint.Index >= c.leastCheckpoint() {
		f.of, f.by = r.Checkpoint, 1
		c.fetchPages()
		return
	}
	c.chooseMark()
}

// chooseMark chooses the index at which the voters should make a checkpoint: where they are now, or a
// little further if they apply entries meanwhile.
func (c *coordinator) chooseMark() {
	f, now := c.s.state, c.Sched.Now()
	newest, ok := f.choice.Newest()
	if ok && f.first == 0 { // the next offers show whether the group writes
		f.first, f.firstAt = newest, now
		return
	}
	tooEarly := now.Sub(f.firstAt) < markEvery/2 // to tell how fast the group writes
	markHolds := f.mark != 0 && now.Sub(f.markedAt) < markRetry && f.choice.Possible(f.mark)
	if !ok || tooEarly || markHolds {
		return
	}
	f.ahead = min(max(2*f.ahead, markAhead), markMost)
	ahead := codec.Index(0)
	if passed := now.Sub(f.firstAt); f.first != 0 && passed > 0 {
		ahead = Growth(f.first, newest, passed, f.ahead)
	}
	f.mark, f.markedAt = newest+ahead, now
	f.first, f.firstAt = newest, now
}

// Growth returns by how much an index will grow in a time, if it goes on as between two looks.
func Growth(before, now codec.Index, passed, ahead time.Duration) codec.Index {
	return codec.Index(float64(now-min(now, before)) * ahead.Seconds() / passed.Seconds())
}

// fetchPages begins to fetch the pages that have not arrived in an earlier session.
func (c *coordinator) fetchPages() {
	s, f := c.s, c.s.state
	in, err := c.cfg.State.Receive(f.of)
	if err != nil {
		c.finish(err)
		return
	}
	f.incoming, f.mark = in, f.of.Index
	s.from, s.root, s.aimed = in.Pages(), codec.SizedRoot{Blocks: f.of.Pages, Root: f.of.Root}, true
	s.plan = catchup.New(catchup.Config{
		Session: s.id, Self: c.Self, From: s.from, Window: min(pageWindow, c.cfg.Window),
		Lease: c.sessions << 32, Seed: s.id, Prove: true, Checkpoint: f.of, UnservedTimeout: pageWait,
	})
	c.report.began(c.s, f.of.Pages)
	if c.leader != "" {
		c.step(catchup.LeaderChanged{Peer: c.leader})
	}
	for _, p := range sortedPeers(s.offers) {
		c.stepOffer(p, s.offers[p])
	}
	c.step(catchup.RootAgreed{Blocks: f.of.Pages, Root: f.of.Root})
}

// stateReplaced goes on with the log behind the checkpoint.
func (c *coordinator) stateReplaced(m replay.StateReplaced) {
	switch {
	case c.s == nil || c.s.id != m.Session:
	case m.Err != nil, c.s.want.Signed != nil:
		c.finish(m.Err)
	default:
		c.returnToLog()
	}
}

// returnToLog continues with a session that fetches blocks.
func (c *coordinator) returnToLog() {
	w := &c.s.want
	w.State, w.optional, w.afterState = false, false, true
	c.restart()
}

// sortedPeers returns the keys of offers in order, so that simulations are reproducible.
func sortedPeers(offers map[codec.PeerID]codec.AvailabilityReply) []codec.PeerID {
	return slices.Sorted(maps.Keys(offers))
}

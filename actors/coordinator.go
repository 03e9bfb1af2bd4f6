package actors

import (
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

const (
	slack          = 16 // number of blocks at the end of the log that a session leaves to Raft
	publishEvery   = 100 * time.Millisecond
	askAtOnce      = 16                     // number of peers that are asked over a stream at once, without waiting for gossip
	askDirectly    = 300 * time.Millisecond // after this time, bonded peers without an offer are asked over a stream
	gatherTime     = 300 * time.Millisecond // longest wait for all voters behind NAT, after a majority has agreed
	checkEvery     = time.Second            // interval at which the voters are asked for their heads
	reportEvery    = 5 * time.Second        // interval of the reports about a session
	repairPatience = 20 * time.Second       // how long a damaged block may have no holder before the log begins behind it
	probePatience  = 5 * time.Second        // limit for a session at the start to which no peer answers
)

// Messages to the coordinator.
type (
	// syncWanted starts a session, or widens the running one.
	syncWanted struct {
		why    string
		until  codec.Index  // the session ends when the ledger has this index; 0: at the leader's head
		behind uint64       // without until: skip the session unless the leader is more than this many blocks ahead
		repair bool         // fill the holes of the ledger instead. Any peer may help: the ledger's own tree proves the blocks
		state  bool         // fetch the group's state first, and then the log behind it
		mend   *ledger.Mend // with repair: fill its hole, while Raft runs
		again  bool         // with state: the rows are damaged, so a checkpoint need not be ahead of them
		reply  *address     // gets syncDone
	}
	// leaderSeen names the leader that consensus follows. It is empty if there is none.
	leaderSeen struct{ peer codec.PeerID }
	bondUp     struct{ peer codec.PeerID }
	bondDown   struct{ peer codec.PeerID }
)

// syncDone tells consensus that the ledger has reached the agreed root, or that the
// session failed with err.
type syncDone struct{ err error }

// coordinator is the actor that catches up. A catchup.Plan makes the decisions of each
// session. The coordinator translates messages into its events, and its effects into
// messages.
type coordinator struct {
	// set once
	env
	group         codec.GroupID
	storer        *address
	nonce         func() uint64
	trust         codec.SizedRoot // a root that the operator configured; 0 blocks: none
	relayed       func() bool     // see Config.Relayed
	plain         bool            // never ask for compressed blocks
	window        int64           // size of each plan's window
	archive       bool            // this node keeps the whole log, and so it fetches the state only if there is no other way
	receive       func(codec.Checkpoint) (state.Incoming, error)
	applied       func() codec.Index
	took          Observer    // gets the duration of each catch-up that fetched blocks
	fetcherFailed func(error) // gets the panic of a fetcher

	// shared
	view   atomic.Pointer[status.SyncStatus] // the running session, or the last one
	mends  atomic.Bool                       // that session replaces damaged data, and the node lacks nothing meanwhile
	totals atomic.Pointer[SyncTotals]
	past   atomic.Pointer[[]endedSession] // newest first

	// owned by the actor
	leader   codec.PeerID // the leader according to consensus or an offer
	followed codec.PeerID // the leader that consensus follows; empty: none
	s        *syncSession
	asker    *address // the actor that asked for the last session
	sessions uint64
	fetchers map[codec.PeerID]*address
	dispute  *catchup.DisputeError // the first dispute
	stopping bool                  // the group is stopping: no session begins
	sums     SyncTotals            // totals of the sessions that have ended
}

func (c *coordinator) Receive(m any) {
	switch m := m.(type) {
	case syncWanted:
		c.wanted(m)
	case leaderSeen:
		c.followed = m.peer
		c.setLeader(m.peer)
	case bondUp:
		c.bonded(m.peer)
	case bondDown:
		c.lost(m.peer)
	case offered:
		c.offered(m)
		m.done()
	case blockArrived:
		c.step(m.BlockArrived)
		m.done()
	case leavesArrived:
		c.step(m.LeavesArrived)
		m.done()
	case catchup.LeaseEnded:
		c.step(m)
	case streamReset:
		if c.s != nil {
			delete(c.s.asked, m.Peer) // the question may be lost
		}
		if m.Lease != 0 {
			c.step(m.StreamReset)
		}
	case stored:
		c.stored(m)
	case run:
		m()
	case stopping:
		c.closeSession()
		c.stopping = true
	}
}

// ask asks a peer for an offer with the roots at these tree sizes.
func (c *coordinator) ask(peer codec.PeerID, sizes []uint64) {
	if peer != c.self {
		c.fetcher(peer).send(c.request(sizes))
	}
}

func (c *coordinator) request(sizes []uint64) codec.AvailabilityRequest {
	r := codec.AvailabilityRequest{Group: c.group, Log: c.ledger.LogID(), Nonce: c.s.id, Requester: c.self, Sizes: sizes}
	if f := c.s.state; f != nil && f.incoming == nil {
		r.Mark = f.mark
	}
	return r
}

func (c *coordinator) lost(peer codec.PeerID) {
	if c.s == nil {
		return
	}
	delete(c.s.offers, peer)
	delete(c.s.asked, peer)
	if c.s.agree != nil {
		c.s.agree.Forget(peer)
	}
	if f := c.s.state; f != nil && f.choice != nil {
		f.choice.Offered(peer, codec.AvailabilityReply{})
	}
	if pid := c.fetchers[peer]; pid != nil {
		delete(c.fetchers, peer)
		pid.stop()
	}
	c.step(catchup.PeerLost{Peer: peer})
}

// setLeader tells the plan about a new leader.
func (c *coordinator) setLeader(peer codec.PeerID) {
	if peer != c.leader && peer != "" {
		c.leader = peer
		c.step(catchup.LeaderChanged{Peer: peer})
	}
}

func (c *coordinator) stored(m stored) {
	switch {
	case c.s == nil || c.s.id != m.session:
	case m.err != nil:
		c.finish(m.err)
	default:
		c.s.stored += m.entries
		c.s.storedAt = c.sched.Now()
		c.step(m.Stored)
	}
}

// step gives the plan an event and carries out its effects.
func (c *coordinator) step(e catchup.Event) {
	s := c.s
	if s == nil || s.finished {
		return
	}
	for _, effect := range s.plan.Step(c.sched.Now().Sub(s.started), e) {
		c.do(effect)
		if c.s != s {
			return
		}
	}
	if c.sched.Now().Sub(s.publishedAt) >= publishEvery {
		c.publish(c.status())
	}
}

func (c *coordinator) do(effect catchup.Effect) {
	s := c.s
	switch e := effect.(type) {
	case catchup.Send:
		c.fetcher(e.Peer).send(e.Message)
	case catchup.Release:
		if s.state != nil {
			c.storer.send(releasePages{session: s.id, first: e.First, pages: e.Blocks, into: s.state.incoming, reply: c.address})
		} else {
			c.storer.send(release{session: s.id, Release: e, fill: c.filler(s.want), reply: c.address})
		}
	case catchup.Broadcast:
		if err := c.network.Broadcast(c.request(nil)); err != nil {
			c.log.Debug("availability request was not sent", "err", err)
		}
	case catchup.Wake:
		s.stopWake()
		s.stopWake = c.inSession(e.At-c.sched.Now().Sub(s.started), func() { c.step(catchup.Ticked{}) })
	case catchup.Distrust:
		c.log.Warn("a peer served a bad block and is out for this catch-up", "peer", e.Peer, "err", e.Err)
		c.announce(PeerDropped{Session: s.id, Peer: e.Peer, Err: e.Err})
	case catchup.Finish:
		s.finished = true
		switch {
		case s.state != nil:
			c.storer.send(replaceState{at: s.state.of.Index, pages: s.state.incoming, done: func(err error) {
				c.post(func() { c.stateArrived(s, err) })
			}})
		case !s.want.repair:
			c.arrived()
		case len(c.filler(s.want).Holes()) > 0:
			c.restart()
		default:
			c.finish(nil)
		}
	case catchup.Fail:
		if s.state == nil && !s.want.repair { // nobody has the blocks any more
			s.want.state = true
			c.restart()
			return
		}
		c.finish(e.Err)
	}
}

// inSession calls f after d, unless the present session has ended.
func (c *coordinator) inSession(d time.Duration, f func()) (stop func()) {
	s := c.s
	return c.after(max(d, 0), func() {
		if c.s == s {
			f()
		}
	})
}

// fetcher returns the fetch actor of a peer. It starts the actor when it is first
// needed.
func (c *coordinator) fetcher(peer codec.PeerID) *address {
	if f := c.fetchers[peer]; f != nil {
		return f
	}
	f := &fetcher{env: c.env, peer: peer, coordinator: c.address, plain: c.plain, stray: &c.s.stray}
	f.address = c.system.address("fetcher")
	c.fetchers[peer] = f.address
	f.spawn(f, func(err error) {
		c.fetcherFailed(err)
		c.post(func() {
			if c.fetchers[peer] == f.address {
				c.lost(peer)
			}
		})
	})
	return f.address
}

package coordinator

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/actors/storer"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/status"
)

// coordinator is the actor itself.
type coordinator struct {
	actor.Env
	cfg    Config
	report reporter

	leader   codec.PeerID // the leader according to Raft or an offer
	followed codec.PeerID // the leader that Raft follows; empty: none
	s        *session
	asker    *actor.Address // the actor that asked for the last session
	sessions uint64
	fetchers map[codec.PeerID]*actor.Address
	stopping bool // the group is stopping: no session begins
}

func newCoordinator(a *Actor, env actor.Env, cfg Config) *coordinator {
	c := &coordinator{Env: env, cfg: cfg}
	c.report = reporter{env: &c.Env, shared: a, took: cfg.Took}
	return c
}

func (c *coordinator) Receive(m any) {
	switch m := m.(type) {
	case Want:
		c.wanted(m)
	case LeaderSeen:
		c.followed = m.Peer
		c.setLeader(m.Peer)
	case actor.BondUp:
		c.bonded(m.Peer)
	case actor.BondDown:
		c.lost(m.Peer)
	case fetch.Offered:
		c.offered(m)
		m.Done()
	case fetch.BlockArrived:
		c.step(m.BlockArrived)
		m.Done()
	case fetch.LeavesArrived:
		c.step(m.LeavesArrived)
		m.Done()
	case catchup.LeaseEnded:
		c.step(m)
	case fetch.StreamReset:
		if c.s != nil {
			delete(c.s.asked, m.Peer) // the question may be lost
		}
		if m.Lease != 0 {
			c.step(m.StreamReset)
		}
	case fetchPanicked:
		if c.fetchers[m.peer] == m.at {
			c.lost(m.peer)
		}
	case storer.Stored:
		c.stored(m)
	case replay.StateReplaced:
		c.stateReplaced(m)
	case Draw:
		m.Done(c.draw(m.Cells))
	case actor.Callback:
		m.Run()
	case actor.Stopping:
		c.closeSession()
		c.stopping = true
	}
}

// ask asks a peer for an offer with the roots at these tree sizes.
func (c *coordinator) ask(peer codec.PeerID, sizes []uint64) {
	if peer != c.Self {
		c.fetcher(peer).Send(c.request(sizes))
	}
}

func (c *coordinator) request(sizes []uint64) codec.AvailabilityRequest {
	r := codec.AvailabilityRequest{Group: c.cfg.Group, Log: c.Ledger.LogID(), Nonce: c.s.id, Requester: c.Self, Sizes: sizes}
	if f := c.s.state; f != nil && f.incoming == nil {
		r.Mark = f.mark
	}
	if signed := c.s.want.Signed; signed != nil {
		r.Mark = signed.Checkpoint.Index // a provider offers a replica that checkpoint, and makes none for it
	}
	if early := c.s.early; early != nil && len(sizes) < codec.MaxSizes && !slices.Contains(sizes, early.root.Blocks) {
		r.Sizes = append(slices.Clip(sizes), early.root.Blocks)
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
	if at := c.fetchers[peer]; at != nil {
		delete(c.fetchers, peer)
		at.Stop()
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

func (c *coordinator) stored(m storer.Stored) {
	switch {
	case c.s == nil || c.s.id != m.Session:
	case m.Err != nil:
		c.finish(m.Err)
	default:
		c.s.stored += m.Entries
		c.s.storedAt = c.Sched.Now()
		c.step(m.Stored)
	}
}

// stepOffer gives the plan an offer.
func (c *coordinator) stepOffer(peer codec.PeerID, r codec.AvailabilityReply) {
	if c.s.early == nil {
		c.step(catchup.PeerOffered{Peer: peer, Reply: r, Trip: c.Network.RoundTrip(peer)})
	}
}

// step gives the plan an event and carries out its effects.
func (c *coordinator) step(e catchup.Event) {
	s := c.s
	if s == nil || s.finished {
		return
	}
	for _, effect := range s.plan.Step(c.Sched.Now().Sub(s.started), e) {
		c.do(effect)
		if c.s != s {
			return
		}
	}
	if c.Sched.Now().Sub(s.publishedAt) >= publishEvery {
		c.report.publish(s, c.report.status(s))
	}
}

func (c *coordinator) do(effect catchup.Effect) {
	s := c.s
	switch e := effect.(type) {
	case catchup.Send:
		c.fetcher(e.Peer).Send(c.withOutlines(e))
	case catchup.Release:
		if s.early != nil {
			s.early.held = &e // no other one comes before Stored
		} else if s.state != nil {
			c.cfg.Storer.Send(storer.StorePages{Session: s.id, First: e.First, Pages: e.Blocks, Into: s.state.incoming, Reply: c.Address()})
		} else {
			c.cfg.Storer.Send(storer.StoreBlocks{Session: s.id, Release: e, Fill: s.want.Repair, Reply: c.Address()})
		}
	case catchup.Broadcast:
		if err := c.Network.Broadcast(c.request(nil)); err != nil {
			c.Logger.Debug("availability request was not sent", "err", err)
		}
	case catchup.Wake:
		s.stopWake()
		s.stopWake = c.inSession(e.At-c.Sched.Now().Sub(s.started), func() { c.step(catchup.Ticked{}) })
	case catchup.Distrust:
		c.Logger.Warn("a peer served a bad block and is out for this catch-up", "peer", e.Peer, "err", e.Err)
		c.Announce(PeerDropped{Session: s.id, Peer: e.Peer, Err: e.Err})
	case catchup.Finish:
		s.finished = true
		switch {
		case s.state != nil:
			c.cfg.Storer.Send(storer.AllPagesSent{
				ReplaceState: replay.ReplaceState{Session: s.id, At: s.state.of.Index, Pages: s.state.incoming, Reply: c.Address()},
			})
		case !s.repairs():
			c.arrived()
		case len(s.want.Repair.Holes()) > 0:
			c.restart()
		default:
			c.finish(nil)
		}
	case catchup.Fail:
		if s.early != nil {
			c.restart()
			return
		}
		if s.state == nil && !s.repairs() && s.want.Signed == nil { // nobody has the blocks any more
			s.want.State = true
			c.restart()
			return
		}
		c.finish(e.Err)
	}
}

// inSession calls f after d, unless the present session has ended.
func (c *coordinator) inSession(d time.Duration, f func()) (stop func()) {
	s := c.s
	return c.After(max(d, 0), func() {
		if c.s == s {
			f()
		}
	})
}

// draw answers Draw.
func (c *coordinator) draw(cells int) *status.SyncStatus {
	if c.s == nil {
		return nil
	}
	st := c.report.status(c.s)
	st.Map = c.s.plan.Map(cells).Draw(cells)
	return st
}

// fetchPanicked says that a panic has ended the fetch actor at an address. Its peer counts as lost until its next offer.
type fetchPanicked struct {
	peer codec.PeerID
	at   *actor.Address
}

// fetcher returns the fetch actor of a peer. It starts the actor when it is first needed.
func (c *coordinator) fetcher(peer codec.PeerID) *actor.Address {
	if at := c.fetchers[peer]; at != nil {
		return at
	}
	at := new(actor.Address)
	c.fetchers[peer] = at
	fetch.Start(at, c.Env, fetch.Config{
		Peer: peer, Coordinator: c.Address(), Uncompressed: c.cfg.Uncompressed, Stray: &c.s.stray, OldRows: c.cfg.State.OldRows(), Guess: c.cfg.State.Guess,
		Panicked: func(err error) {
			c.cfg.FetchFailed(err)
			c.Address().Send(fetchPanicked{peer, at})
		},
	})
	return at
}

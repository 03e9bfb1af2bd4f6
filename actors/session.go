package actors

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// syncSession is one catch-up.
type syncSession struct {
	id          uint64
	want        syncWanted
	plan        *catchup.Plan
	started     time.Time
	storedAt    time.Time // when blocks were last stored; at first, when the session started
	publishedAt time.Time // when the view was last stored
	reportedAt  time.Time // when the progress was last reported
	reports     int
	stopWake    func()
	stopCheck   func()
	from        uint64
	offers      map[codec.PeerID]codec.AvailabilityReply
	stored      uint64        // number of stored entries
	stray       atomic.Uint64 // frames that the fetchers dropped
	aimed       bool          // it is known whether there are blocks to fetch
	finished    bool          // the plan has finished

	state     *stateFetch        // nil: it fetches blocks
	agree     *catchup.Agreement // nil: the voters are not known, or this is a repair
	votersAt  codec.Index        // of the configuration from which the voters come
	members   []codec.Member     // of that configuration
	asking    map[codec.PeerID]bool
	asked     map[codec.PeerID]uint64 // the last size for which each voter was asked
	root      codec.SizedRoot         // the plan's root
	gatherEnd time.Time               // see gathers
	silent    time.Time               // when enough voters were last heard, or first missed

	search    *catchup.Search // for the first block that differs
	searchEnd time.Time
	differ    *RootError
}

// wanted starts a session, or widens the running one.
func (c *coordinator) wanted(w syncWanted) {
	if c.stopping {
		return
	}
	c.asker = w.reply
	if c.s != nil {
		c.s.want.until = max(c.s.want.until, w.until)
		if w.behind == 0 {
			c.s.want.behind = 0
		}
		return
	}
	c.sessions++
	c.mends.Store(w.mend != nil || w.again && w.state)
	plan := catchup.Config{
		Session: c.nonce(), Self: c.self, From: c.ledger.Head().Blocks,
		Window: c.window, Lease: c.sessions << 32, // distinct numbers reveal late messages of earlier sessions
	}
	plan.Seed, plan.Prove = plan.Session, !w.repair
	if w.repair {
		plan.UnservedTimeout = repairPatience
	}
	if w.repair && !c.aimAtHole(&plan, c.filler(w)) {
		w.reply.send(syncDone{})
		return
	}
	now := c.sched.Now()
	c.fetchers = map[codec.PeerID]*address{}
	c.s = &syncSession{
		id: plan.Session, want: w, started: now, storedAt: now, reportedAt: now, from: plan.From, plan: catchup.New(plan), stopWake: func() {}, stopCheck: func() {},
		offers: map[codec.PeerID]codec.AvailabilityReply{}, asking: map[codec.PeerID]bool{}, asked: map[codec.PeerID]uint64{},
	}
	if w.repair {
		c.reportStart(plan.Target)
	}
	if w.state {
		c.s.state = &stateFetch{}
	}
	c.log.Debug("asking peers what they have", "why", w.why, "from_block", plan.From, "session", c.s.id)
	if c.leader != "" {
		c.step(catchup.LeaderChanged{Peer: c.leader})
	}
	c.step(catchup.Ticked{}) // the plan's first effect is a broadcast
	for _, p := range c.network.Bonds() {
		c.bonded(p)
	}
	c.s.stopCheck = c.inSession(askDirectly, c.check)
	if !w.repair {
		c.chooseVoters()
	}
	if c.s != nil && c.s.state != nil {
		c.askForState()
	}
}

// filler is a log with damaged blocks.
type filler interface {
	Holes() []codec.BlockRange
	Fill(first uint64, blocks [][]byte) error
}

// filler returns the log whose holes a session fills, or nil if it is no repair.
func (c *coordinator) filler(w syncWanted) filler {
	switch {
	case !w.repair:
		return nil
	case w.mend != nil:
		return w.mend
	}
	return c.ledger
}

// aimAtHole configures a plan for the first hole of the ledger. It returns false if
// there is none. Any bonded peer may fill the hole, and no majority has to agree on a
// root. The ledger's own leaf proves each block. If the leaf was lost too, the ledger's
// root proves the whole when all blocks are back.
func (c *coordinator) aimAtHole(plan *catchup.Config, log filler) bool {
	holes := log.Holes()
	if len(holes) == 0 {
		return false
	}
	plan.From, plan.Target = holes[0].From, holes[0].To
	plan.Check = func(number uint64, data []byte) error {
		if leaf, known := c.ledger.LeafOf(number); known && leaf != codec.Leaf(data) {
			return fmt.Errorf("block %d is not the one that was damaged here: it does not match our leaf", number)
		}
		return codec.DecodeBlock(data, new(codec.Block))
	}
	return true
}

// check runs each second. It asks bonded peers without an offer for one, and the voters
// for their heads.
func (c *coordinator) check() {
	s := c.s
	if s.search != nil {
		c.searchOn(nil)
	} else {
		c.askPeers()
	}
	if c.s == s {
		st := c.status()
		c.publish(st)
		c.reportProgress(st)
		s.stopCheck = c.inSession(checkEvery, c.check)
	}
}

func (c *coordinator) askPeers() {
	s := c.s
	elapsed := c.sched.Now().Sub(s.started)
	switch {
	case s.state != nil && s.state.incoming != nil:
		return // the plan asks for more peers
	case c.leader == c.self && !s.want.repair && s.state == nil:
		c.finish(nil) // a leader has all committed entries
		return
	case !s.aimed && s.want.until == 0 && s.want.behind > 0 && elapsed > probePatience:
		c.finish(nil) // no peer answers: leave it to Raft
		return
	case !s.want.repair && s.root.Blocks == 0 && elapsed > agreePatience:
		err := &AgreementError{}
		if s.agree != nil {
			err.Voters, err.Silent = s.agree.Voters(), s.agree.Silent()
		}
		c.finish(err)
		return
	}
	for _, p := range c.helpers() {
		if _, ok := s.offers[p]; !ok || s.want.repair || s.agree != nil && slices.Contains(s.agree.Voters(), p) {
			c.ask(p, nil)
		}
	}
	if !s.want.repair {
		c.waitForVoters()
	}
}

// helpers returns the peers that are asked over streams: those with a bond. If only a distant member may have what this
// node needs, they are all members.
func (c *coordinator) helpers() []codec.PeerID {
	peers := c.network.Bonds()
	if !c.s.want.repair && !c.archive {
		return peers
	}
	members := c.s.members
	if len(members) == 0 {
		members = c.ledger.HeadConfig().Members
	}
	for _, m := range members {
		if m.Peer != c.self && !slices.Contains(peers, m.Peer) {
			peers = append(peers, m.Peer)
		}
	}
	return peers
}

// bonded asks a new peer for an offer, unless many are asked already. The others answer the
// gossip, or check asks them.
func (c *coordinator) bonded(peer codec.PeerID) {
	if c.s == nil {
		return
	}
	if len(c.fetchers) < askAtOnce {
		c.ask(peer, nil)
	}
	if c.s.agree == nil && !c.s.want.repair && c.trusted(peer) {
		c.askVoters(peer)
	}
}

// offered passes an offer to the plan, and a voter's offer to the agreement too.
func (c *coordinator) offered(m offered) {
	s := c.s
	if s == nil || m.peer == c.self {
		return
	}
	if m.reply.Nonce == 0 { // the first offer on a stream of this session
		m.reply.Nonce = s.id
	}
	if m.reply.Nonce != s.id {
		return
	}
	s.offers[m.peer] = m.reply
	if m.reply.Leader {
		c.setLeader(m.peer)
	}
	if s.state != nil {
		c.stateOffered(m.peer, m.reply)
		return
	}
	c.step(catchup.PeerOffered{Peer: m.peer, Reply: m.reply})
	switch {
	case c.s != s || s.agree == nil:
	case s.search == nil:
		s.agree.Attested(m.peer, m.reply)
		c.updateTarget()
	case m.peer == s.differ.Peer:
		c.searchOn(m.reply.Roots)
	}
}

// restart continues with a new session, because the plan has finished.
func (c *coordinator) restart() {
	want := c.s.want
	c.end(nil)
	c.wanted(want)
}

// finish ends the session and answers the actor that asked for it.
func (c *coordinator) finish(err error) {
	if c.s != nil {
		c.publish(c.end(err))
		c.asker.send(syncDone{err: err})
	}
}

func (c *coordinator) closeSession() {
	if c.s != nil {
		c.s.stopWake()
		c.s.stopCheck()
	}
	c.s, c.fetchers = nil, nil
}

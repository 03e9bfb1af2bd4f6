package coordinator

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/storer"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/status"
)

const (
	slack         = 16                     // number of blocks at the end of the log that a session leaves to Raft
	askAtOnce     = 16                     // number of peers that are asked over a stream at once, without waiting for gossip
	askDirectly   = 300 * time.Millisecond // after this time, bonded peers without an offer are asked over a stream
	checkEvery    = time.Second            // interval at which the voters are asked for their heads
	repairTimeout = 20 * time.Second       // how long a damaged block may have no holder before the log begins behind it
	probeTimeout  = 5 * time.Second        // limit for a session at the start to which no peer answers
)

// session is one catch-up.
type session struct {
	id          uint64
	want        Want
	plan        *catchup.Plan
	started     time.Time
	storedAt    time.Time // when blocks were last stored; at first, when the session started
	doubtedAt   time.Time // see dropGone
	publishedAt time.Time // when the view was last stored
	reportedAt  time.Time // when the progress was last reported
	reports     int
	stopWake    func()
	stopCheck   func()
	from        uint64
	offers      map[codec.PeerID]codec.AvailabilityReply
	stored      uint64        // number of stored entries
	oldRows     uint64        // size of this node's old rows, in bytes
	stray       atomic.Uint64 // frames that the fetchers dropped
	aimed       bool          // it is known whether there are blocks to fetch
	finished    bool          // the plan has finished
	needsState  bool          // see Done

	state     *stateFetch        // nil: it fetches blocks
	agree     *catchup.Agreement // nil: the voters are not known, or this is a repair
	votersAt  codec.Index        // of the configuration from which the voters come
	members   []codec.Member     // of that configuration
	asking    map[codec.PeerID]bool
	asked     map[codec.PeerID]uint64 // the last size for which each voter was asked
	root      codec.SizedRoot         // the plan's root
	early     *earlyFetch             // nil: there is none
	gatherEnd time.Time               // see gathers
	silent    time.Time               // when enough voters were last heard, or first missed

	search *search // nil: the logs do not differ, as far as is known
}

// repairs reports whether the session fills holes, instead of extending the log.
func (s *session) repairs() bool { return s.want.Repair != nil }

// probes reports whether the session only looks whether this member is far behind, and does not know that yet.
func (s *session) probes() bool { return !s.aimed && s.want.Until == 0 && s.want.Behind > 0 }

// wanted starts a session, or widens the running one.
func (c *coordinator) wanted(w Want) {
	if c.stopping {
		return
	}
	c.asker = w.Reply
	if c.s != nil {
		c.s.want.Until = max(c.s.want.Until, w.Until)
		if w.Behind == 0 {
			c.s.want.Behind = 0
		}
		return
	}
	c.sessions++
	c.report.requested(w)
	plan := catchup.Config{
		Session: c.cfg.Nonce(), Self: c.Self, From: c.Ledger.Head().Blocks,
		Window: c.cfg.Window, Lease: c.sessions << 32, // distinct numbers reveal late messages of earlier sessions
	}
	plan.Seed, plan.Prove = plan.Session, w.Repair == nil
	if w.Repair != nil && !c.aimAtHole(&plan, w.Repair) {
		w.Reply.Send(Done{})
		return
	}
	now := c.Sched.Now()
	c.fetchers = map[codec.PeerID]*actor.Address{}
	c.s = &session{
		id: plan.Session, want: w, started: now, storedAt: now, reportedAt: now, from: plan.From,
		plan: catchup.New(plan), stopWake: func() {}, stopCheck: func() {},
		offers: map[codec.PeerID]codec.AvailabilityReply{}, asking: map[codec.PeerID]bool{}, asked: map[codec.PeerID]uint64{},
	}
	c.s.oldRows = uint64(c.cfg.State.OldRows().Size())
	if w.Repair != nil {
		c.report.began(c.s, plan.Target)
	}
	if w.State {
		c.s.state = &stateFetch{}
	}
	c.Logger.Debug("asking peers what they have", "why", w.Why, "from_block", plan.From, "session", c.s.id)
	if c.leader != "" {
		c.step(catchup.LeaderChanged{Peer: c.leader})
	}
	c.step(catchup.Ticked{}) // the plan's first effect is a broadcast
	for _, p := range c.Network.Bonds() {
		c.bonded(p)
	}
	c.s.stopCheck = c.inSession(askDirectly, c.check)
	if w.Signed != nil {
		w.Signed.begin(c)
		return
	}
	if w.Repair == nil {
		c.chooseVoters()
	}
	if c.s != nil && c.s.state != nil {
		c.askForState()
	}
}

// aimAtHole configures a plan for the first hole of the ledger. It returns false if
// there is none. Any bonded peer may fill the hole, and no majority has to agree on a
// root. The ledger's own leaf proves each block. If the leaf was lost too, the ledger's
// root proves the whole when all blocks are back.
func (c *coordinator) aimAtHole(plan *catchup.Config, log storer.Filler) bool {
	holes := log.Holes()
	if len(holes) == 0 {
		return false
	}
	plan.From, plan.Target = holes[0].From, holes[0].To
	plan.UnservedTimeout = repairTimeout
	plan.Check = func(number uint64, data []byte) error {
		if leaf, known := c.Ledger.LeafOf(number); known && leaf != codec.Leaf(data) {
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
	if s.dropGone(c); c.s != s {
		return
	}
	if s.search != nil {
		c.searchOn(nil)
	} else if s.want.Signed != nil {
		s.want.Signed.check(c)
	} else {
		c.askPeers()
	}
	if c.s == s {
		st := c.report.status(s)
		c.report.publish(s, st)
		c.report.progress(s, st)
		s.stopCheck = c.inSession(checkEvery, c.check)
	}
}

func (c *coordinator) askPeers() {
	s := c.s
	elapsed := c.Sched.Now().Sub(s.started)
	switch {
	case s.state != nil && s.state.incoming != nil:
		if _, offered := s.offers[c.leader]; offered {
			c.ask(c.leader, nil) // its offers show whether the group writes
		}
		return // the plan asks for more peers
	case c.leader == c.Self && !s.repairs() && s.state == nil:
		c.finish(nil) // a leader has all committed entries
		return
	case s.probes() && elapsed > probeTimeout:
		c.finish(nil) // no peer answers: leave it to Raft
		return
	case s.want.optional && elapsed > optionalWait:
		c.returnToLog() // the voters' disks may be full, or their states differ
		return
	case !s.repairs() && s.root.Blocks == 0 && elapsed > agreeTimeout:
		err := &AgreementError{}
		if s.agree != nil {
			err.Voters, err.Silent = s.agree.Voters(), s.agree.Silent()
		}
		c.finish(err)
		return
	}
	for _, p := range c.helpers() {
		if _, ok := s.offers[p]; !ok || s.repairs() || s.agree != nil && slices.Contains(s.agree.Voters(), p) {
			c.ask(p, nil)
		}
	}
	if !s.repairs() {
		c.waitForVoters()
	}
}

// helpers returns the peers that are asked over streams: those with a bond. If only a distant member may have what this
// node needs, they are all members.
func (c *coordinator) helpers() []codec.PeerID {
	peers := c.Network.Bonds()
	if !c.s.repairs() && !c.cfg.Archive {
		return peers
	}
	members := c.s.members
	if len(members) == 0 {
		members = c.Ledger.HeadConfig().Members
	}
	for _, m := range members {
		if m.Peer != c.Self && !slices.Contains(peers, m.Peer) {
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
	if c.s.agree == nil && !c.s.repairs() && c.Trusted(peer) {
		c.askVoters(peer)
	}
}

// offered passes an offer to the plan, and a voter's offer to the agreement too.
func (c *coordinator) offered(m fetch.Offered) {
	s := c.s
	if s == nil || m.Peer == c.Self {
		return
	}
	if m.Reply.Nonce == 0 { // the first offer on a stream of this session
		m.Reply.Nonce = s.id
	}
	if m.Reply.Nonce != s.id {
		return
	}
	s.offers[m.Peer] = m.Reply
	if m.Reply.Leader {
		c.setLeader(m.Peer)
	}
	if s.state != nil {
		c.stateOffered(m.Peer, m.Reply)
		return
	}
	c.stepOffer(m.Peer, m.Reply)
	switch {
	case c.s == s && s.want.Signed != nil:
		s.want.Signed.offered(c)
	case c.s != s || s.agree == nil:
	case s.search == nil:
		s.agree.Attested(m.Peer, m.Reply)
		c.updateTarget()
	case m.Peer == s.search.found.Peer:
		c.searchOn(m.Reply.Roots)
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
		s := c.s
		c.report.publish(s, c.end(err))
		done := Done{Err: err, NeedsState: s.needsState}
		if s.agree != nil && slices.Contains(s.agree.Voters(), c.leader) {
			done.Leader = c.leader
		}
		c.asker.Send(done)
	}
}

// end ends the session, reports that, and returns the session's last status.
func (c *coordinator) end(err error) *status.SyncStatus {
	st := c.report.ended(c.s, err)
	for _, peer := range slices.Sorted(maps.Keys(c.fetchers)) { // sorted, so that simulations are reproducible
		c.fetchers[peer].Stop()
	}
	if f := c.s.state; f != nil && f.incoming != nil && !c.s.finished { // otherwise replay has the pages
		c.cfg.Storer.Send(storer.ClosePages{Pages: f.incoming})
	}
	c.closeSession()
	return st
}

func (c *coordinator) closeSession() {
	if c.s != nil {
		c.s.stopWake()
		c.s.stopCheck()
	}
	c.s, c.fetchers = nil, nil
}

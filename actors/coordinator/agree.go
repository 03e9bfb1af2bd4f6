package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

const (
	voterTimeout = 10 * time.Second       // without a majority: then a voter counts itself, and a joiner trusts its own ledger
	agreeTimeout = time.Minute            // without any agreed root: then the session fails
	gatherTime   = 300 * time.Millisecond // longest wait for all voters behind NAT, after a majority has agreed
	searchTime   = 3 * time.Second        // limit of the search for the first block that differs
)

// chooseVoters determines the voters whose majority decides in this session. They come
// from the newest configuration here that lists this node. A node that is not a member
// asks its bootstrap peers.
func (c *coordinator) chooseVoters() {
	config := c.Ledger.HeadConfig()
	if _, applied := c.Ledger.RaftApplied(); applied.Index > config.Index {
		config = applied
	}
	if _, member := config.Member(c.Ledger.RaftID()); member || config.Voters() > 0 && c.Sched.Now().Sub(c.s.started) > voterTimeout {
		c.startAgreement(config)
		return
	}
	c.askConfig()
}

// askConfig asks the bootstrap peers, and the leader that this node follows, for the
// configuration. It does not ask a peer that merely calls itself the leader in an
// offer.
func (c *coordinator) askConfig() {
	for _, p := range c.Network.Bonds() {
		if c.Trusted(p) || p == c.followed {
			c.askVoters(p)
		}
	}
}

// askVoters asks a peer for the configuration, and accepts the first answer. It ignores the
// answer of a peer that is still joining: all voters in it may have been replaced. check asks
// again.
func (c *coordinator) askVoters(p codec.PeerID) {
	s := c.s
	if s.asking[p] {
		return
	}
	s.asking[p] = true
	c.Network.Call(p, &codec.Members{}, actor.RequestTimeout, func(a codec.Answer, err error) {
		c.Post(func() {
			if c.s != s || s.root.Blocks > 0 {
				return
			}
			delete(s.asking, p)
			if _, member := a.Config.ByPeer(p); err == nil && a.Status == codec.CallOK && member && a.Config.Voters() > 0 {
				c.Network.Know(a.Config.Members) // gossip may never mention them
				c.asker.Send(VotersStated{Config: a.Config})
				c.startAgreement(a.Config)
			}
		})
	})
}

// startAgreement starts an agreement among the voters of config, unless it knows a newer configuration.
func (c *coordinator) startAgreement(config codec.Configuration) {
	var voters []codec.PeerID
	for _, m := range config.Members {
		if m.Role == codec.RoleVoter {
			voters = append(voters, m.Peer)
		}
	}
	s := c.s
	if config.Index < s.votersAt {
		return // the peer is behind
	}
	s.votersAt, s.members = config.Index, config.Members
	agree := catchup.NewAgreement(voters, c.Self)
	if s.agree != nil && slices.Equal(s.agree.Voters(), agree.Voters()) {
		return // keep their statements
	}
	s.agree = agree
	if s.state != nil && s.state.incoming == nil {
		s.state.choice = catchup.NewCheckpoints(s.agree.Voters(), c.Self)
		for _, p := range sortedPeers(s.offers) {
			if c.s == s {
				c.stateOffered(p, s.offers[p])
			}
		}
		return
	}
	if c.cfg.Trust.Blocks > 0 {
		s.agree.Trust(c.cfg.Trust)
	}
	if slices.Equal(voters, []codec.PeerID{c.Self}) {
		c.finish(nil) // this node is the only voter
		return
	}
	for _, p := range s.agree.Voters() {
		if r, ok := s.offers[p]; ok {
			s.agree.Attested(p, r)
		}
	}
	c.updateTarget()
}

// updateTarget asks the voters for missing roots, and moves the session to the root
// that they agree on.
func (c *coordinator) updateTarget() {
	s := c.s
	if s.state != nil {
		return
	}
	c.report.disputed(s.agree.Dispute())
	for _, q := range s.agree.Questions() {
		if size := q.Sizes[0]; s.asked[q.Peer] != size {
			s.asked[q.Peer] = size
			c.ask(q.Peer, q.Sizes)
		}
	}
	size, enough := s.agree.Size()
	root, _, agreed := s.agree.Agreed()
	if s.early != nil && (agreed || s.agree.Empty()) && !s.early.confirm(c) {
		return
	}
	switch {
	case !enough && !agreed:
		beginEarlyFetch(c)
	case enough && s.probes() && size <= s.from+s.want.Behind:
		c.finish(nil) // Raft sends the missing entries
	case s.agree.Empty() && s.from == 0 && s.want.Until == 0:
		c.finish(nil) // no block is sealed yet
	case agreed && root.Blocks < s.from && enough && size <= s.from:
		c.arrived() // this ledger has more than the agreed blocks
	case agreed && root.Blocks == s.from && c.lacks():
		// The voters have more, but do not agree on it yet. See waitForVoters.
	case agreed && root.Blocks >= s.from && !c.gathers(root):
		c.aim(root)
	}
}

// gathers reports whether the first leases wait for the offers of further voters. Connections through relays come up some
// moments apart. The first peer would get all work of a short catch-up, although its uplink may be that of a home.
func (c *coordinator) gathers(root codec.SizedRoot) bool {
	s := c.s
	awaited := func(m codec.Member) bool {
		_, offered := s.offers[m.Peer]
		return m.Role == codec.RoleVoter && m.Peer != c.Self && !offered
	}
	divisible := !s.aimed && root.Blocks > s.from+1
	if !divisible || !slices.ContainsFunc(s.members, awaited) || c.cfg.Relayed == nil || !c.cfg.Relayed() {
		return false
	}
	if s.gatherEnd.IsZero() {
		s.gatherEnd = c.Sched.Now().Add(gatherTime)
		c.inSession(gatherTime, func() {
			if s.agree != nil && s.search == nil {
				c.updateTarget()
			}
		})
	}
	return c.Sched.Now().Before(s.gatherEnd)
}

// aim moves the plan's target to an agreed root.
func (c *coordinator) aim(root codec.SizedRoot) {
	s := c.s
	s.aimed = true
	if s.root.Blocks == 0 && root.Blocks > s.from && c.prefersState(root) {
		s.want.State, s.want.afterState = true, true
		s.want.optional = !c.prefersState(root) // without the rule for differences
		c.restart()
		return
	}
	switch {
	case s.finished:
		c.arrived() // it starts another session if more is missing
	case root.Blocks > s.root.Blocks:
		if s.root.Blocks == 0 && root.Blocks > s.from {
			c.report.began(c.s, root.Blocks)
		}
		s.root = root
		c.step(catchup.RootAgreed{Blocks: root.Blocks, Root: root.Root})
	}
}

// arrived ends the session when the ledger has all agreed blocks and the wanted index,
// and is at most slack blocks behind the voters. The tree of this ledger must then have
// the agreed root: its older blocks may belong to another log.
func (c *coordinator) arrived() {
	s := c.s
	if s.root.Blocks > 0 {
		ours, err := c.Ledger.RootAt(s.root.Blocks)
		if errors.Is(err, codec.ErrUnavailable) && c.Ledger.Head().Blocks > s.root.Blocks {
			c.restart() // Raft has gone on meanwhile, and the blocks were pruned
			return
		}
		if err != nil {
			c.Fail(fmt.Errorf("compare with the agreed root: %w", err))
			return
		}
		if ours != s.root.Root {
			c.differs(ours)
			return
		}
	}
	if s.want.Signed != nil {
		c.finish(nil)
		return
	}
	agreed, _, _ := s.agree.Agreed()
	size, _ := s.agree.Size()
	switch {
	case c.Ledger.HeadCursor().Index >= s.want.Until && size <= s.root.Blocks+slack:
		c.finish(nil)
	case agreed.Blocks > s.root.Blocks:
		c.restart()
	default: // the voters have not sealed or agreed on enough blocks: check asks them again
	}
}

// search looks for the first block in which this log and that of the voters differ.
type search struct {
	*catchup.Search
	deadline time.Time
	found    Divergence
}

// differs starts the search.
func (c *coordinator) differs(ours codec.Hash) {
	s := c.s
	c.stopping = true // no other session begins
	s.search = &search{
		Search: catchup.NewSearch(s.root.Blocks), deadline: c.Sched.Now().Add(searchTime),
		found: Divergence{Blocks: s.root.Blocks, Ours: ours, Theirs: s.root.Root},
	}
	for _, p := range sortedPeers(s.offers) {
		if r := s.offers[p]; s.agree != nil && slices.Contains(s.agree.Voters(), p) && r.Head.Blocks >= s.root.Blocks {
			s.search.found.Peer = p
			break
		}
	}
	c.searchOn(nil)
}

// searchOn continues the search with the roots of the peer that was asked.
func (c *coordinator) searchOn(roots []codec.SizedRoot) {
	x := c.s.search
	x.Answered(roots, func(n uint64) (codec.Hash, bool) {
		root, err := c.Ledger.RootAt(n)
		return root, err == nil
	})
	x.found.First, x.found.Found = x.Found()
	if x.found.Found || x.found.Peer == "" || c.Sched.Now().After(x.deadline) {
		c.diverged()
		return
	}
	c.ask(x.found.Peer, x.Sizes())
}

// diverged removes the blocks that the session stored, and stops the group. It reports
// the failure first, because replay may fail when the blocks disappear.
func (c *coordinator) diverged() {
	err := c.cfg.Diverged(c.s.search.found)
	c.Fail(err)
	if dropErr := c.Ledger.Drop(c.s.from); dropErr != nil {
		c.Logger.Error("blocks of a log that diverges could not be taken back", "from_block", c.s.from, "err", dropErr)
	}
	c.finish(err)
}

// leaderOffer returns what the leader offers, once a majority has been missing for long. Some voters may have lost
// their directories, and too few others have the newest entries. The leader has committed them, and a follower takes
// over what its leader has.
func (c *coordinator) leaderOffer(since time.Time) (r codec.AvailabilityReply, ok bool) {
	r = c.s.offers[c.followed]
	return r, c.followed != "" && r.Leader && !since.IsZero() && c.Sched.Now().Sub(since) > 2*voterTimeout
}

// lacks reports whether the log ends before the index that is wanted.
func (c *coordinator) lacks() bool { return c.Ledger.HeadCursor().Index < c.s.want.Until }

// waitForVoters handles a majority that has been silent for long. A voter then counts
// itself. Otherwise the session fails.
func (c *coordinator) waitForVoters() {
	s := c.s
	if s.agree == nil {
		c.chooseVoters()
		return
	}
	now := c.Sched.Now()
	_, enough := s.agree.Size()
	agreed, _, _ := s.agree.Agreed()
	// With two voters, no other voter is silent, but one statement is not enough for an agreement.
	stuck := agreed.Blocks <= c.Ledger.Head().Blocks && c.lacks()
	if enough && !stuck || s.silent.IsZero() {
		s.silent = now
	}
	if now.Sub(s.silent) > voterTimeout {
		s.agree.CountSelf()
	}
	if now.Sub(s.silent) > 2*voterTimeout && s.root.Blocks == 0 {
		c.askConfig() // all known voters may have been replaced
	}
	if r, ok := c.leaderOffer(s.silent); ok && c.lacks() {
		s.agree.Trust(codec.SizedRoot{Blocks: r.Head.Blocks, Root: r.Head.Root})
	}
	c.updateTarget()
}

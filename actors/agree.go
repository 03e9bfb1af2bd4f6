package actors

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

const (
	voterPatience = 10 * time.Second // without a majority: then a voter counts itself, and a joiner trusts its own ledger
	agreePatience = time.Minute      // without any agreed root: then the session fails
	searchTime    = 3 * time.Second  // limit of the search for the first block that differs
)

// chooseVoters determines the voters whose majority decides in this session. They come
// from the newest configuration here that lists this node. A node that is not a member
// asks its bootstrap peers.
func (c *coordinator) chooseVoters() {
	config := c.ledger.HeadConfig()
	if _, applied := c.ledger.RaftApplied(); applied.Index > config.Index {
		config = applied
	}
	if _, member := config.Member(c.ledger.RaftID()); member || config.Voters() > 0 && c.sched.Now().Sub(c.s.started) > voterPatience {
		c.count(config)
		return
	}
	c.askConfig()
}

// askConfig asks the bootstrap peers, and the leader that this node follows, for the
// configuration. It does not ask a peer that merely calls itself the leader in an
// offer.
func (c *coordinator) askConfig() {
	for _, p := range c.network.Bonds() {
		if c.trusted(p) || p == c.followed {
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
	c.network.Call(p, &codec.Members{}, openTimeout, func(a codec.Answer, err error) {
		c.post(func() {
			if c.s != s || s.root.Blocks > 0 {
				return
			}
			delete(s.asking, p)
			if _, member := a.Config.ByPeer(p); err == nil && a.Status == codec.CallOK && member && a.Config.Voters() > 0 {
				c.network.Know(a.Config.Members) // gossip may never mention them
				c.asker.send(votersStated{a.Config})
				c.count(a.Config)
			}
		})
	})
}

// count starts an agreement among the voters of config, unless it knows a newer configuration.
func (c *coordinator) count(config codec.Configuration) {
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
	agree := catchup.NewAgreement(voters, c.self)
	if s.agree != nil && slices.Equal(s.agree.Voters(), agree.Voters()) {
		return // keep their statements
	}
	s.agree = agree
	if s.state != nil && s.state.incoming == nil {
		s.state.choice = catchup.NewCheckpoints(s.agree.Voters(), c.self)
		for _, p := range sortedPeers(s.offers) {
			if c.s == s {
				c.stateOffered(p, s.offers[p])
			}
		}
		return
	}
	if c.trust.Blocks > 0 {
		s.agree.Trust(c.trust)
	}
	if slices.Equal(voters, []codec.PeerID{c.self}) {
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
	if d := s.agree.Dispute(); d != nil && c.dispute == nil {
		c.dispute = d
		c.log.Error("members hold different logs", "err", d)
	}
	for _, q := range s.agree.Questions() {
		if size := q.Sizes[0]; s.asked[q.Peer] != size {
			s.asked[q.Peer] = size
			c.ask(q.Peer, q.Sizes)
		}
	}
	size, enough := s.agree.Size()
	root, _, agreed := s.agree.Agreed()
	switch {
	case enough && !s.aimed && s.want.until == 0 && s.want.behind > 0 && size <= s.from+s.want.behind:
		c.finish(nil) // Raft sends the rest
	case s.agree.Empty() && s.from == 0 && s.want.until == 0:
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
		return m.Role == codec.RoleVoter && m.Peer != c.self && !offered
	}
	if s.aimed || root.Blocks <= s.from+1 || !slices.ContainsFunc(s.members, awaited) || c.relayed == nil || !c.relayed() {
		return false
	}
	if s.gatherEnd.IsZero() {
		s.gatherEnd = c.sched.Now().Add(gatherTime)
		c.inSession(gatherTime, func() {
			if s.agree != nil && s.search == nil {
				c.updateTarget()
			}
		})
	}
	return c.sched.Now().Before(s.gatherEnd)
}

// aim moves the plan's target to an agreed root.
func (c *coordinator) aim(root codec.SizedRoot) {
	s := c.s
	s.aimed = true
	if s.root.Blocks == 0 && root.Blocks > s.from && c.prefersState(root) {
		s.want.state = true
		c.restart()
		return
	}
	switch {
	case s.finished:
		c.arrived() // it starts another session if more is missing
	case root.Blocks > s.root.Blocks:
		if s.root.Blocks == 0 && root.Blocks > s.from {
			c.reportStart(root.Blocks)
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
		ours, err := c.ledger.RootAt(s.root.Blocks)
		if errors.Is(err, codec.ErrUnavailable) && c.ledger.Head().Blocks > s.root.Blocks {
			c.restart() // Raft has gone on meanwhile, and the blocks were pruned
			return
		}
		if err != nil {
			c.fail(fmt.Errorf("compare with the agreed root: %w", err))
			return
		}
		if ours != s.root.Root {
			c.differs(ours)
			return
		}
	}
	agreed, _, _ := s.agree.Agreed()
	size, _ := s.agree.Size()
	switch {
	case c.ledger.HeadCursor().Index >= s.want.until && size <= s.root.Blocks+slack:
		c.finish(nil)
	case agreed.Blocks > s.root.Blocks:
		c.restart()
	default: // the voters have not sealed or agreed on enough blocks: check asks them again
	}
}

// differs starts the search for the first block in which this log and that of the
// voters differ.
func (c *coordinator) differs(ours codec.Hash) {
	s := c.s
	c.stopping = true // no other session begins
	s.search = catchup.NewSearch(s.root.Blocks)
	s.differ = &RootError{Blocks: s.root.Blocks, Ours: ours, Theirs: s.root.Root}
	s.searchEnd = c.sched.Now().Add(searchTime)
	for _, p := range s.agree.Voters() {
		if r, ok := s.offers[p]; ok && r.Head.Blocks >= s.root.Blocks {
			s.differ.Peer = p
			break
		}
	}
	c.searchOn(nil)
}

// searchOn continues the search with the roots of the peer that was asked.
func (c *coordinator) searchOn(roots []codec.SizedRoot) {
	s := c.s
	s.search.Answered(roots, func(n uint64) (codec.Hash, bool) {
		root, err := c.ledger.RootAt(n)
		return root, err == nil
	})
	s.differ.First, s.differ.Found = s.search.Found()
	if s.differ.Found || s.differ.Peer == "" || c.sched.Now().After(s.searchEnd) {
		c.diverged()
		return
	}
	c.ask(s.differ.Peer, s.search.Sizes())
}

// diverged removes the blocks that the session stored, and stops the group. It reports
// the failure first, because replay may fail when the blocks disappear.
func (c *coordinator) diverged() {
	err := c.s.differ
	c.fail(err)
	if dropErr := c.ledger.Drop(c.s.from); dropErr != nil {
		c.log.Error("blocks of a log that diverges could not be taken back", "from_block", c.s.from, "err", dropErr)
	}
	c.finish(err)
}

// leaderOffer returns what the leader offers, once a majority has been missing for long. Some voters may have lost
// their directories, and too few others have the newest entries. The leader has committed them, and a follower takes
// over what its leader has.
func (c *coordinator) leaderOffer(since time.Time) (r codec.AvailabilityReply, ok bool) {
	r = c.s.offers[c.followed]
	return r, c.followed != "" && r.Leader && !since.IsZero() && c.sched.Now().Sub(since) > 2*voterPatience
}

// lacks reports whether the log ends before the index that is wanted.
func (c *coordinator) lacks() bool { return c.ledger.HeadCursor().Index < c.s.want.until }

// waitForVoters handles a majority that has been silent for long. A voter then counts
// itself. Otherwise the session fails.
func (c *coordinator) waitForVoters() {
	s := c.s
	if s.agree == nil {
		c.chooseVoters()
		return
	}
	now := c.sched.Now()
	_, enough := s.agree.Size()
	agreed, _, _ := s.agree.Agreed()
	if enough && !(agreed.Blocks <= c.ledger.Head().Blocks && c.lacks()) || s.silent.IsZero() { // with two voters, no other voter is silent, but one statement is not enough
		s.silent = now
	}
	if now.Sub(s.silent) > voterPatience {
		s.agree.CountSelf()
	}
	if now.Sub(s.silent) > 2*voterPatience && s.root.Blocks == 0 {
		c.askConfig() // all known voters may have been replaced
	}
	if r, ok := c.leaderOffer(s.silent); ok && c.lacks() {
		s.agree.Trust(codec.SizedRoot{Blocks: r.Head.Blocks, Root: r.Head.Root})
	}
	c.updateTarget()
}

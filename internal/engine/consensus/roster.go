package consensus

import (
	"math"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// A member's configuration may be old. A voter that it does not know yet may lead
// the group, and its own removal may be committed without it. It then asks the
// voters that it knows for the configuration, and trusts a majority of their
// answers. The claim of the unknown sender itself never counts.

// statedTimeout is how long a member waits for a majority of answers. Afterwards
// the answers so far decide, because some of the voters that it knows may be lost
// for good.
const statedTimeout = 2 // election timeouts

// roster has a member's knowledge of configurations that are newer than its applied
// one.
type roster struct {
	later  []laterChange                        // in the log, not applied yet; ascending
	stated map[codec.PeerID]codec.Configuration // newest answers of voters and trusted peers
	wanted bool                                 // the configuration must be asked for
	asked  uint64                               // tick of the last question; 0: none is open
	since  uint64                               // tick of the first question since the last answer
}

// laterChange is a configuration entry above the applied index.
type laterChange struct {
	index codec.Index
	change
}

// record takes entries that are appended to the log. They replace all entries from
// the first one on.
func (r *roster) record(entries []codec.Entry) {
	if len(entries) == 0 {
		return
	}
	first := entries[0].Index
	r.later = slices.DeleteFunc(r.later, func(l laterChange) bool { return l.index >= first })
	for _, e := range entries {
		if e.Kind != codec.KindConfig {
			continue
		}
		if ch, err := decodeChange(e); err == nil {
			r.later = append(r.later, laterChange{e.Index, ch})
		}
	}
}

// applied drops the changes that the configuration c includes.
func (r *roster) applied(c codec.Configuration) {
	r.later = slices.DeleteFunc(r.later, func(l laterChange) bool { return l.index <= c.Index })
	for p, s := range r.stated {
		if s.Index <= c.Index {
			delete(r.stated, p)
		}
	}
}

// loadRoster reads the configuration entries that are in the log and not applied. A
// new member, whose log has no voters yet, asks for them at once.
func (c *Core) loadRoster() error {
	c.roster.wanted = c.members.Voters() == 0
	for i := c.applied + 1; i <= c.cfg.Log.LastIndex(); {
		entries, err := c.cfg.Log.Entries(i, c.cfg.Log.LastIndex()+1, maxCommitted)
		if err != nil {
			c.failed = &BrokenError{Cause: err}
			return c.failed
		}
		c.roster.record(entries)
		i += codec.Index(len(entries))
	}
	return nil
}

// voter finds a voter by raft id: in the applied configuration, in the log after it,
// in the configuration that a catch-up proved, or in what the known voters state.
func (c *Core) voter(id codec.RaftID) (codec.PeerID, bool) {
	if m, ok := c.members.Member(id); ok && m.Role == codec.RoleVoter {
		return m.Peer, true
	}
	for _, l := range c.roster.later {
		if l.id == id && l.ctx.Role == codec.RoleVoter {
			return l.ctx.Peer, true
		}
	}
	if m, ok := c.proved().Member(id); ok && m.Role == codec.RoleVoter {
		return m.Peer, true
	}
	var peer codec.PeerID
	ok := c.stated(func(s codec.Configuration) bool {
		m, ok := s.Member(id)
		if !ok || m.Role != codec.RoleVoter || peer != "" && peer != m.Peer {
			return false
		}
		peer = m.Peer
		return true
	})
	return peer, ok
}

// proved returns the configuration that a catch-up proved, if it is newer than the
// applied one.
func (c *Core) proved() codec.Configuration {
	if s := c.cfg.Log.HeadConfig(); s.Index > c.members.Index {
		return s
	}
	return codec.Configuration{}
}

// Peer returns the peer of a raft id, as far as this member knows it. A message with
// that id counts only if it came from that peer.
func (c *Core) Peer(id codec.RaftID) (codec.PeerID, bool) {
	if m, ok := c.members.Member(id); ok {
		return m.Peer, true
	}
	return c.voter(id)
}

// LeaderPeer returns the peer that leads, or an empty id if this member knows no
// leader.
func (c *Core) LeaderPeer() codec.PeerID {
	peer, _ := c.Peer(c.leader())
	return peer
}

// AskMembers reports, at most once in an election timeout, whether this member needs
// the configuration. The caller then asks the given voters, and the peers that it
// trusts, for it (codec.Members), and passes the answers to Stated.
func (c *Core) AskMembers() (voters []codec.PeerID, ask bool) {
	r := &c.roster
	if c.failed != nil || !r.wanted || r.asked != 0 && c.now-r.asked < electionTicks {
		return nil, false
	}
	if r.asked == 0 || c.now-r.asked > 2*statedTimeout*electionTicks {
		r.since, r.stated = c.now, nil // a new series of questions
	}
	r.wanted, r.asked = false, max(c.now, 1)
	return c.Voters(), true
}

// Doubt makes the member ask for the configuration, because a newer one would
// explain a peer's claim, such as the removal of this member.
func (c *Core) Doubt() { c.roster.wanted = true }

// Stated handles a peer's answer to AskMembers. The answer counts if this member
// knows the peer as a voter, or if the peer is trusted, because the operator
// configured this node to join it.
func (c *Core) Stated(peer codec.PeerID, config codec.Configuration, trusted bool) {
	if c.failed != nil || !trusted && !slices.Contains(c.Voters(), peer) {
		return
	}
	if c.roster.stated == nil {
		c.roster.stated = map[codec.PeerID]codec.Configuration{}
	}
	if len(c.roster.stated) < maxStated || c.roster.stated[peer].Index != 0 {
		c.roster.stated[peer] = config
	}
}

const maxStated = 2 * codec.MaxVoters

// Voters returns the other voters that this member knows from its own log.
func (c *Core) Voters() []codec.PeerID {
	var out []codec.PeerID
	for _, config := range []codec.Configuration{c.members, c.proved()} {
		for _, m := range config.Members {
			if m.Role == codec.RoleVoter && m.RaftID != c.cfg.ID && !slices.Contains(out, m.Peer) {
				out = append(out, m.Peer)
			}
		}
	}
	return out
}

// stated reports whether the answers confirm claim. A majority of the known voters
// must confirm it or, after statedTimeout, more answers must confirm than deny it.
// An answer that is older than the claim does not count.
func (c *Core) stated(claim func(codec.Configuration) bool) bool {
	yes, no, oldest := 0, 0, codec.Index(math.MaxUint64)
	for peer, s := range c.roster.stated {
		if s.Index > c.members.Index && !c.removedInNewer(peer) && claim(s) {
			yes, oldest = yes+1, min(oldest, s.Index)
		}
	}
	for _, s := range c.roster.stated {
		if s.Index >= oldest && !claim(s) {
			no++
		}
	}
	waited := c.now-c.roster.since >= statedTimeout*electionTicks
	return yes > no && (waited || yes > len(c.Voters())/2) && !c.contradicted(claim)
}

// contradicted reports whether a majority of the voters that this member knows has
// answered, itself included, and none of them confirms a claim. One of them knows each
// committed entry, so others cannot outvote them with a higher index.
func (c *Core) contradicted(claim func(codec.Configuration) bool) bool {
	voters, answered := c.Voters(), 0
	all := len(voters)
	if m, _ := c.members.Member(c.cfg.ID); m.Role == codec.RoleVoter {
		all, answered = all+1, 1
	}
	for _, p := range voters {
		s, ok := c.roster.stated[p]
		if ok && s.Index > c.members.Index && claim(s) {
			return false
		}
		if ok {
			answered++
		}
	}
	return answered > all/2
}

// removedInNewer reports whether another answer, newer than our configuration, lacks the
// peer as a member. The answer of a removed member does not count.
func (c *Core) removedInNewer(peer codec.PeerID) bool {
	for other, s := range c.roster.stated {
		if _, member := s.ByPeer(peer); other != peer && !member && s.Index > c.members.Index {
			return true
		}
	}
	return false
}

// Removed returns the index at which this member was removed, according to the other
// voters. A member that was never in the configuration counts as removed only if the
// removals have its raft id.
func (c *Core) Removed() (codec.Index, bool) {
	_, member := c.members.Member(c.cfg.ID)
	var at codec.Index
	ok := c.stated(func(s codec.Configuration) bool {
		if _, still := s.Member(c.cfg.ID); still {
			return false
		}
		i, named := s.RemovedAt(c.cfg.ID)
		if named {
			at = i
		} else if member && at == 0 {
			at = s.Index
		}
		return named || member
	})
	return at, ok
}

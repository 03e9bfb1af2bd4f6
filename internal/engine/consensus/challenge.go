package consensus

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// A voter that lacks the last entries cannot win an election, and a spare voter usually lacks them. If its timeout ends
// first, a voter with a longer log stands in its place. So a failover takes the shortest of all voters' random timeouts.

// challenge is a request for a pre-vote from a voter whose log is behind ours.
type challenge struct {
	at   uint64 // tick; 0: there is none
	term codec.Term
	turn uint64 // number of other voters that may stand before this one
}

// challenged takes notice of a request for a pre-vote.
func (c *Core) challenged(from codec.RaftID, m *raftpb.Message) {
	last := c.last()
	term, _ := c.termAt(last)
	theirs := codec.Term(m.GetLogTerm())
	if theirs > term || theirs == term && codec.Index(m.GetIndex()) >= last {
		return
	}
	c.challenge = challenge{at: c.now, term: c.term}
	for _, other := range c.members.Members {
		if other.Role == codec.RoleVoter && other.RaftID < c.cfg.ID && other.RaftID != from && other.RaftID != c.lead {
			c.challenge.turn++
		}
	}
	c.answerChallenge()
}

// answerChallenge stands for election if this member has not heard a leader for an election timeout either. The voters
// take turns, so that they do not split the vote.
func (c *Core) answerChallenge() {
	ch := c.challenge
	if ch.at <= c.heardAt || ch.term != c.term || c.lead == 0 || c.state != raft.StateFollower || c.suspended {
		return
	}
	if timeout := c.timeout(); c.now >= max(ch.at, c.heardAt+timeout)+ch.turn*timeout/4 {
		c.challenge = challenge{}
		_ = c.rn.Campaign() // it does nothing on a member without a vote
	}
}

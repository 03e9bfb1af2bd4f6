package consensus

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/logmesh/logmesh/codec"
)

// An append costs a voter a frame, a sync and an answer, however few entries it has. While commits follow each other
// quickly, the leader joins the appends to the spare voters: those that the quorum does not need. To Raft this is a delay
// in the network.
//
// A race tells which voters are needed: all get the same append, and the first to acknowledge it win. A race begins after some
// reviews, and brings the spare voters up to date.

// ReviewEvery is the time between two calls of Core.Review. A group whose commits take longer has no spare voters.
const ReviewEvery = 4 * time.Millisecond

// raceEvery is the number of reviews from one race to the next. An append to a spare voter waits for one more at most.
const raceEvery = 4

// spares is a leader's knowledge of the voters that its quorum needs.
type spares struct {
	reviewed codec.Index    // end of the log at the last review
	streak   int            // reviews in a row that found a new entry committed
	race     codec.Index    // the first voters to acknowledge this entry are needed
	needed   []codec.RaftID // without the leader
}

// WantsReview reports whether Review must be called after ReviewEvery.
func (c *Core) WantsReview() bool {
	return c.leading() && (c.spares.streak > 0 || c.members.Voters() > 2 && c.last() > c.spares.reviewed)
}

// Review begins the delays if two entries were both appended and committed since the last review, and ends them if none was.
// So a needed voter that fails or stalls holds up a commit for two reviews at most.
func (c *Core) Review() {
	if !c.leading() {
		return
	}
	s := &c.spares
	quick := c.commit > s.reviewed+1 || c.commit > s.reviewed && s.streak > 0
	s.reviewed = c.last()
	switch {
	case quick:
		if s.streak++; s.streak%raceEvery == 1 {
			s.race, s.needed = s.reviewed+1, s.needed[:0]
		}
		c.releaseSpares(func(d *delayed) bool { return s.streak%raceEvery == 2 && codec.Index(d.GetIndex())+1 < s.race })
	case s.streak > 0:
		s.streak = 0
		c.releaseSpares(func(*delayed) bool { return true })
	}
}

// releaseSpares sends the appends that wait for spare voters, if they are due. The append of a race takes them along, but the
// library sends none to a voter that has too many in flight.
func (c *Core) releaseSpares(due func(*delayed) bool) {
	for _, m := range c.members.Members {
		if p := c.peers[m.RaftID]; p != nil && p.delayed != nil && !slices.Contains(c.fanout.line, m.RaftID) && due(p.delayed) {
			c.release(p)
		}
	}
}

// acknowledged enters a member's answer to an append into the race.
func (c *Core) acknowledged(from codec.RaftID, m *raftpb.Message) {
	s := &c.spares
	if s.streak == 0 || c.raceEnded() || m.GetReject() || codec.Term(m.GetTerm()) != c.term || codec.Index(m.GetIndex()) < s.race {
		return
	}
	if member, _ := c.members.Member(from); member.Role == codec.RoleVoter && !slices.Contains(s.needed, from) {
		s.needed = append(s.needed, from)
	}
}

func (c *Core) raceEnded() bool { return len(c.spares.needed)+1 >= c.members.Quorum() }

// spare reports whether the appends to a member may wait. They never wait for one that has clients, or while the
// configuration or the leader changes.
func (c *Core) spare(id codec.RaftID) bool {
	if c.spares.streak == 0 || !c.raceEnded() || slices.Contains(c.spares.needed, id) {
		return false
	}
	m, _ := c.members.Member(id)
	return m.Role == codec.RoleVoter && !c.asked(id, promptTime) && c.applied >= c.pendingConfig && !c.transferring()
}

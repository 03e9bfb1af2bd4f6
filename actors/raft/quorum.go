package raft

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// joinGrace is how long a joining node looks for a majority of the voters before it
// reports that there is none. It has only just learned who they are.
const joinGrace = 3 * time.Second

// quorum compares the voters with the bonds. It is for status reports, and decides nothing.
type quorum struct {
	joinIDs map[codec.PeerID]codec.RaftID // with which members have asked to join; an entry lasts as long as its bond
	lost    *status.NoQuorum              // nil: a majority of the voters is reachable
}

// called records the raft id with which a member asks to join. A member that has lost its directory asks under a new one.
// Its vote under the old id is lost.
func (q *quorum) called(members func() codec.Configuration, c Call) {
	join, ok := c.Message.(*codec.Join)
	if !ok {
		return
	}
	if _, member := members().ByPeer(c.Peer); !member {
		return
	}
	if q.joinIDs == nil {
		q.joinIDs = map[codec.PeerID]codec.RaftID{}
	}
	q.joinIDs[c.Peer] = join.RaftID
}

func (q *quorum) bondChanged(peer codec.PeerID) { delete(q.joinIDs, peer) }

// tick looks whether this node, which has a raft id, and the bonded peers are a majority of the voters. It changes bonds.
func (q *quorum) tick(now time.Time, config codec.Configuration, self codec.PeerID, id codec.RaftID, bonds []codec.PeerID) {
	if _, member := config.Member(id); !member {
		self = ""
	}
	bonds = slices.DeleteFunc(bonds, func(p codec.PeerID) bool {
		id, joins := q.joinIDs[p]
		_, member := config.Member(id)
		return joins && !member
	})
	lost := unreachable(config, self, bonds)
	if lost != nil && q.lost != nil {
		lost.Since = q.lost.Since
	} else if lost != nil {
		lost.Since = now
	}
	q.lost = lost
}

// report returns the missing majority for a view, or nil.
func (q *quorum) report(v *View) *status.NoQuorum {
	follows := v.Leader != "" && !v.Lead // then the leader has a majority
	if q.lost == nil || follows || v.Role == 0 && v.At.Sub(q.lost.Since) < joinGrace {
		return nil
	}
	return q.lost
}

// unreachable returns nil if self and the bonded peers include a majority of the
// voters, or if there are no voters yet.
func unreachable(c codec.Configuration, self codec.PeerID, bonds []codec.PeerID) *status.NoQuorum {
	q := &status.NoQuorum{Voters: c.Voters()}
	for _, m := range c.Members {
		switch {
		case m.Role != codec.RoleVoter:
		case m.Peer == self || slices.Contains(bonds, m.Peer):
			q.Reachable++
		default:
			q.Missing = append(q.Missing, m.Peer)
		}
	}
	if q.Voters == 0 || q.Reachable >= c.Quorum() {
		return nil
	}
	slices.Sort(q.Missing)
	return q
}

package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// joinPatience is how long a joining node looks for a majority of the voters before it
// reports that there is none. It has only just learned who they are.
const joinPatience = 3 * time.Second

// members returns the newest configuration that this node knows. Before it has its own,
// that is the one from a bootstrap peer. The latter is only for status reports and
// decides nothing.
func (r *raftActor) members() codec.Configuration {
	config := r.ledger.HeadConfig()
	if r.core != nil {
		config = r.core.Configuration()
	} else if _, applied := r.ledger.RaftApplied(); applied.Index > config.Index {
		config = applied
	}
	if config.Voters() == 0 {
		return r.stated
	}
	return config
}

// noteJoin records the raft id with which a member asks to join.
func (r *raftActor) noteJoin(peer codec.PeerID, id codec.RaftID) {
	if _, member := r.members().ByPeer(peer); !member {
		return
	}
	if r.joinIDs == nil {
		r.joinIDs = map[codec.PeerID]codec.RaftID{}
	}
	r.joinIDs[peer] = id
}

// lookForQuorum compares the voters with the bonds at each tick. A member that has lost its
// directory asks to join under a new raft id. Its vote under the old id is lost.
func (r *raftActor) lookForQuorum() {
	config, self := r.members(), r.self
	if _, member := config.Member(r.ledger.RaftID()); !member {
		self = ""
	}
	bonds := slices.DeleteFunc(r.network.Bonds(), func(p codec.PeerID) bool {
		id, joins := r.joinIDs[p]
		_, member := config.Member(id)
		return joins && !member
	})
	q := unreachable(config, self, bonds)
	if q != nil && r.lost != nil {
		q.Since = r.lost.Since
	} else if q != nil {
		q.Since = r.sched.Now()
	}
	r.lost = q
}

// noQuorum returns the missing majority for status reports, or nil if another node
// leads.
func (r *raftActor) noQuorum(v *raftView) *status.NoQuorum {
	if r.lost == nil || v.Leader != "" && !v.Lead || v.role == 0 && r.sched.Now().Sub(r.lost.Since) < joinPatience {
		return nil
	}
	return r.lost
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

// WithQuorum returns err, and a *status.NoQuorumError before it if there is no quorum.
func (g *Group) WithQuorum(err error) error {
	if v := g.view(); v != nil && v.noQuorum != nil {
		return fmt.Errorf("%w: %w", &status.NoQuorumError{NoQuorum: *v.noQuorum}, err)
	}
	return err
}

// NotTaken returns the error of a call whose context ended with err before a leader
// took the call. It names what the call waited for: a leader, or only its answer. A
// canceled call waited for nothing.
func (g *Group) NotTaken(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	if v := g.view(); v != nil && v.noQuorum == nil && v.Leader != "" {
		return fmt.Errorf("the context ended before the leader took the call: %w", err)
	}
	return fmt.Errorf("%w: %w", ErrNoLeader, g.WithQuorum(err))
}

package actors

import (
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// A node whose log has its removal stays until another voter states that, too. Before, the others may not know
// that the entry is committed, and then they need this node's vote to elect a leader.

// A node learns from the log, or from the answer to its own Leave, that it was removed.
// A member that was away hears it from any member to which it sends Raft messages. The
// claim of a single peer does not count: the node then asks the voters that it knows.

// removedFrom reports whether the sender of m, under the raft id from, was removed by
// an entry that is applied here, and at which index. An unknown sender may be newer
// than this configuration. But only members send Progress. If the sender has applied
// less than this configuration, which does not list it, then it was removed in between.
func removedFrom(config codec.Configuration, from codec.RaftID, m codec.Message) (codec.Index, bool) {
	if _, member := config.Member(from); member {
		return 0, false
	}
	if at, was := config.RemovedAt(from); was {
		return at, true
	}
	p, ok := m.(*codec.Progress)
	return config.Index, ok && p.RaftApplied < config.Index
}

// claimRemoved handles a peer's claim that this node was removed.
func (r *raftActor) claimRemoved(peer codec.PeerID, index codec.Index) {
	if r.core == nil || index <= r.core.Configuration().Index {
		return // older than this node's log
	}
	r.log.Debug("a peer says that this node was removed", "peer", peer, "index", uint64(index))
	r.core.Doubt()
	r.askMembers()
}

// askMembers asks the known voters and the bootstrap peers for the configuration, if
// the core needs it.
func (r *raftActor) askMembers() {
	voters, ask := r.core.AskMembers()
	if !ask {
		return
	}
	for _, p := range r.network.Bonds() {
		if !slices.Contains(voters, p) && !r.trusted(p) {
			continue
		}
		r.network.Call(p, &codec.Members{}, openTimeout, func(a codec.Answer, err error) {
			if err == nil && a.Status == codec.CallOK {
				r.post(func() {
					r.core.Stated(p, a.Config, r.trusted(p))
					r.checkRemoved()
					if now := r.core.Configuration(); r.removedByLog && a.Config.Index >= now.Index && slices.Contains(voters, p) {
						r.leave(now.Index)
					}
				})
			}
		})
	}
}

// checkRemoved stops the group on this node if the voters state that the node was
// removed.
func (r *raftActor) checkRemoved() {
	if at, removed := r.core.Removed(); removed {
		r.leave(at)
	}
}

// leave stops the group on this node because the entry at index removed it. It records
// that in the ledger, so that a later start does not ask to be added again.
func (r *raftActor) leave(index codec.Index) {
	if r.removed {
		return
	}
	r.removed = true
	if err := r.ledger.SetRemoved(index); err != nil {
		r.log.Warn("the removal is not noted; the next start will hear of it again", "err", err)
	}
	r.fail(&RemovedError{Index: index, Revoked: r.members().Restricted})
}

package raft

import (
	"slices"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
)

// removal finds out that this node was removed, and stops the group then.
//
// A node learns that from its log, or from the answer to its own Leave. A member that was away hears it from any member
// to which it sends Raft messages. The claim of a single peer does not count: the node then asks the voters that it knows.
//
// A node whose log has its removal stays until another voter states that, too. Before, the others may not know
// that the entry is committed, and then they need this node's vote to elect a leader.
type removal struct {
	*base
	cause func(codec.Index) error // returns the error with which the group stops

	wasMember bool // Raft's configuration has listed this node since the start
	inLog     bool // the log says that this node was removed, and no other voter has stated that yet
	stopped   bool
}

// observe looks for this node in the configuration of a view.
func (r *removal) observe(v *View) {
	if v.Role != 0 {
		r.wasMember = v.Open
	}
	at, removed := v.Config.RemovedAt(r.Ledger.RaftID())
	if !removed && r.wasMember && v.Role == 0 {
		at, removed = v.Config.Index, true
	}
	r.inLog = removed && v.Open && len(r.core.Voters()) > 0
	if removed && !r.inLog {
		r.stop(at)
	}
}

func (r *removal) tick() {
	if r.inLog {
		r.core.Doubt()
	}
	r.askMembers()
	r.check()
}

func (r *removal) claimed(m RemovalClaimed) {
	if m.Index > r.core.Configuration().Index { // otherwise it is older than this node's log
		r.Logger.Debug("a peer says that this node was removed", "peer", m.Peer, "index", uint64(m.Index))
		r.doubt()
	}
}

// doubt asks the voters whether this node is still a member.
func (r *removal) doubt() {
	r.core.Doubt()
	r.askMembers()
}

// askMembers asks the known voters and the bootstrap peers for the configuration, if the core needs it.
func (r *removal) askMembers() {
	voters, ask := r.core.AskMembers()
	if !ask {
		return
	}
	for _, p := range r.Network.Bonds() {
		voter := slices.Contains(voters, p)
		if !voter && !r.Trusted(p) {
			continue
		}
		r.Network.Call(p, &codec.Members{}, actor.RequestTimeout, func(a codec.Answer, err error) {
			if err == nil && a.Status == codec.CallOK {
				r.Post(func() { r.stated(p, voter, a.Config) })
			}
		})
	}
}

// stated takes the configuration that a peer has stated.
func (r *removal) stated(peer codec.PeerID, voter bool, config codec.Configuration) {
	r.core.Stated(peer, config, r.Trusted(peer))
	r.check()
	if own := r.core.Configuration(); r.inLog && voter && config.Index >= own.Index {
		r.stop(own.Index)
	}
}

// check stops the group if the voters state that this node was removed.
func (r *removal) check() {
	if at, removed := r.core.Removed(); removed {
		r.stop(at)
	}
}

// stop stops the group on this node because the entry at an index removed it. It records
// that in the ledger, so that a later start does not ask to be added again.
func (r *removal) stop(index codec.Index) {
	if r.stopped {
		return
	}
	r.stopped = true
	if err := r.Ledger.SetRemoved(index); err != nil {
		r.Logger.Warn("the removal is not recorded; the next start will hear of it again", "err", err)
	}
	r.Fail(r.cause(index))
}

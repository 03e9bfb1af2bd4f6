package actors

import (
	"errors"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Members without a vote that are away for good cost the others connections and alerts, and at last nobody can join
// any more. So the leader removes them; see consensus.Core.Absent. Before that it notes in a row that no operator
// asked for the removal. With this note, a node that is back after all may join under another raft id.

// ephemeralEvery is how often a node checks that the group still knows whether the node is ephemeral.
const ephemeralEvery = time.Minute

// returnDelay is how long the leader of a restricted group writes no permission to return after a request that takes
// rights away. Otherwise a member could save its right by leaving. The operator repeats the request until it is done.
const returnDelay = 2 * time.Second

// removeAbsent removes one member that is away for good, if there is one. The note has to be applied first.
func (r *raftActor) removeAbsent() {
	if !r.mayLetReturn() {
		return
	}
	noted := func(id codec.RaftID) bool { return r.state.Known(state.Absent, id) }
	m, why, ok := r.core.Absent(func(id codec.RaftID) bool {
		m, _ := r.core.Configuration().Member(id)
		return m.Grant.Ephemeral || noted(id) || r.state.Known(state.Ephemeral, id)
	})
	switch {
	case !ok:
	case !noted(m.RaftID) || r.lacksReturn(m):
		r.log.Info("a member is away for good, and is removed", "peer", m.Peer, "why", why)
		r.write(func(tx *state.Tx) {
			tx.Remember(state.Absent, m.RaftID)
			tx.Forget(state.Ephemeral, m.RaftID)
			if r.core.Configuration().Restricted {
				access.LetReturn(tx, r.ledger.LogID(), m)
			}
		})
	default:
		if err := r.core.RemoveAbsent(m.RaftID); err != nil && !errors.Is(err, consensus.ErrNoQuorum) {
			r.log.Debug("the absent member is not removed yet", "peer", m.Peer, "err", err)
		}
	}
}

// mayLetReturn reports whether this node can write a permission to return now.
func (r *raftActor) mayLetReturn() bool {
	return !r.noting && r.appliedEarlier() && !r.sched.Now().Before(r.returnsAfter)
}

// lacksReturn reports whether the group is restricted, and no row lets a member return with its present right.
func (r *raftActor) lacksReturn(m codec.Member) (lacks bool) {
	if r.core.Configuration().Restricted {
		_ = r.guests.rows(func(tx *state.Tx) { lacks = !access.HasReturn(tx, r.ledger.LogID(), m) })
	}
	return lacks
}

// prepareLeave lets a member that leaves a restricted group return, unless it is ephemeral or an operator removes it. It
// returns false while the permission is being written: ask again.
func (r *raftActor) prepareLeave(peer codec.PeerID, id codec.RaftID) bool {
	m, _ := r.core.Configuration().Member(id)
	if r.leading == 0 || m.Peer != peer || m.Grant.Ephemeral || r.core.Leaving(id) || !r.lacksReturn(m) {
		return true
	}
	if r.mayLetReturn() {
		r.write(func(tx *state.Tx) { access.LetReturn(tx, r.ledger.LogID(), m) })
	}
	return false
}

// prepareChange writes or deletes the permissions to return that a change of the membership concerns. It returns why the
// change has to wait, or an empty string.
func (r *raftActor) prepareChange(peer codec.PeerID, change codec.Message) (wait string) {
	config := r.core.Configuration()
	switch q := change.(type) {
	case *codec.Leave:
		if !r.prepareLeave(peer, q.RaftID) {
			return "the leader notes first that it may return"
		}
		return ""
	case *codec.Revoke:
		if r.leading != 0 && !r.prepareRevoke(q.Invitation) {
			wait = "the invitation is being closed"
		}
	case *codec.Remove:
		if sender, _ := config.ByPeer(peer); (config.Restricted || sender.Role == codec.RoleVoter) && !r.keepOut(q.RaftID) {
			wait = "it is being removed"
		}
	case *codec.SetRight:
		if _, member := config.Member(q.RaftID); member && config.Restricted && !r.keepOut(q.RaftID) {
			wait = "its right is being changed"
		}
	}
	if config.Restricted {
		r.returnsAfter = r.sched.Now().Add(returnDelay)
	}
	return wait
}

// prepareRevoke keeps out the members that have left since their invitation was closed. It returns false while a node can
// still come or return by the invitation: ask again.
func (r *raftActor) prepareRevoke(invitation string) bool {
	if r.noting || !r.isClosed(invitation) {
		return false
	}
	var left []access.Return
	_ = r.guests.rows(func(tx *state.Tx) { left = access.Returns(tx, r.ledger.LogID()) })
	left = slices.DeleteFunc(left, func(x access.Return) bool { return x.Grant.Invitation != invitation })
	if len(left) == 0 {
		return true
	}
	r.write(func(tx *state.Tx) {
		for _, x := range left {
			access.KeepOut(tx, x.Peer)
		}
	})
	return false
}

// appliedEarlier reports whether this node leads, and its rows have all that earlier leaders committed.
func (r *raftActor) appliedEarlier() bool {
	v := r.replayView()
	return r.leading != 0 && v != nil && v.applied >= r.leadsAfter
}

// write makes the writes of f in the background. Another transaction may prevent that.
func (r *raftActor) write(f func(*state.Tx)) {
	request, err := r.state.Request(r.sched.Now(), f)
	if err != nil {
		return // the group is closing
	}
	r.noting = true
	r.abandonNote = r.request(request, func() { r.post(func() { r.noting = false }) })
}

// dropNote gives up a note when the leader changes: an operator may decide otherwise under the next one.
func (r *raftActor) dropNote() {
	if r.noting {
		r.abandonNote()
		r.noting = false
	}
}

// noteEphemeral tells the group whether this node returns after its end.
func (r *raftActor) noteEphemeral() {
	id, now := r.ledger.RaftID(), r.sched.Now()
	if !r.wasMember || r.noting || now.Before(r.ephemeralAt) || r.core.Configuration().RightOf(r.self) != codec.RightOperate {
		return // of an invited node, its grant says so
	}
	switch known := r.state.Known(state.Ephemeral, id); {
	case known == r.ephemeral:
		r.ephemeralAt = now.Add(ephemeralEvery)
	case r.ephemeral:
		r.write(func(tx *state.Tx) { tx.Remember(state.Ephemeral, id) })
	default:
		r.write(func(tx *state.Tx) { tx.Forget(state.Ephemeral, id) })
	}
}

// keepOut makes sure that a member may not return with a right that an operator takes. It returns false while the note
// that would allow it is being deleted: ask again.
func (r *raftActor) keepOut(id codec.RaftID) bool {
	if r.leading == 0 {
		return true // the request fails
	}
	if !r.appliedEarlier() || r.noting {
		return false
	}
	m := r.holder(id)
	returns := false
	_ = r.guests.rows(func(tx *state.Tx) { _, _, returns = access.Returning(tx, r.ledger.LogID(), m.Peer) })
	if !returns && !r.state.Known(state.Absent, id) {
		return true
	}
	r.write(func(tx *state.Tx) {
		tx.Forget(state.Absent, id)
		access.KeepOut(tx, m.Peer)
	})
	return false
}

// holder implements Group.Holder.
func (r *raftActor) holder(id codec.RaftID) (m codec.Member) {
	if r.core == nil {
		return m
	}
	config := r.core.Configuration()
	if member, ok := config.Member(id); ok {
		return member
	}
	peer := r.core.FormerPeer(id)
	_ = r.guests.rows(func(tx *state.Tx) { // rows that cannot be read are reported elsewhere
		for _, x := range access.Returns(tx, r.ledger.LogID()) {
			if x.Peer == peer || peer == "" && x.RaftID == id {
				peer, m = x.Peer, codec.Member{RaftID: x.RaftID, Peer: x.Peer, Role: codec.RoleObserver, Grant: x.Grant}
			}
		}
	})
	if member, ok := config.ByPeer(peer); ok {
		return member
	}
	return m
}

// mayReturn answers a node that was removed under a raft id. CallRefused means that a restricted group would not admit it.
func (r *raftActor) mayReturn(peer codec.PeerID, id codec.RaftID) codec.Answer {
	config := r.core.Configuration()
	_, member := config.Member(id)
	switch {
	case r.leading == 0:
		return codec.Answer{Status: codec.CallNotLeader, Leader: r.core.LeaderPeer()}
	case member || !r.appliedEarlier():
		return codec.Answer{Status: codec.CallUnavailable, Reason: "the leader does not know about the removal yet"}
	case r.guests.rightOf(config, peer) == 0:
		return codec.Answer{Status: codec.CallRefused, Reason: r.guests.entry(peer).refusal}
	case r.state.Known(state.Absent, id):
		return codec.Answer{Status: codec.CallOK}
	}
	return codec.Answer{Status: codec.CallRemoved, Reason: "an operator removed this node, or it was away for more than 30 days"}
}

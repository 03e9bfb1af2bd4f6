package membership

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Members without a vote that are away for good cost the others connections and alerts, and at last nobody can join
// any more. So the leader removes them; see consensus.Core.Absent. Before that it writes into a row that no operator
// asked for the removal. With this row, a node that is back after all may return: it may join under another raft id.
// In a restricted group it also needs a permission to return, which is a second row with its right.

// ephemeralEvery is how often a node checks that the group still knows whether the node is ephemeral.
const ephemeralEvery = time.Minute

// operatorPriority is how long the leader of a restricted group writes no permission to return after a request that takes
// rights away. Otherwise a member could save its right by leaving. The operator repeats the request until it is done.
const operatorPriority = 2 * time.Second

// Absent returns a member that is away for good, and why. The member is zero if there is none. With a Write, the rows
// that let it return come first. Without one, remove the member now. Call Absent at each tick.
func (r *Rules) Absent(f *Facts) (absent codec.Member, why string, w Write) {
	if !r.canPermitReturn(f) {
		return codec.Member{}, "", nil
	}
	recorded := func(id codec.RaftID) bool { return r.state.Known(state.Absent, id) }
	m, why, ok := f.Raft.Absent(func(id codec.RaftID) bool {
		m, _ := f.Config.Member(id)
		return m.Grant.Ephemeral || recorded(id) || r.state.Known(state.Ephemeral, id)
	})
	if !ok {
		return codec.Member{}, "", nil
	}
	if recorded(m.RaftID) && !r.needsPermission(f, m) {
		return m, why, nil
	}
	w = r.write(f, func(tx *state.Tx) {
		tx.Remember(state.Absent, m.RaftID)
		tx.Forget(state.Ephemeral, m.RaftID)
		if f.Config.Restricted {
			access.LetReturn(tx, r.log(), m)
		}
	})
	if w == nil {
		return codec.Member{}, "", nil
	}
	return m, why, w
}

// canPermitReturn reports whether this node can write a permission to return now.
func (r *Rules) canPermitReturn(f *Facts) bool { return r.canWrite(f) && !f.Now.Before(r.returnsAfter) }

// needsPermission reports whether the group is restricted, and no row lets a member return with its present right.
func (r *Rules) needsPermission(f *Facts, m codec.Member) (needs bool) {
	if f.Config.Restricted {
		r.read(f, func(tx *state.Tx) { needs = !access.HasReturn(tx, r.log(), m) })
	}
	return needs
}

// prepareLeave permits a member that leaves a restricted group to return, unless it is ephemeral or an operator removes it.
func (r *Rules) prepareLeave(f *Facts, peer codec.PeerID, id codec.RaftID) (a codec.Answer, w Write) {
	m, _ := f.Config.Member(id)
	mayReturn := m.Peer == peer && !m.Grant.Ephemeral && !f.Raft.Leaving(id)
	if !f.Leads || !mayReturn || !r.needsPermission(f, m) {
		return codec.Answer{}, nil
	}
	if r.canPermitReturn(f) {
		w = r.write(f, func(tx *state.Tx) { access.LetReturn(tx, r.log(), m) })
	}
	return wait("the leader records first that it may return"), w
}

// prepareExclusion decides on a request that takes rights away. The permissions to return with these rights are deleted first.
func (r *Rules) prepareExclusion(f *Facts, peer codec.PeerID, request codec.Message) (codec.Answer, Write) {
	if f.Config.Restricted {
		r.returnsAfter = f.Now.Add(operatorPriority)
	}
	if !f.Leads {
		return codec.Answer{}, nil // Raft names the leader
	}
	switch q := request.(type) {
	case *codec.Revoke:
		return r.forbidReturnsBy(f, q.Invitation)
	case *codec.Remove:
		if sender, _ := f.Config.ByPeer(peer); f.Config.Restricted || sender.Role == codec.RoleVoter {
			return r.forbidReturn(f, q.RaftID, wait("it is being removed"))
		}
	case *codec.SetRight:
		if _, member := f.Config.Member(q.RaftID); member && f.Config.Restricted {
			return r.forbidReturn(f, q.RaftID, wait("its right is being changed"))
		}
	}
	return codec.Answer{}, nil
}

// forbidReturn deletes the rows that let the holder of a raft id return. Until they are gone, it answers with pending.
func (r *Rules) forbidReturn(f *Facts, id codec.RaftID, pending codec.Answer) (codec.Answer, Write) {
	if !r.canWrite(f) {
		return pending, nil
	}
	m, permitted := r.Holder(f, id), false
	r.read(f, func(tx *state.Tx) { _, _, permitted = access.Returning(tx, r.log(), m.Peer) })
	if !permitted && !r.state.Known(state.Absent, id) {
		return codec.Answer{}, nil
	}
	return pending, r.write(f, func(tx *state.Tx) {
		tx.Forget(state.Absent, id)
		access.KeepOut(tx, m.Peer)
	})
}

// forbidReturnsBy deletes the permissions to return of the former members that came by an invitation, and then
// the rows of its replicas. The request waits as long as a node can come or return by the invitation.
func (r *Rules) forbidReturnsBy(f *Facts, invitation string) (codec.Answer, Write) {
	pending, open := wait("the invitation is being closed"), true
	if !r.canWrite(f) || !r.read(f, func(tx *state.Tx) { _, open = access.Find(tx, invitation) }) || open {
		return pending, nil
	}
	var former []access.Return
	r.read(f, func(tx *state.Tx) { former = access.Returns(tx, r.log()) })
	former = slices.DeleteFunc(former, func(x access.Return) bool { return x.Grant.Invitation != invitation })
	if len(former) == 0 {
		return r.dropReplicasBy(f, invitation)
	}
	return pending, r.write(f, func(tx *state.Tx) {
		for _, x := range former {
			access.KeepOut(tx, x.Peer)
		}
	})
}

// Holder returns the member that has or had a raft id. The member may have another id by now, or be removed with the
// permission to return. It is zero if this node knows no such member.
func (r *Rules) Holder(f *Facts, id codec.RaftID) (m codec.Member) {
	if member, ok := f.Config.Member(id); ok {
		return member
	}
	peer := f.Raft.FormerPeer(id)
	r.read(f, func(tx *state.Tx) {
		for _, x := range access.Returns(tx, r.log()) {
			if x.Peer == peer || peer == "" && x.RaftID == id {
				peer, m = x.Peer, codec.Member{RaftID: x.RaftID, Peer: x.Peer, Role: codec.RoleObserver, Grant: x.Grant}
			}
		}
	})
	if member, ok := f.Config.ByPeer(peer); ok {
		return member
	}
	return m
}

// mayReturn answers a node that was removed under a raft id. CallRefused means that a restricted group would not admit it.
func (r *Rules) mayReturn(f *Facts, peer codec.PeerID, id codec.RaftID) codec.Answer {
	_, member := f.Config.Member(id)
	switch {
	case !f.Leads:
		return notLeader(f)
	case member || !f.Current:
		return wait("the leader does not know about the removal yet")
	case f.Config.RightOf(peer) == 0 && r.invitees.Refusal(f.Now, peer) != "":
		return refuse(r.invitees.Refusal(f.Now, peer))
	case r.state.Known(state.Absent, id):
		return codec.Answer{Status: codec.CallOK}
	}
	return codec.Answer{Status: codec.CallRemoved, Reason: "an operator removed this node, or it was away for more than 30 days"}
}

// stateEphemeral tells the group whether this node returns after its end.
func (r *Rules) stateEphemeral(f *Facts) Write {
	operates := f.Member && f.Config.RightOf(r.self) == codec.RightOperate // otherwise its grant says so
	if !operates || r.writing || f.Now.Before(r.ephemeralAt) {
		return nil
	}
	switch known := r.state.Known(state.Ephemeral, f.RaftID); {
	case known == r.ephemeral:
		r.ephemeralAt = f.Now.Add(ephemeralEvery)
		return nil
	case r.ephemeral:
		return r.write(f, func(tx *state.Tx) { tx.Remember(state.Ephemeral, f.RaftID) })
	}
	return r.write(f, func(tx *state.Tx) { tx.Forget(state.Ephemeral, f.RaftID) })
}

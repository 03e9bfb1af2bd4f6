package actors

import (
	"cmp"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// admit returns the right with which a node can join a restricted group, or the answer for a node that cannot join now.
// The leader first writes the admission, because an invitation admits a limited number of nodes.
func (r *raftActor) admit(peer codec.PeerID) (grant codec.Grant, a codec.Answer) {
	wait := func(why string) codec.Answer { return codec.Answer{Status: codec.CallUnavailable, Reason: why} }
	if !r.appliedEarlier() || r.noting {
		return grant, wait("the leader does not know yet who is invited")
	}
	e := r.guests.entry(peer)
	switch {
	case e.refusal != "":
		return grant, codec.Answer{Status: codec.CallRefused, Reason: e.refusal}
	case e.admit != nil:
		r.write(func(tx *state.Tx) {
			if now := r.guests.enter(tx, peer); now.admit != nil {
				now.admit(tx)
			}
		})
		return grant, wait("it is being admitted")
	}
	return e.grant, codec.Answer{}
}

// isClosed reports whether there is no invitation with a name, so that nobody can come by it any more.
func (r *raftActor) isClosed(invitation string) bool {
	if !r.appliedEarlier() {
		return false
	}
	open := true
	err := r.guests.rows(func(tx *state.Tx) { _, open = access.Find(tx, invitation) })
	return err == nil && !open
}

// endRights removes a member whose right has ended by the group's time.
func (r *raftActor) endRights() {
	if r.leading == 0 || !r.core.Configuration().Restricted {
		return
	}
	m, err := r.core.Expire(time.Unix(0, r.state.Estimate(r.sched.Now())))
	if err != nil {
		r.log.Debug("a member whose right has ended is not removed yet", "err", err)
	} else if m.RaftID != 0 && !r.noting {
		r.write(func(tx *state.Tx) {
			access.Record(tx, r.self, "", fmt.Sprintf("removed %s, whose right has ended", m.Peer))
		})
	}
}

// mayRestrict returns the answer if the group cannot be restricted now, or a zero Answer. Each member has to
// understand the configuration of a restricted group: a member that does not would drop it. Rows that admit nodes, which
// an older leader let somebody write, are deleted first.
func (r *raftActor) mayRestrict() (a codec.Answer) {
	var old []codec.PeerID
	config := r.core.Configuration()
	if r.leading == 0 || config.Restricted {
		return a
	}
	for _, m := range config.Members {
		version := r.lastVersion(m)
		known := version == 0 && r.state.Known(state.Version5, m.RaftID)
		if m.Peer != r.self && version < codec.RestrictedVersion && !known {
			old = append(old, m.Peer)
		}
	}
	if len(old) > 0 {
		return codec.Answer{Status: codec.CallRefused, Reason: "these members run an older program, or were away since the others were upgraded: " +
			codec.ShortPeers(old) + "; upgrade and start them, or remove them"}
	}
	a = codec.Answer{Status: codec.CallUnavailable, Reason: "the leader checks the rows first"}
	if !r.appliedEarlier() || r.noting {
		return a
	}
	admits := true
	_ = r.guests.rows(func(tx *state.Tx) { admits = access.Admits(tx) }) // rows that cannot be read are reported elsewhere
	if admits {
		r.write(access.Clear)
		return a
	}
	return codec.Answer{}
}

// versionsEvery is the time between two looks of noteVersions.
const versionsEvery = 10 * time.Second

// lastVersion returns the version of the protocol on the newest bond with a member, or 0 if there was none.
func (r *raftActor) lastVersion(m codec.Member) uint64 {
	return cmp.Or(r.network.Version(m.Peer), r.versions[m.RaftID])
}

// noteVersions remembers the members' versions of the protocol. If a member that speaks codec.RestrictedVersion is away, the
// leader notes that in a row: a later leader may never have met the member, and the group may be restricted meanwhile. The
// leader deletes the row of a member that has gone back to an older program.
func (r *raftActor) noteVersions() {
	now, config := r.sched.Now(), r.core.Configuration()
	if config.Restricted || r.noting || now.Before(r.versionsAt) {
		return
	}
	r.versionsAt = now.Add(versionsEvery)
	versions := map[codec.RaftID]uint64{}
	var away, older []codec.RaftID
	for _, m := range config.Members {
		version := r.lastVersion(m)
		switch versions[m.RaftID] = version; {
		case version == 0 || !r.appliedEarlier():
		case version < codec.RestrictedVersion:
			if r.state.Known(state.Version5, m.RaftID) {
				older = append(older, m.RaftID)
			}
		case r.network.Version(m.Peer) == 0 && !r.state.Known(state.Version5, m.RaftID):
			away = append(away, m.RaftID)
		}
	}
	r.versions = versions
	if len(away)+len(older) > 0 {
		r.write(func(tx *state.Tx) {
			for _, id := range away {
				tx.Remember(state.Version5, id)
			}
			for _, id := range older {
				tx.Forget(state.Version5, id)
			}
		})
	}
}

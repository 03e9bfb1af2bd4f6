package membership

import (
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Admit returns the right with which a node can join a restricted group, or the answer for a node that cannot join now.
// The leader first writes the admission, because an invitation admits a limited number of nodes.
func (r *Rules) Admit(f *Facts, peer codec.PeerID) (codec.Grant, codec.Answer, Write) {
	if !r.canWrite(f) {
		return codec.Grant{}, wait("the leader does not know yet who is invited"), nil
	}
	a := r.invitees.admission(f.Now, peer)
	switch {
	case a.refusal != "":
		return codec.Grant{}, refuse(a.refusal), nil
	case a.record != nil:
		return codec.Grant{}, wait("it is being admitted"), r.write(f, func(tx *state.Tx) {
			if a := r.invitees.admissionIn(tx, peer); a.record != nil { // again, so that the leader checks these reads
				a.record(tx)
			}
		})
	}
	return a.grant, codec.Answer{}, nil
}

// prepareRestrict decides on a request to restrict the group. Each member has to understand the configuration of a
// restricted group: a member that does not would drop it. Rows that admit nodes, which an older leader let somebody write,
// are deleted first.
func (r *Rules) prepareRestrict(f *Facts) (codec.Answer, Write) {
	if !f.Leads || f.Config.Restricted {
		return codec.Answer{}, nil
	}
	if older := r.olderMembers(f); len(older) > 0 {
		return refuse("these members run an older program, or were away since the others were upgraded: " +
			codec.ShortPeers(older) + "; upgrade and start them, or remove them"), nil
	}
	checking := wait("the leader checks the rows first")
	if !r.canWrite(f) {
		return checking, nil
	}
	admits := true
	if r.read(f, func(tx *state.Tx) { admits = access.Admits(tx) }); admits {
		return checking, r.write(f, access.Clear)
	}
	return codec.Answer{}, nil
}

package access

import (
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// A node can come by a credential instead of a ticket. It then comes by a keyless invitation for any number of nodes, which
// has the name of a rule, or one that the program's own check chose. A permit replaces the invitation's secret for one peer.
// So all that concerns invitations works for these nodes too, also on an older node: names, rights, removals and revocations.

// The rows here are admissions by invitations with unprintable names, which no invitation has. So older programs protect them,
// delete them when they restrict a group, and never use them.
const (
	rules = table[admission, ruleRow](admissions)
	// permits are by peer id.
	permits = table[admission, Permit](admissions)
	// uses have the peer that a token has admitted, by the token's id.
	uses = table[admission, codec.PeerID](admissions)

	ruleRows, permitRows, useRows = "\nrules", "\npermits", "\nuses"
)

type ruleRow struct {
	Rule  status.Rule
	Index codec.Index // of its invitation. An older node revokes the rule by deleting only that
}

// Keyless reports whether only permits admit by the invitation.
func (i *Invitation) Keyless() bool { return len(i.PublicKey()) == 0 }

// SetKeyless adds a keyless invitation, or changes it. A change keeps its permits, and raises no right of theirs.
// The name must not be taken by anything else.
func SetKeyless(tx *state.Tx, log codec.LogID, name string, right codec.Right, onlyReplicas bool) Invitation {
	i, found := Find(tx, name)
	if !found || i.Log != log {
		clearAdmissions(tx, name) // those from before a recovery
		i = Invitation{Name: name, Nodes: Any, Log: log, Index: tx.Index}
	}
	if found && (i.Right != right || i.OnlyReplicas != onlyReplicas) {
		for peer, r := range returns.all(tx, returns.prefix()) {
			if r.RaftID == 0 && r.Grant.Invitation == name { // see Invitation.Permit
				KeepOut(tx, codec.PeerID(peer))
			}
		}
	}
	i.Right, i.OnlyReplicas = right, onlyReplicas
	invitations.set(tx, name, i, 0)
	return i
}

// SetRule adds a rule, or replaces the one with its name.
func SetRule(tx *state.Tx, log codec.LogID, r status.Rule) {
	i := SetKeyless(tx, log, r.Name, r.Right, r.Replica)
	rules.set(tx, admission{ruleRows, r.Name}, ruleRow{r, i.Index}, 0)
}

// FindRule returns the rule with a name, if it is valid in a log.
func FindRule(tx *state.Tx, log codec.LogID, name string) (status.Rule, bool) {
	row, found := rules.get(tx, admission{ruleRows, name})
	return row.Rule, found && row.valid(tx, log)
}

func (r ruleRow) valid(tx *state.Tx, log codec.LogID) bool {
	_, ok := findKeyless(tx, log, r.Rule.Name, r.Index)
	return ok
}

// findKeyless returns a keyless invitation, unless it was revoked. A later one with its name has another index.
func findKeyless(tx *state.Tx, log codec.LogID, name string, index codec.Index) (Invitation, bool) {
	i, found := Find(tx, name)
	return i, found && i.Keyless() && i.Index == index && i.Valid(tx, log)
}

// Rules lists the rules that are valid in a log, by name.
func Rules(tx *state.Tx, log codec.LogID) (all []status.Rule) {
	for _, row := range rules.all(tx, admissionsBy(ruleRows)) {
		if row.valid(tx, log) {
			all = append(all, row.Rule)
		}
	}
	return all
}

// Permit lets one peer use a keyless invitation for a while.
type Permit struct {
	Invitation string
	Index      codec.Index // of the invitation
	Right      codec.Right // the most that the peer may get
	Replica    bool        // the peer may only be a replica
	Ephemeral  bool
	Until      time.Time // by the group's time
}

// ephemeralPermitTime is how long an ephemeral replica may be away. It has no other row, and reads only while its permit lasts.
const ephemeralPermitTime = 7 * 24 * time.Hour

// lasts returns how long the permit lasts after it was written.
func (p Permit) lasts() time.Duration {
	if p.Replica && p.Ephemeral {
		return ephemeralPermitTime
	}
	return admissionTime
}

// Fresh reports whether the permit has most of its time left.
func (p Permit) Fresh(tx *state.Tx) bool { return p.Until.Sub(tx.Now) > p.lasts()*9/10 }

// FindPermit returns the valid permit of a peer, and its invitation as far as the peer may use it.
func FindPermit(tx *state.Tx, log codec.LogID, peer codec.PeerID) (Permit, Invitation, bool) {
	p, found := permits.get(tx, admission{permitRows, string(peer)})
	if !found || ended(tx, p.Until) {
		return Permit{}, Invitation{}, false
	}
	i, ok := findKeyless(tx, log, p.Invitation, p.Index)
	if !ok {
		return Permit{}, Invitation{}, false
	}
	i.Right, i.OnlyReplicas, i.Ephemeral = min(i.Right, p.Right), i.OnlyReplicas || p.Replica, p.Ephemeral
	return p, i, true
}

// Permit lets a peer use the keyless invitation, or prolongs its permit.
func (i *Invitation) Permit(tx *state.Tx, peer codec.PeerID, replica, ephemeral bool) {
	p := Permit{Invitation: i.Name, Index: i.Index, Right: i.Right, Replica: replica, Ephemeral: ephemeral}
	p.Until = tx.Now.Add(p.lasts())
	permits.set(tx, admission{permitRows, string(peer)}, p, p.lasts())
	if former, _ := returns.get(tx, string(peer)); replica || former.RaftID != 0 && former.Log == i.Log {
		return
	}
	// Older members know no permits. They admit the peer by a permission to return, which has no raft id.
	grant, admitted := i.Admitted(tx, peer)
	if !admitted {
		grant = i.Grant(tx)
	}
	grant.Ephemeral = grant.Ephemeral || ephemeral
	returns.set(tx, string(peer), returnRow{Grant: grant, Until: p.Until, Joins: true, Log: i.Log}, p.lasts())
}

// endPermit ends the permit of a peer, if it has one.
func endPermit(tx *state.Tx, peer codec.PeerID) {
	if _, found := permits.get(tx, admission{permitRows, string(peer)}); found {
		tx.Delete(permits.key(admission{permitRows, string(peer)}))
	}
	if r, found := returns.get(tx, string(peer)); found && r.RaftID == 0 {
		KeepOut(tx, peer)
	}
}

// User returns the peer that the token with an id has admitted.
func User(tx *state.Tx, id string) (codec.PeerID, bool) { return uses.get(tx, admission{useRows, id}) }

// Use remembers for a while that the token with an id has admitted a peer; 0: for ever.
func Use(tx *state.Tx, id string, peer codec.PeerID, remember time.Duration) {
	uses.set(tx, admission{useRows, id}, peer, remember)
}

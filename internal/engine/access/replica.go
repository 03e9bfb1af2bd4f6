package access

import (
	"iter"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// replicas has the rows of replicas. They are admissions by the invitation with the empty name, which no invitation has.
// So older programs protect them, delete them when they restrict a group, and never use them.
const replicas = table[admission, Replica](admissions)

// MaxBatch is how many rows of replicas one transaction changes at most, so that it fits into a request.
const MaxBatch = 2048

// Replica is the row of a replica that a restricted group has admitted. It outlasts the invitation.
type Replica struct {
	Right      codec.Right // RightRead or RightWrite
	Removed    bool        // by an operator
	Invitation string      // by which it came
	Ends       uint64      // as in codec.Grant
	Log        codec.LogID // as in Invitation
	Index      codec.Index // of the last entry before this row was written; see Bars
}

// Grant returns what the replica may do while its row is valid.
func (r Replica) Grant() codec.Grant {
	return codec.Grant{Right: min(r.Right, codec.RightWrite), Invitation: r.Invitation, Ends: r.Ends}
}

// Lasts reports whether the replica was not removed, and its right has not ended. The row may be of a former log.
func (r Replica) Lasts(tx *state.Tx) bool {
	return r.Right != 0 && !r.Removed && !r.Grant().Ended(tx.Now)
}

// Valid reports whether the row gives a right in a log.
func (r Replica) Valid(tx *state.Tx, log codec.LogID) bool { return r.Log == log && r.Lasts(tx) }

// Bars reports whether the row keeps its peer from using an invitation. After a removal or the end of its right, a
// replica needs an invitation that is newer than its row.
func (r Replica) Bars(tx *state.Tx, i *Invitation) bool {
	return r.Log == i.Log && !r.Lasts(tx) && i.Index <= r.Index
}

// FindReplica returns the row of a replica, which may be of a former log.
func FindReplica(tx *state.Tx, peer codec.PeerID) (Replica, bool) {
	return replicas.get(tx, admission{Peer: string(peer)})
}

// Replicas iterates over the rows of replicas of all logs, by peer id.
func Replicas(tx *state.Tx) iter.Seq2[codec.PeerID, Replica] {
	return func(yield func(codec.PeerID, Replica) bool) {
		for k, r := range replicas.all(tx, admissionsBy("")) {
			if !yield(codec.PeerID(k.Peer), r) {
				return
			}
		}
	}
}

// SetReplica gives a replica a right in a log. The caller counts a new replica with Invitation.CountReplicas.
func SetReplica(tx *state.Tx, log codec.LogID, peer codec.PeerID, g codec.Grant) {
	row := Replica{Right: min(max(g.Right, codec.RightRead), codec.RightWrite), Invitation: g.Invitation, Ends: g.Ends, Log: log, Index: tx.Index}
	replicas.set(tx, admission{Peer: string(peer)}, row, 0)
}

// ChangeReplica changes the right of a replica that has one in a log. It returns false if there is none.
func ChangeReplica(tx *state.Tx, log codec.LogID, peer codec.PeerID, right codec.Right, ends uint64) bool {
	r, _ := FindReplica(tx, peer)
	if !r.Valid(tx, log) {
		return false
	}
	readInvitations(tx)
	endPermit(tx, peer)
	SetReplica(tx, log, peer, codec.Grant{Right: right, Invitation: r.Invitation, Ends: ends})
	return true
}

// RemoveReplica takes the right of a replica of any log. Its row stays, so that no present invitation admits it again.
// It returns false if the peer has no row.
func RemoveReplica(tx *state.Tx, log codec.LogID, peer codec.PeerID) bool {
	r, found := FindReplica(tx, peer)
	if found {
		readInvitations(tx)
		endPermit(tx, peer)
		r.Removed, r.Log, r.Index = true, log, tx.Index
		replicas.set(tx, admission{Peer: string(peer)}, r, 0)
	}
	return found
}

// readInvitations makes the transaction run again if this node lacks an invitation. Replica.Bars would take that for a newer one.
func readInvitations(tx *state.Tx) { tx.Read(invitations.prefix(), state.End(invitations.prefix())) }

// ReplicasBy returns up to limit replicas of any log that came by an invitation, and that no operator has removed.
func ReplicasBy(tx *state.Tx, invitation string, limit int) (peers []codec.PeerID) {
	for peer, r := range Replicas(tx) {
		if r.Invitation == invitation && !r.Removed {
			if peers = append(peers, peer); len(peers) == limit {
				break
			}
		}
	}
	return peers
}

// DropReplicas deletes the rows of up to MaxBatch replicas that came by an invitation. It returns their number.
func DropReplicas(tx *state.Tx, invitation string) int {
	peers := ReplicasBy(tx, invitation, MaxBatch)
	for _, peer := range peers {
		tx.Delete(replicas.key(admission{Peer: string(peer)}))
	}
	return len(peers)
}

// CountReplicas gives n places of the invitation to replicas. It must have as many.
func (i *Invitation) CountReplicas(tx *state.Tx, n int) {
	if i.Replicas += n; i.Nodes != Any {
		i.Nodes -= n
	}
	key := invitations.key(i.Name)
	tx.SetLike(key, encode(tx, *i), key)
}

// Readmit moves the rows of up to MaxBatch replicas from former logs into a log. It returns their number. Replicas that
// were removed stay out, and so do those whose right has ended.
func Readmit(tx *state.Tx, log codec.LogID) (n int) {
	for peer, r := range Replicas(tx) {
		if r.Log != log && r.Lasts(tx) {
			SetReplica(tx, log, peer, r.Grant())
			if n++; n == MaxBatch {
				break
			}
		}
	}
	return n
}

package membership

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// A replica of a restricted group has its right from a row. A new one presents its invitation, and sends codec.Enroll to the
// leader until the row is there. An ephemeral replica gets no row, and reads while its invitation would admit a node.

// PresentReplica remembers a replica's invitation, which may be nil, until ForgetReplica.
func (v *Invitees) PresentReplica(peer codec.PeerID, m *codec.Present) {
	v.replicas.set(peer, m)
}

// ForgetReplica forgets the invitation of a replica. Call it when the bond ends.
func (v *Invitees) ForgetReplica(peer codec.PeerID) { v.replicas.set(peer, nil) }

// Replica returns what a replica of a restricted group may do, according to this node's rows. ok is false if it has no right.
func (v *Invitees) Replica(now time.Time, peer codec.PeerID) (g codec.Grant, ok bool) {
	var e enrollment
	if v.read(now, func(tx *state.Tx) { e = v.enrollmentIn(tx, peer, nil) }) != nil || e.refusal != "" || e.needsRow {
		return codec.Grant{}, false
	}
	return e.grant, true
}

// mayEnroll reports whether a peer has presented an invitation by which the leader would admit it as a replica.
func (v *Invitees) mayEnroll(now time.Time, peer codec.PeerID) (ok bool) {
	return v.replicas.get(peer) != nil && v.read(now, func(tx *state.Tx) { ok = v.enrollmentIn(tx, peer, nil).refusal == "" }) == nil && ok
}

// Anchors reports whether m proves that a peer could join as a voter, by an invitation for any number of nodes. A replica
// that knows none of the present servers believes the configuration of such a peer.
func (v *Invitees) Anchors(now time.Time, peer codec.PeerID, m *codec.Present) (ok bool) {
	if m == nil {
		return false
	}
	err := v.read(now, func(tx *state.Tx) {
		i, valid := v.invitation(tx, peer, &proof{Present: m})
		if !valid || i.ForReplicas() || i.Nodes != access.Any {
			return
		}
		grant, admitted := i.Admitted(tx, peer) // an operator may have removed the peer, or lowered its right
		if !admitted {
			grant = i.Grant(tx)
		}
		row, _ := access.FindReplica(tx, peer)
		ok = i.Right == codec.RightOperate && grant.MayVote() && !row.Bars(tx, &i)
	})
	return ok && err == nil
}

// enrollment says how a peer may be a replica.
type enrollment struct {
	refusal    string // empty: it may be one
	grant      codec.Grant
	needsRow   bool // it has the grant only after the leader has written its row
	needsPlace bool // the invitation has not counted it yet
}

// places has the number of free places of some invitations, by name.
type places map[string]int

// of returns the free places of an invitation. It counts them once, unless p is nil.
func (p places) of(tx *state.Tx, i *access.Invitation) int {
	free, known := p[i.Name]
	if !known {
		if free = i.Free(tx); p != nil {
			p[i.Name] = free
		}
	}
	return free
}

func (v *Invitees) enrollmentIn(tx *state.Tx, peer codec.PeerID, free places) enrollment {
	row, found := access.FindReplica(tx, peer)
	if row.Valid(tx, v.log()) {
		return enrollment{grant: row.Grant()}
	}
	p := v.replicas.get(peer)
	i, invited := v.invitation(tx, peer, p)
	switch {
	case found && row.Log == v.log() && (!invited || row.Bars(tx, &i)):
		return enrollment{refusal: barred(peer, row)}
	case !invited && row.Lasts(tx):
		return enrollment{refusal: fmt.Sprintf("the admission of %s has ended with a restore or a recovery: "+
			"an operator can run `logmesh access readmit`", peer.Short())}
	case !invited:
		return enrollment{refusal: fmt.Sprintf("the group is restricted, and %s has no valid invitation: %s", peer.Short(), replicaAdvice)}
	}
	grant, admitted := i.Admitted(tx, peer) // a former member keeps its place and the limits of its right
	switch {
	case admitted && grant.Ended(tx.Now):
		return enrollment{refusal: fmt.Sprintf("the right of %s has ended: %s", peer.Short(), replicaAdvice)}
	case !admitted && free.of(tx, &i) <= 0:
		return enrollment{refusal: full(&i)}
	case p.Ephemeral || i.Ephemeral:
		return enrollment{grant: codec.Grant{Right: codec.RightRead, Invitation: i.Name, Ephemeral: true}}
	case !admitted:
		grant = i.Grant(tx)
	}
	return enrollment{grant: grant, needsRow: true, needsPlace: !admitted}
}

const replicaAdvice = "an operator can make a new ticket with `logmesh ticket --replica --right read`"

// barred returns the reason for which a replica's own row keeps it out.
func barred(peer codec.PeerID, row access.Replica) string {
	if row.Removed {
		return fmt.Sprintf("an operator has removed the replica %s: %s", peer.Short(), replicaAdvice)
	}
	return fmt.Sprintf("the right of %s has ended: %s", peer.Short(), replicaAdvice)
}

const (
	enrollEvery = 100 * time.Millisecond // the least time between two batches, so that other writes get their turn
	maxWaiting  = 8 * access.MaxBatch    // replicas that the leader remembers for the next batches
)

// waiting has the replicas that have asked this leader for a row.
type waiting struct {
	queue []codec.PeerID // the oldest first
	has   map[codec.PeerID]bool
	next  time.Time // of the next batch
}

// enroll answers a replica that asks for its admission.
func (r *Rules) enroll(f *Facts, peer codec.PeerID) (codec.Answer, Write) {
	switch {
	case !f.Leads:
		return notLeader(f), nil
	case !f.Rights.Restricted:
		return codec.Answer{Status: codec.CallOK}, nil
	case !f.Current:
		return wait("the leader does not know yet who is invited"), nil
	}
	if w := &r.waiting; !w.has[peer] {
		var e enrollment
		applied := r.state.Seen().Index // before the rows are read, so that it is no newer
		switch {
		case !r.read(f, func(tx *state.Tx) { e = r.invitees.enrollmentIn(tx, peer, nil) }):
			return wait("the leader cannot read its rows"), nil
		case e.refusal != "":
			return codec.Answer{Status: codec.CallRefused, Reason: e.refusal, Index: applied, Config: f.Rights.Public()}, nil
		case !e.needsRow:
			return codec.Answer{Status: codec.CallOK}, nil
		case len(w.queue) < maxWaiting:
			w.queue, w.has[peer] = append(w.queue, peer), true
		}
	}
	return wait("it is being admitted"), r.enrollWaiting(f)
}

// enrollWaiting returns the Write that admits the next batch of replicas, if one is due. A replica whose batch fails asks again.
func (r *Rules) enrollWaiting(f *Facts) Write {
	w := &r.waiting
	if !f.Leads {
		w.queue = nil
		clear(w.has)
	}
	if len(w.queue) == 0 || !r.canPermitReturn(f) || f.Now.Before(w.next) {
		return nil
	}
	w.next = f.Now.Add(enrollEvery)
	taken, admitted := 0, 0
	request := r.write(f, func(tx *state.Tx) {
		taken, admitted = r.admitReplicas(tx, w.queue[:min(len(w.queue), access.MaxBatch)])
	})
	for _, peer := range w.queue[:taken] {
		delete(w.has, peer)
	}
	if w.queue = w.queue[taken:]; admitted == 0 {
		r.WriteEnded()
		return nil
	}
	return request
}

// maxInvitations limits the invitations in one batch, because the batch rewrites their rows.
const maxInvitations = 256

// admitReplicas writes the rows of those peers that need one. It returns how many of the first peers it has decided on, and
// how many of them it has admitted.
func (r *Rules) admitReplicas(tx *state.Tx, peers []codec.PeerID) (taken, admitted int) {
	free, counts, last := places{}, map[string]int{}, codec.PeerID("")
	for ; taken < len(peers) && len(counts) < maxInvitations; taken++ {
		e := r.invitees.enrollmentIn(tx, peers[taken], free)
		if !e.needsRow {
			continue
		}
		admitted, last = admitted+1, peers[taken]
		access.SetReplica(tx, r.log(), last, e.grant)
		count := counts[e.grant.Invitation]
		if e.needsPlace {
			free[e.grant.Invitation]--
			count++
		}
		counts[e.grant.Invitation] = count
	}
	if admitted == 0 {
		return taken, 0
	}
	names := slices.Sorted(maps.Keys(counts))
	for _, name := range names {
		i, _ := access.Find(tx, name)
		i.CountReplicas(tx, counts[name])
	}
	whom, by := fmt.Sprintf("%d replicas", admitted), fmt.Sprintf("%d invitations", len(names))
	if admitted == 1 {
		whom = "the replica " + string(last)
	}
	if len(names) == 1 {
		by = "the invitation " + names[0]
	}
	access.Record(tx, r.self, "", "admitted "+whom+" by "+by)
	return taken, admitted
}

// dropReplicasBy deletes the rows of the replicas that came by a closed invitation. The request waits until they are gone.
func (r *Rules) dropReplicasBy(f *Facts, invitation string) (codec.Answer, Write) {
	left := true
	if r.read(f, func(tx *state.Tx) { left = len(access.ReplicasBy(tx, invitation, 1)) > 0 }); !left {
		return codec.Answer{}, nil
	}
	return wait("its replicas are being removed"), r.write(f, func(tx *state.Tx) { access.DropReplicas(tx, invitation) })
}

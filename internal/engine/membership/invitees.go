package membership

import (
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

var errNoRows = errors.New("this node does not take part in the group")

// Invitees are the peers that are no members of a restricted group, but may join it: by an invitation that they have
// presented, or by a permission to return. They also know what replicas may do. Any goroutine may use them.
type Invitees struct {
	group codec.GroupID
	log   func() codec.LogID
	state *state.State

	presented proofs // until Forget
	replicas  proofs // until ForgetReplica
}

// NewInvitees returns the invitees according to the rows of a state. log returns the id of this node's log.
func NewInvitees(group codec.GroupID, log func() codec.LogID, s *state.State) *Invitees {
	return &Invitees{group: group, log: log, state: s}
}

// Present remembers a peer's invitation. It returns what Refusal returns then.
func (v *Invitees) Present(now time.Time, peer codec.PeerID, m *codec.Present) (refusal string) {
	v.presented.set(peer, m)
	return v.Refusal(now, peer)
}

// Forget forgets the invitation of a peer. Call it when the bond ends.
func (v *Invitees) Forget(peer codec.PeerID) { v.presented.set(peer, nil) }

// Refusal returns why a peer that is no member may not join, or an empty string.
func (v *Invitees) Refusal(now time.Time, peer codec.PeerID) string {
	return v.admission(now, peer).refusal
}

// RightOf returns what a peer may do by a configuration. A peer that may join may read, so that it can catch up before.
// A replica has the right of its row.
func (v *Invitees) RightOf(now time.Time, config codec.Configuration, peer codec.PeerID) codec.Right {
	if right := config.RightOf(peer); right != 0 {
		return right
	}
	if grant, ok := v.Replica(now, peer); ok {
		return grant.Right
	}
	if v.Refusal(now, peer) == "" {
		return codec.RightRead
	}
	return 0
}

// admission says how a peer that is no member may join.
type admission struct {
	refusal string // empty: it may join
	grant   codec.Grant
	// record makes the writes that must be applied before the peer joins. Only then does the admission have a grant for
	// an invitation. It is nil if the rows have these writes.
	record func(*state.Tx)
}

// admission returns how a peer may join, according to this node's rows.
func (v *Invitees) admission(now time.Time, peer codec.PeerID) (a admission) {
	if err := v.read(now, func(tx *state.Tx) { a = v.admissionIn(tx, peer) }); err != nil {
		return admission{refusal: err.Error()}
	}
	return a
}

func (v *Invitees) admissionIn(tx *state.Tx, peer codec.PeerID) (a admission) {
	m := v.presented.get(peer)
	i, invited := v.invitation(tx, peer, m)
	var refusal string // why a valid invitation does not count
	if row, _ := access.FindReplica(tx, peer); invited && row.Bars(tx, &i) {
		invited, refusal = false, barred(peer, row)
	} else if invited && i.ForReplicas() {
		invited, refusal = false, fmt.Sprintf("the invitation %s admits only replicas: start this node with `--role replica`", i.Name)
	}
	grant, admitted := i.Admitted(tx, peer)
	returning, joins, returns := access.Returning(tx, v.log(), peer)
	switch {
	case invited && admitted:
		a.grant = grant
	case invited && i.Free(tx) > 0:
		a.record = func(tx *state.Tx) {
			i.Admit(tx, peer, m.Ephemeral)
			access.KeepOut(tx, peer) // the right of an earlier membership must not outlast this one
			access.Record(tx, peer, "", fmt.Sprintf("joins by the invitation %s, with the right to %v", i.Name, i.Right))
		}
	case returns:
		a.grant = returning
		if !joins {
			a.record = func(tx *state.Tx) {
				access.BeginReturn(tx, v.log(), peer)
				access.Record(tx, peer, "", fmt.Sprintf("returns, with the right to %v", returning.Right))
			}
		}
	case invited:
		a.refusal = full(&i)
	case refusal != "":
		a.refusal = refusal
	case i.Name != "" && i.Log != v.log():
		a.refusal = fmt.Sprintf("the invitation %s has ended with a restore or a recovery; %s", i.Name, NotInvited(peer))
	default:
		a.refusal = NotInvited(peer)
	}
	if a.grant.Ended(tx.Now) {
		return admission{refusal: fmt.Sprintf("the right of %s has ended: an operator can make another ticket with `logmesh ticket --right read`", peer.Short())}
	}
	return a
}

// full returns the reason for which an invitation without a free place refuses a node.
func full(i *access.Invitation) string {
	return fmt.Sprintf("the invitation %s has admitted as many nodes as it may, %d", i.Name, i.Limit())
}

// NotInvited returns the reason for which a restricted group refuses a node.
func NotInvited(peer codec.PeerID) string {
	return fmt.Sprintf("the group is restricted, and %s has no valid invitation: "+
		"an operator can make a ticket with `logmesh ticket --right read`, or `--right operate` for a voter", peer.Short())
}

// read calls do with the rows of this node.
func (v *Invitees) read(now time.Time, do func(*state.Tx)) error {
	if v.state == nil {
		return errNoRows
	}
	view, err := v.state.View()
	if err != nil {
		return err
	}
	defer view.Close()
	return state.Protect(func() error {
		tx := state.NewTx(view, nil, true)
		tx.Now = v.state.Latest(now)
		do(tx)
		return nil
	})
}

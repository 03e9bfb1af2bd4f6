package sim

import (
	"crypto/ed25519"
	"crypto/sha256"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// An operator restricts the group, invites its members, and changes their rights. The operator always asks the present
// leader, and repeats what has no answer.

// operatorPause is the time between two requests of the operator.
const operatorPause = 300 * time.Millisecond

// ask asks the leader until the answer is no CallUnavailable, and passes it to done.
func (w *World) ask(q codec.Message, done func(codec.Answer)) {
	again := func() { w.time.after(operatorPause, func() { w.ask(q, done) }) }
	m := w.members[w.leading(0)]
	if m.life == nil || m.frozen > 0 {
		again()
		return
	}
	over, p := false, m.life
	w.time.after(5*time.Second, func() { // the leader may crash without an answer
		if !over {
			over = true
			again()
		}
	})
	p.group.Handler().Ask(m.peer, q, func(a codec.Answer) {
		p.after(0, func() {
			if over {
				return
			}
			over = true
			if a.Status == codec.CallOK || a.Status == codec.CallRefused {
				done(a)
			} else {
				again()
			}
		})
	})
}

// write makes the writes of f through the leader, until that is done. done gets the index of the entry.
func (w *World) write(f func(*state.Tx), done func(codec.Index)) {
	again := func() { w.time.after(operatorPause, func() { w.write(f, done) }) }
	m := w.members[w.leading(0)]
	if m.life == nil || m.frozen > 0 || !m.life.group.Status().Open {
		again()
		return
	}
	request, err := m.life.state.Request(m.life.Now(), f)
	if err != nil {
		w.violate("an operator cannot write", "member %d: %v", m.number, err)
		return
	}
	m.life.write(request, 5*time.Second, func(o state.Outcome) {
		if o.Err != nil || o.Result != state.ResultOK {
			again()
			return
		}
		done(o.Index)
	})
}

// token is the secret of the operator's token for HTTP.
const token = access.TokenPrefix + "simulated"

// ticket is the name of an invitation. Its key follows from the name.
type ticket string

func (t ticket) key() ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(t))
	return ed25519.NewKeyFromSeed(seed[:])
}

// issue writes the invitation, for any number of nodes.
func (t ticket) issue(tx *state.Tx, log codec.LogID, r codec.Right) {
	access.Invite(tx, access.Invitation{Name: string(t), Key: t.key().Public().(ed25519.PublicKey), Right: r, Nodes: access.Any, Log: log})
}

// invitation is what the member presents, or nil if the group is never restricted.
func (m *member) invitation() *codec.Present {
	if !m.w.scenario.Restrict {
		return nil
	}
	present := m.ticket.present(m.peer)
	present.Ephemeral = m.replica != nil && m.replica.Ephemeral
	return present
}

// present returns the proof that a peer holds the invitation.
func (t ticket) present(peer codec.PeerID) *codec.Present {
	return &codec.Present{Invitation: string(t), Signature: ed25519.Sign(t.key(), codec.InvitationText(group, string(t), peer))}
}

// restrict restricts the group, and then invites all members. Some may not have joined yet, and others lose their
// directories.
func (w *World) restrict() {
	w.ask(&codec.Restrict{}, func(a codec.Answer) {
		if a.Status != codec.CallOK {
			w.time.after(operatorPause, w.restrict)
			return
		}
		w.reached["restricted"]++
		w.write(func(tx *state.Tx) {
			for _, m := range w.nodes {
				m.invite(tx)
			}
			w.inviteImpostor(tx)
			access.AddToken(tx, token, access.Token{Name: "operator", Right: codec.RightOperate, Log: w.decided.config().Log})
		}, func(codec.Index) {
			w.invited, w.invitedAt = true, w.time.now
			w.patrol()
		})
	})
}

func (m *member) invite(tx *state.Tx) {
	if m.replica != nil {
		m.inviteReplica(tx)
		return
	}
	right := codec.RightOperate
	if m.number == len(m.w.members)-1 {
		right = m.w.scenario.LastRight
	}
	m.ticket.issue(tx, m.w.decided.config().Log, right)
}

// listed reports whether the last configuration has the member under its present raft id.
func (m *member) listed() bool {
	if m.ledger == nil {
		return false
	}
	_, ok := m.w.decided.config().Member(m.ledger.RaftID())
	return ok
}

// expulsion has the entries that keep a node out.
type expulsion struct {
	closed  codec.Index // the end of its invitation
	removed codec.Index // a configuration without the node
}

// expel removes a member of the restricted group for good: first its invitation, and then the member.
// With revoke, the operator names the invitation instead of the member, if the member came by it.
func (m *member) expel(revoke bool) {
	w := m.w
	if !w.invited || m.leaving || m.removed || !m.listed() || !m.mayLeave() {
		return
	}
	m.leaving = true
	x, _ := w.decided.config().Member(m.ledger.RaftID())
	w.write(func(tx *state.Tx) { access.Close(tx, string(m.ticket)) }, func(closed codec.Index) {
		q, event := codec.Message(&codec.Remove{RaftID: m.ledger.RaftID()}), "expelled"
		if revoke && x.Grant.Invitation != "" {
			q, event = &codec.Revoke{Invitation: x.Grant.Invitation}, "revoked"
		}
		w.ask(q, func(a codec.Answer) {
			if m.leaving = a.Status == codec.CallOK; m.leaving {
				w.reached[event]++
				m.expelled = &expulsion{closed, a.Index}
				w.probeExpelled()
			} else {
				w.write(m.invite, func(codec.Index) {}) // it stays, and may lose its directory
			}
		})
	})
}

// shutOut reports whether an expelled member knows that nobody invites it. If it had no log, it cannot learn that it was
// removed.
func (m *member) shutOut() bool {
	return m.expelled != nil && m.life != nil && strings.Contains(m.life.group.Status().Detail, "no valid invitation")
}

// setRight changes the right of a member.
func (m *member) setRight(r codec.Right) {
	if m.w.invited && !m.leaving && !m.removed && m.listed() {
		m.w.ask(&codec.SetRight{RaftID: m.ledger.RaftID(), Right: r}, func(a codec.Answer) {
			if a.Status == codec.CallOK {
				m.w.reached["right changed"]++
			}
		})
	}
}

// refuses reports whether a process knows that a peer is no member of the restricted group, or a replica that may not write.
func (p *process) refuses(m *member) bool {
	s := p.group.Status()
	if m.replica != nil {
		return s.Restricted && m.replica.granted() < codec.RightWrite
	}
	for _, x := range s.Members {
		if x.Peer == m.peer {
			return false
		}
	}
	return s.Restricted
}

// equalRights checks that each node has everywhere the right that the log gives it, and an expelled node none.
func (w *World) equalRights() {
	for _, m := range w.members {
		for _, p := range w.lives() {
			if r := p.group.RightOf(m.peer); m.expelled != nil && r != 0 {
				w.violate("an expelled node has a right", "member %d may %v at member %d", m.number, r, p.m.number)
			} else if r != w.decided.config().RightOf(m.peer) {
				w.violate("rights differ", "member %d may %v at member %d", m.number, r, p.m.number)
			}
		}
	}
}

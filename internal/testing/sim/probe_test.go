package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// The program asks for nothing beyond its right, and stops after its removal. So the World sends such requests in the
// names of the nodes, and checks that they fail.

// patrol probes the rights in a restricted group now, and then each second.
func (w *World) patrol() {
	w.probeExpelled()
	if leader := w.members[w.leading(0)].life; leader != nil && !w.closing {
		for _, m := range w.members {
			leader.probeMember(m)
		}
	}
	w.time.after(time.Second, w.patrol)
}

// granted reports whether a member has had a right in the configuration at an index, or in a later one.
func (m *member) granted(r codec.Right, since codec.Index) bool {
	return slices.ContainsFunc(m.w.decided.configs, func(c codec.Configuration) bool { return c.Index >= since && c.RightOf(m.peer) >= r })
}

// probeMember checks that the leader p refuses requests beyond a member's right.
func (p *process) probeMember(m *member) {
	w, has := m.w, m.w.decided.config().RightOf(m.peer)
	if has == 0 || has == codec.RightOperate {
		return
	}
	s := p.group.Status()
	if s.Role != "leader" || m.granted(codec.RightOperate, s.ConfigIndex) {
		return
	}
	ask := func(q codec.Message, need codec.Right) {
		p.group.Handler().Ask(m.peer, q, func(a codec.Answer) {
			if a.Status == codec.CallOK && !m.granted(need, s.ConfigIndex) {
				w.violate("a member exceeds its right", "member %d may %v, and member %d accepts its %T", m.number, has, p.m.number, q)
			}
		})
	}
	ask(&codec.Propose{}, codec.RightWrite)
	ask(&codec.Transfer{RaftID: s.RaftID}, codec.RightOperate)
	if has == codec.RightWrite && m.life != nil && m.life.group.Status().Open {
		m.probeTables(s.ConfigIndex)
	}
}

// clearAccess deletes a range that begins before the access tables and ends among them. It spares invitations and
// tokens, because the member may get the right for the deletion while the request is under way.
func clearAccess(tx *state.Tx) {
	before := state.AccessMachine[:len(state.AccessMachine)-1]
	tx.Clear(state.Prefix(before, ""), state.End(state.Prefix(state.AccessMachine, "changes")))
}

// probeTables checks that a writer cannot delete access rows, by a transaction or by a procedure. since is the index of
// the leader's configuration.
func (m *member) probeTables(since codec.Index) {
	w := m.w
	request, err := m.life.state.Request(m.life.Now(), clearAccess)
	if err != nil {
		panic(err) // a process that runs has an open state
	}
	if w.dice.IntN(2) == 0 {
		request = call("clear", 0, nil)
	}
	m.life.write(request, time.Second, func(o state.Outcome) {
		switch {
		case o.Err != nil:
		case o.Result == state.ResultRejected:
			w.reached["range deletion rejected"]++
		case o.Result == state.ResultOK && !m.granted(codec.RightOperate, since):
			w.violate("a writer deletes access rows", "member %d, at index %d", m.number, o.Index)
		}
	})
}

// probeExpelled lets each expelled node ask the members that have applied its expulsion, in rows and configuration.
func (w *World) probeExpelled() {
	for _, m := range w.members {
		x := m.expelled
		if x == nil {
			continue
		}
		present := m.invitation()
		for _, p := range w.lives() {
			if s := p.group.Status(); p.m != m && s.Open && s.ConfigIndex >= x.removed && p.state.Seen().Index >= max(x.closed, x.removed) {
				p.probeStranger(m, present)
			}
		}
	}
}

// probeStranger checks that p refuses all requests of an expelled node.
func (p *process) probeStranger(m *member, present *codec.Present) {
	last := m.w.decided.entries[len(m.w.decided.entries)-1]
	join := &codec.Join{RaftID: codec.RaftIDOf(m.peer, [16]byte{0xff}), Role: codec.RoleObserver, Cursor: last.Cursor()}
	for _, q := range []codec.Message{present, join, &codec.ReadIndex{}, &codec.Propose{}, &codec.Members{}} {
		p.group.Handler().Ask(m.peer, q, func(a codec.Answer) {
			_, public := q.(*codec.Members) // a node learns of its removal from the answer
			grants := slices.ContainsFunc(a.Config.Members, func(x codec.Member) bool { return x.Grant != codec.Grant{} })
			if grants || a.Status == codec.CallOK && !public {
				p.leaks(m, fmt.Sprintf("an answer to %T", q))
			}
		})
	}
	p.group.Handler().Serve(m.peer, probeConn{p, m})
}

// probeConn is a sync stream of an expelled node. The provider must close it unused.
type probeConn struct {
	p *process
	m *member
}

func (c probeConn) Start(time.Duration, []codec.FrameType, func(actors.Frame), func(error)) {
	c.p.leaks(c.m, "a session")
}

func (probeConn) Send(codec.Message, func()) error        { return errReset }
func (probeConn) SendBlock(actors.OutBlock, func()) error { return errReset }

// Close shows that the provider has handled the removal. From now on the process must send the node no data.
func (c probeConn) Close() {
	if c.m.expelled != nil {
		c.m.w.reached["expelled node refused"]++
		c.p.barred[c.m] = true
		c.p.after(0, func() {
			c.p.group.Handler().AvailabilityAsked(codec.AvailabilityRequest{Requester: c.m.peer, Nonce: 1})
		})
	}
}

// gives checks data that the process sends to a node.
func (p *process) gives(to *member, data string) {
	if p.barred[to] {
		p.leaks(to, data)
	}
}

// leaks reports that a node got data, unless an operator has invited the node again.
func (p *process) leaks(to *member, data string) {
	if to.expelled != nil {
		p.m.w.violate("an expelled node is served", "member %d gets %s from member %d", to.number, data, p.m.number)
	}
}

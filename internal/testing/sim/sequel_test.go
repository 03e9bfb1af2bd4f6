package sim

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/access"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// sequel is the way in which one node continues a restricted group after the loss of all others.
type sequel string

const (
	noSequel    sequel = ""
	recovery    sequel = "recovery"    // from the directory of a member
	restoration sequel = "restoration" // from a backup
)

// newTicket admits nodes in a sequel.
const newTicket ticket = "newcomers"

// hasToken reports whether the operator's token is valid at the process.
func (p *process) hasToken() bool {
	view, err := p.state.View()
	if err != nil {
		panic(err) // a process that runs has an open state
	}
	defer view.Close()
	_, err = access.FindToken(state.NewTx(view, nil, true), p.ledger.LogID(), token)
	return err == nil
}

// backUp makes a backup if the member has applied the restriction, the invitations and the token.
func (m *member) backUp() {
	if m.life == nil || !m.life.hasToken() {
		return
	}
	view, err := m.life.state.View()
	if err != nil {
		panic(err) // a process that runs has an open state
	}
	defer view.Close()
	origin, err := groupdir.OriginOf(m.life.ledger, view.At)
	if err != nil {
		return // the rows are ahead of the log, or the disk is broken
	}
	var out bytes.Buffer
	if err := state.Export(&out, []byte("{}"), view, origin); err != nil {
		m.w.violate("a backup fails", "member %d: %v", m.number, err)
	}
	m.w.backup = out.Bytes()
}

// restore fills the member's empty directory from a backup, in the steps of groupdir.Restore.
func (m *member) restore(backup []byte) error {
	pages, err := m.rows.Receive(codec.Checkpoint{})
	if err != nil {
		return err
	}
	err = state.Import(bytes.NewReader(backup), func([]byte) error { return nil }, func(page []byte) error { return pages.Add([][]byte{page}) })
	if err != nil {
		return err
	}
	received, err := pages.Finish()
	if err != nil {
		return err
	}
	m.rows = received.(*state.Memory)
	s, err := state.Open(m.rows)
	if err != nil {
		return err
	}
	return errors.Join(groupdir.Align(store{m.ledger, &process{m: m}}, s.Origin()), s.MarkAligned(), m.rows.Flush())
}

// recoverAlone makes the member the only one, in the steps of groupdir.Member.Recover. The entries that the member
// lacks are lost.
func (m *member) recoverAlone() error {
	end, err := m.ledger.End()
	if err != nil {
		return err
	}
	m.salts++
	salt := [16]byte{byte(m.number), byte(m.salts)}
	entries, _, err := consensus.Recovery(consensus.Survivor{
		Config: end.Config, Last: end.Last, Term: end.Hard.Term, ID: codec.RaftIDOf(m.peer, salt), Peer: m.peer, Nonce: [codec.FoundingNonce]byte{1},
	})
	if err == nil {
		err = m.ledger.Recover(salt, entries)
	}
	if err != nil {
		return err
	}
	d := &m.w.decided
	d.entries = d.entries[:end.Last.Index]
	d.configs = slices.DeleteFunc(d.configs, func(c codec.Configuration) bool { return c.Index > end.Last.Index })
	for _, e := range entries {
		d.add(e)
	}
	return m.ledger.Close()
}

// successor returns a World with the log and the time of w. Its nodes are down, and have empty directories.
func (w *World) successor() *World {
	s := w.scenario
	s.List, s.Absence, s.Ephemeral, s.Replacements = 0, consensus.Absence{}, 0, 0
	next := newWorld(s, w.faults)
	next.users, next.time.now, next.history.last, next.reached, next.trace = nil, w.time.now, w.history.last, w.reached, w.trace
	next.decided.entries, next.decided.configs = slices.Clone(w.decided.entries), slices.Clone(w.decided.configs)
	for i, m := range next.members {
		m.salts, m.wiped, m.wish, m.peer = w.members[i].salts+1, true, codec.RoleStandby, w.members[i].peer
		next.byPeer[m.peer] = m
	}
	return next
}

// sequel lets a random member, with any right, continue the group in another World.
func (w *World) sequel() {
	lives, kind := w.lives(), w.scenario.Sequel
	old := lives[w.dice.IntN(len(lives))].m
	if !old.life.hasToken() {
		w.violate("a token is lost", "at member %d", old.number)
		return
	}
	if kind == restoration && w.backup == nil {
		if old.backUp(); w.backup == nil {
			kind = recovery
		}
	}
	old.crash()
	w.tell("%s by member %d", kind, old.number)
	w.reached[string(kind)]++
	next := w.successor()
	defer func() { w.failure, w.trace, w.time.now = cmp.Or(w.failure, next.failure), next.trace, next.time.now }()
	m := next.members[old.number]
	if kind == recovery {
		m.disk, m.rows = old.disk, old.rows
	}
	err := m.open()
	if err == nil && kind == restoration {
		err = m.restore(w.backup)
	}
	if err == nil {
		err = m.recoverAlone()
	}
	if err != nil {
		next.violate("a group cannot be continued", "%s by member %d: %v", kind, m.number, err)
		return
	}
	next.act(Action{At: w.time.now, Kind: doWeather, For: 10 * time.Second, Loss: w.dice.Float64() / 10, Double: 0.1, Delay: 20 * time.Millisecond})
	next.inheritReplicas(w)
	former := next.refuseFormer(m)
	newcomers := former[:min(2, len(former))]
	next.admit(newcomers)
	next.readmit()
	next.revoke(newcomers)
	next.finish()
}

// refuseFormer starts the survivor and up to three former members, which it returns. It checks that the group is still
// restricted, and that the old memberships, invitations and token do not count.
func (w *World) refuseFormer(survivor *member) (former []*member) {
	config := w.decided.config()
	if !config.Restricted || config.RightOf(survivor.peer) != codec.RightOperate {
		w.violate("a recovery loses the restriction or the operator", "%+v", config)
	}
	for _, m := range w.members {
		if m != survivor {
			m.expelled = &expulsion{config.Index, config.Index}
			if m.removed = len(former) == 3; !m.removed {
				former = append(former, m)
			}
		}
		m.start()
	}
	w.patrol()
	w.await("former members are not shut out", w.level)
	if w.failure == nil && survivor.life.hasToken() {
		w.violate("a token outlasts a recovery", "at member %d", survivor.number)
	}
	return former
}

// disturb plans a restart of all members, a crash of the leader or a handover.
func (w *World) disturb() {
	in := spread(w.dice, 0, 2*time.Second)
	a := Action{At: w.time.now + in, Kind: []actionKind{doCrashAll, doCrash, doHandOver}[w.dice.IntN(3)], Leader: true, For: spread(w.dice, 0, time.Second)}
	w.time.after(in, func() {
		if !w.closing {
			w.act(a)
		}
	})
}

// admit restarts nodes with newTicket. It waits until they are members, and vote if the group needs them.
func (w *World) admit(nodes []*member) {
	invited := false
	w.write(func(tx *state.Tx) { newTicket.issue(tx, w.decided.config().Log, codec.RightOperate) }, func(codec.Index) {
		for _, m := range nodes {
			m.crash()
			m.ticket, m.expelled = newTicket, nil
			for _, p := range w.lives() {
				delete(p.barred, m)
			}
			m.start()
		}
		invited = true
		w.disturb()
	})
	w.await("invited nodes do not join", func() bool {
		return invited && w.decided.config().Voters() == min(w.scenario.Voters, 1+len(nodes)) && w.level()
	})
	w.lastWrites()
}

// revoke ends newTicket and removes its nodes. The removal of the last voter among them needs that voter's
// acknowledgement.
func (w *World) revoke(nodes []*member) {
	for _, m := range nodes {
		m.leaving = true
	}
	var remove func(closed codec.Index)
	remove = func(closed codec.Index) {
		w.ask(&codec.Revoke{Invitation: string(newTicket)}, func(a codec.Answer) {
			if a.Status != codec.CallOK {
				w.time.after(operatorPause, func() { remove(closed) })
				return
			}
			for _, m := range nodes {
				m.expelled = &expulsion{closed, a.Index}
			}
			w.reached["revoked"]++
			w.probeExpelled()
		})
	}
	w.write(func(tx *state.Tx) { access.Close(tx, string(newTicket)) }, remove)
	w.disturb()
	w.await("a revocation does not end", func() bool { return nodes[0].expelled != nil })
}

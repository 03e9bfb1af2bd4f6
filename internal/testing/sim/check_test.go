package sim

import (
	"bytes"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// decided is the committed log: every entry that any member ever took as committed.
type decided struct {
	w       *World
	entries []codec.Entry // from index 1 on
	configs []codec.Configuration
}

// vote is the last vote of a raft id.
type vote struct {
	term codec.Term
	to   codec.RaftID
}

// add appends the next entry.
func (d *decided) add(e codec.Entry) {
	d.entries = append(d.entries, codec.Entry{Index: e.Index, Term: e.Term, Kind: e.Kind, Data: bytes.Clone(e.Data)})
	d.w.note('c', uint64(e.Index), uint64(e.Term), uint64(len(e.Data)))
	if e.Kind != codec.KindConfig {
		return
	}
	var config codec.Configuration
	if n := len(d.configs); n > 0 {
		config = d.configs[n-1]
	}
	config, err := consensus.Fold(config, e)
	if err != nil {
		d.w.violate("a configuration that nobody should write", "%v", err)
		return
	}
	if n := len(d.configs); n > 0 {
		d.w.staying(d.configs[n-1], config)
	}
	d.configs = append(d.configs, config)
	d.w.note('C', uint64(e.Index), uint64(len(config.Members)), uint64(config.Voters()))
}

// config returns the last configuration.
func (d *decided) config() codec.Configuration { return d.configs[len(d.configs)-1] }

// staying checks that a voter is only removed if it leaves, or has a newer raft id.
func (w *World) staying(before, now codec.Configuration) {
	for _, x := range before.Members {
		m := w.byPeer[x.Peer]
		if _, stays := now.Member(x.RaftID); x.Role == codec.RoleVoter && !stays && !m.leaving && !m.wiped && m.ledger.RaftID() == x.RaftID {
			w.violate("a voter is removed", "member %d did not leave", m.number)
		}
	}
}

// replaces checks that a leader replaces a voter only if the voter's process has ended, or was silent for long.
func (w *World) replaces(leader *process) {
	w.reached["replacement"]++
	config := leader.group.Status().Members
	for _, x := range config {
		m := w.byPeer[x.Peer]
		if x.Role == codec.RoleVoter && (m.life == nil || m.life.began+2*time.Second > w.time.now || leader.heard[m]+w.scenario.ReplaceDead*4/5 < w.time.now) && m.life != leader {
			return
		}
	}
	w.violate("a live voter is replaced", "member %d leads: %v", leader.m.number, config)
}

// same compares an entry with the committed one at its index.
func (d *decided) same(e codec.Entry) bool {
	old := &d.entries[e.Index-1]
	return old.Term == e.Term && old.Kind == e.Kind && bytes.Equal(old.Data, e.Data)
}

// committed checks entries that a member takes as committed. A committed entry never
// changes, and is synced on a majority of the voters.
func (w *World) committed(m *member, entries []codec.Entry) {
	d := &w.decided
	before := len(d.entries)
	for _, e := range entries {
		switch n := codec.Index(len(d.entries)); {
		case e.Index == n+1:
			d.add(e)
		case e.Index > n:
			w.violate("a gap in what is committed", "member %d: index %d after %d", m.number, e.Index, n)
			return
		case !d.same(e):
			w.violate("what is committed changed", "member %d has %v, decided was %v", m.number, e.Cursor(), d.entries[e.Index-1].Cursor())
			return
		}
	}
	if len(d.entries) > before {
		w.durable(d.entries[len(d.entries)-1].Cursor())
	}
}

// committedTo adds the entries that a ledger has up to its commit index.
func (w *World) committedTo(m *member, commit codec.Index) {
	next := codec.Index(len(w.decided.entries)) + 1
	if commit < next || m.ledger.FirstIndex() > next {
		return
	}
	entries, err := m.ledger.Entries(next, commit+1, 1<<30)
	if err != nil {
		w.violate("committed without its entries", "member %d: %d to %d: %v", m.number, next, commit, err)
		return
	}
	w.committed(m, entries)
}

// durable checks that a committed position would survive on a majority of the voters if
// all members crashed now. The leader counts by the configuration that it had applied,
// which is the last one in the log or the one before it.
func (w *World) durable(at codec.Cursor) {
	configs := w.decided.configs
	for i := len(configs) - 1; i >= max(0, len(configs)-3); i-- {
		if w.holders(configs[i], at) >= configs[i].Quorum() {
			return
		}
	}
	w.violate("a decided entry is not synced on a majority", "%v, on %d voters of %d", at, w.holders(configs[len(configs)-1], at), configs[len(configs)-1].Voters())
}

// holders counts the voters whose disks would keep a position in the worst crash. A
// lost directory counts with its last content, because its raft id never acts again.
func (w *World) holders(c codec.Configuration, at codec.Cursor) (n int) {
	for _, x := range c.Members {
		if d := w.disks[x.RaftID]; x.Role == codec.RoleVoter && d != nil && d.Durable(at) {
			n++
		}
	}
	return n
}

// acknowledged checks a command whose result a user gets: it must be committed and
// durable.
func (w *World) acknowledged(x *operation, at codec.Index) {
	if int(at) > len(w.decided.entries) || at == 0 {
		w.violate("an acknowledged write is not decided", "%v: index %d of %d", x, at, len(w.decided.entries))
		return
	}
	c, err := codec.DecodeCommand(w.decided.entries[at-1].Data)
	if err != nil || idOf(c.Payload) != x.id && x.kind != opDelete && x.kind != opTake {
		w.violate("an acknowledged write is another command", "%v: index %d", x, at)
	}
}

// saved checks a hard state before it is saved. A member never votes twice in a term
// under one id, and never forgets its vote. A saved commit index means that the entries
// are committed, even if the member crashes before it passes them on.
func (w *World) saved(m *member, hard codec.HardState) {
	w.committedTo(m, hard.Commit)
	w.voted(m, hard)
}

// voted records a hard state that was saved, or that was found at a start. A save that
// was reported as failed may have been done.
func (w *World) voted(m *member, hard codec.HardState) {
	id := m.ledger.RaftID()
	old := w.votes[id]
	if old.term == hard.Term && old.to != 0 && old.to != hard.Vote {
		w.violate("two votes in one term", "member %d, %v: in term %d for %v and for %v", m.number, id, hard.Term, old.to, hard.Vote)
	}
	w.votes[id] = vote{hard.Term, hard.Vote}
}

// hidden checks a move of the horizon: it must not hide entries that a member is about
// to need, or that are not applied.
func (w *World) hidden(m *member, before, floor codec.Index) {
	first := m.ledger.FirstIndex()
	applied, _ := m.ledger.RaftApplied()
	if first != before && (floor != 0 && first > floor || first > applied+1) {
		w.violate("the horizon hides what is needed", "member %d: index %d is the first, %d needed, %d applied", m.number, first, floor, applied)
	}
}

// leads checks that a term has one leader, which has every committed entry.
func (w *World) leads(m *member, term codec.Term) {
	id := m.ledger.RaftID()
	w.note('L', uint64(m.number), uint64(term), uint64(m.ledger.LastIndex()))
	if other, ok := w.terms[term]; ok && other != id {
		w.violate("two leaders in one term", "term %d: %v and %v", term, other, id)
	}
	w.terms[term] = id
	n := len(w.decided.entries)
	last := w.decided.entries[n-1].Cursor()
	if last.Term >= term {
		return // committed by a later leader, which this one does not know yet
	}
	if t, err := m.ledger.Term(last.Index); err != nil || t != last.Term {
		w.violate("a leader lacks what is decided", "member %d leads term %d without %v: term %d there, %v", m.number, term, last, t, err)
	}
}

// opened checks that a ledger still has the committed entries when it is opened.
func (w *World) opened(m *member) {
	commit := m.ledger.HardState().Commit
	if commit == 0 {
		return
	}
	w.committedTo(m, commit) // saved by a write that was reported as failed
	t, err := m.ledger.Term(commit)
	if n := len(w.decided.entries); int(commit) > n || err != nil || t != w.decided.entries[commit-1].Term {
		w.violate("a member opens on what was not decided", "member %d: commit %d of %d, term %d, %v", m.number, commit, n, t, err)
	}
}

// adopted checks a jump of the raft view. Everything up to the new position must be
// committed, with the configuration that follows from it.
func (w *World) adopted(m *member, at codec.Cursor) {
	if m.outdated() {
		return
	}
	d := &w.decided
	w.reached["adoption"]++
	w.note('A', uint64(m.number), uint64(at.Index), uint64(at.Term))
	if int(at.Index) > len(d.entries) || d.entries[at.Index-1].Term != at.Term {
		w.violate("an index is adopted that was not decided", "member %d: %v", m.number, at)
		return
	}
	if hard, old := m.ledger.HardState(), w.votes[m.ledger.RaftID()]; hard.Vote != 0 && (old.term != hard.Term || old.to != hard.Vote) {
		w.violate("a vote that was not given", "member %d: %+v, last for %v in term %d", m.number, hard, old.to, old.term)
	}
	for from := m.ledger.Begin().Index + 1; from <= at.Index; {
		entries, err := m.ledger.Read(from, at.Index, 1<<20)
		if err != nil {
			w.violate("an index is adopted without its state", "member %d: %v: %v", m.number, at, err)
			return
		}
		for _, e := range entries {
			if !d.same(e) {
				w.violate("a block is adopted that was not decided", "member %d: %v", m.number, e.Cursor())
				return
			}
		}
		from += codec.Index(len(entries))
	}
}

// stored checks that the blocks of a session have only committed entries.
func (w *World) stored(m *member, first uint64, blocks [][]byte) {
	for i, data := range blocks {
		var b codec.Block
		if err := codec.DecodeBlock(data, &b); err != nil {
			w.violate("codec", "%v", err)
			return
		}
		for _, e := range b.Entries() {
			if int(e.Index) > len(w.decided.entries) || !w.decided.same(e) {
				w.violate("a block is stored that was not decided", "member %d: block %d: %v", m.number, first+uint64(i), e.Cursor())
				return
			}
		}
	}
}

// distrusted checks that only a peer that forged data is excluded from a session.
func (w *World) distrusted(m, peer *member, err error) {
	w.reached["distrust"]++
	w.note('d', uint64(m.number), uint64(peer.number), 0)
	if !peer.forged {
		w.violate("an honest peer is out", "member %d: member %d: %v", m.number, peer.number, err)
	}
}

// disputed checks a dispute: honest voters state the same roots.
func (w *World) disputed(m *member, d *catchup.DisputeError) {
	if !w.byPeer[d.A].forged && !w.byPeer[d.B].forged {
		w.violate("honest voters state different roots", "member %d: %v", m.number, d)
	}
}

// digest checks that the state after a command is equal on all members.
func (w *World) digest(m *member, at codec.Index, d codec.Digest) {
	if old, ok := w.digests[at]; ok && old != d {
		w.violate("digests differ", "member %d at index %d", m.number, at)
	}
	w.digests[at] = d
	for i := codec.Index(len(w.appliedAt)) + 1; i <= at; i++ {
		w.appliedAt[i] = w.time.now
	}
	w.note('a', uint64(m.number), uint64(at), uint64(d[0]))
}

// blockDigest checks that the state and the client sessions at the end of a block are
// equal on all members.
func (w *World) blockDigest(m *member, d codec.BlockDigest) {
	if old, ok := w.blockDigests[d.Block]; ok && old != d.Digest && d.Digest != (codec.Digest{}) {
		w.violate("digests differ", "member %d at the end of block %d", m.number, d.Block)
	}
	if d.Digest != (codec.Digest{}) {
		w.blockDigests[d.Block] = d.Digest
	}
}

package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// Adopt makes the raft view jump to s, the end of a block of the synced view. It
// is durable when Adopt returns. If s is at or below the commit index, Adopt only
// makes the checks.
//
// Errors change nothing. A *DivergenceError means that the entry at s has another
// term or, if ids is not nil, that the configuration there has other members. A
// *LogIDError means that the configuration has this node as a member of another
// log. codec.ErrUnavailable means that s is beyond the synced view. Entries above
// s are kept only if the tail has s with the same term, because only then do they
// belong to the same history.
func (l *Ledger) Adopt(s codec.Cursor, ids []codec.RaftID) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	return l.adopt(s, ids)
}

// CheckAdopt makes the checks of Adopt and changes nothing.
func (l *Ledger) CheckAdopt(s codec.Cursor, ids []codec.RaftID) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	_, err := l.adoption(s, ids)
	return err
}

// AdoptHead adopts the end of the synced view if it is above the commit index or
// there is no raft view, and reports whether it did. Call it before Raft is
// opened.
func (l *Ledger) AdoptHead() (bool, error) {
	if err := l.enterExclusive(); err != nil {
		return false, err
	}
	defer l.leaveExclusive()
	s := l.state()
	if s.synced.Blocks == 0 || s.raft.exists && s.synced.Last.Index <= s.raft.hard.Commit {
		return false, nil
	}
	return true, l.adopt(s.synced.Last, nil)
}

func (l *Ledger) adopt(s codec.Cursor, ids []codec.RaftID) error {
	next, err := l.adoption(s, ids)
	if v := &l.state().raft; err != nil || v.exists && s.Index <= v.hard.Commit {
		return err
	}
	b := l.store.batch()
	id, err := l.putMembership(b, next.config)
	if err != nil {
		return err
	}
	l.putAdopt(b, &next)
	return l.write(b, true, func(s *state) { s.raft, s.logID = next, id })
}

// adoption makes the checks of Adopt, and returns the raft view after it. This is the
// present view if s is at or below its commit index.
func (l *Ledger) adoption(s codec.Cursor, ids []codec.RaftID) (v raftView, err error) {
	v = l.state().raft
	if s.Index == 0 || s.Index > l.state().synced.Last.Index {
		return v, fmt.Errorf("ledger: adopt %v: %w", s, codec.ErrUnavailable)
	}
	base := &l.state().synced.base
	if s.Index < base.Last.Index {
		return v, nil // it was committed here, and nothing is left to compare
	}
	blocks := base.Blocks
	if s.Index > base.Last.Index {
		number, _, err := l.store.blockOf(s.Index)
		if err != nil {
			return v, err
		}
		blocks = number + 1
	}
	end, err := l.store.end(base, blocks)
	if err != nil {
		return v, err
	}
	if end.Index != s.Index {
		return v, fmt.Errorf("ledger: adopt %v: block %d ends at %v", s, blocks-1, end)
	} else if end.Term != s.Term {
		return v, &DivergenceError{What: "term", Index: s.Index, Ours: fmt.Sprint(end.Term), Theirs: fmt.Sprint(s.Term)}
	}
	c, err := l.store.configAt(blocks)
	if err != nil {
		return v, err
	}
	past := v.exists && s.Index <= v.hard.Commit
	if !past { // below, we may have been a member of a log that ended
		if _, err := l.state().logAfter(c); err != nil {
			return v, err
		}
	}
	if ours := idsOf(c); ids != nil && !slices.Equal(ours, slices.Sorted(slices.Values(ids))) {
		return v, &DivergenceError{What: "configuration", Index: s.Index, Ours: fmt.Sprint(ours), Theirs: fmt.Sprint(ids)}
	}
	if !past {
		v = v.adopted(s, blocks, c)
	}
	return v, nil
}

func idsOf(c codec.Configuration) []codec.RaftID {
	ids := make([]codec.RaftID, len(c.Members))
	for i, m := range c.Members {
		ids[i] = m.RaftID
	}
	return ids
}

// adopted returns v after the adoption of s, which is above its commit index. blocks
// and c are the number of blocks and the configuration at s.
func (v *raftView) adopted(s codec.Cursor, blocks uint64, c codec.Configuration) raftView {
	next := raftView{
		exists: true, bounds: bounds{Prev: s, Sealed: s, Blocks: blocks}, hard: commitTo(v.hard, s),
		applied: s.Index, config: c, sealedConfig: c, terms: termRuns{s},
	}
	if v.exists && s.Index <= v.last() && v.terms.at(s.Index) == s.Term {
		next.append(v.inTail(s.Index+1, v.last())...)
	}
	return next
}

// commitTo returns hard with the entry at a position committed. If that entry has a later term, the
// term rises, and there is no vote in it yet.
func commitTo(hard codec.HardState, at codec.Cursor) codec.HardState {
	if at.Term > hard.Term {
		hard.Term, hard.Vote = at.Term, 0
	}
	hard.Commit = at.Index
	return hard
}

// putAdopt writes next and deletes the entries of the old tail that next lacks.
func (l *Ledger) putAdopt(b *batch, next *raftView) {
	for _, e := range l.state().raft.tail {
		if e.Index > next.Sealed.Index && len(next.tail) > 0 {
			break // the rest stays
		}
		b.remove(numbered(prefixEntry, e.Index))
	}
	b.view(next)
}

// errNotEmpty: the ledger has a log already, so it cannot begin one.
var errNotEmpty = errors.New("ledger: it holds a log already")

// Found makes e, which must be entry 1, the first and committed entry of a new
// log: hard state {term of e, no vote, commit 1}, nothing applied, an empty
// configuration. It is durable when Found returns. Found fails on a ledger that
// has a log or a part of one.
func (l *Ledger) Found(e codec.Entry) error {
	if e.Index != 1 || e.Term == 0 || e.Kind != codec.KindConfig {
		return errors.New("ledger: a log is founded by a configuration at index 1")
	}
	if err := codec.CheckEntry(e); err != nil {
		return err
	}
	return l.begin(&e)
}

// OpenEmpty makes an empty raft view, durably, for a joiner of a log without a
// sealed block. It does nothing if there is a raft view. It fails if there are
// blocks but no raft view.
func (l *Ledger) OpenEmpty() error {
	if l.HasRaftView() {
		return nil
	}
	return l.begin(nil)
}

// begin makes a raft view that is empty, or has entry 1 alone.
func (l *Ledger) begin(first *codec.Entry) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	now := l.state()
	if now.raft.exists || now.synced.Blocks > 0 {
		return errNotEmpty
	}
	view, id := raftView{exists: true, terms: termRuns{{}}}, now.logID
	b := l.store.batch()
	if first != nil {
		id = codec.LogIDOf(first.Data)
		if err := l.putLogID(b, id); err != nil {
			return err
		}
		b.entries(*first)
		view.hard = codec.HardState{Term: first.Term, Commit: 1}
		view.append(*first)
	}
	b.view(&view)
	return l.write(b, true, func(s *state) { s.raft, s.logID = view, id })
}

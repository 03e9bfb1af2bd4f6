package ledger

import (
	"fmt"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// loadRaft reads the raft view, and checks the invariants of raftView.
func (s *store) loadRaft(synced syncedView) (v raftView, err error) {
	if v, err = s.loadBounds(); err != nil || !v.exists {
		return v, err
	}
	if err := s.checkSealed(&v, synced); err != nil {
		return v, err
	}
	if err := s.loadTerms(&v); err != nil {
		return v, err
	}
	if err := s.loadTail(&v); err != nil {
		return v, err
	}
	return v, v.check()
}

// loadBounds reads the records of the raft view, except its entries.
func (s *store) loadBounds() (v raftView, err error) {
	if v, err = s.loadPromises(); err != nil || !v.exists {
		return v, err
	}
	err = s.loadApplied(&v)
	return v, err
}

// loadPromises reads the bounds and the hard state, which nothing else can replace.
func (s *store) loadPromises() (v raftView, err error) {
	if v.bounds, v.exists, err = optionalRecord(s, prefixView, "the bounds of the raft view", readFixed[bounds]); err != nil || !v.exists {
		return v, err
	}
	v.hard, err = s.hardState()
	return v, err
}

func (s *store) loadApplied(v *raftView) error {
	a, err := s.applied()
	v.applied, v.config = a.index, a.config
	return err
}

// checkSealed compares the sealed end with the blocks.
func (s *store) checkSealed(v *raftView, synced syncedView) (err error) {
	if v.Blocks > synced.Blocks || v.Blocks < synced.base.Blocks {
		return &DamageError{What: fmt.Sprintf("Raft sealed %d blocks, but there are blocks %d to %d", v.Blocks, synced.base.Blocks, synced.Blocks), Index: synced.Last.Index + 1}
	}
	end, err := s.end(&synced.base, v.Blocks)
	if err != nil {
		return err
	}
	if end != v.Sealed {
		return &DamageError{What: fmt.Sprintf("Raft sealed to %v, but block %d ends at %v", v.Sealed, v.Blocks-1, end), Index: min(end.Index, v.Sealed.Index)}
	}
	v.sealedConfig, err = s.configAt(v.Blocks)
	return err
}

// loadTerms reads the terms of the sealed part. Terms never fall, so a block
// that ends in the term in which the one before it ended need not be read.
func (s *store) loadTerms(v *raftView) error {
	v.terms = termRuns{v.Prev}
	if v.Prev.Index == v.Sealed.Index {
		return nil
	}
	number, _, err := s.blockOf(v.Prev.Index + 1)
	if err != nil {
		return err
	}
	for ; number < v.Blocks; number++ {
		where, err := s.span(number)
		if err != nil {
			return err
		}
		if where.Last.Term == v.terms[len(v.terms)-1].Term {
			continue
		}
		entries, err := s.decoded(number)
		if err != nil {
			return err
		}
		for i := range entries {
			if entries[i].Index > v.Prev.Index {
				v.terms.add(entries[i].Cursor())
			}
		}
	}
	return nil
}

// loadTail reads the tail. It must follow the sealed end without a gap.
func (s *store) loadTail(v *raftView) error {
	return s.each(single(prefixEntry), after(prefixEntry), func(key, value []byte) error {
		next := v.last() + 1
		if i := codec.Index(numberOf(key)); i != next {
			return &DamageError{What: fmt.Sprintf("the tail goes on at index %d", i), Index: min(i, next)}
		}
		return v.load(slices.Clone(value))
	})
}

// load decodes the record of the next entry of the tail.
func (v *raftView) load(value []byte) error {
	e, err := readEntry(v.last()+1, value)
	if before := v.terms[len(v.terms)-1].Term; err == nil && e.Term < before {
		err = fmt.Errorf("its term is %d after %d", e.Term, before)
	}
	if err != nil {
		return &DamageError{What: "an entry of the tail", Index: v.last() + 1, Cause: err}
	}
	v.append(e)
	return nil
}

// check checks that the parts of the view are consistent.
func (v *raftView) check() error {
	wrong := func(at codec.Index, format string, args ...any) error {
		return &DamageError{What: fmt.Sprintf(format, args...), Index: at}
	}
	last := v.last()
	switch {
	case v.hard.Commit > last:
		return wrong(last+1, "entries to index %d are committed, but the last one here is %d", v.hard.Commit, last)
	case v.Sealed.Index > v.hard.Commit:
		return wrong(v.hard.Commit+1, "blocks are sealed to index %d, but only %d is committed", v.Sealed.Index, v.hard.Commit)
	case v.applied > v.hard.Commit || v.applied < v.Prev.Index || v.Prev.Index > v.Sealed.Index:
		return wrong(v.Prev.Index, "raft-applied %d is not in [%d, %d], or the horizon is above sealed %d", v.applied, v.Prev.Index, v.hard.Commit, v.Sealed.Index)
	case v.terms.at(last) > v.hard.Term:
		return wrong(last, "the last entry has term %d, but the current term is %d", v.terms.at(last), v.hard.Term)
	}
	return nil
}

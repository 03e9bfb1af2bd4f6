package ledger

import (
	"fmt"
	"slices"
	"sync"

	"github.com/logmesh/logmesh/codec"
)

// Entries returns entries [lo, hi) of the raft view: as many as fit in maxBytes
// of data, but at least one. The error is codec.ErrCompacted below FirstIndex and
// codec.ErrUnavailable above LastIndex.
func (l *Ledger) Entries(lo, hi codec.Index, maxBytes uint64) ([]codec.Entry, error) {
	v := &l.state().raft
	switch {
	case lo <= v.Prev.Index:
		return nil, codec.ErrCompacted
	case hi > v.last()+1:
		return nil, codec.ErrUnavailable
	case lo >= hi:
		return nil, nil
	}
	return l.collect(v, v.Sealed.Index, lo, hi-1, maxBytes)
}

// Read returns committed entries [from, to] for replay, from the blocks and then
// from the tail. It returns as many as fit in maxBytes of data, but at least one.
// The error is codec.ErrUnavailable if from is not above Begin, or if to is above both the commit index and the
// end of the blocks or, while there are holes, above Whole.
func (l *Ledger) Read(from, to codec.Index, maxBytes int) ([]codec.Entry, error) {
	if from == 0 || from > to {
		return nil, fmt.Errorf("ledger: read entries %d to %d", from, to)
	}
	s := l.state()
	if from <= s.synced.base.Last.Index || to > max(s.raft.hard.Commit, s.whole()) {
		return nil, codec.ErrUnavailable
	}
	return l.collect(&s.raft, s.whole(), from, to, uint64(max(maxBytes, 0)))
}

// collect returns entries [from, to], up to sealed from the blocks and then from the
// tail of v: as many as fit in budget, but at least one.
func (l *Ledger) collect(v *raftView, sealed, from, to codec.Index, budget uint64) (out []codec.Entry, err error) {
	if from <= sealed {
		var full bool
		if out, full, err = l.sealedEntries(from, min(to, sealed), &budget); err != nil || full {
			return out, err
		}
	}
	if to <= sealed {
		return out, nil
	}
	tail := upTo(v.inTail(max(from, sealed+1), to), &budget, out == nil)
	if out == nil {
		return tail, nil
	}
	return slices.Concat(out, tail), nil
}

// upTo returns the first entries that fit in budget, and lowers budget by their
// size. With least it returns at least one.
func upTo(entries []codec.Entry, budget *uint64, least bool) []codec.Entry {
	n := 0
	for n < len(entries) && (uint64(len(entries[n].Data)) <= *budget || least && n == 0) {
		*budget -= min(*budget, uint64(len(entries[n].Data)))
		n++
	}
	return entries[:n:n]
}

// sealedEntries returns entries [from, to], which must all be in blocks, as far
// as budget allows. full reports that the budget ended the read. Entries from a
// single block share the memory of the decoded block.
func (l *Ledger) sealedEntries(from, to codec.Index, budget *uint64) (out []codec.Entry, full bool, err error) {
	if err := l.enter(); err != nil {
		return nil, false, err
	}
	defer l.leave()
	defer func() {
		if err != nil && from <= l.Begin().Index {
			err = codec.ErrUnavailable // Prune has deleted them meanwhile
		}
		l.recordDamage(err)
	}()
	for d, err := l.blockWith(from); ; d, err = l.decoded(d.number + 1) {
		if err != nil {
			return nil, false, err
		}
		first, last := d.entries[0].Index, d.entries[len(d.entries)-1].Index
		part := d.entries[max(from, first)-first : min(to, last)-first+1]
		before := *budget
		fits := upTo(part, budget, out == nil)
		if len(out) > 0 && len(out) == cap(out) { // make room for the rest, if it is like this block
			more := int(*budget/max(before-*budget, 1)) * len(fits)
			out = slices.Grow(out, min(int(to-first)+1, len(fits)+more, maxGrow))
		}
		if out == nil {
			out = fits
		} else {
			out = append(out, fits...)
		}
		if len(fits) < len(part) || last >= to {
			return out, len(fits) < len(part), nil
		}
	}
}

// maxGrow bounds the entries for which a read over several blocks allocates
// memory in advance.
const maxGrow = 1 << 14

// blockWith returns the decoded block that has entry i.
func (l *Ledger) blockWith(i codec.Index) (decoded, error) {
	if d, ok := l.cache.find(func(d decoded) bool { return d.holds(i) }); ok {
		return d, nil
	}
	number, _, err := l.store.blockOf(i)
	if err != nil {
		return decoded{}, err
	}
	d, err := l.decoded(number)
	if err == nil && !d.holds(i) {
		err = &DamageError{What: fmt.Sprintf("block %d, which should hold the entry", number), Index: i}
	}
	return d, err
}

// decoded returns a block from the cache, or reads and checks it.
func (l *Ledger) decoded(number uint64) (decoded, error) {
	if d, ok := l.cache.find(func(d decoded) bool { return d.number == number }); ok {
		return d, nil
	}
	age := l.cache.age()
	entries, err := l.store.decoded(number)
	if err != nil {
		return decoded{}, err
	}
	d := decoded{number: number, entries: entries}
	l.cache.put(d, age)
	return d, nil
}

// decoded returns the entries of a block, checked against its leaf.
func (s *store) decoded(number uint64) ([]codec.Entry, error) {
	data, err := s.block(number)
	if err != nil {
		return nil, err
	}
	return decode(number, data)
}

// scratch keeps the columns that decoding needs.
var scratch = sync.Pool{New: func() any { return new(codec.Block) }}

// decode returns the entries of a block that matched its leaf.
func decode(number uint64, data []byte) ([]codec.Entry, error) {
	entries, err := decodeEntries(data)
	if err != nil {
		return nil, &DamageError{What: fmt.Sprintf("block %d", number), Cause: err}
	}
	return entries, nil
}

// decodeEntries returns a new slice of entries, which share the memory of data.
func decodeEntries(data []byte) ([]codec.Entry, error) {
	b := scratch.Get().(*codec.Block)
	defer scratch.Put(b)
	if err := codec.DecodeBlock(data, b); err != nil {
		return nil, err
	}
	return slices.Clone(b.Entries()), nil
}

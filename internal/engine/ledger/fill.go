package ledger

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// LeafOf returns the leaf of a missing block, if Repair saved it. The block must
// have that hash. Without a leaf, only the root over all blocks proves the block.
func (l *Ledger) LeafOf(number uint64) (leaf codec.Hash, known bool) {
	if l.enter() != nil {
		return leaf, false
	}
	defer l.leave()
	leaf, err := l.store.leaf(number)
	return leaf, err == nil
}

// Fill stores missing blocks, durably. The first has number first. Fill skips
// blocks that are not missing. A block must match its leaf, if that was saved,
// and its neighbours. When the last block is back, the whole tree must have the
// root in the head. The ledger then has its raft view again. If the root differs,
// Fill removes the blocks without a saved leaf.
func (l *Ledger) Fill(first uint64, blocks [][]byte) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	if err := l.Failed(); err != nil {
		return err
	}
	g := l.state().gaps
	b := l.store.batch()
	for i, data := range blocks {
		number := first + uint64(i)
		if !g.missing.holds(number) {
			continue
		}
		if err := l.store.putFill(b, number, data); err != nil {
			return fmt.Errorf("ledger: fill: block %d: %w", number, err)
		}
		g.missing = g.missing.minus(codec.BlockRange{From: number, To: number + 1})
	}
	if b.Empty() {
		return nil
	}
	if err := l.commitGaps(b, g); err != nil || len(g.missing) > 0 {
		return err
	}
	return l.complete(g)
}

// commitGaps writes b and g, durably. If no block is missing any more, the gaps stay in memory
// until complete has loaded the views: without them the ledger would look like a new one.
func (l *Ledger) commitGaps(b *batch, g gaps) error {
	b.record(single(prefixGaps), gapsBody(g))
	if err := l.store.commit(b, true); err != nil {
		return err
	}
	if len(g.missing) == 0 {
		return nil
	}
	next := *l.state()
	next.gaps = g
	next.gaps.whole = l.store.wholeTo(&next)
	l.change(func(s *state) { s.gaps = next.gaps })
	return nil
}

// putFill stores a block and its place. The block must fit its neighbours, if
// they are here.
func (s *store) putFill(b *batch, number uint64, data []byte) error {
	entries, err := decode(number, data)
	if err != nil {
		return err
	}
	where := spanOf(entries, data)
	if leaf, err := s.leaf(number); err == nil && leaf != codec.Leaf(data) {
		return errLeaf
	}
	base, err := s.base()
	if err != nil {
		return err
	}
	if before, err := s.end(&base, number); err == nil && before.Index+1 != where.First {
		return fmt.Errorf("it begins at index %d, the one before it ends at %d", where.First, before.Index)
	}
	if behind, err := s.readSpan(number + 1); err == nil && where.Last.Index+1 != behind.First {
		return fmt.Errorf("it ends at index %d, the one behind it begins at %d", where.Last.Index, behind.First)
	}
	b.put(numbered(prefixBlock, number), data)
	b.place(number, where)
	return nil
}

func spanOf(entries []codec.Entry, data []byte) span {
	return span{First: entries[0].Index, Last: entries[len(entries)-1].Cursor(), Size: uint64(len(data))}
}

// complete finishes the repair of a ledger without holes. It derives the records
// that follow from the blocks, and loads the views. If the blocks do not fit the head,
// those that only the root could prove are missing again, and the error is a
// *misfitError.
func (l *Ledger) complete(g gaps) error {
	err := l.rebuild()
	if err == nil {
		return l.loadViews(gaps{})
	}
	if !errors.As(err, new(*misfitError)) || len(g.unproved) == 0 {
		return err
	}
	g.missing = g.unproved
	b := l.store.batch()
	for _, r := range g.missing {
		b.removeRange(numbered(prefixBlock, r.From), numbered(prefixBlock, r.To))
		b.removeRange(numbered(prefixSpan, r.From), numbered(prefixSpan, r.To))
		b.removeRange(nodeKey(0, r.From), nodeKey(0, r.To))
	}
	err = errors.Join(err, l.commitGaps(b, g))
	l.cache.drop(0)
	return err
}

// rebuildBatch is the number of bytes written at a time. Blocks are not written
// again, only the records that follow from them.
const rebuildBatch = 1 << 20

// misfitError says that all blocks are here, but do not match the head.
type misfitError struct{ why error }

func (e *misfitError) Error() string { return "the blocks do not fit the head: " + e.why.Error() }
func (e *misfitError) Unwrap() error { return e.why }

// rebuild derives the records that follow from the blocks: their places, the tree
// and the configurations. The last write is synced, and deletes the record of
// gaps. After an earlier crash the next Open starts again. The error is a
// *misfitError if the new root differs from that of the head.
func (l *Ledger) rebuild() error {
	s := l.store
	old, err := s.loadHead()
	if err != nil {
		return err
	}
	begin, err := syncedFrom(old.base)
	if err != nil {
		return err
	}
	x := &extension{syncedView: begin, batch: s.batch(), fold: l.opts.Fold}
	for _, prefix := range []byte{prefixSpan, prefixFirst, prefixConfig, prefixNode} {
		x.batch.removeRange(single(prefix), after(prefix))
	}
	x.batch.putBase(old.base)
	for x.Blocks < old.Blocks {
		data, err := s.encoded(x.Blocks, new([]byte))
		if err != nil {
			return err
		}
		entries, err := decode(x.Blocks, data)
		if err != nil {
			return err
		}
		if err := x.place(data, codec.Leaf(data), entries); err != nil {
			return &misfitError{err}
		}
		if x.batch.Len() < rebuildBatch {
			continue
		}
		if err := s.commit(x.batch, false); err != nil {
			return err
		}
		x.batch = s.batch()
	}
	if x.Root = x.tree.Root(); x.head != old.head {
		return &misfitError{fmt.Errorf("they end at %+v, the head says %+v", x.head, old.head)}
	}
	x.batch.remove(single(prefixGaps))
	return s.commit(x.batch, true)
}

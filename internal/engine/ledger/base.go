package ledger

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// putBase writes what is left of the blocks before a base.
func (b *batch) putBase(base codec.Base) {
	if base.Blocks == 0 {
		return
	}
	body, err := codec.EncodeBase(base)
	b.fail(err)
	b.record(single(prefixBase), body)
	b.record(numbered(prefixConfig, base.Blocks), b.config(base.Config))
	for i, n := range codec.RangeNodes(0, base.Rounded()) {
		b.node(n.Level, n.Number, base.Frontier[i])
	}
	_, err = base.Tree(b.node)
	b.fail(err)
}

// removeBlocks deletes all blocks, and the records that follow from them.
func (b *batch) removeBlocks() {
	for _, prefix := range []byte{prefixBlock, prefixConfig, prefixFirst, prefixSpan, prefixNode} {
		b.removeRange(single(prefix), after(prefix))
	}
}

// lowest returns the number of the lowest node that the tree of a log with a base has in a level. The
// nodes that only cover earlier blocks are deleted, except those in Base.Frontier.
func lowest(base *codec.Base, level uint) uint64 { return base.Rounded() >> level &^ 1 }

// baseAt returns the base behind the first blocks blocks, which must not be below the old one.
func (s *store) baseAt(old *codec.Base, blocks uint64) (b codec.Base, err error) {
	b.Blocks = blocks
	if b.Last, err = s.end(old, blocks); err != nil {
		return b, err
	}
	if b.Frontier, err = s.nodes(codec.RangeNodes(0, b.Rounded())); err != nil {
		return b, err
	}
	leaves := make([]codec.TreeNode, 0, codec.ProofGroup)
	for n := b.Rounded(); n < blocks; n++ {
		leaves = append(leaves, codec.TreeNode{Number: n})
	}
	if b.Leaves, err = s.nodes(leaves); err != nil {
		return b, err
	}
	b.Config, err = s.configAt(blocks)
	return b, err
}

// Base returns what another log needs to begin behind the first blocks blocks of this one. The error is
// codec.ErrUnavailable if this log begins later, or does not have them yet.
func (l *Ledger) Base(blocks uint64) (codec.Base, error) {
	old := &l.state().synced.base
	here := func(s *state) bool {
		return old.Blocks == s.synced.base.Blocks && old.Blocks <= blocks && blocks <= s.synced.Blocks && !s.gaps.open
	}
	return fetch(l, here, func(s *store) (codec.Base, error) { return s.baseAt(old, blocks) })
}

// Begin returns the position behind which the log begins: zero, or the last entry that Prune or Rebase
// has left out.
func (l *Ledger) Begin() codec.Cursor { return l.state().synced.base.Last }

// Size returns the size of all blocks in bytes.
func (l *Ledger) Size() uint64 { return l.state().synced.size }

// pruneBlocks limits how many blocks one call of Prune deletes, because nothing is written meanwhile.
const pruneBlocks = 4096

// Prune deletes the oldest blocks while the others have at least keep bytes. It deletes no entry above
// floor, and none that Raft sees. It returns the number of deleted blocks. The write is not synced: a
// crash may bring them back.
func (l *Ledger) Prune(keep uint64, floor codec.Index) (blocks uint64, err error) {
	v := l.state()
	if v.synced.size <= keep || !v.raft.exists {
		return 0, nil
	}
	if err := l.enterExclusive(); err != nil {
		return 0, err
	}
	defer l.leaveExclusive()
	if v = l.state(); l.mend.Load() != nil {
		return 0, nil
	}
	floor = min(floor, v.raft.Prev.Index)
	old := &v.synced.base
	to, size := old.Blocks, v.synced.size
	for to < v.raft.Blocks && to-old.Blocks < pruneBlocks {
		where, err := l.store.span(to)
		if err != nil {
			return 0, err
		}
		if where.Last.Index > floor || size-where.Size < keep {
			break
		}
		to, size = to+1, size-where.Size
	}
	if to == old.Blocks {
		return 0, nil
	}
	base, err := l.store.baseAt(old, to)
	if err != nil {
		return 0, err
	}
	b := l.store.batch()
	b.removeRange(numbered(prefixBlock, old.Blocks), numbered(prefixBlock, to))
	b.removeRange(numbered(prefixSpan, old.Blocks), numbered(prefixSpan, to))
	b.removeRange(numbered(prefixFirst, old.Last.Index+1), numbered(prefixFirst, base.Last.Index+1))
	b.removeRange(numbered(prefixConfig, old.Blocks), numbered(prefixConfig, to))
	for level := range uint(treeLevels) {
		if first := lowest(&base, level); first > 0 {
			b.removeRange(nodeKey(level, 0), nodeKey(level, first))
		}
	}
	b.putBase(base)
	if err := l.writable(); err != nil {
		return 0, err
	}
	first := old.Blocks
	l.change(func(s *state) { s.synced.base, s.synced.size = base, size }) // before the commit, so that readers do not take missing blocks for damage
	return to - first, l.write(b, false, func(*state) {
		if l.store.shelf != nil {
			for n := first; n < to; n++ {
				l.store.shelf.Delete(n)
			}
		}
		l.cache.drop(0)
		l.store.deletedBlocks(to)
	})
}

// deletedBlocks records that the blocks below a number are gone.
func (s *store) deletedBlocks(below uint64) {
	s.reclaimer.Record(single(prefixBlock), numbered(prefixBlock, below), true)
}

// Rebase makes the log begin behind a base, with entries that follow it and are committed. A member does
// that when it has got the state at the last of them. Call it while Raft is closed. It is durable when it
// returns. If the log has the last entry, Rebase changes nothing, because this node may have acknowledged
// the entries after that. The hard state stays, except that the commit index, and if necessary the term,
// rise.
func (l *Ledger) Rebase(base codec.Base, entries []codec.Entry) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	next := raftView{exists: true, bounds: bounds{Prev: base.Last, Sealed: base.Last, Blocks: base.Blocks}, sealedConfig: base.Config, terms: termRuns{base.Last}}
	for _, e := range entries {
		if e.Index != next.last()+1 || e.Term < next.end().Term {
			return fmt.Errorf("ledger: a log with entry %v behind %v", e.Cursor(), next.end())
		}
		if err := codec.CheckEntry(e); err != nil {
			return fmt.Errorf("ledger: entry %v: %w", e.Cursor(), err)
		}
		next.append(e)
	}
	at := next.end()
	if at.Index == 0 {
		return errors.New("ledger: a log that begins with nothing")
	}
	if has, err := l.has(at); has || err != nil {
		return err
	}
	config, err := l.opts.Fold.over(base.Config, entries)
	if err != nil {
		return fmt.Errorf("ledger: the log behind %v: %w", base.Last, err)
	}
	synced, err := syncedFrom(base)
	if err != nil {
		return err
	}
	b := l.store.batch()
	id, err := l.putMembership(b, config)
	if err != nil {
		return err
	}
	next.applied, next.config, next.hard = at.Index, config, commitTo(l.HardState(), at)
	b.removeBlocks()
	b.removeRange(single(prefixEntry), after(prefixEntry))
	b.putBase(base)
	b.record(single(prefixHead), fixed(synced.head))
	b.entries(entries...)
	b.view(&next)
	return l.write(b, true, func(s *state) {
		l.forget(0)
		l.store.deletedBlocks(base.Blocks)
		s.raft, s.synced, s.logID = next, synced, id
	})
}

// has reports whether the log has, or had, the entry at a position.
func (l *Ledger) has(at codec.Cursor) (bool, error) {
	s := l.state()
	switch v := &s.raft; {
	case at.Index <= s.synced.base.Last.Index:
		return true, nil
	case v.exists && v.Prev.Index <= at.Index && at.Index <= v.last():
		return v.terms.at(at.Index) == at.Term, nil
	case at.Index > s.synced.Last.Index:
		return false, nil
	}
	number, first, err := l.store.blockOf(at.Index)
	if err != nil {
		return false, err
	}
	entries, err := l.store.decoded(number)
	return err == nil && entries[at.Index-first].Term == at.Term, err
}

// Skip makes the log begin behind its missing blocks, if the state has all entries up to floor, and these
// include the blocks. Use it when no member has the blocks any more. It returns false, and changes nothing,
// if the state needs them, or the rest of the ledger does not tell enough of them.
func (l *Ledger) Skip(floor codec.Index) (done bool, err error) {
	if err := l.enterExclusive(); err != nil {
		return false, err
	}
	defer l.leaveExclusive()
	now := l.state()
	if len(now.gaps.missing) == 0 || l.Failed() != nil {
		return false, l.Failed()
	}
	to := now.gaps.missing[len(now.gaps.missing)-1].To
	view, err := l.store.loadBounds()
	if err != nil || !view.exists || to > view.Blocks {
		return false, err
	}
	last := view.Sealed
	if to < view.Blocks { // the block behind them tells the term
		where, err := l.store.readSpan(to)
		if err != nil {
			return false, nil //nolint:nilerr // Repair did not find it
		}
		to, last = to+1, where.Last
	}
	base, ok := l.store.baseBehind(&now.synced.base, to, last)
	if !ok || base.Last.Index > min(floor, view.applied) {
		return false, nil
	}
	if base.Config = view.config; view.config.Index > base.Last.Index { // a later entry has changed it
		if base.Config, err = l.store.configAt(to); err != nil || base.Config.Index == 0 {
			return false, nil //nolint:nilerr // Repair did not find the configurations
		}
	}
	if view.Prev.Index < base.Last.Index {
		view.Prev = base.Last
	}
	b := l.store.batch()
	b.removeRange(numbered(prefixBlock, uint64(0)), numbered(prefixBlock, to))
	b.putBase(base)
	b.record(single(prefixView), fixed(view.bounds))
	if err := l.commitGaps(b, gaps{open: true}); err != nil {
		return false, err
	}
	l.store.deletedBlocks(to)
	return true, l.complete(gaps{open: true})
}

// baseBehind returns the base behind the first blocks blocks, which end at last, without its configuration. The leaves of
// all of them must be known.
func (s *store) baseBehind(old *codec.Base, blocks uint64, last codec.Cursor) (b codec.Base, ok bool) {
	tree, err := old.Tree(nil)
	if err != nil {
		return b, false
	}
	b.Blocks, b.Last, b.Frontier = blocks, last, old.Frontier
	for n := old.Blocks; n < blocks; n++ {
		if n == b.Rounded() {
			b.Frontier = tree.Frontier()
		}
		leaf, err := s.leaf(n)
		if err != nil {
			return b, false
		}
		tree.Append(leaf, nil)
		if n >= b.Rounded() {
			b.Leaves = append(b.Leaves, leaf)
		}
	}
	if b.Rounded() == blocks {
		b.Frontier = tree.Frontier()
	} else if b.Rounded() < old.Blocks {
		b.Leaves = append(append([]codec.Hash(nil), old.Leaves...), b.Leaves...)
	}
	return b, true
}

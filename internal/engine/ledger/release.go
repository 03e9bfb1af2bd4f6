package ledger

import (
	"errors"
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// Block is a block for ReleaseBlocks.
type Block struct {
	Data    []byte        // its canonical encoding
	Leaf    codec.Hash    // codec.Leaf of Data
	Entries []codec.Entry // the decoded entries of Data
}

// DecodeBlock returns the Block that is encoded in data and has the given leaf.
// Its entries share the memory of data. The error wraps codec.ErrBlock.
func DecodeBlock(data []byte, leaf codec.Hash) (Block, error) {
	entries, err := decodeEntries(data)
	return Block{Data: data, Leaf: leaf, Entries: entries}, err
}

// Release is ReleaseBlocks for encoded blocks.
func (l *Ledger) Release(first uint64, blocks [][]byte) error {
	decoded := make([]Block, len(blocks))
	for i, data := range blocks {
		var err error
		if decoded[i], err = DecodeBlock(data, codec.Leaf(data)); err != nil {
			return fmt.Errorf("ledger: release: block %d: %w", first+uint64(i), err)
		}
	}
	return l.ReleaseBlocks(first, decoded)
}

// ReleaseBlocks appends blocks to the synced view. The first has number first, and
// they must continue the log. All of them are durable when it returns or, after an
// error, none is there: one synced write of the head adds them. The caller must
// have verified the blocks.
func (l *Ledger) ReleaseBlocks(first uint64, blocks []Block) error {
	if len(blocks) == 0 {
		return nil
	}
	if err := l.enter(); err != nil {
		return err
	}
	defer l.leave()
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if next := l.state().synced.Blocks; first != next {
		return fmt.Errorf("ledger: block %d released, %d is next", first, next)
	}
	b := l.store.batch()
	x := l.extend(b)
	for i := range blocks {
		if err := x.place(blocks[i].Data, blocks[i].Leaf, blocks[i].Entries); err != nil {
			return fmt.Errorf("ledger: release: %w", err)
		}
	}
	view := x.finish()
	if err := l.storeBlocks(b, first, blocks); err != nil {
		return err
	}
	return l.write(b, true, func(s *state) { s.synced = view })
}

// storeBlocks stores the blocks themselves: many in a table, few in b. A ledger in
// memory does not copy them.
func (l *Ledger) storeBlocks(b *batch, first uint64, blocks []Block) error {
	if err := l.writable(); err != nil {
		return err
	}
	size := 0
	for i := range blocks {
		size += len(blocks[i].Data)
		if l.store.shelf != nil {
			l.store.shelf.Store(first+uint64(i), blocks[i].Data)
		}
	}
	if l.store.shelf != nil {
		return nil
	}
	if size >= l.opts.BulkBytes {
		return l.store.ingest(first, blocks, size)
	}
	for i := range blocks {
		b.put(numbered(prefixBlock, first+uint64(i)), blocks[i].Data)
	}
	return nil
}

// Drop truncates the synced view to its first blocks blocks, durably. A sync
// session whose result was wrong removes its blocks with it. Blocks that the raft
// view sealed cannot be dropped.
func (l *Ledger) Drop(blocks uint64) error {
	if err := l.enterExclusive(); err != nil {
		return err
	}
	defer l.leaveExclusive()
	now := l.state()
	if blocks == now.synced.Blocks {
		return nil
	}
	if blocks > now.synced.Blocks || blocks < now.synced.base.Blocks || now.raft.exists && blocks < now.raft.Blocks {
		return fmt.Errorf("ledger: back to %d blocks: there are %d, and Raft needs %d", blocks, now.synced.Blocks, now.raft.Blocks)
	}
	b := l.store.batch()
	view, err := l.putDropped(b, blocks)
	if err != nil {
		return err
	}
	return l.write(b, true, func(s *state) {
		l.forget(blocks)
		s.synced = view
	})
}

// putDropped returns the synced view of the first blocks blocks, and writes it to
// b.
func (l *Ledger) putDropped(b *batch, blocks uint64) (syncedView, error) {
	view, err := l.store.syncedAt(blocks)
	b.drop(blocks, view.Last.Index)
	b.record(single(prefixHead), fixed(view.head))
	return view, err
}

// forget removes the blocks from number on from memory.
func (l *Ledger) forget(number uint64) {
	if l.store.shelf != nil {
		l.store.shelf.Range(func(n, _ any) bool {
			if n.(uint64) >= number {
				l.store.shelf.Delete(n)
			}
			return true
		})
	}
	l.cache.drop(number)
}

// syncedAt returns the synced view of the first blocks blocks.
func (s *store) syncedAt(blocks uint64) (syncedView, error) {
	base, err := s.base()
	if err != nil || blocks == base.Blocks {
		v, fromErr := syncedFrom(base)
		return v, errors.Join(err, fromErr)
	}
	frontier, err := s.nodes(codec.RangeNodes(0, blocks))
	if err != nil {
		return syncedView{}, err
	}
	v := syncedView{head: head{Blocks: blocks}, base: base}
	if v.tree, err = codec.TreeFrom(blocks, frontier); err != nil {
		return v, err
	}
	v.Root = v.tree.Root()
	where, err := s.span(blocks - 1)
	if err != nil {
		return v, err
	}
	v.Last = where.Last
	if v.config, err = s.configAt(blocks); err != nil {
		return v, err
	}
	err = s.each(numbered(prefixSpan, base.Blocks), numbered(prefixSpan, blocks), func(key, value []byte) error {
		body, err := bodyOf(key, value)
		if err == nil {
			var where span
			where, err = readSpan(body)
			v.size += where.Size
		}
		if err != nil {
			return s.blockError(fmt.Sprintf("the place of block %d", numberOf(key)), numberOf(key), err)
		}
		return nil
	})
	return v, err
}

// treeLevels bounds the levels of a block tree.
const treeLevels = 57

// drop deletes all records of the blocks from number blocks on. last is the last
// index before them.
func (b *batch) drop(blocks uint64, last codec.Index) {
	b.removeRange(numbered(prefixBlock, blocks), after(prefixBlock))
	b.removeRange(numbered(prefixSpan, blocks), after(prefixSpan))
	b.removeRange(numbered(prefixFirst, last+1), after(prefixFirst))
	b.removeRange(numbered(prefixConfig, blocks+1), after(prefixConfig))
	for level := range uint(treeLevels) {
		b.removeRange(nodeKey(level, blocks>>level), []byte{prefixNode, byte(level + 1)})
	}
}

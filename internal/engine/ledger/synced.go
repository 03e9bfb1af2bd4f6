package ledger

import (
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// syncedView is the log as blocks [base.Blocks, Blocks), with the tree and the configuration over
// [0, Blocks).
type syncedView struct {
	head
	base   codec.Base          // what is left of earlier blocks
	tree   *codec.Tree         // immutable once it is in a state
	config codec.Configuration // at Last
	size   uint64              // of the blocks, in bytes
}

// syncedFrom returns the view of a log without a block behind its base.
func syncedFrom(base codec.Base) (syncedView, error) {
	tree, err := base.Tree(nil)
	if err != nil {
		return syncedView{}, &DamageError{What: "the beginning of the log", Index: base.Last.Index, Cause: err}
	}
	return syncedView{head: head{Blocks: base.Blocks, Last: base.Last, Root: tree.Root()}, base: base, tree: tree, config: base.Config}, nil
}

// extension is a synced view that grows in a batch.
type extension struct {
	syncedView
	batch *batch
	fold  Fold
}

// extend begins an extension of the ledger's synced view; syncMu is held.
func (l *Ledger) extend(b *batch) *extension {
	x := &extension{syncedView: l.state().synced, batch: b, fold: l.opts.Fold}
	x.tree = x.tree.Clone()
	return x
}

// place appends a block to the view, and writes the records that follow from it. data
// is its encoding, entries are its decoded entries. The caller stores the block itself.
func (x *extension) place(data []byte, leaf codec.Hash, entries []codec.Entry) error {
	where := spanOf(entries, data)
	if where.First != x.Last.Index+1 || entries[0].Term < x.Last.Term {
		return fmt.Errorf("block %d begins at %v, but the one before it ends at %v", x.Blocks, entries[0].Cursor(), x.Last)
	}
	c, err := x.fold.over(x.config, entries)
	if err != nil {
		return err
	}
	x.batch.place(x.Blocks, where)
	x.tree.Append(leaf, x.batch.node)
	x.Blocks, x.Last, x.size = x.Blocks+1, where.Last, x.size+where.Size
	if c.Index != x.config.Index {
		x.batch.record(numbered(prefixConfig, x.Blocks), x.batch.config(c))
	}
	x.config = c
	return nil
}

// finish writes the head, and returns the new view.
func (x *extension) finish() syncedView {
	x.Root = x.tree.Root()
	x.batch.record(single(prefixHead), fixed(x.head))
	return x.syncedView
}

// Head returns the number of blocks, their last index and their root.
func (l *Ledger) Head() codec.Head { return l.state().synced.summary() }

func (h head) summary() codec.Head {
	return codec.Head{Blocks: h.Blocks, Last: h.Last.Index, Root: h.Root}
}

// HeadCursor is the position of the last entry in a block; zero if there is none.
func (l *Ledger) HeadCursor() codec.Cursor { return l.state().synced.Last }

// HeadConfig is the configuration at HeadCursor.
func (l *Ledger) HeadConfig() codec.Configuration { return l.state().synced.config }

// RootAt returns the root of the block tree over the first blocks blocks. The
// error is codec.ErrUnavailable if the ledger has fewer blocks.
func (l *Ledger) RootAt(blocks uint64) (codec.Hash, error) {
	if head := l.Head(); blocks == head.Blocks {
		return head.Root, nil
	}
	frontier, err := l.Range(0, blocks)
	if err != nil {
		return codec.Hash{}, err
	}
	return codec.RootOf(blocks, frontier)
}

// Leaves returns the leaves of blocks [from, to), or codec.ErrUnavailable.
func (l *Ledger) Leaves(from, to uint64) ([]codec.Hash, error) {
	return fetch(l, inTree(from, to), func(s *store) ([]codec.Hash, error) {
		out := make([]codec.Hash, 0, to-from)
		err := s.each(nodeKey(0, from), nodeKey(0, to), func(key, value []byte) error {
			if numberOf(key) != from+uint64(len(out)) || len(value) != len(codec.Hash{}) {
				return errStop
			}
			out = append(out, codec.Hash(value))
			return nil
		})
		if missing := from + uint64(len(out)); missing < to {
			return nil, s.blockError(fmt.Sprintf("leaf %d of the block tree", missing), missing, err)
		}
		return out, err
	})
}

// Range returns the compact range of blocks [from, to): the roots of the perfect
// subtrees that cover them, from left to right. The error is codec.ErrUnavailable.
func (l *Ledger) Range(from, to uint64) ([]codec.Hash, error) {
	here := inTree(from, to)
	if from == 0 {
		here = inTree(to, to)
	}
	return fetch(l, here, func(s *store) ([]codec.Hash, error) { return s.nodes(codec.RangeNodes(from, to)) })
}

// inTree reports whether the tree has the leaves of blocks [from, to). It has none while there are gaps.
func inTree(from, to uint64) func(*state) bool {
	return func(s *state) bool {
		if s.gaps.open {
			return from == 0 && to == 0
		}
		return s.synced.base.Rounded() <= from && from <= to && to <= s.synced.Blocks
	}
}

func hasBlock(number uint64) func(*state) bool {
	return func(s *state) bool { return s.has(number) }
}

func (s *store) nodes(want []codec.TreeNode) ([]codec.Hash, error) {
	out := make([]codec.Hash, len(want))
	for i, n := range want {
		value, found, err := s.get(nodeKey(n.Level, n.Number))
		if err == nil && found && len(value) != len(out[i]) {
			err = errSize
		}
		if err != nil || !found {
			return nil, s.nodeError(n.Level, n.Number, err)
		}
		out[i] = codec.Hash(value)
	}
	return out, nil
}

func (s *store) leaf(number uint64) (leaf codec.Hash, err error) {
	nodes, err := s.nodes([]codec.TreeNode{{Number: number}})
	if err == nil {
		leaf = nodes[0]
	}
	return leaf, err
}

// Block returns the stored encoding of a block, checked against its leaf. The
// caller owns the bytes. The error is codec.ErrUnavailable if the block is not
// here, or a *DamageError.
func (l *Ledger) Block(number uint64) ([]byte, error) {
	return fetch(l, hasBlock(number), func(s *store) ([]byte, error) { return s.block(number) })
}

// Encoded returns a block without verifying its hash. Use it to serve peers: the
// receiver verifies. Pebble's checksums still detect damage on disk. Encoded reads
// into buf, which may grow and can be reused. A ledger in memory returns its own
// bytes and does not use buf.
func (l *Ledger) Encoded(number uint64, buf *[]byte) ([]byte, error) {
	return fetch(l, hasBlock(number), func(s *store) ([]byte, error) {
		if s.shelf == nil {
			if data := l.direct.read(s, l.cache.age(), number, buf); data != nil {
				return data, nil
			}
		}
		return s.encoded(number, buf)
	})
}

func (s *store) encoded(number uint64, buf *[]byte) ([]byte, error) {
	if s.shelf != nil {
		if data, found := s.shelf.Load(number); found {
			return data.([]byte), nil
		}
	}
	data, found, err := s.getInto(numbered(prefixBlock, number), buf)
	if err != nil || !found {
		return nil, s.blockError(fmt.Sprintf("block %d", number), number, err)
	}
	return data, nil
}

func (s *store) block(number uint64) ([]byte, error) {
	data, err := s.encoded(number, new([]byte))
	if err != nil {
		return nil, err
	}
	leaf, err := s.leaf(number)
	if err != nil {
		return nil, err
	}
	if codec.Leaf(data) != leaf {
		return nil, s.blockError(fmt.Sprintf("block %d", number), number, errLeaf)
	}
	return data, nil
}

// blockError returns a *DamageError for a record of a block, with the block's first
// index if it is known. A nil cause means that the record is missing.
func (s *store) blockError(what string, number uint64, cause error) error {
	if cause == nil {
		cause = errGone
	} else if !isCorrupt(cause) {
		return fmt.Errorf("read %s: %w", what, cause)
	}
	return &DamageError{What: what, Index: s.begin(number), Cause: cause}
}

// nodeError is blockError for a node of the block tree.
func (s *store) nodeError(level uint, number uint64, cause error) error {
	return s.blockError(fmt.Sprintf("node %d of level %d of the block tree", number, level), number<<level, cause)
}

// span returns the place of a block, which must exist.
func (s *store) span(number uint64) (span, error) {
	where, err := s.readSpan(number)
	if err != nil {
		err = s.blockError(fmt.Sprintf("the place of block %d", number), number, err)
	}
	return where, err
}

func (s *store) readSpan(number uint64) (span, error) {
	return record(s, numbered(prefixSpan, number), readSpan)
}

// begin returns the first index of a block, from its own place or that of the
// block before it. It returns 0 if neither can be read.
func (s *store) begin(number uint64) codec.Index {
	if where, err := s.readSpan(number); err == nil {
		return where.First
	}
	if number == 0 {
		return 1
	}
	if where, err := s.readSpan(number - 1); err == nil {
		return where.Last.Index + 1
	}
	return 0
}

// end returns the position of the last entry of the first blocks blocks.
func (s *store) end(base *codec.Base, blocks uint64) (codec.Cursor, error) {
	if blocks == base.Blocks {
		return base.Last, nil
	}
	where, err := s.span(blocks - 1)
	return where.Last, err
}

// BlockOf returns the block that has entry i, and the block's first index. The
// error is codec.ErrUnavailable if no block has it.
func (l *Ledger) BlockOf(i codec.Index) (number uint64, first codec.Index, err error) {
	here := func(s *state) bool { return s.synced.base.Last.Index < i && i <= s.synced.Last.Index }
	number, err = fetch(l, here, func(s *store) (n uint64, err error) {
		n, first, err = s.blockOf(i)
		return n, err
	})
	return number, first, err
}

func (s *store) blockOf(i codec.Index) (number uint64, first codec.Index, err error) {
	begin, body, err := s.floor(prefixFirst, uint64(i))
	if err == nil && body == nil {
		return 0, 0, codec.ErrUnavailable
	}
	if err == nil {
		number, err = readFixed[uint64](body)
	}
	if err != nil {
		return 0, 0, damage("the index of blocks", i, err)
	}
	return number, codec.Index(begin), nil
}

// configAt returns the configuration after the first blocks blocks.
func (s *store) configAt(blocks uint64) (c codec.Configuration, err error) {
	_, body, err := s.floor(prefixConfig, blocks)
	if err == nil && body != nil {
		c, err = readConfig(body)
	}
	if err != nil {
		return c, damage("a configuration", 0, err)
	}
	return c, nil
}

package ledger

import (
	"fmt"

	"github.com/logmesh/logmesh/codec"
)

// checkDerived reads all records that follow from the blocks: their places, the
// tree, and the configurations. Most of them are seldom needed, so Open checks
// them to find damage early. Blocks are checked when they are read, and by
// CheckBlock.
func (s *store) checkDerived(v syncedView) error {
	if err := s.checkPlaces(v); err != nil {
		return err
	}
	err := s.each(single(prefixConfig), after(prefixConfig), func(key, value []byte) error {
		if _, err := bodyOf(key, value); err != nil {
			return damage("a configuration", 0, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.checkTree(v.Blocks, &v.base)
}

// checkPlaces compares the places of the blocks with each other and with the
// index by first entry.
func (s *store) checkPlaces(v syncedView) error {
	prev, number := v.base.Last, v.base.Blocks
	begins := make([]codec.Index, 0, v.Blocks-v.base.Blocks)
	err := s.each(single(prefixSpan), numbered(prefixSpan, v.Blocks), func(key, value []byte) error {
		body, err := bodyOf(key, value)
		if err != nil {
			return s.blockError(fmt.Sprintf("the place of block %d", number), number, err)
		}
		where, err := readSpan(body)
		if err != nil || numberOf(key) != number || where.First != prev.Index+1 || where.Last.Term < prev.Term {
			return &DamageError{What: fmt.Sprintf("the place of block %d", number), Index: prev.Index + 1, Cause: err}
		}
		prev, number, begins = where.Last, number+1, append(begins, where.First)
		return nil
	})
	if err == nil && (number != v.Blocks || prev != v.Last) {
		err = &DamageError{What: fmt.Sprintf("the places of the blocks: %d of %d, to %v", number, v.Blocks, prev), Index: prev.Index + 1}
	}
	if err != nil {
		return err
	}
	return s.checkFirst(v.base.Blocks, begins)
}

// checkFirst compares the index by first entry with the first entries of the
// blocks, of which the first has number base.
func (s *store) checkFirst(base uint64, begins []codec.Index) error {
	const what = "the index of blocks"
	number := 0
	err := s.each(single(prefixFirst), after(prefixFirst), func(key, value []byte) error {
		if number == len(begins) {
			return errStop // resume deletes the rest, which is beyond the head
		}
		begin := begins[number]
		body, err := bodyOf(key, value)
		if err != nil {
			return damage(what, begin, err)
		}
		n, err := readFixed[uint64](body)
		if err != nil || n != base+uint64(number) || numberOf(key) != uint64(begin) {
			return &DamageError{What: what, Index: begin, Cause: err}
		}
		number++
		return nil
	})
	if err == nil && number < len(begins) {
		err = &DamageError{What: what, Index: begins[number], Cause: errGone}
	}
	return err
}

// checkTree computes each level of the tree from the one below. Of the nodes in the base's frontier, it
// has no lower ones. But they are in a higher node, or in the root.
func (s *store) checkTree(blocks uint64, base *codec.Base) error {
	var below []codec.Hash
	for level := uint(0); blocks>>level > 0; level++ {
		first := lowest(base, level)
		nodes := make([]codec.Hash, 0, blocks>>level-first)
		err := s.each(nodeKey(level, first), nodeKey(level, blocks>>level), func(key, value []byte) error {
			k := first + uint64(len(nodes))
			wrong := len(value) != len(codec.Hash{}) || numberOf(key) != k
			if !wrong && level > 0 && k >= base.Rounded()>>level {
				left := 2*k - lowest(base, level-1)
				wrong = codec.Hash(value) != codec.Node(below[left], below[left+1])
			}
			if wrong {
				return s.nodeError(level, k, errLeaf)
			}
			nodes = append(nodes, codec.Hash(value))
			return nil
		})
		if k := first + uint64(len(nodes)); err == nil && k != blocks>>level {
			err = s.nodeError(level, k, nil)
		}
		if err != nil {
			return err
		}
		below = nodes
	}
	return nil
}

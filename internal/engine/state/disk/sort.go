package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// place refers to a write by its index in a list.
type place struct {
	head     uint64 // see headOf
	at       int32
	replaced bool // a later write has the same key
}

// sorter sorts the writes of commits, and keeps its memory between them.
//
// The keys of a large commit are not in the processor's cache, so the sorter reads most of them only once. It guesses
// their common prefix from a sample, and sorts by the bytes behind the prefix. Only the keys that lack the prefix, or
// agree in those bytes, need another round.
type sorter struct{ order, spare []place }

const (
	fewPlaces  = 128 // fewer are sorted by comparisons
	sampleSize = 16
	maxRounds  = 8 // then comparisons take over, so that no choice of keys takes quadratic time
)

// places returns the places of all writes. They are valid until the next call.
func (s *sorter) places(writes []state.Write) []place {
	s.order = slices.Grow(s.order[:0], len(writes))[:len(writes)]
	for i := range s.order {
		s.order[i] = place{at: int32(i)}
	}
	return s.order
}

// sort sorts places by their keys, and keeps the order of places with equal keys. It marks all but the last place of a key as replaced.
func (s *sorter) sort(writes []state.Write, order []place) { s.round(writes, order, maxRounds) }

func (s *sorter) round(writes []state.Write, order []place, rounds int) {
	if len(order) < fewPlaces || rounds == 0 {
		sortByBytes(writes, order)
		return
	}
	prefix := guessPrefix(writes, order)
	s.spare = slices.Grow(s.spare[:0], len(order))
	var below, above []place
	inside := s.spare
	for _, p := range order {
		switch key := writes[p.at].Key; {
		case bytes.HasPrefix(key, prefix):
			inside = append(inside, place{head: headOf(key, len(prefix)), at: p.at})
		case bytes.Compare(key, prefix) < 0:
			below = append(below, p)
		default:
			above = append(above, p)
		}
	}
	from, to := len(below), len(below)+len(inside)
	copy(order, below)
	sortByHead(order[from:to], inside)
	copy(order[to:], above)
	s.round(writes, order[:from], rounds-1)
	s.round(writes, order[to:], rounds-1)
	for from < to {
		head, end := order[from].head, from+1
		for ; end < to && order[end].head == head; end++ {
			order[end-1].replaced = byte(head) <= headBytes
		}
		if end-from > 1 && byte(head) > headBytes {
			s.round(writes, order[from:end], rounds-1)
		}
		from = end
	}
}

// guessPrefix returns the common prefix of a sample of the keys.
func guessPrefix(writes []state.Write, order []place) []byte {
	step := len(order) / sampleSize
	prefix := writes[order[step/2].at].Key
	for i := step / 2; i < step*sampleSize; i += step {
		for key := writes[order[i].at].Key; !bytes.HasPrefix(key, prefix); {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix
}

// headBytes is the number of a key's bytes in a head.
const headBytes = 7

// headOf returns a number that has the order of key[from:]. It consists of the first headBytes bytes, filled up with
// zeros, and a byte for their number. That byte is headBytes+1 if the key goes on. Otherwise equal heads mean equal keys.
func headOf(key []byte, from int) uint64 {
	switch n := len(key) - from; {
	case n > headBytes:
		return binary.BigEndian.Uint64(key[from:])&^0xff | (headBytes + 1)
	case len(key) >= 8:
		return binary.BigEndian.Uint64(key[len(key)-8:])<<(64-8*n) | uint64(n)
	default:
		var head [8]byte
		copy(head[:], key[from:])
		return binary.BigEndian.Uint64(head[:]) | uint64(n)
	}
}

// sortByHead puts the places of from into to, sorted by their heads, and keeps the order of equal ones. It overwrites from.
// It is a radix sort that leaves out the bits in which all heads agree.
func sortByHead(to, from []place) {
	const digit = 11 // bits
	result, differ := to, uint64(0)
	for i := range from {
		differ |= from[i].head ^ from[0].head
	}
	for differ != 0 {
		shift := bits.TrailingZeros64(differ) % 64
		differ &^= (1<<digit - 1) << shift
		var starts [1 << digit]int32
		for i := range from {
			starts[from[i].head>>shift%(1<<digit)]++
		}
		sum := int32(0)
		for i := range starts {
			starts[i], sum = sum, sum+starts[i]
		}
		for _, p := range from {
			next := &starts[p.head>>shift%(1<<digit)]
			to[*next] = p
			*next++
		}
		from, to = to, from
	}
	copy(result, from)
}

// sortByBytes is sorter.sort for few places.
func sortByBytes(writes []state.Write, order []place) {
	slices.SortFunc(order, func(a, b place) int { return cmp.Or(bytes.Compare(writes[a.at].Key, writes[b.at].Key), int(a.at-b.at)) })
	for i := 1; i < len(order); i++ {
		order[i-1].replaced = bytes.Equal(writes[order[i-1].at].Key, writes[order[i].at].Key)
	}
}

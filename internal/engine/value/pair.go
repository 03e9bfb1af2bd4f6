package value

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
)

// These say why the unknown fields of an element have no certain place.
var (
	errReplaced = errors.New(`the write does not show whether it edits the element or replaces it: tag the field that identifies an element with logmesh:"id". ` +
		`To replace it without the tag, remove it in one write and add the new one in the next; to move it, leave it unchanged, and in a List use Delete and Insert`)
	errSameID = errors.New(`another element has the same id, and the write does not show which is which: give each element an id of its own`)
	errEqual  = errors.New(`the element is equal to another one in this program, and the write does not show which is which: ` +
		`tag a field that tells them apart with logmesh:"id", or write the row with a program that has all fields`)
)

// element is an element of a list, before or after a write.
type element struct {
	index   int
	data    []byte
	known   string // see knownOf
	id      string // see idOf
	unknown bool   // it has values that the program lacks

	other  *element // the same element on the other side of the write; nil: none
	place  int      // the index among the elements that are paired together
	gap    int      // see findGaps
	traits []*trait
}

func newElement(t reflect.Type, data []byte) *element {
	u, _ := unknownOf(t, data)
	return &element{data: data, known: knownOf(t, data), id: idOf(t, data), unknown: u == someValues}
}

func elementsOf(t reflect.Type, items [][]byte) []*element {
	all := make([]*element, len(items))
	for i, data := range items {
		all[i] = newElement(t, data)
		all[i].index = i
	}
	return all
}

// inherit returns the data of e with the unknown fields of old, which may be nil.
func (e *element) inherit(t reflect.Type, old *element) ([]byte, error) {
	switch {
	case old == nil:
		return e.data, nil
	case old.known == e.known:
		return old.data, nil
	}
	return merge(t, old.data, e.data)
}

// alike reports whether it does not matter which of two equal elements gives its unknown fields.
func alike(a, b *element) bool { return !a.unknown && !b.unknown || bytes.Equal(a.data, b.data) }

func allAlike(all []*element) bool {
	return !slices.ContainsFunc(all, func(e *element) bool { return !alike(all[0], e) })
}

func join(old, now *element) { old.other, now.other = now, old }

// sides are elements of one list before and after a write, in their order.
type sides struct{ old, now []*element }

// groupBy divides the elements without a partner by a key. The groups have the order of their first elements.
func groupBy[K comparable](s sides, key func(*element) K) (groups []*sides) {
	byKey := map[K]*sides{}
	for i, e := range slices.Concat(s.old, s.now) {
		if e.other != nil {
			continue
		}
		g := byKey[key(e)]
		if g == nil {
			g = &sides{}
			byKey[key(e)], groups = g, append(groups, g)
		}
		if i < len(s.old) {
			g.old = append(g.old, e)
		} else {
			g.now = append(g.now, e)
		}
	}
	return slices.DeleteFunc(groups, func(g *sides) bool { return len(g.old) == 0 || len(g.now) == 0 })
}

func byKnown(e *element) string { return e.known }

// pair finds for each element of now the element of old that it was. Its time is proportional to their size.
// With an error it returns the old element whose unknown fields could be lost or moved.
//
// Elements with different ids are never paired. The others are paired, in this order:
//
//  1. if they are the only ones with their id
//  2. if they are equal
//  3. if they have the same index, the list keeps its length, and they share a trait or differ in one field
//  4. if they are between the same neighbours, and share a trait that no other element has
//
// The remaining elements were removed or added, unless a new one could be an edit of an old one.
func pair(t reflect.Type, old, now []*element) (*element, error) {
	for _, s := range groupBy(sides{old, now}, func(e *element) string { return e.id }) {
		if s.old[0].id != "" && len(s.old) == 1 && len(s.now) == 1 {
			join(s.old[0], s.now[0])
		} else if doubt, err := s.pair(t); err != nil {
			if doubt.id != "" {
				err = errSameID
			}
			return doubt, err
		}
	}
	return nil, nil
}

func (s sides) pair(t reflect.Type) (*element, error) {
	for _, side := range [][]*element{s.old, s.now} {
		for i, e := range side {
			e.place = i
		}
	}
	inPlace := s.pairInPlace()
	if !inPlace {
		if doubt := s.pairEqual(); doubt != nil {
			return doubt, errEqual
		}
	}
	single := func(e *element) bool { return e.other == nil }
	if !slices.ContainsFunc(s.old, single) || !slices.ContainsFunc(s.now, single) {
		return nil, nil
	}
	s.findTraits(t)
	if len(s.old) == len(s.now) {
		s.pairEditsInPlace(t)
	}
	if !inPlace {
		s.pairShiftedEdits()
	}
	if doubt := s.doubt(inPlace); doubt != nil {
		return doubt, errReplaced
	}
	return nil, nil
}

// pairInPlace pairs the unchanged elements and returns true if the list keeps its length, and no element has another index.
func (s sides) pairInPlace() bool {
	if len(s.old) != len(s.now) {
		return false
	}
	for i, e := range s.old {
		if e.known == s.now[i].known {
			join(e, s.now[i])
		}
	}
	if len(groupBy(s, byKnown)) == 0 {
		return true
	}
	for i, e := range s.old {
		e.other, s.now[i].other = nil, nil
	}
	return false
}

// pairEqual pairs equal elements. If there are several, their neighbours tell them apart, and they keep their order.
// It returns an element for which that is not enough.
func (s sides) pairEqual() *element {
	var differing []*element // from equal ones, in their unknown fields
	groups := groupBy(s, byKnown)
	for _, g := range groups {
		if len(g.old) == 1 && len(g.now) == 1 {
			join(g.old[0], g.now[0])
		}
	}
	s.findGaps()
	for _, g := range groups {
		for _, near := range groupBy(*g, func(e *element) int { return e.gap }) {
			if len(near.now) < len(near.old) && !allAlike(near.old) {
				return near.old[0]
			}
			near.pairInOrder()
		}
		moved := groupBy(*g, byKnown)
		if !allAlike(g.old) {
			if differing = append(differing, g.old...); len(moved) > 0 {
				return moved[0].old[0]
			}
		} else if len(moved) > 0 {
			moved[0].pairInOrder()
		}
	}
	if !s.ordered() {
		for _, e := range differing {
			if e.other == nil || e.other.place != e.place {
				return e
			}
		}
	}
	return nil
}

func (s sides) pairInOrder() {
	for i := range min(len(s.old), len(s.now)) {
		join(s.old[i], s.now[i])
	}
}

// ordered reports whether the pairs have the same order on both sides.
func (s sides) ordered() bool {
	last := -1
	for _, e := range s.now {
		if e.other != nil {
			if e.other.place < last {
				return false
			}
			last = e.other.place
		}
	}
	return true
}

// findGaps gives the elements between the same two pairs the same gap. If the order has changed, there is one gap.
func (s sides) findGaps() {
	ordered := s.ordered()
	for _, side := range [][]*element{s.old, s.now} {
		gap := 0
		for _, e := range side {
			if e.gap = gap; e.other != nil && ordered {
				gap++
			}
		}
	}
}

// pairEditsInPlace pairs similar elements with the same index, unless one is more similar to a third element.
func (s sides) pairEditsInPlace(t reflect.Type) {
	ordered, shifted := s.ordered(), false
	var edits []int
	for i, old := range s.old {
		now := s.now[i]
		if now.other != nil {
			shifted = ordered && now.other != old
		}
		if old.other != nil || now.other != nil || shifted || !shareTrait(old, now) && !differInOneField(t, old, now) {
			continue
		}
		if own := old.links()[now]; own >= strongest(old.links()) && own >= strongest(now.links()) {
			edits = append(edits, i)
		}
	}
	for _, i := range edits {
		join(s.old[i], s.now[i])
	}
}

// pairShiftedEdits pairs elements of one gap that are linked to each other alone, unless that changes the order.
func (s sides) pairShiftedEdits() {
	s.findGaps()
	var edited []*element
	for _, old := range s.old {
		if links := old.links(); old.other == nil && len(links) == 1 {
			for now := range links {
				if now.gap == old.gap && len(now.links()) == 1 {
					join(old, now)
					edited = append(edited, old)
				}
			}
		}
	}
	if !s.ordered() {
		for _, old := range edited {
			old.other.other, old.other = nil, nil
		}
	}
}

// doubt returns an old element with unknown values that has no partner, although a new element could be an edit of it.
func (s sides) doubt(inPlace bool) *element {
	s.findGaps()
	added := map[int]bool{} // by gap
	for _, e := range s.now {
		added[e.gap] = added[e.gap] || e.other == nil
	}
	for _, e := range s.old {
		if e.other == nil && e.unknown && (inPlace || added[e.gap] || len(e.links()) > 0) {
			return e
		}
	}
	return nil
}

package value

import (
	"bytes"
	"errors"
	"reflect"
)

var errMoved = errors.New(`the new value is equal to another element, so the write may move that element: ` +
	`tag the field that identifies an element with logmesh:"id", or use Delete and then Insert`)

// Elements keeps unknown fields in a list that has a row for each element. It remembers the elements that one
// transaction has seen, so that their fields follow them to other rows.
type Elements struct {
	of   reflect.Type
	seen map[string]*seen // by id, or else by all known fields
}

// seen is an element that the transaction has read or removed.
type seen struct {
	*element
	differs bool // another element has the same identity, and other unknown fields
	removed int  // how many are removed, and not added again
	cleared bool // all are removed
}

// NewElements returns the memory of a transaction for a list of t.
func NewElements(t reflect.Type) *Elements { return &Elements{t, map[string]*seen{}} }

func (e *element) identity() string {
	if e.id != "" {
		return "i" + e.id
	}
	return "k" + e.known
}

// parse returns nil for data that are no CBOR, or on which a method of the type panics.
func (l *Elements) parse(data []byte) (e *element) {
	defer recovered(new(error), "decode")
	if lenient.Wellformed(data) != nil {
		return nil
	}
	return newElement(l.of, append([]byte(nil), data...))
}

// See notes an element that the transaction has read, or that it removes.
func (l *Elements) See(data []byte, removed bool) {
	e := l.parse(data)
	if e == nil {
		return
	}
	s := l.seen[e.identity()]
	if s == nil {
		s = &seen{element: e}
		l.seen[e.identity()] = s
	}
	if s.differs = s.differs || !l.sameUnknown(s.element, e); removed {
		s.removed++
	}
}

// sameUnknown reports whether two elements with one identity have the same unknown fields. One may be an edit of the other.
func (l *Elements) sameUnknown(a, b *element) bool {
	if alike(a, b) || a.known == b.known {
		return alike(a, b)
	}
	edit, err := Keep(l.of, a.data, []byte(b.known))
	return err == nil && bytes.Equal(edit, b.data)
}

// Clear notes that the transaction removes all elements.
func (l *Elements) Clear() {
	for _, s := range l.seen {
		s.cleared = true
	}
}

// Add returns a new element. It has the unknown fields of a seen element with its id, or of an equal one that was removed.
func (l *Elements) Add(now []byte) (data []byte, err error) {
	defer recovered(&err, "encode")
	e := newElement(l.of, now)
	s := l.seen[e.identity()]
	switch {
	case s == nil || e.id == "" && s.removed == 0 && !s.cleared:
		return now, nil
	case s.differs:
		return nil, errEqual
	}
	s.removed = max(s.removed-1, 0)
	return e.inherit(l.of, s.element)
}

// Replace returns now with the unknown fields that belong to it, as Keep does for the element of a list. neighbour
// returns another element, or nil. It tells which values many elements have.
func (l *Elements) Replace(before, now []byte, neighbour func() []byte) (data []byte, err error) {
	defer recovered(&err, "encode")
	old, e := l.parse(before), newElement(l.of, now)
	switch {
	case old == nil:
		return now, nil
	case e.id != old.id:
		l.See(before, true)
		return l.Add(now)
	case e.id != "":
		if data, err = e.inherit(l.of, old); err == nil {
			l.seen[e.identity()] = &seen{element: newElement(l.of, data)}
		}
		return data, err
	}
	s := sides{[]*element{old}, []*element{e}}
	if old.unknown && old.known != e.known {
		if near := l.parse(neighbour()); near != nil && near.known != e.known {
			s = sides{[]*element{old, near}, []*element{e, {known: near.known}}}
		}
	}
	if _, err := s.pair(l.of); err != nil {
		return nil, err
	}
	if data, err = e.inherit(l.of, e.other); err != nil {
		return nil, err
	}
	other := l.seen[e.identity()]
	if old.known != e.known && other != nil && (other.differs || !alike(other.element, newElement(l.of, data))) {
		return nil, errMoved
	}
	return data, nil
}

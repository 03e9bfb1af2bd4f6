package collections

import (
	"fmt"
	"iter"
	"reflect"

	"github.com/logmesh/logmesh/machine"
)

// A List is a sequence. It is cheap to add elements at the end, and to remove them at the
// front.
type List[T any] struct {
	ends *Map[bool, ends]
	rows *Map[int64, T]
}

// ends are the positions of the first element and after the last one.
type ends struct{ First, Next int64 }

// NewList returns the list with that name and keys.
func NewList[T any](m *machine.Machine, name string, of ...any) *List[T] {
	t := newTable(m, name, of)
	l := &List[T]{mapAt[bool, ends](t, mainPart), mapAt[int64, T](t, secondPart)}
	l.rows.schema = &rowSchema{in: t, part: secondPart, own: of, keys: []reflect.Type{reflect.TypeFor[int64]()}, of: reflect.TypeFor[T]()}
	return l
}

func (l *List[T]) bounds(v machine.View) ends { e, _ := l.ends.Get(v, false); return e }

// at returns the position of element i. It panics if there is no such element.
func (e ends) at(i int) int64 {
	if i < 0 || int64(i) >= e.Next-e.First {
		panic(fmt.Sprintf("collections: index %d of a list of %d elements", i, e.Next-e.First))
	}
	return e.First + int64(i)
}

// Len returns the number of elements. It reads one row.
func (l *List[T]) Len(v machine.View) int { e := l.bounds(v); return int(e.Next - e.First) }

// Append adds x at the end. It reads one row and writes two. Concurrent Updates that append
// to the same list conflict; procedures do not.
func (l *List[T]) Append(tx *machine.Tx, x T) {
	e := l.bounds(tx)
	l.rows.Set(tx, e.Next, x)
	e.Next++
	l.ends.Set(tx, false, e)
}

// Get returns element i, counting from 0. It panics if i is out of range. It reads two rows.
func (l *List[T]) Get(v machine.View, i int) T {
	x, _ := l.rows.Get(v, l.bounds(v).at(i))
	return x
}

// Set replaces element i. It panics if i is out of range. It reads one row and writes one.
func (l *List[T]) Set(tx *machine.Tx, i int, x T) { l.rows.Set(tx, l.bounds(tx).at(i), x) }

// Insert adds x before element i, or at the end if i is the length. It moves the elements
// between i and the nearer end: it reads and writes one row for each, and two more.
func (l *List[T]) Insert(tx *machine.Tx, i int, x T) {
	e := l.bounds(tx)
	if int64(i) == e.Next-e.First {
		l.Append(tx, x)
		return
	}
	at, free := e.at(i), e.Next
	if at-e.First < e.Next-at {
		e.First--
		at--
		free = e.First
	} else {
		e.Next++
	}
	l.shift(tx, free, at)
	l.rows.Delete(tx, at) // the fields of the element that was there are not those of x
	l.rows.Set(tx, at, x)
	l.ends.Set(tx, false, e)
}

// Delete removes element i. It panics if i is out of range. It costs the same as Insert.
func (l *List[T]) Delete(tx *machine.Tx, i int) {
	e := l.bounds(tx)
	at, last := e.at(i), e.First
	if at-e.First < e.Next-at {
		e.First++
	} else {
		e.Next--
		last = e.Next
	}
	l.shift(tx, at, last)
	l.rows.Delete(tx, last)
	l.ends.Set(tx, false, e)
}

// shift moves the elements behind free, up to the position to, by one towards free.
func (l *List[T]) shift(tx *machine.Tx, free, to int64) {
	for ; free < to; free++ {
		l.move(tx, free+1, free)
	}
	for ; free > to; free-- {
		l.move(tx, free-1, free)
	}
}

// move copies an element as it is, also if this program cannot read it.
func (l *List[T]) move(tx *machine.Tx, from, to int64) {
	t := l.rows.tx(tx)
	if data, ok := t.Get(l.rows.key(from)); ok {
		t.Set(l.rows.key(to), data, 0)
	}
}

// Pop removes and returns the first element, and reports whether there was one. It reads two
// rows and writes two.
func (l *List[T]) Pop(tx *machine.Tx) (x T, ok bool) {
	e := l.bounds(tx)
	if x, ok = l.rows.Get(tx, e.First); ok {
		l.rows.Delete(tx, e.First)
		e.First++
		l.ends.Set(tx, false, e)
	}
	return x, ok
}

// Clear removes all elements. It writes two rows.
func (l *List[T]) Clear(tx *machine.Tx) { l.rows.Clear(tx); l.ends.Delete(tx, false) }

// From iterates over elements and their positions, starting with element i.
func (l *List[T]) From(v machine.View, i int) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		e := l.bounds(v)
		for k, x := range l.rows.From(v, e.First+min(int64(max(i, 0)), e.Next-e.First)) {
			if !yield(int(k-e.First), x) {
				return
			}
		}
	}
}

package collections

import (
	"fmt"
	"iter"
	"reflect"

	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// A List is a sequence. It is cheap to add elements at the end, and to remove them at the
// front. An empty list has no rows.
//
// Fields that T lacks follow an element that one transaction removes and adds again unchanged. If T has a field with the
// tag logmesh:"id", they follow each element that the transaction has read, also if it is edited.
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

func (l *List[T]) setBounds(tx *machine.Tx, e ends) {
	if e.First == e.Next {
		l.ends.Delete(tx, false)
	} else {
		l.ends.Set(tx, false, e)
	}
}

// at returns the position of element i. It panics if there is no such element.
func (e ends) at(i int) int64 {
	if i < 0 || int64(i) >= e.Next-e.First {
		panic(fmt.Sprintf("collections: index %d of a list of %d elements", i, e.Next-e.First))
	}
	return e.First + int64(i)
}

// Len returns the number of elements. It reads one row.
func (l *List[T]) Len(v machine.View) int { e := l.bounds(v); return int(e.Next - e.First) }

// Append adds x at the end. Its times lose their zones, as in Map.Set. It reads one row and writes two.
// Concurrent Updates that append to the same list conflict; procedures do not.
func (l *List[T]) Append(tx *machine.Tx, x T) {
	e := l.bounds(tx)
	l.put(tx, e.Next, x, (*value.Elements).Add)
	e.Next++
	l.ends.Set(tx, false, e)
}

// Get returns element i, counting from 0. It panics if i is out of range. It reads two rows.
func (l *List[T]) Get(v machine.View, i int) T {
	at := l.bounds(v).at(i)
	l.see(v, at, false)
	x, _ := l.rows.Get(v, at)
	return x
}

// Set replaces element i. It panics if i is out of range. It reads one row and writes one.
//
// If elements may have fields that T lacks, Set reads two more rows, and an edit keeps these fields. The transaction fails
// if they could be lost or get to another element: see "Types that change" in the package's comment. Delete and Insert
// replace an element with a new one.
func (l *List[T]) Set(tx *machine.Tx, i int, x T) {
	e := l.bounds(tx)
	at, t := e.at(i), l.rows.tx(tx)
	l.put(tx, at, x, func(seen *value.Elements, now []byte) ([]byte, error) {
		before, _ := t.Get(l.rows.key(at))
		if t.Exact && value.HasUnknown(l.rows.schema.of, before) {
			failOlder(t, "%s: a row has fields that this program lacks", l.rows.name)
		}
		return seen.Replace(before, now, func() []byte {
			near := at - 1
			if at == e.First {
				near = at + 1
			}
			data, _ := t.Get(l.rows.key(near))
			return data
		})
	})
}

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
	l.put(tx, at, x, (*value.Elements).Add)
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
	l.see(tx, at, true)
	l.shift(tx, at, last)
	l.rows.Delete(tx, last)
	l.setBounds(tx, e)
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
		l.see(tx, e.First, true)
		l.rows.Delete(tx, e.First)
		e.First++
		l.setBounds(tx, e)
	}
	return x, ok
}

// Clear removes all elements. It writes two rows.
func (l *List[T]) Clear(tx *machine.Tx) {
	if seen := l.seen(tx); seen != nil {
		seen.Clear()
	}
	l.rows.Clear(tx)
	l.ends.Delete(tx, false)
}

// From iterates over elements and their positions, starting with element i.
func (l *List[T]) From(v machine.View, i int) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		e := l.bounds(v)
		t, seen := l.rows.tx(v), l.seen(v)
		from := e.First + min(int64(max(i, 0)), e.Next-e.First)
		t.Scan(l.rows.key(from), l.rows.key(e.Next), false, func(key string, data []byte) bool { // deleted rows may follow
			if seen != nil {
				seen.See(data, false)
			}
			return yield(int(l.rows.parse(t, key)-e.First), l.rows.decode(t, key, data))
		})
	}
}

// seen returns what a transaction has seen of the list. It returns nil in a View, and if T has all fields of the rows.
func (l *List[T]) seen(v machine.View) *value.Elements {
	if _, writes := v.(*machine.Tx); !writes {
		return nil
	}
	t, d := l.rows.tx(v), l.rows.schema
	d.once.Do(d.find)
	stored, ok := t.Schema(d.row)
	if !ok || stored == d.text {
		return nil
	}
	if c := d.compare(t, stored); !c.Lacks && c.Changed == "" {
		return nil
	}
	key := l.rows.from + d.text // one transaction may use the list with two types
	seen, ok := t.Lists[key].(*value.Elements)
	if !ok {
		if seen = value.NewElements(d.of); t.Lists == nil {
			t.Lists = map[string]any{}
		}
		t.Lists[key] = seen
	}
	return seen
}

// see records that the transaction reads or removes the element at a position.
func (l *List[T]) see(v machine.View, at int64, removed bool) {
	if seen := l.seen(v); seen != nil {
		data, _ := l.rows.tx(v).Get(l.rows.key(at))
		seen.See(data, removed)
	}
}

// put writes x at a position. keep adds the fields that T lacks, if rows may have such fields.
func (l *List[T]) put(tx *machine.Tx, at int64, x T, keep func(*value.Elements, []byte) ([]byte, error)) {
	t := l.rows.tx(tx)
	t.Step()
	data, err := value.Encode(x)
	if err != nil {
		fail(t, "%s: row %v: %w", l.rows.name, at, err)
	}
	l.rows.schema.reconcile(t, func() bool { return l.rows.empty(t) })
	if seen := l.seen(tx); seen != nil {
		if data, err = keep(seen, data); err != nil {
			failOlder(t, "%s: cannot keep the fields that this program lacks: %w", l.rows.name, err)
		}
	}
	t.Set(l.rows.key(at), data, 0)
	t.Done()
}

package collections

import (
	"iter"

	"github.com/logmesh/logmesh/machine"
)

// A Set is an ordered set of keys.
type Set[K comparable] struct{ m *Map[K, struct{}] }

// NewSet returns the set with that name and keys.
func NewSet[K comparable](m *machine.Machine, name string, of ...any) *Set[K] {
	return &Set[K]{NewMap[K, struct{}](m, name, of...)}
}

// Has reports whether k is in the set. It reads one row.
func (s *Set[K]) Has(v machine.View, k K) bool { _, ok := s.m.Get(v, k); return ok }

// Add adds k. It writes one row and reads none.
func (s *Set[K]) Add(tx *machine.Tx, k K) { s.m.Set(tx, k, struct{}{}) }

// Delete removes k. It writes one row and reads none.
func (s *Set[K]) Delete(tx *machine.Tx, k K) { s.m.Delete(tx, k) }

// Clear removes all keys. It writes one row.
func (s *Set[K]) Clear(tx *machine.Tx) { s.m.Clear(tx) }

// All iterates over the set in key order.
func (s *Set[K]) All(v machine.View) iter.Seq[K] { return keys(s.m.All(v)) }

// From iterates in key order over the keys that are at least k.
func (s *Set[K]) From(v machine.View, k K) iter.Seq[K] { return keys(s.m.From(v, k)) }

func keys[K, V any](s iter.Seq2[K, V]) iter.Seq[K] {
	return func(yield func(K) bool) {
		for k := range s {
			if !yield(k) {
				return
			}
		}
	}
}

// A Cell stores one value or none.
type Cell[T any] struct{ m *Map[bool, T] }

// NewCell returns the cell with that name and keys.
func NewCell[T any](m *machine.Machine, name string, of ...any) *Cell[T] {
	return &Cell[T]{NewMap[bool, T](m, name, of...)}
}

// Get returns the value and whether there is one. It reads one row.
func (c *Cell[T]) Get(v machine.View) (T, bool) { return c.m.Get(v, false) }

// Set stores x. It writes one row and reads none. Times in x lose their zone, as in a Map.
func (c *Cell[T]) Set(tx *machine.Tx, x T) { c.m.Set(tx, false, x) }

// Delete removes the value. It writes one row and reads none.
func (c *Cell[T]) Delete(tx *machine.Tx) { c.m.Delete(tx, false) }

// A Once stores a value that never changes after it is set.
type Once[T any] struct{ c *Cell[T] }

// NewOnce returns the Once with that name and keys.
func NewOnce[T any](m *machine.Machine, name string, of ...any) *Once[T] {
	return &Once[T]{NewCell[T](m, name, of...)}
}

// Set stores x if there is no value yet, and returns the stored value. It reads one row and
// writes at most one.
func (o *Once[T]) Set(tx *machine.Tx, x T) T {
	if stored, ok := o.c.Get(tx); ok {
		return stored
	}
	o.c.Set(tx, x)
	return x
}

// Get returns the value and whether there is one. It reads one row.
func (o *Once[T]) Get(v machine.View) (T, bool) { return o.c.Get(v) }

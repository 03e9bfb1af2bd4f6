package collections

import (
	"iter"
	"reflect"

	"github.com/logmesh/logmesh/machine"
)

// A PriorityQueue is a set of keys ordered by priority, lowest first. Keys with equal
// priority are in key order.
type PriorityQueue[K, P comparable] struct {
	of    *Map[K, P]
	order *Map[indexKey[P, K], struct{}]
}

// NewPriorityQueue returns the queue with that name and keys.
func NewPriorityQueue[K, P comparable](m *machine.Machine, name string, of ...any) *PriorityQueue[K, P] {
	checkKey(name, reflect.TypeFor[indexKey[P, K]]())
	t := newTable(m, name, of)
	q := &PriorityQueue[K, P]{mapAt[K, P](t, mainPart), mapAt[indexKey[P, K], struct{}](t, secondPart)}
	q.of.schema = &rowSchema{in: t, part: mainPart, own: of, keys: []reflect.Type{reflect.TypeFor[K](), reflect.TypeFor[P]()}, of: reflect.TypeFor[P]()}
	return q
}

// Set adds k with priority p, or changes its priority. It reads one row and writes up to
// three. Times come back in UTC, and -0 as 0. A priority with a time outside the years 0 to 9999 is an error.
func (q *PriorityQueue[K, P]) Set(tx *machine.Tx, k K, p P) {
	q.Delete(tx, k)
	q.of.Set(tx, k, p)
	p, _ = q.of.Get(tx, k) // Delete gets it so: a NaN has other bits
	q.order.Set(tx, indexKey[P, K]{p, k}, struct{}{})
}

// Get returns the priority of k and whether k is in the queue. It reads one row.
func (q *PriorityQueue[K, P]) Get(v machine.View, k K) (P, bool) { return q.of.Get(v, k) }

// Delete removes k. It reads one row and writes up to two.
func (q *PriorityQueue[K, P]) Delete(tx *machine.Tx, k K) {
	if p, ok := q.of.Get(tx, k); ok {
		q.of.Delete(tx, k)
		q.order.Delete(tx, indexKey[P, K]{p, k})
	}
}

// Clear removes all keys. It writes two rows.
func (q *PriorityQueue[K, P]) Clear(tx *machine.Tx) { q.of.Clear(tx); q.order.Clear(tx) }

// Truncate deletes all keys but the first n. Call it after each Set to bound the queue's
// size: then it reads n+1 rows, and writes up to two.
func (q *PriorityQueue[K, P]) Truncate(tx *machine.Tx, n int) {
	for k := range q.All(tx) {
		if n--; n < 0 {
			q.Delete(tx, k)
		}
	}
}

// All iterates over keys and priorities, lowest priority first. To remove the first key,
// call Delete in the loop and break.
func (q *PriorityQueue[K, P]) All(v machine.View) iter.Seq2[K, P] { return flip(q.order.All(v)) }

// Backward iterates over keys and priorities, highest priority first.
func (q *PriorityQueue[K, P]) Backward(v machine.View) iter.Seq2[K, P] {
	return flip(q.order.Backward(v))
}

func flip[P, K comparable](s iter.Seq2[indexKey[P, K], struct{}]) iter.Seq2[K, P] {
	return func(yield func(K, P) bool) {
		for k := range s {
			if !yield(k.Key, k.By) {
				return
			}
		}
	}
}

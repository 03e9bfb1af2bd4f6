package collections

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"sync"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// An Index finds the rows of a Map by a value computed from them. Its order is that of the values, and for equal values
// that of the keys. Iterations read two rows for each row that the loop reaches.
//
// An Index never yields a row under another value than the row has. It may miss rows until it is built.
type Index[I, K comparable, V any] struct{ x *index[K, V] }

// ErrDuplicate says that two rows have the same value in a unique index. Test for it with errors.Is, which also finds it
// in the error of Procedure.Call.
var ErrDuplicate = errors.New("two rows have the same value in a unique index")

// NewIndex returns an index of m on the value that by returns. by gets keys and values as they are stored, with times in UTC.
// Its result must depend only on them. The node keeps by, and calls it when a client reads the index, never beside another
// call. Each index of a map needs a name of its own, because indexes with the same name share their rows and can miss some.
// The methods of m keep the index up to date: each Set and Delete reads one more row and writes up to two more. Call Build to
// add rows that were written before the index existed, or by programs without it.
//
// The value and the key of a row can have about 64 KiB together. A Set of a larger pair fails with machine.ErrTooLarge.
func NewIndex[I, K comparable, V any](m *Map[K, V], name string, by func(K, V) I) *Index[I, K, V] {
	return &Index[I, K, V]{addIndex(m, name, by, false)}
}

// NewUniqueIndex is like NewIndex, but a transaction fails with ErrDuplicate if it gives a row the value of another row.
// The zero value of I stands for no value: any number of rows can have it. NewUniqueIndex panics if the map has another index with
// that name.
//
// The check runs after the transaction's function has returned, so two rows can swap their values. It reads two rows for each
// row with a new value. Uniqueness holds once the programs of all members have the index, and it is built.
func NewUniqueIndex[I, K comparable, V any](m *Map[K, V], name string, by func(K, V) I) *Index[I, K, V] {
	return &Index[I, K, V]{addIndex(m, name, by, true)}
}

func addIndex[I, K comparable, V any](m *Map[K, V], name string, by func(K, V) I, unique bool) *index[K, V] {
	of := reflect.TypeFor[I]()
	checkKey(fmt.Sprintf("%s: index %q", m.name, name), of)
	from := appendKey(m.part(indexPart), name)
	if slices.ContainsFunc(m.indexes, func(other *index[K, V]) bool { return other.name == name && (unique || other.unique) }) {
		panic(fmt.Sprintf("collections: %s: the unique index %q shares its name with another index", m.name, name))
	}
	x := &index[K, V]{of: m, name: name, from: from, to: state.End(from), values: of, kinds: state.Kinds(of), unique: unique}
	// by need not be safe for more goroutines than the program has, so a call for a client runs alone.
	var calls sync.RWMutex
	holding := func(l sync.Locker) func(K, V) string {
		return func(k K, row V) string {
			l.Lock()
			defer l.Unlock()
			return appendKey("", by(k, row))
		}
	}
	forClients := *x
	x.value, forClients.value = holding(calls.RLocker()), holding(&calls)
	if unique {
		var zero I
		x.zero = appendKey(from, zero)
	}
	m.indexes = append(m.indexes, x)
	state.AddIndex(m.machine, from, m.keyed(), &state.Index{Kinds: x.kinds, Entry: forClients.entryOf})
	return x
}

// Get iterates, in key order, over the rows for which by returns i.
func (x *Index[I, K, V]) Get(v machine.View, i I) iter.Seq2[K, V] {
	from := x.place(i, nil)
	return x.x.scan(v, from, state.End(from), false)
}

// GetBackward is like Get, in descending key order.
func (x *Index[I, K, V]) GetBackward(v machine.View, i I) iter.Seq2[K, V] {
	from := x.place(i, nil)
	return x.x.scan(v, from, state.End(from), true)
}

// All iterates over the rows in the order of the index.
func (x *Index[I, K, V]) All(v machine.View) iter.Seq2[K, V] {
	return x.x.scan(v, x.x.from, x.x.to, false)
}

// Backward iterates over the rows in descending order.
func (x *Index[I, K, V]) Backward(v machine.View) iter.Seq2[K, V] {
	return x.x.scan(v, x.x.from, x.x.to, true)
}

// From iterates in order over the rows whose values are at least i. With a key k, it leaves out the rows with the value i
// and a key below k. So the next page begins with the value and the key of its first row. From panics if it gets several keys.
func (x *Index[I, K, V]) From(v machine.View, i I, k ...K) iter.Seq2[K, V] {
	return x.x.scan(v, x.place(i, k), x.x.to, false)
}

// Before iterates in descending order over the rows that From leaves out. So the next page of a descending iteration
// begins before the value and the key of the last row.
func (x *Index[I, K, V]) Before(v machine.View, i I, k ...K) iter.Seq2[K, V] {
	return x.x.scan(v, x.x.from, x.place(i, k), true)
}

// place returns the beginning of the entries with a value, or the entry with a value and a key.
func (x *Index[I, K, V]) place(i I, k []K) string {
	switch from := appendKey(x.x.from, i); len(k) {
	case 0:
		return from
	case 1:
		return appendKey(from, k[0])
	}
	panic(fmt.Sprintf("collections: %s: an iteration begins at one key, not at %d", x.x, len(k)))
}

// Build adds the rows that the index lacks, and removes the entries that belong to no row. Call it once all members run a
// program that has the index, and again after by has changed. Build works in parts beside other writers, as Map.Rewrite does.
// It reads two rows for each row and each entry, and writes only what is wrong. After an error, call it again.
//
// Build returns ErrDuplicate if two rows have the same value in a unique index. It returns machine.ErrTooLarge if the value and
// the key of a row are too long. In both cases it adds all other rows and all duplicates, and the error names the first such
// row. Change or delete these rows, and call Build again.
func (x *Index[I, K, V]) Build(ctx context.Context, h machine.Host) error { return x.x.build(ctx, h) }

// Built reports whether the last Build that came to its end has returned nil. It reads one row.
//
// Built notices that the index has become unique, or has values of another type. It does not notice other changes of by, or
// writes of programs without the index. So give an index a new name if readers have to wait for its next Build.
// If the map has keys of its own, Clear also forgets the Build, so that no row is left.
func (x *Index[I, K, V]) Built(v machine.View) bool { return x.x.built(x.x.of.tx(v)) }

package collections

import (
	"iter"
	"reflect"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// A Map stores a value for each key, ordered by key. It has no Len, because a count would
// be a row that every writer changes.
type Map[K comparable, V any] struct {
	table
	from, to string     // the range of its rows
	schema   *rowSchema // nil: the rows are those of another collection

	indexes []func(tx *machine.Tx, k K, before, now *V, d time.Duration)
	cleared []func(tx *machine.Tx)
}

// NewMap returns the map with that name and keys.
func NewMap[K comparable, V any](m *machine.Machine, name string, of ...any) *Map[K, V] {
	checkKey(name, reflect.TypeFor[K]())
	t := newTable(m, name, of)
	rows := mapAt[K, V](t, mainPart)
	rows.schema = &rowSchema{in: t, part: mainPart, own: of, keys: []reflect.Type{reflect.TypeFor[K]()}, of: reflect.TypeFor[V]()}
	return rows
}

func mapAt[K comparable, V any](t table, part byte) *Map[K, V] {
	checkValue[V](t.name)
	from := t.part(part)
	return &Map[K, V]{table: t, from: from, to: state.End(from)}
}

func appendKey[K comparable](prefix string, k K) string {
	b := make([]byte, 0, len(prefix)+32)
	return string(state.AppendKey(append(b, prefix...), reflect.ValueOf(&k).Elem()))
}

func (m *Map[K, V]) key(k K) string { return appendKey(m.from, k) }

func (m *Map[K, V]) parse(tx *state.Tx, key string) (k K) {
	if rest, err := state.ParseKey(key[len(m.from):], reflect.ValueOf(&k).Elem()); err != nil || rest != "" {
		fail(tx, "%s: a stored row has a key of another type than %T", m.name, k)
	}
	return k
}

func (m *Map[K, V]) decode(tx *state.Tx, key string, data []byte) (x V) {
	decode := value.DecodeKnown
	if tx.Exact {
		decode = value.Decode
	}
	if err := decode(data, &x); err != nil {
		failOlder(tx, "%s: row %v cannot be read as %T: %w", m.name, m.parse(tx, key), x, err)
	}
	return x
}

// Get returns the value of k and whether k is in the map. It reads one row.
func (m *Map[K, V]) Get(v machine.View, k K) (x V, ok bool) {
	tx, key := m.tx(v), m.key(k)
	data, ok := tx.Get(key)
	if ok {
		x = m.decode(tx, key, data)
	}
	return x, ok
}

// Set stores x under k. It writes one row and reads none, unless the map has an Index, or rows with
// fields that V lacks: it keeps these fields.
func (m *Map[K, V]) Set(tx *machine.Tx, k K, x V) { m.set(tx, k, x, 0) }

// SetFor is like Set, but the row is deleted d after the transaction commits. A later Set or
// SetFor replaces the expiry.
func (m *Map[K, V]) SetFor(tx *machine.Tx, k K, x V, d time.Duration) { m.set(tx, k, x, max(d, 1)) }

func (m *Map[K, V]) set(tx *machine.Tx, k K, x V, d time.Duration) {
	t, key := m.tx(tx), m.key(k)
	t.Step()
	data, err := value.Encode(x)
	if err != nil {
		fail(t, "%s: row %v: %w", m.name, k, err)
	}
	if m.schema != nil && m.schema.reconcile(t, func() bool { return m.empty(t) }) {
		data = m.schema.keep(t, key, data)
	}
	m.reindex(tx, k, &x, data, d)
	t.Set(key, data, d)
	t.Done()
}

func (m *Map[K, V]) empty(tx *state.Tx) bool {
	empty := true
	tx.Scan(m.from, m.to, false, func(string, []byte) bool {
		empty = false
		return false
	})
	return empty
}

// reindex updates the indexes for a new value of k and its encoding. Both are nil if k is deleted. Indexes get keys
// and values as they are read later, because encoding changes some: a time loses its location.
func (m *Map[K, V]) reindex(tx *machine.Tx, k K, now *V, data []byte, d time.Duration) {
	if len(m.indexes) == 0 {
		return
	}
	t, key := m.tx(tx), m.key(k)
	k = m.parse(t, key)
	if x := decodeOrNil[V](data); x != nil {
		now = x
	}
	var before *V // nil also if it cannot be read: then a row of an index stays, which Index.Get passes over
	if data, ok := t.Get(key); ok {
		before = decodeOrNil[V](data)
	}
	for _, update := range m.indexes {
		update(tx, k, before, now, d)
	}
}

// decodeOrNil returns nil if data are not a V.
func decodeOrNil[V any](data []byte) *V {
	x := new(V)
	if value.DecodeKnown(data, x) != nil {
		return nil
	}
	return x
}

// Delete removes k. It costs the same as Set.
func (m *Map[K, V]) Delete(tx *machine.Tx, k K) {
	t := m.tx(tx)
	t.Step()
	m.reindex(tx, k, nil, nil, 0)
	t.Delete(m.key(k))
	t.Done()
}

// Clear removes all keys. It writes one row, however many keys there were, and one for each
// Index.
func (m *Map[K, V]) Clear(tx *machine.Tx) {
	m.tx(tx).Clear(m.from, m.to)
	for _, clear := range m.cleared {
		clear(tx)
	}
}

func (m *Map[K, V]) scan(v machine.View, from, to string, reverse bool) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		tx := m.tx(v)
		tx.Scan(from, to, reverse, func(key string, data []byte) bool {
			return yield(m.parse(tx, key), m.decode(tx, key, data))
		})
	}
}

// All iterates over the map in key order. Iterations read only the rows that the loop
// reaches.
func (m *Map[K, V]) All(v machine.View) iter.Seq2[K, V] { return m.scan(v, m.from, m.to, false) }

// Backward iterates over the map in descending key order.
func (m *Map[K, V]) Backward(v machine.View) iter.Seq2[K, V] { return m.scan(v, m.from, m.to, true) }

// From iterates in key order over the keys that are at least k.
func (m *Map[K, V]) From(v machine.View, k K) iter.Seq2[K, V] {
	return m.scan(v, m.key(k), m.to, false)
}

// Before iterates in descending order over the keys below k.
func (m *Map[K, V]) Before(v machine.View, k K) iter.Seq2[K, V] {
	return m.scan(v, m.from, m.key(k), true)
}

// Changed iterates over the keys that were set or deleted since the last run of the
// function, inside a Watch. It iterates over all keys if the last run did not call Changed
// for this map, on the first run, and outside a Watch. Otherwise it usually reads no rows.
func (m *Map[K, V]) Changed(v machine.View) iter.Seq[K] {
	return func(yield func(K) bool) {
		tx := m.tx(v)
		tx.Compared = append(tx.Compared, m.from)
		var keys []string
		known := false
		if tx.Between != nil {
			keys, known = tx.Between(m.from, m.to)
		}
		if !known {
			tx.Scan(m.from, m.to, false, func(key string, _ []byte) bool { return yield(m.parse(tx, key)) })
			return
		}
		tx.Read(m.from, m.to)
		for _, key := range keys {
			if !yield(m.parse(tx, key)) {
				return
			}
		}
	}
}

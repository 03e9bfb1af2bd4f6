package collections

import (
	"fmt"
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

	machine *machine.Machine // nil: the rows are those of another collection
	indexes []*index[K, V]
}

// NewMap returns the map with that name and keys.
func NewMap[K comparable, V any](m *machine.Machine, name string, of ...any) *Map[K, V] {
	checkKey(name, reflect.TypeFor[K]())
	t := newTable(m, name, of)
	rows := mapAt[K, V](t, mainPart)
	rows.machine = m
	rows.schema = &rowSchema{in: t, part: mainPart, own: of, keys: []reflect.Type{reflect.TypeFor[K]()}, of: reflect.TypeFor[V]()}
	return rows
}

func mapAt[K comparable, V any](t table, part byte) *Map[K, V] {
	checkValue[V](t.name)
	from := t.part(part)
	return &Map[K, V]{table: t, from: from, to: state.End(from)}
}

func appendKey[K comparable](prefix string, k K) string {
	b := make([]byte, 0, 128) // a constant size keeps it on the stack
	return string(state.AppendKey(append(b, prefix...), reflect.ValueOf(&k).Elem()))
}

func (m *Map[K, V]) key(k K) string { return appendKey(m.from, k) }

func (m *Map[K, V]) parse(tx *state.Tx, key string) (k K) {
	if rest, err := state.ParseKey(key[len(m.from):], reflect.ValueOf(&k).Elem()); err != nil || rest != "" {
		fail(tx, "%s: a stored row has a key of another type than %T", m.name, k)
	}
	return k
}

// keyText returns the beginning of a row's key, for errors.
func (m *Map[K, V]) keyText(tx *state.Tx, key string) string {
	return fmt.Sprintf("%.100s", fmt.Sprint(m.parse(tx, key)))
}

// keyed reports whether the map has keys of its own.
func (m *Map[K, V]) keyed() bool { return m.of[0] != 0 }

func (m *Map[K, V]) decode(tx *state.Tx, key string, data []byte) (x V) {
	decode, remedy := value.DecodeKnown, "; if a field has changed its type, change it back and give the new field another name"
	if tx.Exact {
		decode, remedy = value.Decode, "" // the row may only have a field that V lacks
	}
	if err := decode(data, &x); err != nil {
		failOlder(tx, "%s: row %v cannot be read as %T: %w%s", m.name, m.parse(tx, key), x, err, remedy)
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

// Lifetime returns the time until the row of k expires, and whether k is in the map. The time is 0 only if the row never
// expires. Lifetime reads one row.
func (m *Map[K, V]) Lifetime(v machine.View, k K) (left time.Duration, ok bool) {
	return m.tx(v).Lifetime(m.key(k))
}

// Set stores x under k. The row never expires, even if the one that it replaces had a lifetime. Set writes one row and
// reads none, unless the map has an Index, or rows with fields that V lacks: it keeps these fields.
// Times in k and x come back in UTC, without their zone: see the comment of the package.
func (m *Map[K, V]) Set(tx *machine.Tx, k K, x V) { m.set(tx, k, x, 0) }

// SetFor is like Set, but the row is deleted d after the transaction commits. A later Set or
// SetFor replaces the expiry. If d is 0 or less, the row expires at once.
func (m *Map[K, V]) SetFor(tx *machine.Tx, k K, x V, d time.Duration) { m.set(tx, k, x, max(d, 1)) }

// Replace is like Set, but the row expires when the one that it replaces would have. A new row never expires. So call Get first
// in the same transaction if the row may have expired, as a session may.
// Replace reads one more row. A leader of an earlier version adds the time that an Update takes to the lifetime.
func (m *Map[K, V]) Replace(tx *machine.Tx, k K, x V) { m.set(tx, k, x, keepLifetime) }

// keepLifetime stands for the lifetime that a row has.
const keepLifetime time.Duration = -1

func (m *Map[K, V]) set(tx *machine.Tx, k K, x V, d time.Duration) {
	t, key := m.tx(tx), m.key(k)
	t.Step()
	data := m.encode(t, k, x)
	if m.describe(t) {
		data = m.schema.keep(t, key, data)
	}
	m.store(t, key, x, data, d)
	t.Done()
}

func (m *Map[K, V]) encode(tx *state.Tx, k K, x V) []byte {
	data, err := value.Encode(x)
	if err != nil {
		fail(tx, "%s: row %v: %w", m.name, k, err)
	}
	return data
}

// describe makes sure that the stored schema has the fields of V, and returns whether rows may have others.
func (m *Map[K, V]) describe(tx *state.Tx) (lacks bool) {
	return m.schema != nil && m.schema.reconcile(tx, func() bool { return m.empty(tx) })
}

// store writes a row and its entries in the indexes. data is the encoding of x.
func (m *Map[K, V]) store(tx *state.Tx, key string, x V, data []byte, d time.Duration) {
	before := m.entries(tx, key)
	if d == keepLifetime {
		tx.SetLike(key, data, key)
	} else {
		tx.Set(key, data, d)
	}
	if len(m.indexes) == 0 {
		return
	}
	// Indexes get keys and values as they are read later, because encoding changes some: a time loses its location.
	k := m.parse(tx, key)
	if stored := decodeOrNil[V](data); stored != nil {
		x = *stored
	}
	for i, index := range m.indexes {
		index.move(tx, before[i], index.entry(key, k, x), key, data)
	}
}

// entries returns the entry of a stored row in each index. They are empty if there is no row, or it cannot be read.
// The entries of such a row stay until Build.
func (m *Map[K, V]) entries(tx *state.Tx, key string) []string {
	if len(m.indexes) == 0 {
		return nil
	}
	entries := make([]string, len(m.indexes))
	data, _ := tx.Get(key)
	if x := decodeOrNil[V](data); x != nil {
		k := m.parse(tx, key)
		for i, index := range m.indexes {
			entries[i] = index.entry(key, k, *x)
		}
	}
	return entries
}

func (m *Map[K, V]) empty(tx *state.Tx) bool {
	empty := true
	tx.Scan(m.from, m.to, false, func(string, []byte) bool {
		empty = false
		return false
	})
	return empty
}

// decodeOrNil returns nil if data are not a V.
func decodeOrNil[V any](data []byte) *V {
	if data == nil {
		return nil
	}
	x := new(V)
	if value.DecodeKnown(data, x) != nil {
		return nil
	}
	return x
}

// Delete removes k. It costs the same as Set.
func (m *Map[K, V]) Delete(tx *machine.Tx, k K) { m.delete(m.tx(tx), m.key(k)) }

func (m *Map[K, V]) delete(tx *state.Tx, key string) {
	tx.Step()
	for _, entry := range m.entries(tx, key) {
		deleteEntry(tx, entry)
	}
	tx.Delete(key)
	tx.Done()
}

// Clear removes all keys. It writes one row, however many keys there were, and up to two for each
// Index.
func (m *Map[K, V]) Clear(tx *machine.Tx) {
	t := m.tx(tx)
	t.Clear(m.from, m.to)
	for _, index := range m.indexes {
		index.clear(t)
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

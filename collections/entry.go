package collections

import (
	"fmt"
	"iter"
	"reflect"
	"strings"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// index has the entries of an Index. An entry is a row whose key ends with a value and the key of a row of the map. It
// expires with that row, and has its state.Stamp. An entry belongs to the row only while the row has the value: programs without
// the index leave stale entries behind.
type index[K comparable, V any] struct {
	of       *Map[K, V]
	name     string
	from, to string // the range of the entries

	value  func(K, V) string // returns the encoded value of a row
	values reflect.Type
	kinds  string // see state.Kinds

	unique bool
	zero   string // begins the entries with the zero value, if the index is unique
}

// indexKey is a key that orders rows by a value.
type indexKey[I, K comparable] struct {
	By  I
	Key K
}

// String names the index in errors.
func (x *index[K, V]) String() string { return fmt.Sprintf("%s: index %q", x.of.name, x.name) }

// entry returns the entry that belongs to a row. key is the stored form of k.
func (x *index[K, V]) entry(key string, k K, row V) string {
	return x.from + x.value(k, row) + key[len(x.of.from):]
}

// entryOf is like entry, for a row as it is stored.
func (x *index[K, V]) entryOf(key string, data []byte) (string, error) {
	var k K
	if rest, err := state.ParseKey(key[len(x.of.from):], reflect.ValueOf(&k).Elem()); err != nil || rest != "" {
		return "", fmt.Errorf("a stored row has a key of another type than %T", k)
	}
	var row V
	if err := value.DecodeKnown(data, &row); err != nil {
		return "", fmt.Errorf("row %v cannot be read as %T: %w", k, row, err)
	}
	return x.entry(key, k, row), nil
}

// row returns the row to which an entry belongs, or false if the entry is stale.
func (x *index[K, V]) row(tx *state.Tx, entry string) (k K, row V, ok bool) {
	rest, err := state.ParseKey(entry[len(x.from):], reflect.New(x.values).Elem())
	if err != nil { // by had another type
		return k, row, false
	}
	key := x.of.from + rest
	data, ok := tx.Get(key)
	if !ok {
		return k, row, false
	}
	k, row = x.of.parse(tx, key), x.of.decode(tx, key, data)
	return k, row, x.entry(key, k, row) == entry
}

func (x *index[K, V]) scan(v machine.View, from, to string, reverse bool) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		tx := x.of.tx(v)
		tx.Scan(from, to, reverse, func(entry string, _ []byte) bool {
			k, row, ok := x.row(tx, entry)
			return !ok || yield(k, row)
		})
	}
}

// move replaces the entry of a row that was just written. before may be empty.
func (x *index[K, V]) move(tx *state.Tx, before, now, key string, data []byte) {
	switch {
	case state.KeyFits(now):
	case now == before: // the row is older than the index, and Build reports it
		return
	default:
		tx.Fail(x.tooLong(tx, key))
	}
	tx.SetEntry(now, state.Stamp(x.kinds, data), key)
	if now == before { // so a duplicate that is older than the index can still be changed
		return
	}
	deleteEntry(tx, before)
	if x.constrains(now) {
		tx.Defer(func() { x.check(tx, now, key) })
	}
}

// deleteEntry deletes an entry, unless it is empty or too long to exist.
func deleteEntry(tx *state.Tx, entry string) {
	if entry != "" && state.KeyFits(entry) {
		tx.Delete(entry)
	}
}

func (x *index[K, V]) tooLong(tx *state.Tx, key string) error {
	return fmt.Errorf("%s: the value and the key of row %s have more than 64 KiB together: index a shorter value: %w",
		x, x.of.keyText(tx, key), machine.ErrTooLarge)
}

// constrains reports whether no other row may have the value in an entry.
func (x *index[K, V]) constrains(entry string) bool {
	return x.unique && !strings.HasPrefix(entry, x.zero)
}

// check fails the transaction if a row still has an entry, and another row has the same value. The error does not name the
// other row, because it may reach a client.
func (x *index[K, V]) check(tx *state.Tx, entry, key string) {
	if _, ok := tx.Get(entry); ok && x.duplicate(tx, entry, key) != "" {
		fail(tx, "%s: row %s: %w", x, x.of.keyText(tx, key), ErrDuplicate)
	}
}

// duplicate returns the key of another row with the value in the entry of a row, or "".
func (x *index[K, V]) duplicate(tx *state.Tx, entry, key string) (other string) {
	from := strings.TrimSuffix(entry, key[len(x.of.from):])
	tx.Scan(from, state.End(from), false, func(found string, _ []byte) bool {
		if found == entry {
			return true
		}
		key := x.of.from + found[len(from):]
		if data, ok := tx.Get(key); ok {
			if own, _ := x.entryOf(key, data); own == found { // a row that cannot be read has no value
				other = key
			}
		}
		return other == ""
	})
	return other
}

func (x *index[K, V]) clear(tx *state.Tx) {
	tx.Clear(x.from, x.to)
	if x.of.keyed() {
		tx.Delete(x.builtKey())
	}
}

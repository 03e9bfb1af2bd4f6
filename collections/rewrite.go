package collections

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// Rewrite lets f change each row of the map, however many there are. It keeps lifetimes, indexes and the fields that V lacks.
// It reads each row, and writes those that f has changed. It does not visit maps with the same name and other keys.
//
// Rewrite works in key order, in transactions of up to a thousand rows, so readers see old and new rows meanwhile. It gets
// along with other writers as an Update does. Like the function of an Update, f may run several times for a row.
// An error from f ends Rewrite, and the transactions before it stay. So do ErrDuplicate, and machine.ErrTooLarge for a row that
// does not fit into a transaction with its old and new entries in the indexes.
//
// The map stores under the name how far Rewrite has come. A further call with this name goes on from there, after an error,
// after a crash, or at the same time on another member. So each row changes exactly once, and a row that is added meanwhile at
// most once. One small row stays for each name, even after Clear, and later calls with the name change nothing.
//
// With an empty name, nothing is stored and each call begins with the first row. Use it if f leaves its own results alone.
func (m *Map[K, V]) Rewrite(ctx context.Context, h machine.Host, name string, f func(k K, x *V) error) error {
	s := sweep{of: m.table, from: m.from, to: m.to, describe: m.keyText}
	if name != "" {
		s.record = m.recordKey(rewriteRecord, name)
	}
	s.visit = func(tx *state.Tx, key string, stored []byte) error {
		k, x := m.parse(tx, key), m.decode(tx, key, stored)
		before := m.encode(tx, k, x)
		if err := f(k, &x); err != nil {
			tx.Fail(err)
		}
		data := m.encode(tx, k, x)
		if string(data) == string(before) {
			return nil
		}
		if m.describe(tx) || string(before) != string(stored) { // the schema lacks the fields that only 0.1.0 has written
			data = m.schema.keep(tx, key, data)
		}
		if len(data) > len(stored) && !state.RowFits(key, data) { // Set could not write it again
			fail(tx, "the new value has %d bytes: %w", len(data), machine.ErrTooLarge)
		}
		m.store(tx, key, x, data, keepLifetime)
		return nil
	}
	return s.run(ctx, h)
}

// trimPasses limits how often Trim goes through a list, whose elements may move behind it.
const trimPasses = 8

// Trim removes fields that V lacks from all rows, and from those of all maps with the same name and other keys. It
// works in parts as Rewrite does, and keeps lifetimes and the indexes of m. Call it once all members run programs without
// these fields. Until then, each Set reads the row that it replaces. After an error, call it again.
//
// The arguments name all fields that V lacks, such as "Owner" or "Lines[].Note" for one in the elements of a list.
// Otherwise Trim changes nothing, and the error names them. So a program of an earlier version cannot remove new fields
// by mistake. If the fields are gone already, Trim only reads the rows.
func (m *Map[K, V]) Trim(ctx context.Context, h machine.Host, fields ...string) error {
	d := m.schema
	d.once.Do(d.find)
	if len(fields) == 0 {
		return h.View(ctx, func(v machine.View) error { d.confirm(m.tx(v), nil); return nil })
	}
	gone := false
	begin := func(tx *state.Tx) { gone = d.confirm(tx, fields) } // a newer program may add a field at any time
	visit := func(tx *state.Tx, key string, data []byte) error {
		var x V
		if err := value.DecodeKnown(data, &x); err != nil {
			fail(tx, "%s: a row cannot be read as %T: %w", m.name, x, err)
		}
		if !value.HasUnknown(d.of, data) {
			return nil
		}
		if gone {
			tx.Fail(d.errMissing(nil, fields))
		}
		known, err := value.Encode(x)
		if err != nil {
			fail(tx, "%s: %w", m.name, err)
		}
		tx.SetLike(key, known, key)
		m.restamp(tx, key, x, known)
		return nil
	}
	from := m.from[:len(m.base)+2] // the part, and the number of own keys
	for range trimPasses {
		s := sweep{of: m.table, from: from, to: state.End(from), begin: begin, visit: visit}
		s.describe = func(_ *state.Tx, key string) string { return fmt.Sprintf("%.100q", key[len(from):]) }
		if err := s.run(ctx, h); err != nil {
			return err
		}
		if !s.wrote || m.machine != nil {
			break
		}
	}
	return h.Update(ctx, func(tx *machine.Tx) error {
		t := m.tx(tx)
		t.Get(d.row) // so the Update conflicts with a change of the schema
		if !d.confirm(t, fields) {
			t.Set(d.row, []byte(d.text), 0)
		}
		return nil
	})
}

// restamp updates the entries of a row whose known fields have not changed. The row may be in a map with other keys of its
// own, whose indexes may have other functions. So restamp adds no entries.
func (m *Map[K, V]) restamp(tx *state.Tx, key string, x V, data []byte) {
	if len(m.indexes) == 0 {
		return
	}
	rest := key[len(m.base)+2:]
	var err error
	for _, own := range m.schema.own {
		if rest, err = state.ParseKey(rest, reflect.New(reflect.TypeOf(own)).Elem()); err != nil {
			return
		}
	}
	var k K
	if end, err := state.ParseKey(rest, reflect.ValueOf(&k).Elem()); err != nil || end != "" {
		return
	}
	of, size := m.table, len(key)+len(data)
	of.of = key[len(m.base)+1 : len(key)-len(rest)]
	for _, index := range m.indexes {
		entry := appendKey(of.part(indexPart), index.name) + index.value(k, x) + rest
		if _, ok := tx.Get(entry); !ok {
			continue
		}
		stamp := state.Stamp(index.kinds, data)
		if size += len(entry) + len(stamp); size < state.MaxWrites+state.MaxSpare/2 { // otherwise only Build has room for it
			tx.SetEntry(entry, stamp, key)
		}
	}
}

// confirm fails unless the program lacks exactly these fields of the stored schema, or none. It reports whether it lacks none.
func (d *rowSchema) confirm(tx *state.Tx, fields []string) (gone bool) {
	stored, _ := tx.Schema(d.row)
	if stored == "" {
		return false // 0.1.0 wrote no schemas
	}
	schema, err := value.ParseSchema([]byte(stored))
	if err != nil {
		fail(tx, "%s: the description of its rows cannot be read: %w", d.in.name, err)
	}
	missing := schema.Missing(d.schema)
	if len(missing) > 0 && !slices.Equal(missing, slices.Sorted(slices.Values(fields))) {
		tx.Fail(d.errMissing(missing, fields))
	}
	return len(missing) == 0
}

func (d *rowSchema) errMissing(missing, fields []string) error {
	return fmt.Errorf("%s: this program lacks the fields %q of the rows, and Trim was called for %q: no other field was removed", d.in.name, missing, fields)
}

// Trim removes fields that T lacks, as Map.Trim does.
func (l *List[T]) Trim(ctx context.Context, h machine.Host, fields ...string) error {
	return l.rows.Trim(ctx, h, fields...)
}

// Trim removes fields that T lacks, as Map.Trim does.
func (c *Cell[T]) Trim(ctx context.Context, h machine.Host, fields ...string) error {
	return c.m.Trim(ctx, h, fields...)
}

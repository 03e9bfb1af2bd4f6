package collections

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// Prefix iterates in key order over the keys that begin with first. If K is a string, first is one string. If K is a struct or
// an array, first has the whole values of its first fields: "a" does not select the field "ab".
// The transaction fails if first does not fit K.
func (m *Map[K, V]) Prefix(v machine.View, first ...any) iter.Seq2[K, V] {
	from, err := m.prefix(first)
	if err != nil {
		m.tx(v).Fail(err)
	}
	return m.scan(v, from, state.End(from), false)
}

// DeleteRange removes the keys that are at least from and below to, however many there are. It costs a Delete for each.
//
// It works in parts as Rewrite does, so readers see some of the rows meanwhile, and a row that is added meanwhile may stay.
// After an error, call it again. To remove a few rows in one transaction, call Delete in a loop over From or Prefix.
func (m *Map[K, V]) DeleteRange(ctx context.Context, h machine.Host, from, to K) error {
	first := m.key(from)
	return m.deleteAll(ctx, h, first, max(first, m.key(to)))
}

// DeletePrefix is like DeleteRange, for the keys that Prefix selects.
func (m *Map[K, V]) DeletePrefix(ctx context.Context, h machine.Host, first ...any) error {
	from, err := m.prefix(first)
	if err != nil {
		return err
	}
	return m.deleteAll(ctx, h, from, state.End(from))
}

func (m *Map[K, V]) deleteAll(ctx context.Context, h machine.Host, from, to string) error {
	s := sweep{of: m.table, from: from, to: to, describe: m.keyText, visit: func(tx *state.Tx, key string, _ []byte) error {
		m.delete(tx, key)
		return nil
	}}
	return s.run(ctx, h)
}

// prefix returns the beginning of the stored keys that Prefix selects.
func (m *Map[K, V]) prefix(first []any) (string, error) {
	t := reflect.TypeFor[K]()
	fields := fieldsOf(t)
	if len(fields) == 0 {
		return "", fmt.Errorf("%s: a key of type %v has no prefix: select a range", m.name, t)
	}
	if len(first) == 0 || len(first) > len(fields) {
		return "", fmt.Errorf("%s: a prefix of %v needs between 1 and %d values, not %d", m.name, t, len(fields), len(first))
	}
	b := []byte(m.from)
	for i, x := range first {
		v, want := reflect.ValueOf(x), state.Kinds(fields[i])
		if n, ok := x.(int); ok && n >= 0 && want == string(state.KindUint) { // a constant without a type
			v = reflect.ValueOf(uint(n))
		}
		if x == nil || state.CheckKey(v.Type()) != nil || state.Kinds(v.Type()) != want {
			return "", fmt.Errorf("%s: value %d of the prefix has the type %T: pass a %v", m.name, i+1, x, fields[i])
		}
		b = state.AppendKey(b, v)
	}
	if t.Kind() == reflect.String {
		b = b[:len(b)-len(appendKey("", ""))] // the end of the text
	}
	return string(b), nil
}

// fieldsOf returns the types of the values that a prefix of a key can have.
func fieldsOf(t reflect.Type) (fields []reflect.Type) {
	switch k := t.Kind(); {
	case k == reflect.String:
		fields = append(fields, t)
	case k == reflect.Array:
		for range t.Len() {
			fields = append(fields, t.Elem())
		}
	case k == reflect.Struct && t != reflect.TypeFor[time.Time]():
		for i := range t.NumField() {
			fields = append(fields, t.Field(i).Type)
		}
	}
	return fields
}

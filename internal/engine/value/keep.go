package value

import (
	"reflect"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// Keep returns the encoded value now, of type t, with the fields of before that t lacks. So a program can
// replace a row whose fields it does not know all. Elements of a list keep theirs if the list has as many
// elements as before, or if nothing else in them has changed.
func Keep(t reflect.Type, before, now []byte) ([]byte, error) {
	var m merger
	data := m.merge(t, before, now)
	return data, m.err
}

// HasUnknown reports whether an encoded value has fields that t lacks.
func HasUnknown(t reflect.Type, data []byte) bool {
	return strict.Unmarshal(data, reflect.New(t).Interface()) != nil && lenient.Unmarshal(data, reflect.New(t).Interface()) == nil
}

type merger struct{ err error }

// encode returns the encoding of parts, or now after an error.
func (m *merger) encode(parts any, now []byte) []byte {
	data, err := plain.Marshal(parts)
	if err != nil {
		m.err = err
		return now
	}
	return data
}

func (m *merger) merge(t reflect.Type, before, now cbor.RawMessage) cbor.RawMessage {
	t = indirect(t)
	if slices.Equal(before, now) || t == timeType || selfEncoded(t) {
		return now
	}
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return m.object(t, before, now)
	case reflect.Slice, reflect.Array:
		return m.list(t, before, now)
	}
	return now
}

func (m *merger) object(t reflect.Type, before, now cbor.RawMessage) cbor.RawMessage {
	var old, parts map[any]cbor.RawMessage
	if lenient.Unmarshal(before, &old) != nil || lenient.Unmarshal(now, &parts) != nil || parts == nil {
		return now // one of them is null, or an array
	}
	for name, data := range old {
		if t.Kind() == reflect.Map {
			if part, has := parts[name]; has {
				parts[name] = m.merge(t.Elem(), data, part)
			}
			continue
		}
		f := infoOf(t).field(name)
		if f == nil {
			parts[name] = data
			continue
		}
		part, has := parts[f.key()]
		if !has && f.typ.Kind() == reflect.Struct && f.typ != timeType && !selfEncoded(f.typ) { // left out, because it is zero
			part = emptyMap
		}
		if part = m.merge(f.typ, data, part); len(part) > 0 && (has || len(part) > 1) {
			parts[f.key()] = part
		}
	}
	return m.encode(parts, now)
}

var emptyMap = cbor.RawMessage{0xa0}

func (m *merger) list(t reflect.Type, before, now cbor.RawMessage) cbor.RawMessage {
	var old, parts []cbor.RawMessage
	if t.Elem().Kind() == reflect.Uint8 || lenient.Unmarshal(before, &old) != nil || lenient.Unmarshal(now, &parts) != nil || parts == nil {
		return now
	}
	known := make([]string, len(old)) // what the program knows of the old elements
	for i, data := range old {
		known[i] = knownOf(t.Elem(), data)
	}
	from := make([]int, len(parts)) // the old element of each part; -1: none
	for i, data := range parts {
		part := knownOf(t.Elem(), data) // data can have marked times, and the old element others
		from[i] = slices.Index(known, part)
		if i < len(known) && known[i] == part {
			from[i] = i
		}
		if from[i] >= 0 {
			parts[i], known[from[i]] = old[from[i]], ""
		}
	}
	for i, part := range parts {
		if from[i] < 0 && len(old) == len(parts) && !slices.Contains(from, i) {
			parts[i] = m.merge(t.Elem(), old[i], part)
		}
	}
	return m.encode(parts, now)
}

// knownOf returns the encoding of what a program with the type t knows of a value.
func knownOf(t reflect.Type, data []byte) string {
	x := reflect.New(t)
	if lenient.Unmarshal(data, x.Interface()) != nil {
		return string(data)
	}
	part, _ := plain.Marshal(x.Interface())
	return string(part)
}

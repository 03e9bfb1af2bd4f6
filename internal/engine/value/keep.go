package value

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// Keep returns the encoded value now, of type t, with the fields of before that t lacks. So a program can
// replace a row whose fields it does not know all.
//
// The fields of a struct stay with its name, and those of a map's value with its key. Those of a list's element follow the
// element: see pair. A struct with another id inherits nothing. Keep fails if it cannot tell to which element fields belong.
func Keep(t reflect.Type, before, now []byte) (data []byte, err error) {
	defer recovered(&err, "encode")
	if !hasFields(t, before) {
		return now, nil
	}
	return merge(t, before, now)
}

// HasUnknown reports whether an encoded value has fields that t lacks.
func HasUnknown(t reflect.Type, data []byte) bool {
	return strict.Unmarshal(data, reflect.New(t).Interface()) != nil && lenient.Unmarshal(data, reflect.New(t).Interface()) == nil
}

// hasFields is like HasUnknown, but also for a value that cannot be read as a t.
func hasFields(t reflect.Type, data []byte) bool {
	if lenient.Wellformed(data) != nil {
		return false
	}
	u, _ := unknownOf(t, data)
	return u != noFields
}

func merge(t reflect.Type, before, now []byte) ([]byte, error) {
	t = indirect(t)
	s := layoutOf(t, before)
	if s == opaque || s != layoutOf(t, now) || bytes.Equal(before, now) || idOf(t, before) != idOf(t, now) {
		return now, nil
	}
	switch s {
	case structLayout:
		return mergeStruct(t, before, now)
	case tupleLayout:
		return mergeTuple(t, before, now)
	case mapLayout:
		return mergeMap(t, before, now)
	default:
		return mergeList(t, before, now)
	}
}

func mergeStruct(t reflect.Type, before, now []byte) ([]byte, error) {
	var items [][]byte
	for pair := range slices.Chunk(itemsOf(before), 2) {
		// A key that is no text or integer would make the row unreadable.
		if major := pair[0][0] >> 5; (major == majorText || major <= majorNegative) && fieldOf(t, pair[0]) == nil {
			items = append(items, pair...)
		}
	}
	old := valuesOf(t, before)
	for i, part := range valuesOf(t, now) {
		f := &infoOf(t).fields[i]
		if old[i] != nil && part == nil && hasFields(f.typ, old[i]) { // left out, because it is zero
			zero := []byte(knownOf(f.typ, nil))
			kept, err := merge(f.typ, old[i], zero)
			if err != nil {
				return nil, inPart(f.name, err)
			}
			if !bytes.Equal(kept, zero) {
				part = kept
			}
		} else if old[i] != nil && part != nil {
			var err error
			if part, err = merge(f.typ, old[i], part); err != nil {
				return nil, inPart(f.name, err)
			}
		}
		if part != nil {
			items = append(items, must(plain.Marshal(f.key())), part)
		}
	}
	return mapOf(items), nil
}

func mergeTuple(t reflect.Type, before, now []byte) (_ []byte, err error) {
	items := itemsOf(now)
	for i, old := range itemsOf(before) {
		f := &infoOf(t).fields[i]
		if items[i], err = merge(f.typ, old, items[i]); err != nil {
			return nil, inPart(f.name, err)
		}
	}
	return arrayOf(items), nil
}

func mergeMap(t reflect.Type, before, now []byte) (_ []byte, err error) {
	if !hasFields(t, before) {
		return now, nil
	}
	old := map[string][][]byte{}
	for pair := range slices.Chunk(itemsOf(before), 2) {
		key := knownOf(t.Key(), pair[0])
		old[key] = append(old[key], pair...)
	}
	items := itemsOf(now)
	for pair := range slices.Chunk(items, 2) {
		from := old[knownOf(t.Key(), pair[0])]
		if from == nil {
			continue
		}
		if len(from) > 2 && indirect(t.Key()).Kind() == reflect.Struct {
			return nil, errors.New("two keys of a map differ only in such fields: write the row with a program that has them")
		}
		pair[0] = from[0]
		if pair[1], err = merge(t.Elem(), from[1], pair[1]); err != nil {
			name, _ := anything.name(pair[0])
			return nil, inPart(name, err)
		}
	}
	return mapOf(items), nil
}

func mergeList(t reflect.Type, before, now []byte) ([]byte, error) {
	if !hasFields(t, before) {
		return now, nil
	}
	old, parts := elementsOf(t.Elem(), itemsOf(before)), elementsOf(t.Elem(), itemsOf(now))
	if doubt, err := pair(t.Elem(), old, parts); err != nil {
		return nil, inPart(fmt.Sprint("element ", doubt.index), err)
	}
	items := make([][]byte, len(parts))
	for i, e := range parts {
		var err error
		if items[i], err = e.inherit(t.Elem(), e.other); err != nil {
			return nil, inPart(fmt.Sprint("element ", i), err)
		}
	}
	return arrayOf(items), nil
}

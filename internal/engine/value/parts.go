package value

import (
	"bytes"
	"reflect"
	"slices"
)

// The functions of this file take apart well-formed CBOR by the type that a program has for it.

// layout is the way in which a type is encoded.
type layout int

const (
	opaque       layout = iota // without parts that could have unknown fields
	structLayout               // a map of fields
	tupleLayout                // an array of fields
	mapLayout
	listLayout
)

// layoutOf returns the layout of data as a t, which is no pointer. Null and the data of another type are opaque.
func layoutOf(t reflect.Type, data []byte) layout {
	major, info, n, _ := head(data)
	switch k := t.Kind(); {
	case major != majorMap && major != majorArray || info == indefinite || t == timeType || infoOf(t).self:
	case k == reflect.Struct && major == majorMap:
		return structLayout
	case k == reflect.Struct && n == uint64(len(infoOf(t).fields)) && isArray(t):
		return tupleLayout
	case k == reflect.Map && major == majorMap:
		return mapLayout
	case (k == reflect.Slice || k == reflect.Array) && major == majorArray:
		return listLayout
	}
	return opaque
}

// itemsOf returns the elements of an array, or the keys and values of a map in turn.
func itemsOf(data []byte) [][]byte {
	major, _, n, rest := head(data)
	if major == majorMap {
		n *= 2
	}
	items := make([][]byte, n)
	for i := range items {
		items[i], rest = first(rest)
	}
	return items
}

func arrayOf(items [][]byte) []byte {
	return append(appendHead(nil, majorArray, uint64(len(items))), bytes.Join(items, nil)...)
}

// mapOf returns a map with its keys in the order that Encode gives them. items are keys and values in turn.
func mapOf(items [][]byte) []byte {
	pairs := slices.SortedFunc(slices.Chunk(items, 2), func(a, b [][]byte) int { return bytes.Compare(a[0], b[0]) })
	data := appendHead(nil, majorMap, uint64(len(pairs)))
	for _, pair := range pairs {
		data = append(append(data, pair[0]...), pair[1]...)
	}
	return data
}

// fieldOf returns the field of a struct with an encoded name, or nil.
func fieldOf(t reflect.Type, name []byte) *field {
	switch major, info, n, rest := head(name); {
	case major == majorText && info != indefinite:
		return infoOf(t).field(string(rest))
	case major == majorUint:
		return infoOf(t).field(n)
	case major == majorNegative:
		return infoOf(t).field(^int64(n))
	}
	return nil
}

// valuesOf returns the value of each field that t has. It is nil for a field that is left out, and if data are no struct.
func valuesOf(t reflect.Type, data []byte) [][]byte {
	fields := infoOf(t).fields
	values := make([][]byte, len(fields))
	switch layoutOf(t, data) {
	case tupleLayout:
		return itemsOf(data)
	case structLayout:
		for pair := range slices.Chunk(itemsOf(data), 2) {
			f := fieldOf(t, pair[0])
			for i := range fields {
				if f == &fields[i] {
					values[i] = pair[1]
				}
			}
		}
	default:
	}
	return values
}

// knownOf returns the encoding of what a program with the type t knows of a value. Times in it are not marked.
func knownOf(t reflect.Type, data []byte) string {
	x := reflect.New(t)
	if data != nil && lenient.Unmarshal(data, x.Interface()) != nil {
		return string(data)
	}
	known, err := plain.Marshal(x.Interface())
	if err != nil {
		return string(data)
	}
	return string(known)
}

// idOf returns the fields with the tag logmesh:"id" of a value. It returns "" if t has none, or if the value is nil.
func idOf(t reflect.Type, data []byte) (id string) {
	t = indirect(t)
	fields := infoOf(t).fields
	if !slices.ContainsFunc(fields, func(f field) bool { return f.id }) || layoutOf(t, data) == opaque {
		return ""
	}
	for i, part := range valuesOf(t, data) {
		if fields[i].id {
			id += knownOf(fields[i].typ, part)
		}
	}
	return id
}

// isBlank reports whether an item is 0, false, null or empty.
func isBlank(data []byte) bool {
	switch major, info, n, _ := head(data); major {
	case majorNegative, majorTag:
		return false
	case majorOther:
		return info == 20 || info == 22 || info >= 25 && n == 0 // false, null, a float
	default:
		return info == 0
	}
}

// unknown tells what a value has of fields that a type lacks.
type unknown int

const (
	noFields    unknown = iota
	blankFields         // a new element would have the same values
	someValues
)

// unknownOf looks through the first item of data, and returns the rest of data.
func unknownOf(t reflect.Type, data []byte) (u unknown, rest []byte) {
	t = indirect(t)
	s := layoutOf(t, data)
	if s == opaque {
		return noFields, skip(data)
	}
	_, _, n, rest := head(data)
	look := func(t reflect.Type) {
		var part unknown
		part, rest = unknownOf(t, rest)
		u = max(u, part)
	}
	for i := range n {
		switch s {
		case listLayout:
			look(t.Elem())
		case tupleLayout:
			look(infoOf(t).fields[i].typ)
		case mapLayout:
			look(t.Key())
			look(t.Elem())
		default:
			var name []byte
			name, rest = first(rest)
			if f := fieldOf(t, name); f != nil {
				look(f.typ)
			} else if isBlank(rest) {
				u, rest = max(u, blankFields), skip(rest)
			} else {
				u, rest = someValues, skip(rest)
			}
		}
	}
	return u, rest
}

package value

import "cmp"

// These are the bytes that Go and Decode take for a part of a value, at most.
const (
	boxBytes = 32  // for a value in an any
	mapBytes = 400 // for a small map that is not empty
)

// Footprint estimates the bytes of memory that Decode takes for a result of CBOR. A few bytes of data can become a large
// struct or a map.
func (f *Form) Footprint(data []byte) int64 {
	size, _ := f.footprint(data)
	return f.size + size
}

// footprint returns the memory to which the first item of data refers, and the rest of data.
func (f *Form) footprint(data []byte) (size int64, rest []byte) {
	major, info, n, rest := head(data)
	if f.kind == "any" {
		size = boxBytes
	}
	add := func(f *Form, own int64) {
		var inside int64
		inside, rest = f.footprint(rest)
		size += own + inside
	}
	switch {
	case info == indefinite:
		item, rest := first(data)
		return int64(len(item)) * (mapBytes + cmp.Or(f.elem, f).size), rest
	case major == majorBytes || major == majorText:
		return size + int64(n), rest[n:]
	case major == majorTag:
		add(f, 0)
	case major == majorArray:
		for i := range n {
			add(f.element(i), f.element(i).size)
		}
	case major == majorMap && f.kind == "struct":
		for range n {
			var name string
			name, rest = f.name(rest)
			field := cmp.Or(f.parts[name].form, anything)
			add(field, field.size)
		}
	case major == majorMap:
		key, elem := cmp.Or(f.key, anything), cmp.Or(f.elem, anything)
		size += 2*boxBytes + int64(min(n, 1))*max(mapBytes, 8*min(elem.size, 128))
		for range n {
			add(key, 2*key.size) // a map has free places
			add(elem, 2*elem.size)
		}
		if f.kind == "any" {
			size += mapBytes*int64(min(n, 1)) + int64(n)*4*anything.size // normalize copies the map
		}
	}
	return size, rest
}

package value

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Schema tells which fields the rows of a table can have, and their types. It is stored in the
// group, so that a program knows whether rows may have fields that it lacks.
type Schema struct {
	// Keys are the types of the collection's own keys and of the row's key: bool, int, uint, float, text,
	// time, "[n]T" for an array, "{Name T,Name T}" for a struct.
	Keys []string
	// Fields has the type of each part of a value, by its path. The value has the path "", a field
	// of a struct "Name" or "Name.Name", and the elements of a list or map "[]" behind its path. Types are
	// those of keys, and bytes, any, struct, tuple (a struct whose fields have no names), list,
	// and map. "=PATH" stands for the struct at that path, which contains itself. "[n]" is before the list or
	// bytes of an array.
	Fields map[string]string
}

// maxFields limits the fields in a schema. Deeper ones are left out: "...HASH" stands for their struct. "..." is any
// struct.
const maxFields = 2000

// Describe returns the schema of a program's types.
func Describe(keys []reflect.Type, value reflect.Type) *Schema {
	s := &Schema{Fields: map[string]string{}}
	for _, t := range keys {
		s.Keys = append(s.Keys, keyText(t))
	}
	hashes := map[reflect.Type]string{}
	type part struct {
		path   string
		t      reflect.Type
		around map[reflect.Type]string // the paths of the structs around it
	}
	for next := []part{{"", value, map[reflect.Type]string{}}}; len(next) > 0; next = next[1:] { // short paths first
		p := next[0]
		p.t = indirect(p.t)
		kind := kindText(p.t)
		switch withoutLength(kind) {
		case "list", "map":
			next = append(next, part{p.path + "[]", p.t.Elem(), p.around})
		case "struct", "tuple":
			if at, inside := p.around[p.t]; inside {
				kind = "=" + at
				break
			}
			fields := infoOf(p.t).fields
			if len(s.Fields)+len(next)+len(fields) > maxFields {
				if hashes[p.t] == "" {
					hashes[p.t] = hashOf(p.t)
				}
				kind = "..." + hashes[p.t]
				break
			}
			around := maps.Clone(p.around)
			around[p.t] = p.path
			for i, f := range fields {
				name := escape.Replace(f.name)
				if kind == "tuple" {
					name = strconv.Itoa(i)
				}
				next = append(next, part{strings.TrimPrefix(p.path+"."+name, "."), f.typ, around})
			}
		}
		s.Fields[p.path] = kind
	}
	return s
}

// hashOf returns a hash of the names and types of all fields in a type.
func hashOf(t reflect.Type) string {
	types, number := []reflect.Type{t}, map[reflect.Type]int{t: 0}
	h := sha256.New()
	for i := 0; i < len(types); i++ {
		t := types[i]
		fields := infoOf(t).fields
		if kind := withoutLength(kindText(t)); kind == "list" || kind == "map" || kind == "ptr" {
			fields = []field{{typ: t.Elem()}}
		}
		fmt.Fprintf(h, "%s %d\n", kindText(t), len(fields))
		for _, f := range fields {
			if _, known := number[f.typ]; !known {
				number[f.typ] = len(types)
				types = append(types, f.typ)
			}
			fmt.Fprintf(h, "%q %d\n", f.name, number[f.typ])
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// escape marks the letters of a name that mean something else in a path.
var escape = strings.NewReplacer(".", `\.`, "[", `\[`)

func keyText(t reflect.Type) string {
	switch {
	case t == timeType:
		return "time"
	case t.Kind() == reflect.Array:
		return "[" + strconv.Itoa(t.Len()) + "]" + keyText(t.Elem())
	case t.Kind() == reflect.Struct:
		var fields []string
		for f := range t.Fields() {
			fields = append(fields, f.Name+" "+keyText(f.Type))
		}
		return "{" + strings.Join(fields, ",") + "}"
	}
	return basicText(t.Kind()) // methods do not matter
}

func kindText(t reflect.Type) string {
	w := wayOf(t)
	switch k := t.Kind(); {
	case k == reflect.Array && w == nil:
		return "[" + strconv.Itoa(t.Len()) + "]" + kindText(reflect.SliceOf(t.Elem()))
	case t == timeType:
		return "time"
	case t == reflect.TypeFor[big.Int]():
		return "int"
	case w != nil && w.name == "MarshalBinary":
		return "bytes"
	case w != nil && w.name == "MarshalText":
		return "text"
	case w != nil || k == reflect.Interface:
		return "any"
	case k == reflect.Struct && isArray(t):
		return "tuple"
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "bytes"
	case k == reflect.Slice:
		return "list"
	}
	return basicText(t.Kind())
}

// withoutLength returns the type of a slice for that of an array, and other types as they are.
func withoutLength(kind string) string {
	if _, slice, ok := strings.Cut(kind, "]"); ok && kind[0] == '[' {
		return slice
	}
	return kind
}

func basicText(k reflect.Kind) string {
	switch {
	case k == reflect.String:
		return "text"
	case k == reflect.Float32 || k == reflect.Float64:
		return "float"
	case k >= reflect.Int && k <= reflect.Int64:
		return "int"
	case k >= reflect.Uint && k <= reflect.Uint64:
		return "uint"
	}
	return k.String()
}

// Encode returns the encoding of the schema. Equal schemas have equal encodings.
func (s *Schema) Encode() []byte { return must(plain.Marshal(s)) }

// ParseSchema decodes a schema, and ignores facts that later versions may add.
func ParseSchema(data []byte) (*Schema, error) {
	s := &Schema{}
	return s, lenient.Unmarshal(data, s)
}

// Comparison tells how the stored schema of a table and that of a program differ.
type Comparison struct {
	Lacks   bool    // rows may have fields that the program lacks
	Union   *Schema // has the fields of both. Nil: the stored one has all
	Changed string  // names a field with another type in the program. Empty: there is none
}

// keyNames matches the names in the type of a key, which are not stored in keys.
var keyNames = regexp.MustCompile(`[^{,\s]+ `)

// Compare compares the stored schema with a program's.
func (s *Schema) Compare(program *Schema) (c Comparison) {
	changed := func(format string, args ...any) {
		if c.Changed == "" {
			c.Changed = fmt.Sprintf(format, args...)
		}
	}
	union := maps.Clone(s.Fields)
	for _, path := range slices.Sorted(maps.Keys(s.Fields)) {
		stored, own := s.Fields[path], program.Fields[path]
		switch {
		case own == "" && program.Fields[parent(path)] == "tuple":
			changed("%s has fewer fields in this program, and is stored without their names", name(parent(path)))
		case own == "":
			c.Lacks = c.Lacks || program.Fields[parent(path)] == "struct"
		case !similar(stored, own):
			changed("%s is stored as %s, and is %s in this program", name(path), stored, own)
		case isStruct(stored) && stored != own: // the schema cannot have all fields that programs write there
			union[path] = "..."
			c.Lacks = c.Lacks || isStruct(own)
		case isStruct(own) && isOpen(stored):
			c.Lacks = true
		}
	}
	for _, path := range slices.Sorted(maps.Keys(program.Fields)) {
		around := parent(path)
		if s.Fields[path] != "" || withoutLength(union[around]) != withoutLength(program.Fields[around]) {
			continue
		}
		union[path] = program.Fields[path]
		if s.Fields[around] == "tuple" {
			changed("%s has more fields in this program, and is stored without their names", name(around))
		}
	}
	if !maps.Equal(union, s.Fields) {
		c.Union = &Schema{Keys: program.Keys, Fields: union}
	}
	for i := range max(len(s.Keys), len(program.Keys)) {
		if i >= len(s.Keys) || i >= len(program.Keys) || keyNames.ReplaceAllString(s.Keys[i], "") != keyNames.ReplaceAllString(program.Keys[i], "") {
			changed("the key is stored as %s, and is %s in this program", strings.Join(s.Keys, ", "), strings.Join(program.Keys, ", "))
			break
		}
	}
	return c
}

// Missing returns the fields that a program's schema lacks, in order. Those inside of them are not listed.
func (s *Schema) Missing(program *Schema) (fields []string) {
	for _, path := range slices.Sorted(maps.Keys(s.Fields)) {
		if program.Fields[path] == "" && program.Fields[parent(path)] == "struct" {
			fields = append(fields, path)
		}
	}
	return fields
}

func name(path string) string {
	if path == "" {
		return "the value"
	}
	return "the field " + path
}

// parent returns the path of the struct, list or map around a part.
func parent(path string) string {
	if p, ok := strings.CutSuffix(path, "[]"); ok {
		return p
	}
	for i := len(path) - 1; i > 0; i-- {
		if path[i] == '.' && path[i-1] != '\\' {
			return path[:i]
		}
	}
	return ""
}

// isStruct reports whether a type has known fields. "..." has not.
func isStruct(t string) bool { return t == "struct" || t[0] == '=' || t[0] == '.' && t != "..." }

// isOpen reports whether values of a type can have any fields.
func isOpen(t string) bool { return t == "any" || t == "map" || t == "..." }

// similar reports whether programs with one type can read values of the other, and the other way round.
func similar(a, b string) bool {
	if a[0] == '[' && b[0] == '[' {
		return a == b // CBOR would cut the longer array
	}
	a, b = withoutLength(a), withoutLength(b)
	form := func(t string) string { // in CBOR
		switch {
		case t == "time":
			return "text"
		case t == "uint":
			return "int"
		case isStruct(t), t == "...", t == "map":
			return "map"
		}
		return t
	}
	return a == "any" || b == "any" || form(a) == form(b)
}

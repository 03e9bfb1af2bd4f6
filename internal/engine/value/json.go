package value

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"
)

// A Form converts the values of one type between CBOR and JSON:
//
//	Go                     JSON
//	bool, string           the same
//	integers               a number; a string of digits if it is beyond ±2⁵³, where many programs lose digits
//	floats                 a number; "NaN", "+Inf" or "-Inf"
//	time.Time              a string as in RFC 3339; null for the zero time
//	[]byte, [n]byte        a string of base64
//	other slices, arrays   an array
//	structs                an object, whose names are those of the CBOR encoding: of the tag cbor or json, or the field's
//	maps                   an object; an integer as key becomes a name of digits
//	a nil pointer or map   null
//	types with methods     what MarshalText or MarshalBinary returns, as a string or as bytes
//
// The type of a value in an any is not known. So JSON must tell it, by an object with one name:
//
//	{"$int": "9007199254740993"}   an integer beyond ±2⁵³
//	{"$float": "NaN"}              a float that is no number. Others have a point or an exponent: 1.0
//	{"$time": "2026-01-02T03:04:05Z"}
//	{"$bytes": "AQI="}
//	{"$cbor": "9w=="}              any other value: its CBOR in base64
//
// Names that begin with $ have another meaning in all objects: "$int:5" is the integer 5 as a key in an any, and
// "$cbor:ZCRpbnQ=" is any other key, such as the text "$int". A value that does not fit its type is written as in an any.
// A value that is nested more than 500 levels deep is written as $cbor, because many programs could not read it.
//
// The method CBOR refuses JSON that would change on its way into the type:
//
//   - text that is not UTF-8, half a surrogate pair, and two names that are one key
//   - null inside a value, except for a pointer, slice, map, any or time
//   - another number of elements or bytes than an array has
//   - a number that a float cannot hold; only a fraction or a number with an exponent is rounded
//
// It also refuses a value that is nested more than 1,000 levels deep.
type Form struct {
	kind  string // as in Schema.Fields, without the length of an array
	elem  *Form  // of a list or map
	key   *Form  // of a map; nil: not known
	parts map[string]part
	tuple []*Form
	skips bool // the parser leaves out the fields that a struct lacks

	// Only the form of a Go type has these facts.
	needed bool  // the type has no nil
	fixed  bool  // the type is an array
	length int   // of an array
	bits   int   // of a float
	size   int64 // of a value in memory, with the target of a pointer
}

// part is a field of a struct.
type part struct {
	key  []byte // its name in CBOR
	form *Form
}

var anything = &Form{kind: "any", bits: 64, size: 16}

// FormOf returns the form of a Go type, which CheckType accepts.
func FormOf(t reflect.Type) *Form { return formOf(t, map[reflect.Type]*Form{}) }

func formOf(t reflect.Type, known map[reflect.Type]*Form) *Form {
	if f := known[t]; f != nil {
		return f
	}
	f := &Form{bits: 64}
	known[t] = f
	pointer := t.Kind() == reflect.Pointer
	t = indirect(t)
	kind := kindText(t)
	f.kind, f.size = withoutLength(kind), int64(t.Size())
	f.needed = !pointer && f.kind != "any" && f.kind != "time" && t.Kind() != reflect.Slice && t.Kind() != reflect.Map
	if f.fixed = kind != f.kind; f.fixed {
		f.length = t.Len()
	}
	if t.Kind() == reflect.Float32 && f.kind == "float" {
		f.bits = 32
	}
	switch f.kind {
	case "list":
		f.elem = formOf(t.Elem(), known)
	case "map":
		f.key, f.elem = formOf(t.Key(), known), formOf(t.Elem(), known)
		if f.key.kind == "any" { // digits could be a text or a number
			*f = *anything
		}
	case "struct":
		f.parts = map[string]part{}
		for _, field := range infoOf(t).fields {
			f.parts[field.name] = part{must(plain.Marshal(field.key())), formOf(field.typ, known)}
		}
	case "tuple":
		for _, field := range infoOf(t).fields {
			f.tuple = append(f.tuple, formOf(field.typ, known))
		}
	}
	return f
}

// Object returns the form of a struct with these fields. It can only convert to JSON.
func Object(fields map[string]*Form) *Form {
	f := &Form{kind: "struct", parts: map[string]part{}}
	for name, form := range fields {
		f.parts[name] = part{form: form}
	}
	return f
}

// Form returns the form of the rows that a schema describes. It can only convert to JSON.
func (s *Schema) Form() *Form {
	inside := map[string][]string{}
	for path := range s.Fields {
		if path != "" {
			inside[parent(path)] = append(inside[parent(path)], path)
		}
	}
	return s.form("", inside, map[string]*Form{})
}

var unescape = strings.NewReplacer(`\.`, ".", `\[`, "[")

func (s *Schema) form(path string, inside map[string][]string, known map[string]*Form) *Form {
	if f := known[path]; f != nil {
		return f
	}
	f := &Form{kind: "any"}
	known[path] = f
	kind := withoutLength(s.Fields[path])
	if around, ok := strings.CutPrefix(kind, "="); ok {
		known[path] = s.form(around, inside, known)
		return known[path]
	}
	switch kind {
	case "list", "map":
		f.elem = s.form(path+"[]", inside, known)
	case "struct":
		f.parts = map[string]part{}
		for _, p := range inside[path] {
			f.parts[unescape.Replace(strings.TrimPrefix(p[len(path):], "."))] = part{form: s.form(p, inside, known)}
		}
	case "tuple":
		for i := range inside[path] {
			f.tuple = append(f.tuple, s.form(strings.TrimPrefix(path+"."+strconv.Itoa(i), "."), inside, known))
		}
	case "bool", "int", "uint", "float", "text", "time", "bytes":
	default: // it has too many fields, or is from a later version
		return f
	}
	f.kind = kind
	return f
}

// exact is the greatest integer that all programs read from JSON without a loss.
const exact = 1 << 53

// The major types of CBOR (RFC 8949, section 3.1).
const (
	majorUint = iota
	majorNegative
	majorBytes
	majorText
	majorArray
	majorMap
	majorTag
	majorOther
)

// head splits the head of a well-formed item from the rest.
func head(data []byte) (major, info byte, n uint64, rest []byte) {
	major, info, rest = data[0]>>5, data[0]&31, data[1:]
	switch info {
	case 24:
		return major, info, uint64(rest[0]), rest[1:]
	case 25:
		return major, info, uint64(binary.BigEndian.Uint16(rest)), rest[2:]
	case 26:
		return major, info, uint64(binary.BigEndian.Uint32(rest)), rest[4:]
	case 27:
		return major, info, binary.BigEndian.Uint64(rest), rest[8:]
	}
	return major, info, uint64(info), rest
}

// indefinite is the info of an item whose length is not in its head.
const indefinite = 31

// AppendJSON appends the JSON of an encoded value. Data that are no CBOR become $bytes.
func (f *Form) AppendJSON(b, data []byte) []byte {
	if err := writable.Wellformed(data); errors.As(err, new(*cbor.MaxNestedLevelError)) {
		return anything.appendString(b, "cbor", base64.StdEncoding.EncodeToString(data))
	} else if err != nil {
		return anything.appendString(b, "bytes", base64.StdEncoding.EncodeToString(data))
	}
	b, _ = f.append(b, data)
	return b
}

// append appends the first item of data, and returns the rest of data.
func (f *Form) append(b, data []byte) (out, rest []byte) {
	major, info, n, rest := head(data)
	if info == indefinite {
		return appendRaw(b, data)
	}
	switch major {
	case majorUint:
		if n <= exact {
			return strconv.AppendUint(b, n, 10), rest
		}
		return f.appendInt(b, new(big.Int).SetUint64(n)), rest
	case majorNegative:
		return f.appendInt(b, new(big.Int).Not(new(big.Int).SetUint64(n))), rest
	case majorBytes:
		return f.appendString(b, "bytes", base64.StdEncoding.EncodeToString(rest[:n])), rest[n:]
	case majorText:
		if !utf8.Valid(rest[:n]) || slices.Contains([]string{"bytes", "int", "uint", "float"}, f.kind) { // a string has another meaning
			return appendRaw(b, data)
		}
		return appendQuoted(b, string(rest[:n])), rest[n:]
	case majorArray:
		b = append(b, '[')
		for i := range n {
			if i > 0 {
				b = append(b, ',')
			}
			b, rest = f.element(i).append(b, rest)
		}
		return append(b, ']'), rest
	case majorMap:
		return f.appendObject(b, rest, n)
	case majorTag:
		inner, info, size, content := head(rest)
		switch {
		case info == indefinite:
		case n == 0 && inner == majorText && lenient.Unmarshal(data[:len(data)-len(content)+int(size)], new(time.Time)) == nil:
			return f.appendString(b, "time", string(content[:size])), content[size:]
		case (n == 2 || n == 3) && inner == majorBytes && size <= maxDigits*2/5: // a byte has less than 2.5 digits
			x := new(big.Int).SetBytes(content[:size])
			if n == 3 {
				x.Not(x)
			}
			return f.appendInt(b, x), content[size:]
		}
		return appendRaw(b, data)
	}
	var x float64
	switch {
	case info == 20 || info == 21:
		return strconv.AppendBool(b, info == 21), rest
	case info == 22:
		return append(b, "null"...), rest
	case info < 25 || lenient.Unmarshal(data[:len(data)-len(rest)], &x) != nil:
		return appendRaw(b, data)
	case math.IsNaN(x) || math.IsInf(x, 0):
		return f.appendString(b, "float", strconv.FormatFloat(x, 'g', -1, 64)), rest
	}
	text := must(json.Marshal(x))
	if b = append(b, text...); !bytes.ContainsAny(text, ".e") {
		b = append(b, ".0"...)
	}
	return b, rest
}

// element returns the form of an element of an array.
func (f *Form) element(i uint64) *Form {
	switch {
	case f.kind == "list":
		return f.elem
	case i < uint64(len(f.tuple)):
		return f.tuple[i]
	}
	return anything
}

func (f *Form) appendObject(b, data []byte, n uint64) (out, rest []byte) {
	b = append(b, '{')
	for i := range n {
		if i > 0 {
			b = append(b, ',')
		}
		var name string
		name, data = f.name(data)
		b = append(appendQuoted(b, name), ':')
		of := anything
		if p, ok := f.parts[name]; ok {
			of = p.form
		} else if f.kind == "map" {
			of = f.elem
		}
		b, data = of.append(b, data)
	}
	return append(b, '}'), data
}

// name returns the name in JSON for the key of a map, and the rest of data.
func (f *Form) name(data []byte) (name string, rest []byte) {
	major, info, n, rest := head(data)
	switch {
	case info == indefinite:
	case major == majorText && utf8.Valid(rest[:n]) && !bytes.HasPrefix(rest[:n], []byte("$")):
		return string(rest[:n]), rest[n:]
	case major == majorUint || major == majorNegative:
		x := new(big.Int).SetUint64(n)
		if major == majorNegative {
			x.Not(x)
		}
		if f.kind == "any" {
			return "$int:" + x.String(), rest
		}
		return x.String(), rest
	}
	item, rest := first(data)
	return "$cbor:" + base64.StdEncoding.EncodeToString(item), rest
}

func (f *Form) appendInt(b []byte, x *big.Int) []byte {
	if x.IsInt64() && x.Int64() >= -exact && x.Int64() <= exact {
		return strconv.AppendInt(b, x.Int64(), 10)
	}
	kind := "int"
	if f.kind == "uint" {
		kind = "uint"
	}
	return f.appendString(b, kind, x.String())
}

// appendString appends the text of a value of some kind, and says the kind if the form does not.
func (f *Form) appendString(b []byte, kind, text string) []byte {
	if f.kind == kind {
		return appendQuoted(b, text)
	}
	return append(appendQuoted(append(append(append(b, `{"$`...), kind...), `":`...), text), '}')
}

func appendRaw(b, data []byte) (out, rest []byte) {
	item, rest := first(data)
	return anything.appendString(b, "cbor", base64.StdEncoding.EncodeToString(item)), rest
}

// first splits the first item from data, which are well-formed.
func first(data []byte) (item, rest []byte) {
	rest = skip(data)
	return data[:len(data)-len(rest)], rest
}

func skip(data []byte) (rest []byte) {
	major, info, n, rest := head(data)
	if info == indefinite {
		for rest[0] != 0xff {
			rest = skip(rest)
		}
		return rest[1:]
	}
	switch major {
	case majorBytes, majorText:
		return rest[n:]
	case majorMap:
		n *= 2
	case majorTag:
		n = 1
	case majorArray:
	default:
		n = 0
	}
	for range n {
		rest = skip(rest)
	}
	return rest
}

func appendQuoted(b []byte, text string) []byte {
	if !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
		return append(append(append(b, '"'), text...), '"')
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if err := e.Encode(text); err != nil {
		panic(err) // a string can always be encoded
	}
	return append(b, bytes.TrimSuffix(out.Bytes(), []byte("\n"))...)
}

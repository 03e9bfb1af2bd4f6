package value

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
)

// CBOR returns the encoding of a value in JSON. The form must be of a Go type.
func (f *Form) CBOR(text []byte) ([]byte, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var x any
	if err := d.Decode(&x); err != nil {
		return nil, fmt.Errorf("no JSON: %w", err)
	}
	if _, err := d.Token(); err != io.EOF { //nolint:errorlint // it is never wrapped
		return nil, fmt.Errorf("there is more than one value")
	}
	return f.encode(nil, x)
}

// inPart adds the name of a part to its error, unless that is long already: each level of a deep value would copy it.
func inPart(name string, err error) error {
	const maxError = 1000 // bytes
	if len(err.Error()) > maxError {
		return err
	}
	return fmt.Errorf("%.100s: %w", name, err)
}

func appendHead(b []byte, major byte, n uint64) []byte {
	switch major <<= 5; {
	case n < 24:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}

func (f *Form) encode(b []byte, x any) ([]byte, error) {
	if fields, ok := x.(map[string]any); ok && len(fields) == 1 {
		for name, x := range fields {
			if kind, ok := strings.CutPrefix(name, "$"); ok && !strings.Contains(kind, ":") {
				return encodeKind(b, kind, x)
			}
		}
	}
	kind := f.kind
	switch x := x.(type) {
	case nil:
		return append(b, majorOther<<5|22), nil
	case bool:
		if kind == "any" || kind == "bool" {
			return append(b, must(plain.Marshal(x))...), nil
		}
	case json.Number:
		if kind == "any" {
			kind = "int"
			if strings.ContainsAny(string(x), ".eE") {
				kind = "float"
			}
		}
		if kind == "int" || kind == "uint" || kind == "float" {
			return encodeString(b, kind, string(x))
		}
	case string:
		if kind == "any" {
			kind = "text"
		}
		if f.elem == nil && f.parts == nil && f.tuple == nil && kind != "bool" {
			return encodeString(b, kind, x)
		}
	case []any:
		if kind == "any" || kind == "list" || kind == "tuple" {
			b = appendHead(b, majorArray, uint64(len(x)))
			for i, x := range x {
				var err error
				if b, err = f.element(uint64(i)).encode(b, x); err != nil {
					return nil, inPart(fmt.Sprint("element ", i), err)
				}
			}
			return b, nil
		}
	case map[string]any:
		if kind == "any" || kind == "struct" || kind == "map" {
			return f.encodeObject(b, x)
		}
	}
	return nil, fmt.Errorf("%.100s is no %s", must(json.Marshal(x)), kind)
}

// encodeObject encodes an object. Its keys have the order that Encode gives them.
func (f *Form) encodeObject(b []byte, x map[string]any) ([]byte, error) {
	type entry struct {
		part
		name string
	}
	entries := make([]entry, 0, len(x))
	for name := range x {
		if f.skips && f.parts[name].form == nil {
			continue
		}
		p, err := f.part(name)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry{p, name})
	}
	slices.SortFunc(entries, func(a, b entry) int { return bytes.Compare(a.key, b.key) })
	b = appendHead(b, majorMap, uint64(len(entries)))
	for _, e := range entries {
		var err error
		if b, err = e.form.encode(append(b, e.key...), x[e.name]); err != nil {
			return nil, inPart(e.name, err)
		}
	}
	return b, nil
}

// part returns the key in CBOR for a name in JSON, and the form of its value.
func (f *Form) part(name string) (p part, err error) {
	p.form = anything
	if f.elem != nil {
		p.form = f.elem
	}
	kind := "text"
	switch digits, number := strings.CutPrefix(name, "$int:"); {
	case f.kind == "struct":
		p, ok := f.parts[name]
		if !ok {
			return p, fmt.Errorf("there is no field %q, only %q", name, slices.Sorted(maps.Keys(f.parts)))
		}
		return p, nil
	case number:
		name, kind = digits, "int"
	case strings.HasPrefix(name, "$cbor:"):
		name, kind = name[len("$cbor:"):], "cbor"
	case f.key != nil && f.key.kind != "time": // a time is a text, as the program encodes it
		kind = f.key.kind
	}
	if p.key, err = encodeString(nil, kind, name); err != nil {
		err = fmt.Errorf("the name %q: %w", name, err)
	}
	return p, err
}

// encodeKind encodes a value whose kind the JSON tells.
func encodeKind(b []byte, kind string, x any) ([]byte, error) {
	text, ok := x.(string)
	switch {
	case !ok:
		return nil, fmt.Errorf("$%s needs a string", kind)
	case kind == "time":
		b = appendHead(b, majorTag, 0)
	case kind != "int" && kind != "float" && kind != "bytes" && kind != "cbor":
		return nil, fmt.Errorf("a name cannot begin with $, except $int, $float, $time, $bytes and $cbor: write it as $cbor: and the base64 of its CBOR")
	}
	return encodeString(b, kind, text)
}

// encodeString encodes a value of some kind, which is not an array or object.
func encodeString(b []byte, kind, text string) ([]byte, error) {
	switch kind {
	case "text":
		return append(appendHead(b, majorText, uint64(len(text))), text...), nil
	case "time":
		at, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return nil, fmt.Errorf("%.100q is no time as in 2026-01-02T03:04:05Z", text)
		}
		data, err := plain.Marshal(at)
		if err != nil {
			return nil, fmt.Errorf("the time %.100q: %w", text, err)
		}
		return append(b, data...), nil
	case "int", "uint":
		if len(text) > maxDigits {
			return nil, fmt.Errorf("%.100q is no integer of at most %d digits", text, maxDigits)
		}
		x, ok := new(big.Int).SetString(text, 10)
		if !ok {
			return nil, fmt.Errorf("%.100q is no integer", text)
		}
		return append(b, must(plain.Marshal(x))...), nil
	case "float":
		x, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return nil, fmt.Errorf("%.100q is no number of 64 bits", text)
		}
		return append(b, must(plain.Marshal(x))...), nil
	case "bytes", "cbor":
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%.100q is no base64: %w", text, err)
		}
		if kind == "bytes" {
			return append(appendHead(b, majorBytes, uint64(len(data))), data...), nil
		}
		if err := lenient.Wellformed(data); err != nil {
			return nil, fmt.Errorf("$cbor: %w", err)
		}
		return append(b, data...), nil
	}
	return nil, fmt.Errorf("%.100q is no %s", text, kind)
}

// maxDigits limits the integers that are read, because the time for it grows with the square of their length.
const maxDigits = 1000

package value

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// CBOR returns the encoding of a value in JSON. The form must be of a Go type. CBOR refuses what the type would not keep as it
// is written: see Form. It takes a few bytes of memory for each byte of text.
func (f *Form) CBOR(text []byte) ([]byte, error) { return (&parser{exact: true}).parse(f, text) }

// PlainCBOR is like the method CBOR for an any, but names that begin with $ have no other meaning.
func PlainCBOR(text []byte) ([]byte, error) {
	return (&parser{exact: true, plain: true}).parse(anything, text)
}

// parser converts JSON to CBOR, token by token.
type parser struct {
	exact   bool // refuse values that their type would change, and deep ones
	plain   bool // see PlainCBOR
	from    *jsontext.Decoder
	out     []byte
	entries []entry // of the objects that have begun
	scratch []byte
}

// entry is where a key and its value are in parser.out.
type entry struct{ begin, value, end uint32 }

func (p *parser) parse(f *Form, text []byte) ([]byte, error) {
	p.from = jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true)) // endObject finds them with less memory
	if err := p.next(f); err != nil {
		return nil, err
	}
	if _, err := p.from.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more than one value")
	}
	return p.out, nil
}

func (p *parser) token() (jsontext.Token, error) {
	t, err := p.from.ReadToken()
	return t, SyntaxError(err)
}

// SyntaxError returns an error of package jsontext in words for users. It returns nil for nil.
func SyntaxError(err error) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("no JSON: %w, at byte %d", syntax.Err, syntax.ByteOffset)
	}
	if errors.Is(err, io.EOF) {
		return errors.New("no JSON: the text is empty")
	}
	return err
}

// next converts the next value.
func (p *parser) next(f *Form) error {
	t, err := p.token()
	if err != nil {
		return err
	}
	return p.value(f, t)
}

// value converts the value that begins with a token.
func (p *parser) value(f *Form, t jsontext.Token) error {
	if p.exact && p.from.StackDepth() > maxRead {
		return fmt.Errorf("the value is nested more than %d levels deep", maxRead)
	}
	switch kind := f.kind; t.Kind() {
	case 'n':
		if !p.exact || !f.needed || p.from.StackDepth() == 0 {
			p.out = append(p.out, majorOther<<5|22)
			return nil
		}
	case 't', 'f':
		if kind == "any" || kind == "bool" {
			p.out = append(p.out, must(plain.Marshal(t.Bool()))...)
			return nil
		}
	case '0':
		text := t.String()
		if kind == "any" {
			kind = "int"
			if strings.ContainsAny(text, ".eE") {
				kind = "float"
			}
		}
		if kind == "int" || kind == "uint" || kind == "float" {
			return p.scalar(f, kind, text)
		}
	case '"':
		if kind == "any" {
			kind = "text"
		}
		return p.scalar(f, kind, t.String())
	case '[':
		if kind == "any" || kind == "list" || kind == "tuple" {
			return p.array(f)
		}
		return fmt.Errorf("an array is no %s", kind)
	case '{':
		return p.object(f)
	}
	return fmt.Errorf("%.100s is no %s", t.String(), f.kind)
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

// setHead writes a head in place of the byte that was left for it.
func (p *parser) setHead(at int, major byte, n int) {
	p.out = slices.Replace(p.out, at, at+1, appendHead(make([]byte, 0, 9), major, uint64(n))...)
}

// array converts an array that has begun.
func (p *parser) array(f *Form) error {
	at, n := len(p.out), 0
	for p.out = append(p.out, 0); p.from.PeekKind() != ']'; n++ {
		if err := p.next(f.element(uint64(n))); err != nil {
			return inPart(fmt.Sprint("element ", n), err)
		}
	}
	if p.exact && f.fixed && n != f.length {
		return fmt.Errorf("there are %d elements, and the type has %d", n, f.length)
	}
	p.setHead(at, majorArray, n)
	_, err := p.token()
	return err
}

// object converts an object that has begun.
func (p *parser) object(f *Form) error {
	at, around := len(p.out), len(p.entries)
	p.out = append(p.out, 0)
	fits := f.kind == "any" || f.kind == "struct" || f.kind == "map"
	for first := true; p.from.PeekKind() != '}'; first = false {
		t, err := p.token()
		if err != nil {
			return err
		}
		name := t.String()
		if t, err = p.token(); err != nil {
			return inPart(name, err)
		}
		kind, marked := strings.CutPrefix(name, "$")
		marked = marked && first && !p.plain && !strings.Contains(kind, ":")
		if marked && t.Kind() == '"' {
			if t = t.Clone(); p.from.PeekKind() == '}' {
				p.out = p.out[:at]
				return p.marked(f, kind, t.String())
			}
		}
		if !fits {
			break
		}
		if err := p.entry(f, name, t); err != nil {
			return err
		}
		if marked && p.from.PeekKind() == '}' {
			return fmt.Errorf("$%.100s needs a string", kind)
		}
	}
	if !fits {
		return fmt.Errorf("an object is no %s", f.kind)
	}
	return p.endObject(f, at, around)
}

// entry converts a name and the value that begins with a token.
func (p *parser) entry(f *Form, name string, t jsontext.Token) (err error) {
	if f.skips && f.parts[name].form == nil {
		depth := p.from.StackDepth()
		for open := t.Kind() == '{' || t.Kind() == '['; open && err == nil && p.from.StackDepth() >= depth; {
			_, err = p.token()
		}
		return err
	}
	e := entry{begin: uint32(len(p.out))}
	form, err := p.key(f, name)
	if err != nil {
		return err
	}
	e.value = uint32(len(p.out))
	if err := p.value(form, t); err != nil {
		return inPart(name, err)
	}
	e.end = uint32(len(p.out))
	p.entries = append(p.entries, e)
	return nil
}

// endObject gives the keys the order that Encode gives them. The object begins at p.out[at], and its entries at p.entries[around].
func (p *parser) endObject(f *Form, at, around int) error {
	entries := p.entries[around:]
	p.entries = p.entries[:around]
	compare := func(a, b entry) int { return bytes.Compare(p.out[a.begin:a.value], p.out[b.begin:b.value]) }
	sorted := slices.IsSortedFunc(entries, compare)
	slices.SortFunc(entries, compare)
	for i := 1; i < len(entries); i++ {
		if compare(entries[i-1], entries[i]) == 0 {
			name, _ := f.name(p.out[entries[i].begin:])
			return fmt.Errorf("the name %.100q is there twice", name)
		}
	}
	if !sorted {
		p.scratch = slices.Grow(p.scratch[:0], len(p.out)-at)
		for _, e := range entries {
			p.scratch = append(p.scratch, p.out[e.begin:e.end]...)
		}
		copy(p.out[at+1:], p.scratch)
	}
	p.setHead(at, majorMap, len(entries))
	_, err := p.token()
	return err
}

// key converts a name to a key, and returns the form of its value.
func (p *parser) key(f *Form, name string) (*Form, error) {
	kind, text := "text", name
	switch digits, number := strings.CutPrefix(name, "$int:"); {
	case p.plain:
	case f.kind == "struct":
		field, ok := f.parts[name]
		if !ok {
			return nil, fmt.Errorf("there is no field %.100q, only %q", name, slices.Sorted(maps.Keys(f.parts)))
		}
		p.out = append(p.out, field.key...)
		return field.form, nil
	case number:
		text, kind = digits, "int"
	case strings.HasPrefix(name, "$cbor:"):
		text, kind = name[len("$cbor:"):], "cbor"
	case f.key != nil && f.key.kind != "time": // a time is a text, as the program encodes it
		kind = f.key.kind
	}
	if err := p.scalar(cmp.Or(f.key, anything), kind, text); err != nil {
		return nil, fmt.Errorf("the name %.100q: %w", name, err)
	}
	return cmp.Or(f.elem, anything), nil
}

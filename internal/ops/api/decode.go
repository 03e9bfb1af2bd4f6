package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// maxElements limits a list in a request. A write of more items would be too large.
const maxElements = MaxBatch / ItemBytes

// decode decodes the JSON of a request into a struct. hint says what to send. It stops at the first fault, so a wrong request
// takes little memory.
//
// A field is required unless it has the option omitempty. Null counts as an absent field, and letter case does not count
// in names. A tag refuse with "null", "zero" or both refuses a value that would count as absent, but that a client may mean otherwise.
func decode(body []byte, hint string, into any) (err error) {
	if !utf8.Valid(body) || bytes.IndexByte(body, 0) >= 0 || bytes.Contains(body, []byte("\ufeff")) { // as programs of Windows write it
		if body, err = text.Decode(body); err != nil {
			return fail(CodeBadRequest, hint, "bad request: %v", err)
		}
	}
	from := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true)) // decodeStruct finds them in each case
	if err = decodeValue(from, reflect.ValueOf(into).Elem()); err == nil {
		if _, err = from.ReadToken(); errors.Is(err, io.EOF) {
			return nil
		}
		return fail(CodeBadRequest, "send one object, and count its braces", "bad request: there is more text after the object")
	}
	if coded, ok := errors.AsType[*Error](err); ok {
		return coded
	}
	at := ""
	if pointer := from.StackPointer(); pointer != "" {
		at = fmt.Sprintf(" at %.100q", pointer)
	}
	return fail(CodeBadRequest, hint, "bad request%s: %.300s", at, value.SyntaxError(err))
}

var rawMessage = reflect.TypeFor[json.RawMessage]()

// decodeValue decodes the next value, which may not be null.
func decodeValue(from *jsontext.Decoder, to reflect.Value) error {
	switch t := to.Type(); {
	case t.Kind() == reflect.Struct:
		return decodeStruct(from, to)
	case t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct:
		to.Set(reflect.New(t.Elem()))
		return decodeStruct(from, to.Elem())
	case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		return decodeList(from, to)
	}
	raw, err := from.ReadValue()
	if err != nil {
		return err
	}
	if raw.Kind() == 'n' || raw.Kind() == '[' && to.Type() != rawMessage && bytes.Contains(raw, []byte("null")) { // bytes may be numbers
		return errors.New("null is no value here")
	}
	err = json.Unmarshal(raw, to.Addr().Interface())
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%.100s does not fit there", wrong.Value)
	}
	return err
}

// begin reads the first token of an object or an array.
func begin(from *jsontext.Decoder, want jsontext.Kind, what string) error {
	t, err := from.ReadToken()
	if err == nil && t.Kind() != want {
		return fmt.Errorf("%s is needed", what)
	}
	return err
}

func decodeList(from *jsontext.Decoder, to reflect.Value) error {
	if err := begin(from, '[', "an array"); err != nil {
		return err
	}
	for n := 0; from.PeekKind() != ']'; n++ {
		if n == maxElements {
			return fail(CodeTooLarge, "send fewer at once", "a list has more than %d elements", maxElements)
		}
		to.Grow(1)
		to.SetLen(n + 1)
		if err := decodeValue(from, to.Index(n)); err != nil {
			return err
		}
	}
	_, err := from.ReadToken()
	return err
}

func decodeStruct(from *jsontext.Decoder, to reflect.Value) error {
	if err := begin(from, '{', "an object"); err != nil {
		return err
	}
	fields := fieldsOf(to.Type())
	seen := make([]bool, len(fields))
	for from.PeekKind() != '}' {
		t, err := from.ReadToken()
		if err != nil {
			return err
		}
		name := t.String()
		i := slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, name) })
		switch {
		case i < 0:
			return fmt.Errorf("unknown field %.100q", name)
		case seen[i]:
			return fmt.Errorf("the field %s is there twice", fields[i].name)
		}
		seen[i] = true
		if err := fields[i].decode(from, to.Field(i)); err != nil {
			return err
		}
	}
	_, err := from.ReadToken()
	for i, f := range fields {
		if f.required && !seen[i] {
			return cmp.Or(err, fmt.Errorf("the field %s is missing", f.name))
		}
	}
	return err
}

// field is a field of a request.
type field struct {
	name     string
	required bool
	refuse   string // the tag
}

func (f field) decode(from *jsontext.Decoder, to reflect.Value) error {
	if from.PeekKind() == 'n' && !f.required && !strings.Contains(f.refuse, "null") {
		return from.SkipValue()
	}
	err := decodeValue(from, to)
	if err == nil && strings.Contains(f.refuse, "zero") && to.IsZero() {
		return fmt.Errorf("%s cannot be 0 or empty: give it a value, or leave it out", f.name)
	}
	return err
}

var knownFields sync.Map // []field by reflect.Type

// fieldsOf returns the fields of a struct, in their order.
func fieldsOf(t reflect.Type) (fields []field) {
	if known, ok := knownFields.Load(t); ok {
		return known.([]field)
	}
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		fields = append(fields, field{name, options != "omitempty", f.Tag.Get("refuse")})
	}
	knownFields.Store(t, fields)
	return fields
}

// onlyFields returns an error if a request has a value in another field than those that its route takes.
func onlyFields(request any, names []string) error {
	v := reflect.ValueOf(request)
	for i, f := range fieldsOf(v.Type()) {
		if !v.Field(i).IsZero() && !slices.Contains(names, f.name) {
			return fail(CodeBadRequest, "its fields are: "+cmp.Or(strings.Join(names, ", "), "none"), "this route does not take the field %s", f.name)
		}
	}
	return nil
}

package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/url"
	"reflect"
	"time"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// Table selects rows of a table with keys of type K and values of type V. A table that was never written has no rows.
// Use the program's types: a string in place of []byte gets base64.
type Table[K comparable, V any] struct {
	Machine, Name string
	// Of has the collection's own keys, if the program gave it some.
	Of []any
	// From and To limit Rows and Watch to From <= key < To. Nil and the empty string are no limit.
	From, To *K
}

// KV returns the group's key-value map.
func KV() Table[string, []byte] { return Table[string, []byte]{Machine: "logmesh", Name: "kv"} }

// Get returns the value of a key in the group's key-value map, and whether there is one.
func (c *Client) Get(ctx context.Context, key string) (value []byte, ok bool, err error) {
	return KV().Get(ctx, c, key)
}

// Row is a row of a table.
type Row[K comparable, V any] struct {
	Key   K
	Value V
}

// Get returns the value of a key, and whether there is one.
func (t Table[K, V]) Get(ctx context.Context, c *Client, key K) (value V, ok bool, err error) {
	for row, err := range t.pages(ctx, c, map[string]any{"key": key}) {
		return row.Value, err == nil, err
	}
	return value, false, nil
}

// Rows yields the rows in the order of their keys. It reads up to 1,000 at a time, so later rows may be newer than earlier
// ones. An error ends the sequence.
func (t Table[K, V]) Rows(ctx context.Context, c *Client) iter.Seq2[Row[K, V], error] {
	return t.pages(ctx, c, t.bounds())
}

// By is like Rows, but yields the rows for which an index of the program has a value. These are the rows that Index.Get yields on
// a member. A struct or an array can also be given as a string with a JSON array of its fields.
//
// By does not use From and To. It yields no rows for an index that no program has written, or for a value of another type.
//
// A node whose program lacks the index cannot check a row that was written without the index.
// By then ends with an *Error whose Code is "type_unknown", until a member has called Index.Build.
func (t Table[K, V]) By(ctx context.Context, c *Client, index string, value any) iter.Seq2[Row[K, V], error] {
	switch x := reflect.ValueOf(value); {
	case x.CanFloat() && math.IsInf(x.Float(), 0): // JSON would have quotes
		value = fmt.Sprint(x.Float())
	case hasFields(x):
		text, err := fieldsJSON(x)
		if err != nil {
			return func(yield func(Row[K, V], error) bool) { yield(Row[K, V]{}, err) }
		}
		value = text
	}
	return t.pages(ctx, c, map[string]any{"index": index, "by": value})
}

func hasFields(x reflect.Value) bool {
	return x.Kind() == reflect.Array || x.Kind() == reflect.Struct && x.Type() != reflect.TypeFor[time.Time]()
}

// fieldsJSON returns a JSON array with the innermost fields of a key.
func fieldsJSON(key reflect.Value) (string, error) {
	if _, err := keyJSON(key.Interface()); err != nil {
		return "", err
	}
	var fields [][]byte
	var add func(x reflect.Value)
	add = func(x reflect.Value) {
		switch {
		case !hasFields(x):
			text, _ := keyJSON(x.Interface()) // the whole key has one
			fields = append(fields, text)
		case x.Kind() == reflect.Array:
			for i := range x.Len() {
				add(x.Index(i))
			}
		default:
			for i := range x.NumField() {
				add(x.Field(i))
			}
		}
	}
	add(key)
	return fmt.Sprintf("[%s]", bytes.Join(fields, []byte(","))), nil
}

func (t Table[K, V]) bounds() map[string]any {
	keys := map[string]any{}
	if t.From != nil {
		keys["from"] = *t.From
	}
	if t.To != nil {
		keys["to"] = *t.To
	}
	return keys
}

func (t Table[K, V]) pages(ctx context.Context, c *Client, keys map[string]any) iter.Seq2[Row[K, V], error] {
	return func(yield func(Row[K, V], error) bool) {
		s, err := t.selection(keys)
		for more := true; more && err == nil; {
			var page struct {
				Rows []record
				More bool
			}
			s.query.Set("limit", "1000")
			err = c.read(ctx, "/v1/table", s.query, &page)
			for i := 0; i < len(page.Rows) && err == nil; i++ {
				var row Row[K, V]
				if err = s.decode(page.Rows[i], &row.Key, &row.Value); err == nil && !yield(row, nil) {
					return
				}
				s.query.Set("after", page.Rows[i].ID)
			}
			more = page.More && len(page.Rows) > 0
		}
		if err != nil {
			yield(Row[K, V]{}, err)
		}
	}
}

// selection has the parameters that select rows, and decodes these rows.
type selection struct {
	query        url.Values
	keys, values value.Converter
}

// record is a row as the API has it.
type record struct {
	ID         string
	Of         []json.RawMessage
	Key, Value json.RawMessage
}

// selection returns the selection with some parameters, whose values are keys.
func (t Table[K, V]) selection(keys map[string]any) (s selection, err error) {
	s.query = url.Values{"machine": {t.Machine}, "table": {t.Name}}
	if kv := KV(); t.Machine == kv.Machine && t.Name == kv.Name && reflect.TypeFor[V]().Kind() == reflect.String {
		return s, errors.New("the values of the key-value map are bytes: use client.KV")
	}
	if s.keys, err = value.NewKeyConverter(reflect.TypeFor[K]()); err != nil {
		return s, err
	}
	if s.values, err = value.NewConverter(reflect.TypeFor[V]()); err != nil {
		return s, err
	}
	own := make([][]byte, len(t.Of))
	for i, key := range t.Of {
		if own[i], err = keyJSON(key); err != nil {
			return s, err
		}
	}
	if len(own) > 0 {
		s.query.Set("of", fmt.Sprintf("[%s]", bytes.Join(own, []byte(","))))
	}
	for name, key := range keys {
		text, err := keyJSON(key)
		if err != nil {
			return s, err
		}
		unquoted := string(text)
		switch x := reflect.ValueOf(key); {
		case x.Kind() == reflect.String:
			unquoted = x.String()
		case !x.CanFloat():
			_ = json.Unmarshal(text, &unquoted) // other values than times and large integers stay as they are
		}
		s.query.Set(name, unquoted)
	}
	return s, nil
}

func keyJSON(key any) ([]byte, error) {
	if key == nil {
		return nil, errors.New("nil cannot be a key")
	}
	c, err := value.NewKeyConverter(reflect.TypeOf(key))
	if err != nil {
		return nil, err
	}
	return c.Marshal(key)
}

func (s selection) decode(r record, key, value any) error {
	err := cmp.Or(s.keys.Unmarshal(r.Key, key), s.values.Unmarshal(r.Value, value))
	if len(r.Of) > 0 && !s.query.Has("of") {
		err = errors.New("the table has several collections: name one in Table.Of")
	}
	if err != nil {
		return fmt.Errorf("the row %.100s of %s.%s: %w", r.Key, s.query.Get("machine"), s.query.Get("table"), err)
	}
	return nil
}

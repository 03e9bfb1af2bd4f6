package tables

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// A Collection converts the rows of a table to JSON, as value.Form says. It knows their types from the description that
// programs store with their first write.
type Collection struct {
	table Table
	part  byte
	own   int       // how many keys of its own the collection has
	keys  []keyKind // its own, and then that of the rows
	value *value.Form
	of    string // the encoding of its own keys; empty: all collections with this name
}

// An UndescribedError says that the types of a table's rows are not known.
type UndescribedError struct{ Table Table }

// Error says what to do.
func (e *UndescribedError) Error() string {
	return fmt.Sprintf("the rows of %v have no description of their types: programs of this version store one with their next write, except for locks", e.Table)
}

// maxOwnKeys limits the keys of its own for which a collection is found.
const maxOwnKeys = 8

// Open finds the collection with some keys of its own, which are a JSON array. An empty text stands for none, and then
// for all collections of the table. Open returns nil if the table has no rows yet.
func Open(v machine.View, t Table, of string) (*Collection, error) {
	var own []json.RawMessage
	if of != "" {
		if err := json.Unmarshal([]byte(of), &own); err != nil {
			return nil, fmt.Errorf("of is no JSON array with the collection's own keys: %w", err)
		}
	}
	if t == KeyValue && len(own) == 0 {
		return open(t, 0, 0, keyValueTypes, nil)
	}
	tx := machine.StateTx(v)
	for n := len(own); n <= maxOwnKeys; n++ {
		for _, part := range []byte{0, 1} { // the elements of a List are in the second
			if text, ok := tx.Schema(state.SchemaKey(t.Machine, t.Name, part, byte(n))); ok {
				return open(t, part, n, text, own)
			}
		}
		if of != "" {
			break
		}
	}
	if of != "" {
		if c, _ := Open(v, t, ""); c != nil { // otherwise the table has no description, which the next step reports
			return nil, fmt.Errorf("of has %d keys, but the collections of %v have %d", len(own), t, c.own)
		}
	}
	if rows, _ := Rows(v, Query{Table: t, Limit: 1}); len(rows) > 0 {
		return nil, &UndescribedError{t}
	}
	return nil, nil //nolint:nilnil // the documentation says it
}

// KeyValue is the table of package kv.
var KeyValue = Table{"logmesh", "kv"}

// keyValueTypes describes KeyValue, which earlier versions did not do.
var keyValueTypes = string(value.Describe([]reflect.Type{reflect.TypeFor[string]()}, reflect.TypeFor[[]byte]()).Encode())

func open(t Table, part byte, own int, text string, of []json.RawMessage) (*Collection, error) {
	d, err := parseDescription(text)
	if err != nil || len(d.keys) <= own {
		return nil, errors.Join(&UndescribedError{t}, err)
	}
	c := &Collection{table: t, part: part, own: own, keys: d.keys[:own+1], value: d.value}
	var b []byte
	for i, text := range of {
		if b, err = c.keys[i].append(b, text); err != nil {
			return nil, fmt.Errorf("of: %w", err)
		}
	}
	c.of = string(b)
	return c, nil
}

// append appends the encoding of a key in JSON.
func (k keyKind) append(b, text []byte) ([]byte, error) {
	data, err := k.form.CBOR(text)
	if err != nil {
		return nil, err
	}
	x := reflect.New(k.Type)
	if err := value.DecodeKnown(data, x.Interface()); err != nil {
		return nil, err
	}
	return state.AppendKey(b, x.Elem()), nil
}

// key returns the encoding of a row's key. Texts and times need no quotes.
func (c *Collection) key(text string) (string, error) {
	k, data := c.keys[c.own], []byte(text)
	if k.Kind() == reflect.String {
		return string(state.AppendKey(nil, reflect.ValueOf(text))), nil
	}
	if k.Type == reflect.TypeFor[time.Time]() && text != "null" {
		data, _ = json.Marshal(text) // a string can always be encoded
	}
	b, err := k.append(nil, data)
	return string(b), err
}

func (c *Collection) prefix() string {
	return c.table.prefix() + string([]byte{c.part, byte(c.own)}) + c.of
}

// Selection selects rows of a collection. Keys are in JSON, but texts and times are without quotes. An empty text is no limit.
type Selection struct {
	Key      string // only this row
	EmptyKey bool   // only the row whose key is the empty text
	From, To string // from <= key < to

	// Index and By select the rows for which an Index has a value. A struct is a JSON array of its fields.
	Index, By string

	// Prefix leaves only the rows whose first field begins with this text. That is the field of the collection's own keys,
	// if it has some. A key or a limit outside the prefix causes ErrOutside.
	Prefix string
}

// errOf says that keys mean nothing without those of the collection.
var errOf = errors.New("the table has a collection for each of its own keys: name them in of, as a JSON array")

// bounds returns the range of the stored keys from <= key < to.
func (c *Collection) bounds(s Selection) (from, to string, err error) {
	if from, to, err = c.namedBounds(s); err != nil || s.Prefix == "" {
		return from, to, err
	}
	return c.narrow(s, from, to)
}

// namedBounds is bounds without the selection's Prefix.
func (c *Collection) namedBounds(s Selection) (from, to string, err error) {
	prefix := c.prefix()
	from, to = prefix, state.End(prefix)
	if s == (Selection{Prefix: s.Prefix}) {
		return from, to, nil
	}
	if c.own > 0 && c.of == "" {
		return "", "", errOf
	}
	set := func(text string, limit *string) {
		if text == "" && !s.EmptyKey || err != nil {
			return
		}
		var key string
		if key, err = c.key(text); err != nil {
			err = fmt.Errorf("the key %.100q: %w", text, err)
		}
		*limit = prefix + key
	}
	set(s.From, &from)
	set(s.To, &to)
	if s.Key != "" || s.EmptyKey {
		set(s.Key, &from)
		to = from + "\x00"
	}
	return from, max(from, to), err
}

// form returns the form of a row. A Queue describes only the values of its jobs. It differs from a Map by the rows of its
// second part, which has the order of the jobs.
func (c *Collection) form(v machine.View, data []byte) *value.Form {
	const jobHead = "\xa3\x62At" // of three fields, and the name of the first
	form := c.value
	if c.part == 0 && bytes.HasPrefix(data, []byte(jobHead)) {
		order := c.table.prefix() + "\x01"
		machine.StateTx(v).Scan(order, state.End(order), false, func(string, []byte) bool {
			form = value.Object(map[string]*value.Form{"At": value.FormOf(reflect.TypeFor[time.Time]()), "Value": c.value})
			return false
		})
	}
	return form
}

// Record is a row in JSON.
type Record struct {
	ID    string            `json:"id"`           // place of the row in its table
	Of    []json.RawMessage `json:"of,omitempty"` // the collection's own keys
	Key   json.RawMessage   `json:"key"`
	Value json.RawMessage   `json:"value"`
}

// record returns a row in JSON.
func (c *Collection) record(v machine.View, key string, data []byte) Record {
	id := key[len(c.table.prefix()):]
	r := Record{ID: base64.RawURLEncoding.EncodeToString([]byte(id)), Value: c.form(v, data).AppendJSON(nil, data)}
	rest := id[2:]
	for i, k := range c.keys {
		x := reflect.New(k.Type).Elem()
		next, err := state.ParseKey(rest, x)
		encoded, encodeErr := value.Encode(x.Interface())
		if err != nil || encodeErr != nil { // collections with one name may have keys of different types
			r.Of, r.Key = nil, fmt.Appendf(nil, `{"$bytes":%q}`, base64.StdEncoding.EncodeToString([]byte(id[2:])))
			return r
		}
		rest = next
		if text := k.form.AppendJSON(nil, encoded); i < c.own {
			r.Of = append(r.Of, text)
		} else {
			r.Key = text
		}
	}
	return r
}

// Page limits the rows of an answer.
type Page struct {
	After string // the ID of a Record: only rows behind it
	Limit int    // of the rows
	Bytes int    // of their keys and values together, unless the first one is larger
}

// Records returns rows in the order of their keys, and whether there are more.
func (c *Collection) Records(v machine.View, s Selection, p Page) (rows []Record, more bool, err error) {
	from, to, err := c.bounds(s)
	if err != nil {
		return nil, false, err
	}
	prefix, begin := c.prefix(), c.prefix()
	place, err := base64.RawURLEncoding.DecodeString(p.After)
	if err != nil { // before the lookup: otherwise the error would tell whether a row outside the Prefix has the value
		return nil, false, fmt.Errorf("after is not the id of a row: %w", err)
	}
	after, ok := strings.CutPrefix(c.table.prefix()+string(place), prefix)
	if !ok && p.After != "" {
		return nil, false, errors.New("after is not the id of a row of this collection")
	}
	var x *lookup
	if s.Index != "" {
		if x = c.lookup(v, s); x.from == "" {
			return nil, false, nil
		}
		from, to = x.entries(from)
		begin = x.from
	}
	if ok {
		from = min(max(from, begin+after+"\x00"), to)
	}
	size, tx := 0, machine.StateTx(v)
	if to == from+"\x00" { // one row, which the cache may have
		if data, ok := tx.Get(from); ok {
			rows = append(rows, c.record(v, from, data))
		}
		return rows, false, nil
	}
	tx.Scan(from, to, false, func(key string, data []byte) bool {
		if x != nil {
			key = prefix + key[len(begin):]
			var ok bool
			if data, ok, err = x.row(key, data); !ok {
				return err == nil
			}
		}
		if more = len(rows) > 0 && (len(rows) >= p.Limit || size+len(key)+len(data) > p.Bytes); more {
			return false
		}
		r := c.record(v, key, data)
		size += len(r.ID) + len(r.Key) + len(r.Value) // JSON can be many times as long as the data
		rows = append(rows, r)
		return true
	})
	if err != nil {
		return nil, false, err
	}
	return rows, more, nil
}

// Check returns the error that Records would return for some page of a selection. It reads rows only for an index.
func (c *Collection) Check(v machine.View, s Selection) error {
	from, _, err := c.bounds(s)
	if err != nil || s.Index == "" {
		return err
	}
	if x := c.lookup(v, s); x.from != "" {
		from, to := x.entries(from)
		x.tx.Scan(from, to, false, func(entry string, stamp []byte) bool {
			_, _, err = x.row(c.prefix()+entry[len(x.from):], stamp)
			return err == nil
		})
	}
	return err
}

// MaxChanges limits the keys that Changes returns.
const MaxChanges = 1000

// Changes returns the stored keys of the rows that were written after an index: the first MaxChanges behind a stored key,
// which may be empty. It returns false if this node does not remember which they are: then read all rows.
func (c *Collection) Changes(v machine.View, s Selection, after codec.Index, behind string) (keys []string, known bool, err error) {
	from, to, err := c.bounds(s)
	if err != nil {
		return nil, false, err
	}
	tx := machine.StateTx(v)
	tx.Read(from, to)
	if s.Index != "" {
		keys, known = c.lookup(v, s).changes(from, after, behind)
		return keys, known, nil
	}
	keys, known = tx.KeysAfter(after, max(from, behind+"\x00"), to, MaxChanges)
	return keys, known, nil
}

// Read returns the rows with some stored keys, and the keys for which there was no room. It reads at least one row. The value
// of a row is nil if the row is deleted, or has left the selection. The values have at most size bytes together, unless the
// first one is larger.
func (c *Collection) Read(v machine.View, s Selection, keys []string, size int) (rows []Record, rest []string, err error) {
	var x *lookup
	if s.Index != "" && len(keys) > 0 {
		x = c.lookup(v, s)
	}
	for i, key := range keys {
		data, ok := machine.StateTx(v).Get(key)
		if ok && x != nil {
			if data, ok, err = x.get(key); err != nil {
				return nil, nil, err
			}
		}
		if size -= len(key) + len(data); size < 0 && i > 0 {
			return rows, keys[i:], nil
		}
		row := c.record(v, key, data)
		if !ok {
			row.Value = nil
		}
		rows = append(rows, row)
	}
	return rows, nil, nil
}

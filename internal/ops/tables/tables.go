// Package tables shows the tables of a group to people. It does not need the program that
// defined them. Rows do not say which Go types their keys have, so it guesses.
package tables

import (
	"encoding/hex"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// Table names a table. A collection is a table.
type Table struct {
	Machine string `json:"machine"`
	Name    string `json:"name"`
}

// String returns machine.name, as errors have it.
func (t Table) String() string { return t.Machine + "." + t.Name }

// prefix returns the beginning of the stored keys of all its rows.
func (t Table) prefix() string { return state.Prefix(t.Machine, t.Name) }

// List returns all tables that have rows, in order, but not those of the group itself. It reads one row of each.
func List(v machine.View) (all []Table) {
	from, to := state.AllRows()
	for {
		first := ""
		machine.StateTx(v).Scan(from, to, false, func(key string, _ []byte) bool {
			first = key
			return false
		})
		m, name, _, err := state.ParsePrefix(first)
		if err != nil { // there is no further row
			return all
		}
		prefix := state.Prefix(m, name)
		if prefix != state.SchemaTable && prefix != state.RecordTable && m != state.FactMachine && m != state.AccessMachine {
			all = append(all, Table{m, name})
		}
		from = state.End(prefix)
	}
}

// Row is a row in readable form.
type Row struct {
	ID    []byte `json:"id"`    // place of the row in its table
	Key   string `json:"key"`   // the collection's own keys, and the row's
	Value string `json:"value"` // in CBOR's diagnostic notation (RFC 8949, section 8)
}

// Query selects rows of a table.
type Query struct {
	Table  Table
	Prefix string // only rows whose ID begins with it: see IDPrefix
	After  []byte // the ID of a row: only rows behind it
	Limit  int    // of the rows
	Bytes  int    // of their keys and values together, unless the first one is larger
}

// Rows returns rows in the order of their keys, and whether there are more.
func Rows(v machine.View, q Query) (rows []Row, more bool) {
	prefix := q.Table.prefix()
	from, to, size := prefix+q.Prefix, state.End(prefix+q.Prefix), 0
	if len(q.After) > 0 {
		from = min(max(from, prefix+string(q.After)+"\x00"), to)
	}
	machine.StateTx(v).Scan(from, to, false, func(key string, data []byte) bool {
		if more = len(rows) > 0 && (len(rows) >= q.Limit || size+len(key)+len(data) > q.Bytes); more {
			return false
		}
		r := row(key[len(prefix):], data)
		size += len(r.ID) + len(r.Key) + len(r.Value)
		rows = append(rows, r)
		return true
	})
	return rows, more
}

// Get returns the row of a Map, a Set or a Cell whose key has this text.
func Get(v machine.View, t Table, key string) (Row, bool) {
	prefix := t.prefix()
	for _, k := range guess(key) {
		id := "\x00\x00" + k
		if data, ok := machine.StateTx(v).Get(prefix + id); ok {
			return row(id, data), true
		}
	}
	return Row{}, false
}

// guess returns the encodings of all keys that have a text.
func guess(text string) (encoded []string) {
	for _, kind := range []byte{state.KindText, state.KindInt, state.KindUint, state.KindFloat, state.KindFloat32, state.KindBool, state.KindTime} {
		if key, ok := encodeField(kind, text); ok && !slices.Contains(encoded, key) {
			encoded = append(encoded, key)
		}
	}
	return encoded
}

// encodeField returns the encoding of a key's field, or false if no field of this kind has the text.
func encodeField(kind byte, text string) (encoded string, ok bool) {
	var (
		x   any
		err error
	)
	switch kind {
	case state.KindText:
		x = text
	case state.KindInt:
		x, err = strconv.ParseInt(text, 10, 64)
	case state.KindUint:
		x, err = strconv.ParseUint(text, 10, 64)
	case state.KindFloat:
		x, err = strconv.ParseFloat(text, 64)
	case state.KindFloat32:
		x, err = strconv.ParseFloat(text, 32)
	case state.KindBool:
		x, err = strconv.ParseBool(text)
	case state.KindTime:
		if x = (time.Time{}); text != "null" { // as JSON has the zero time
			x, err = time.Parse(time.RFC3339Nano, text)
		}
	}
	if x == nil || err != nil {
		return "", false
	}
	return string(state.AppendKey(nil, reflect.ValueOf(x))), true
}

func row(id string, data []byte) Row {
	value, err := cbor.Diagnose(data)
	if err != nil {
		value = "h'" + hex.EncodeToString(data) + "'"
	}
	return Row{ID: []byte(id), Key: keyText(id), Value: value}
}

// keyText returns the readable form of a row's ID: the part of the collection, how many keys
// the collection has, these keys, and the row's key.
func keyText(id string) string {
	if len(id) < 2 {
		return hex.EncodeToString([]byte(id))
	}
	var items []string
	for rest := id[2:]; rest != ""; {
		var item string
		item, rest = first(rest)
		items = append(items, item)
	}
	text := strings.Join(items, ", ")
	if part := id[0]; part != 0 {
		text = "part " + strconv.Itoa(int(part)) + ": " + text
	}
	return text
}

// first guesses the type of the first value in a key, and returns its text and the rest.
func first(key string) (text, rest string) {
	if rest, err := state.ParseKey(key, reflect.ValueOf(&text).Elem()); err == nil && utf8.ValidString(text) {
		return text, rest
	}
	var (
		at time.Time
		n  int64
		u  uint64
		x  float64
		b  bool
	)
	value := func(v any) bool {
		var err error
		rest, err = state.ParseKey(key, reflect.ValueOf(v).Elem())
		return err == nil
	}
	switch {
	case len(key) == 1 && key[0] <= 1 && value(&b):
		return strconv.FormatBool(b), rest
	case len(key) >= 12 && value(&at) && at.Year() >= 1990 && at.Year() < 2200:
		return at.Format(time.RFC3339Nano), rest
	case len(key) >= 8 && key[0] == 0 && value(&u):
		return strconv.FormatUint(u, 10), rest
	case len(key) >= 8 && value(&n) && n > -1<<53 && n < 1<<53:
		return strconv.FormatInt(n, 10), rest
	case len(key) >= 8 && value(&x) && !math.IsNaN(x):
		return strconv.FormatFloat(x, 'g', -1, 64), rest
	}
	return "0x" + hex.EncodeToString([]byte(key)), ""
}

// Describe returns the names of machine and table of a stored row, and the text of its key.
func Describe(row string) (table, key string) {
	m, name, id, err := state.ParsePrefix(row)
	if err != nil {
		return "", hex.EncodeToString([]byte(row))
	}
	return Table{m, name}.String(), keyText(id)
}

package tables

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// An UncheckedError says that a node cannot know whether a row has the value under which an index lists it.
type UncheckedError struct {
	Table Table
	Index string
	Cause error // of the program's function; nil: the node does not run it
}

// Error says why.
func (e *UncheckedError) Error() string {
	if e.Cause != nil {
		return fmt.Sprintf("the index %q of %v cannot be checked: %v", e.Index, e.Table, e.Cause)
	}
	return fmt.Sprintf("the index %q of %v lists a row that a program without the index has written, "+
		"and this node lacks the index's function to check it", e.Index, e.Table)
}

// lookup finds the rows with one value of an index. It checks each entry with the function of this node's program. Without
// that, it trusts an entry whose stamp is that of the row. It also trusts the entries of the releases, which have no stamp.
type lookup struct {
	c       *Collection
	tx      *state.Tx
	s       Selection
	prefix  string       // begins all entries of the index
	program *state.Index // nil: this node lacks it
	from    string       // begins the entries with the value; empty: there are none
}

func (c *Collection) lookup(v machine.View, s Selection) *lookup {
	x := &lookup{c: c, tx: machine.StateTx(v), s: s}
	x.prefix = c.table.prefix() + string([]byte{state.IndexPart, byte(c.own)}) + c.of + string(state.AppendKey(nil, reflect.ValueOf(s.Index)))
	if local := x.tx.Local(); local != nil && local.Index != nil {
		x.program = local.Index(x.prefix)
	}
	if x.program != nil {
		x.from = x.encode(x.program.Kinds)
		return x
	}
	from, entry := x.search(func(prefix string) (first string) {
		x.tx.Scan(prefix, state.End(prefix), false, func(key string, _ []byte) bool {
			first = key
			return false
		})
		return first
	})
	if x.from = from; from != "" {
		stamp, _ := x.tx.Get(entry)
		if kinds, ok := state.StampKinds(stamp); ok { // values of different kinds may have the same encoding
			x.from = x.encode(kinds)
		}
	}
	return x
}

// encode returns the beginning of the entries with the value, or "" if the value does not fit these kinds.
func (x *lookup) encode(kinds string) string {
	readings := [][]string{{x.s.By}, fieldTexts(x.s.By)}
	if kinds == state.WrappedText {
		kinds = string(state.KindText)
		slices.Reverse(readings)
	}
	for _, fields := range readings {
		from, ok := x.prefix, len(fields) == len(kinds)
		for i := 0; i < len(fields) && ok; i++ {
			var field string
			field, ok = encodeField(kinds[i], fields[i])
			from += field
		}
		if ok {
			return from
		}
	}
	return ""
}

// search guesses the kinds of the value. It returns the beginning of the entries with the value, and the first of them. Both
// are empty if there are none. first returns the first entry with a prefix, or "".
func (x *lookup) search(first func(prefix string) string) (from, entry string) {
	var follow func(prefix string, fields []string) bool
	follow = func(prefix string, fields []string) bool {
		return slices.ContainsFunc(guess(fields[0]), func(field string) bool {
			from = prefix + field
			if entry = first(from); entry == "" {
				return false
			}
			if len(fields) > 1 {
				return follow(from, fields[1:])
			}
			rest, err := state.ParseKey(entry[len(from):], reflect.New(x.c.keys[x.c.own].Type).Elem())
			return err == nil && rest == ""
		})
	}
	if fields := fieldTexts(x.s.By); follow(x.prefix, []string{x.s.By}) || len(fields) > 0 && follow(x.prefix, fields) {
		return from, entry
	}
	return "", ""
}

// entry returns the key that the entry of a row has if the row has the value.
func (x *lookup) entry(key string) string { return x.from + key[len(x.c.prefix()):] }

// entries returns the range of the entries with the value, for the rows whose keys begin with rows.
func (x *lookup) entries(rows string) (from, to string) {
	from = x.entry(rows)
	return from, state.End(from)
}

// get returns a row if the index has it under the value.
func (x *lookup) get(key string) (data []byte, ok bool, err error) {
	if x.from == "" {
		return nil, false, nil
	}
	stamp, ok := x.tx.Get(x.entry(key))
	if !ok {
		return nil, false, nil
	}
	return x.row(key, stamp)
}

// row is like get, for a row whose entry has this stamp.
func (x *lookup) row(key string, stamp []byte) (data []byte, ok bool, err error) {
	if data, ok = x.tx.Get(key); !ok {
		return nil, false, nil
	}
	switch entry, err := x.programEntry(key, data); {
	case err != nil:
		return nil, false, &UncheckedError{x.c.table, x.s.Index, err}
	case entry == "":
		if kinds, stamped := state.StampKinds(stamp); stamped && string(stamp) != string(state.Stamp(kinds, data)) {
			return nil, false, &UncheckedError{x.c.table, x.s.Index, nil}
		}
	case entry != x.entry(key):
		return nil, false, nil
	}
	return data, true, nil
}

// programEntry returns the entry that belongs to a row. It returns "" if this node lacks the index's function, or if the
// function needs a transaction that has ended.
func (x *lookup) programEntry(key string, data []byte) (entry string, err error) {
	if x.program == nil {
		return "", nil
	}
	defer func() {
		switch v := recover(); v.(type) {
		case nil, state.Abort:
		default:
			err = fmt.Errorf("its function panicked: %v", v)
		}
	}()
	return x.program.Entry(key, data)
}

// maxIndexChanges limits the changed rows and entries that changes looks at. With more, a watcher reads its rows again.
const maxIndexChanges = 16 * MaxChanges

// changes is Collection.Changes for the rows that have the value, or had it. Their keys begin with within.
func (x *lookup) changes(within string, after codec.Index, behind string) (keys []string, known bool) {
	prefix := x.c.prefix()
	x.tx.Read(x.prefix, state.End(x.prefix))
	entries, entriesKnown := x.tx.KeysAfter(after, x.prefix, state.End(x.prefix), maxIndexChanges)
	rows, rowsKnown := x.tx.KeysAfter(after, prefix, state.End(prefix), maxIndexChanges)
	if !entriesKnown || !rowsKnown || max(len(entries), len(rows)) == maxIndexChanges {
		return nil, false
	}
	from := x.from
	if from == "" && x.program == nil { // the last entries may have been deleted
		from, _ = x.search(func(prefix string) string {
			if i, _ := slices.BinarySearch(entries, prefix); i < len(entries) && strings.HasPrefix(entries[i], prefix) {
				return entries[i]
			}
			return ""
		})
	}
	if from == "" {
		return nil, true
	}
	for _, entry := range entries {
		if key, ok := strings.CutPrefix(entry, from); ok {
			keys = append(keys, prefix+key)
		}
	}
	for _, key := range rows { // a program without the index changes no entry
		if _, ok := x.tx.Get(from + key[len(prefix):]); ok {
			keys = append(keys, key)
		}
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return key <= behind || !strings.HasPrefix(key, within) })
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return keys[:min(len(keys), MaxChanges)], true
}

// fieldTexts returns the elements of a JSON array, strings without their quotes. It returns nil for another text.
func fieldTexts(text string) (texts []string) {
	var fields []json.RawMessage
	if !jsontext.Value(text).IsValid() || json.Unmarshal([]byte(text), &fields) != nil {
		return nil
	}
	for _, field := range fields {
		unquoted := string(field)
		if field[0] == '{' { // a text that is not UTF-8
			if data, err := value.FormOf(reflect.TypeFor[string]()).CBOR(field); err == nil {
				_ = value.Decode(data, &unquoted) // other objects fit no field
			}
		}
		_ = json.Unmarshal(field, &unquoted) // other values than strings stay as they are
		texts = append(texts, unquoted)
	}
	return texts
}

package tables

import (
	"encoding/json"
	"reflect"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// indexPart is the part of a Map with its indexes, by name.
const indexPart = 0x7f

// indexed returns the range of the rows of an index that have a value. The key of each ends with the key of a row in the
// collection.
func (c *Collection) indexed(v machine.View, s Selection) (from, to string) {
	prefix := c.table.prefix() + string([]byte{indexPart, byte(c.own)}) + c.of
	prefix += string(state.AppendKey(nil, reflect.ValueOf(s.Index)))
	if from = c.search(v, prefix, []string{s.By}); from == "" {
		if fields := fieldTexts(s.By); len(fields) > 0 {
			from = c.search(v, prefix, fields)
		}
	}
	if from == "" {
		return "", ""
	}
	return from, state.End(from)
}

// search appends the fields of an index's value to a prefix, so that rows of the index begin with the result. It returns ""
// if there are none. Each field may have several types, so it follows only those for which there are rows.
func (c *Collection) search(v machine.View, prefix string, fields []string) string {
	for _, field := range guess(fields[0]) {
		from, first := prefix+field, ""
		machine.StateTx(v).Scan(from, state.End(from), false, func(key string, _ []byte) bool {
			first = key
			return false
		})
		if first == "" {
			continue
		}
		if len(fields) > 1 {
			from = c.search(v, from, fields[1:])
		} else if rest, err := state.ParseKey(first[len(from):], reflect.New(c.keys[c.own].Type).Elem()); err != nil || rest != "" {
			from = ""
		}
		if from != "" {
			return from
		}
	}
	return ""
}

// fieldTexts returns the elements of a JSON array, strings without their quotes. It returns nil for another text.
func fieldTexts(text string) (texts []string) {
	var fields []json.RawMessage
	if !jsontext.Value(text).IsValid() || json.Unmarshal([]byte(text), &fields) != nil {
		return nil
	}
	for _, field := range fields {
		unquoted := string(field)
		_ = json.Unmarshal(field, &unquoted) // other values than strings stay as they are
		texts = append(texts, unquoted)
	}
	return texts
}

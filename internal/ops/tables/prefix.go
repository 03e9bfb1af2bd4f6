package tables

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// ErrOutside says that a selection names rows that its Prefix excludes.
var ErrOutside = errors.New("the request reaches beyond the prefix")

// within returns the beginning of the stored keys whose first field begins with a text.
func (c *Collection) within(prefix string) (string, error) {
	if !beginsWithText(c.keys[0].Type) {
		return "", fmt.Errorf("%w: the keys of %v do not begin with a text", ErrOutside, c.table)
	}
	return c.table.prefix() + string([]byte{c.part, byte(c.own)}) + state.TextPrefix(prefix), nil
}

func beginsWithText(key reflect.Type) bool {
	switch {
	case key.Kind() == reflect.Array && key.Len() > 0:
		return beginsWithText(key.Elem())
	case key.Kind() == reflect.Struct && key.NumField() > 0 && key != reflect.TypeFor[time.Time]():
		return beginsWithText(key.Field(0).Type)
	}
	return key.Kind() == reflect.String
}

// narrow limits the range of a selection to its Prefix. An end that the selection leaves open becomes that of the prefix.
func (c *Collection) narrow(s Selection, from, to string) (string, string, error) {
	first, err := c.within(s.Prefix)
	if err != nil {
		return "", "", err
	}
	end, one := state.End(first), s.Key != "" || s.EmptyKey
	if c.of == "" && !one {
		if s.From == "" {
			from = first
		}
		if s.To == "" || to == end+state.TextEnd { // To is the first text behind the prefix
			to = end
		}
	}
	if !strings.HasPrefix(from, first) || to < first || to > end {
		return "", "", ErrOutside
	}
	return from, to, nil
}

// IDPrefix returns the Query.Prefix for the rows of a table that Selection.Prefix selects. It returns false if the table
// has no rows.
func IDPrefix(v machine.View, t Table, prefix string) (id string, ok bool, err error) {
	c, err := Open(v, t, "")
	if err != nil || c == nil {
		return "", false, err
	}
	first, err := c.within(prefix)
	return strings.TrimPrefix(first, t.prefix()), err == nil, err
}

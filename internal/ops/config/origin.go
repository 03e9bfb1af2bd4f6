package config

import (
	"errors"
	"fmt"
	"math"

	"github.com/agnivade/levenshtein"
)

// Source is a kind of place that values come from.
type Source string

// The sources. Later ones have priority over earlier ones.
const (
	FromDefault   Source = "default"
	FromLastStart Source = "last start"
	FromFile      Source = "file"
	FromEnv       Source = "environment"
	FromFlag      Source = "flag"
)

// Origin is the origin of a value.
type Origin struct {
	Source Source
	Name   string // as it is written there: --role, LOGMESH_ROLE, role; empty for a default
	File   string // the path of a file
	Line   int    // in it, from 1
}

// String returns the origin as it is written there.
func (o Origin) String() string {
	if o.Source == FromFile || o.Source == FromLastStart {
		return o.Where() + ": " + o.Name
	}
	return o.Where()
}

// Where returns the flag, the variable, or FILE:LINE. For the other sources it returns
// their names.
func (o Origin) Where() string {
	switch o.Source {
	case FromFile:
		return fmt.Sprintf("%s:%d", o.File, o.Line)
	case FromDefault, FromLastStart:
		return string(o.Source)
	}
	return o.Name
}

// Wrong returns an error for an invalid value. It does not show an empty one.
func (o Origin) Wrong(value string, cause error) error {
	if value != "" {
		value = map[Source]string{FromFlag: " ", FromEnv: "=", FromFile: " = "}[o.Source] + value
	}
	return lineError{fmt.Errorf("%v%s: %w", o, value, cause), o.Line}
}

// lineError is an error at a line of the file.
type lineError struct {
	error
	line int // 0: not in the file
}

func (e lineError) Unwrap() error { return e.error }

// lineOf returns the line of an error. Errors without a file come last.
func lineOf(err error) int {
	if p, ok := errors.AsType[lineError](err); ok && p.line > 0 {
		return p.line
	}
	return math.MaxInt
}

// Each calls do for each error that was joined in err, or for err itself. It only
// splits joins without further text.
func Each(err error, do func(error)) {
	if err == nil {
		return
	}
	joined, many := err.(interface{ Unwrap() []error }) //nolint:errorlint // an error that wraps a join has further text
	if !many || errors.Join(joined.Unwrap()...).Error() != err.Error() {
		do(err)
		return
	}
	for _, e := range joined.Unwrap() {
		Each(e, do)
	}
}

// Nearest returns the name that a typing error most likely meant, or nothing.
func Nearest(word string, names []string) string {
	best, at := "", max(1, len(word)/2)+1
	for _, name := range names {
		if d := levenshtein.ComputeDistance(word, name); d < at {
			best, at = name, d
		}
	}
	return best
}

// suggest returns the end of an error message with the nearest name, or nothing.
func suggest(word string, names []string) string {
	if name := Nearest(word, names); name != "" {
		return "; did you mean " + name + "?"
	}
	return ""
}

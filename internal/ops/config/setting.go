// Package config determines the value of each setting of a program. A flag has priority
// over an environment variable, that over a TOML file, and that over the default. The
// package also reports the origin of each value. Some settings are remembered for the next start: see Memory.
//
// A Table lists the settings. All names of a setting follow from its name there. For
// example, serve-rate has the flag --serve-rate, the variable PREFIX_SERVE_RATE and the
// key serve-rate in the file, which has no tables.
//
// An unknown key in the file is an error, and so is an unknown variable with the prefix.
// The error names the most similar valid name. A load reports all errors together, each
// with its flag, its variable, or its file and line.
package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/logmesh/logmesh/internal/engine/text"
)

// Table has the settings of a program, in the order in which they are shown.
type Table struct {
	Prefix   string   // of variables, without the underscore
	Foreign  []string // variables with the prefix that are for other programs
	Settings []Setting
}

// Scope is a set of kinds of commands, as bits.
type Scope uint

// Setting is one row of a table.
type Setting struct {
	Name  string // name of the flag and of the key in the file: lower case, with dashes
	Scope Scope  // the commands that have it
	Help  string // help text of the flag; a `word` in it names the value

	// Value is a *string, *bool, *int, *time.Duration, *[]string or pflag.Value. Its value
	// before a load is the default.
	Value any
	Path  Path               // what the value is the path of, if it is one
	Words []string           // the only valid values; nil: there is no list
	Check func(string) error // checks the value, or each element of a list; may be nil

	// Redact removes secrets from a text. nil means that the text may be shown.
	Redact func(string) string
	// FlagOnly keeps the setting out of the file, because it determines the file.
	FlagOnly bool
	// Remember lets the value outlast its start. nil: it does not.
	Remember *Memory

	Origin Origin // of the value, after a load
}

// Given reports whether the value is not the default, after a load.
func (s *Setting) Given() bool { return s.Origin.Source != "" && s.Origin.Source != FromDefault }

// Path says what a path leads to. A relative path in the file is relative to the file's
// directory.
type Path int

// The kinds of paths.
const (
	NoPath Path = iota
	File
	SecretFile // a file with a secret, which users may give in its place
	Directory
	Socket // the value is an address. Behind unix: it has a path, otherwise none
)

// Kind is the type of a value in the file.
type Kind string

// The kinds. A Quantity is a number, or a string of a number with a unit.
const (
	String   Kind = "string"
	Boolean  Kind = "boolean"
	Integer  Kind = "integer"
	Quantity Kind = "string or integer"
	Strings  Kind = "list of strings"
)

// Kind returns the type of the value in the file.
func (s *Setting) Kind() Kind {
	switch v := s.Value.(type) {
	case *bool:
		return Boolean
	case *int:
		return Integer
	case *[]string:
		return Strings
	case interface{ Kind() Kind }:
		return v.Kind()
	}
	return String
}

// Env returns the name of the setting's variable.
func (s *Setting) Env(prefix string) string {
	return prefix + "_" + strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_"))
}

// Flag returns a flag that changes the value.
func (s *Setting) Flag() *pflag.Flag {
	var fl pflag.FlagSet
	switch at := s.Value.(type) {
	case *string:
		fl.StringVar(at, s.Name, *at, s.Help)
	case *bool:
		fl.BoolVar(at, s.Name, *at, s.Help)
	case *int:
		fl.IntVar(at, s.Name, *at, s.Help)
	case *time.Duration:
		fl.DurationVar(at, s.Name, *at, s.Help)
	case *[]string:
		fl.StringArrayVar(at, s.Name, *at, s.Help)
	case pflag.Value:
		fl.Var(at, s.Name, s.Help)
	}
	return fl.Lookup(s.Name)
}

// texts returns the value as one text, or the elements of a list.
func (s *Setting) texts() []string {
	if list, ok := s.Value.(*[]string); ok {
		return slices.Clone(*list)
	}
	return []string{s.Flag().Value.String()}
}

// Shown returns the value for people, without secrets.
func (s *Setting) Shown() []string {
	shown := s.texts()
	for i := range shown {
		if s.Redact != nil {
			shown[i] = s.Redact(shown[i])
		}
	}
	return shown
}

// set checks and stores a value. A relative path begins at dir.
func (s *Setting) set(texts []string, dir string) error {
	for i, given := range texts {
		if s.Path != NoPath {
			path, err := s.Path.resolve(given, dir)
			if err != nil {
				return err
			}
			if slip := text.Slip(given); slip != nil {
				if _, err := os.Lstat(path); err != nil { // such names exist
					return slip
				}
			}
			texts[i] = path
		}
		if last := len(s.Words) - 1; last > 0 && !slices.Contains(s.Words, given) {
			return fmt.Errorf("it must be %s or %s", strings.Join(s.Words[:last], ", "), s.Words[last])
		}
		if s.Check != nil {
			if err := s.Check(given); err != nil {
				return err
			}
		}
	}
	value := s.Flag().Value
	if list, ok := value.(pflag.SliceValue); ok {
		return list.Replace(texts)
	}
	return Explain(value, value.Set(texts[0]))
}

// resolve returns the value with its whole path. A relative path begins at dir, and that of a socket at
// the working directory.
func (p Path) resolve(given, dir string) (string, error) {
	if p == Socket {
		path, ok := strings.CutPrefix(given, unixPrefix)
		if !ok || path == "" {
			return given, nil
		}
		path, err := ExpandHome(path)
		if err == nil {
			path, err = filepath.Abs(path) // node.json has it, for commands in other directories
		}
		return unixPrefix + path, err
	}
	path, err := ExpandHome(given)
	if err == nil && path != "" && !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	return path, err
}

const unixPrefix = "unix:"

// Explain replaces the error of a flag with a basic type by a description of the valid values.
func Explain(value pflag.Value, err error) error {
	if err == nil {
		return nil
	}
	switch value.Type() {
	case "bool":
		return errors.New("it must be true or false")
	case "int", "int64", "uint64":
		return errors.New("it must be a whole number")
	case "float64":
		return errors.New("it must be a number")
	case "duration":
		return errors.New("it must be a length of time, as in 30s or 2m")
	}
	return err
}

// Between returns a check for a whole number from low to high.
func Between(low, high int) func(string) error {
	return func(text string) error {
		if n, err := strconv.Atoi(text); err != nil || n < low || n > high {
			return fmt.Errorf("it must be from %d to %d", low, high)
		}
		return nil
	}
}

// ExpandHome replaces ~ at the beginning of a path by the home directory. No shell does so in
// a file, in --data=~/x or in the environment of a service.
func ExpandHome(path string) (string, error) {
	first, rest, _ := strings.Cut(path, "/")
	if !strings.HasPrefix(first, "~") {
		return path, nil
	}
	if first != "~" {
		return "", fmt.Errorf("write the home directory of another user in full, or ./%s for a file of that name", first)
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("~ is not known here: %w", err)
	}
	return filepath.Join(home, rest), nil
}

// Lookup returns the setting with a name, or nil.
func (t *Table) Lookup(name string) *Setting {
	for i := range t.Settings {
		if t.Settings[i].Name == name {
			return &t.Settings[i]
		}
	}
	return nil
}

// AddFlags adds the flags of the settings in a scope to fl.
func (t *Table) AddFlags(fl *pflag.FlagSet, scope Scope) {
	for i := range t.Settings {
		if s := &t.Settings[i]; s.Scope&scope != 0 {
			fl.AddFlag(s.Flag())
		}
	}
}

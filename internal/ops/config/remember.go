package config

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
)

// Memory says how the value of a setting outlasts its start. A start without settings takes the value again.
// Any other start takes the default, and reports the loss.
type Memory struct {
	Loss    string            // what changes without the setting, for the warning
	Lasting string            // a value whose loss cannot be undone: it stays until a start names another one
	Except  func(string) bool // reports whether a value is for one start only; may be nil
}

// Values has the remembered settings of a start, by name. Paths inside the start's directory are relative to it,
// so that they follow a directory that is moved or copied.
type Values map[string][]string

// Values returns the settings to remember for a start in dir, which is absolute.
func (t *Table) Values(dir string) Values {
	all := Values{}
	for i := range t.Settings {
		s := &t.Settings[i]
		for _, text := range s.remembered() {
			all[s.Name] = append(all[s.Name], s.Path.change(text, func(path string) string {
				if inside, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(inside) {
					return inside
				}
				return path
			}))
		}
	}
	return all
}

// remembered returns the part of the value that outlasts this start, with absolute paths.
func (s *Setting) remembered() (texts []string) {
	if s.Remember == nil || !s.Given() {
		return nil
	}
	for _, text := range s.texts() {
		if text != "" && (s.Remember.Except == nil || !s.Remember.Except(text)) {
			texts = append(texts, s.Path.change(text, absolute))
		}
	}
	return texts
}

// absolute returns path itself if the working directory is gone.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// of returns the value of a setting with absolute paths.
func (v Values) of(s *Setting, dir string) (texts []string) {
	for _, text := range v[s.Name] {
		texts = append(texts, s.Path.change(text, func(path string) string {
			if filepath.IsAbs(path) {
				return path
			}
			return filepath.Join(dir, path)
		}))
	}
	return texts
}

// change returns a value with its path replaced by f.
func (p Path) change(value string, f func(string) string) string {
	path, socket := strings.CutPrefix(value, unixPrefix)
	switch {
	case p == File, p == SecretFile, p == Directory:
		return f(value)
	case p == Socket && socket:
		return unixPrefix + f(path)
	}
	return value
}

// Recall gives settings that have their defaults the values of the last start in dir. If all is false,
// it takes only lasting values.
func (t *Table) Recall(last Values, dir string, all bool) error {
	var errs []error
	for i := range t.Settings {
		s := &t.Settings[i]
		texts := last.of(s, dir)
		if s.Remember == nil || s.Given() || len(texts) == 0 || !all && texts[0] != s.Remember.Lasting {
			continue
		}
		s.Origin = Origin{Source: FromLastStart, Name: "--" + s.Name}
		if err := s.set(texts, ""); err != nil {
			errs = append(errs, s.Origin.Wrong("", err))
		}
	}
	return errors.Join(errs...)
}

// Change is a difference between the last start and this one.
type Change struct {
	Was  []string // as flags
	Now  []string // as flags; empty: this start drops the setting
	Loss string   // see Memory
}

// Changes returns the values of the last start in dir that this start does not have.
func (t *Table) Changes(last Values, dir string) (changes []Change) {
	for i := range t.Settings {
		s := &t.Settings[i]
		was, now := last.of(s, dir), s.remembered()
		kept := slices.Concat(now, s.texts()) // a default counts, too
		if s.Remember != nil && slices.ContainsFunc(was, func(text string) bool { return !slices.Contains(kept, text) }) {
			changes = append(changes, Change{s.flags(was), s.flags(now), s.Remember.Loss})
		}
	}
	return changes
}

// Recalled returns the values that Recall has taken, as flags.
func (t *Table) Recalled() (flags []string) {
	for i := range t.Settings {
		if s := &t.Settings[i]; s.Origin.Source == FromLastStart {
			flags = append(flags, s.flags(s.texts())...)
		}
	}
	return flags
}

// flags returns the words of a command line that give the setting a value.
func (s *Setting) flags(texts []string) (words []string) {
	for _, text := range texts {
		switch {
		case s.Kind() != Boolean:
			words = append(words, "--"+s.Name, text)
		case text == "true":
			words = append(words, "--"+s.Name)
		default:
			words = append(words, "--"+s.Name+"="+text)
		}
	}
	return words
}

package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/logmesh/logmesh/internal/engine/text"
)

// Input has the sources of values. The defaults are in the table.
type Input struct {
	Scope   Scope          // only its settings get values; unknown names are looked for in all
	Flags   *pflag.FlagSet // parsed; their values are in the table already. May be nil
	Environ []string       // as os.Environ
	File    *TOML          // may be nil
}

// Load sets each setting in the scope. It returns all errors together, those of the
// file first, by line. A setting with an error in the file or the environment keeps its
// default.
func (t *Table) Load(in Input) error {
	environ := map[string]string{}
	for _, variable := range in.Environ {
		if name, text, _ := strings.Cut(variable, "="); strings.HasPrefix(name, t.Prefix+"_") {
			environ[name] = text
		}
	}
	errs := append(t.unknownKeys(in.File), t.unknownVariables(environ)...)
	for i := range t.Settings {
		if s := &t.Settings[i]; s.Scope&in.Scope != 0 {
			errs = append(errs, s.load(in, s.Env(t.Prefix), environ))
		}
	}
	slices.SortStableFunc(errs, func(a, b error) int { return cmp.Compare(lineOf(a), lineOf(b)) })
	return errors.Join(errs...)
}

// load sets the value from the source with the highest priority.
func (s *Setting) load(in Input, variable string, environ map[string]string) error {
	s.Origin = Origin{Source: FromDefault}
	var texts []string
	var err error
	dir, written := "", ""
	switch {
	case in.Flags != nil && in.Flags.Changed(s.Name):
		s.Origin = Origin{Source: FromFlag, Name: "--" + s.Name}
		texts = s.texts()
		written = texts[0]
	case environ[variable] != "": // empty variables do not count
		s.Origin = Origin{Source: FromEnv, Name: variable}
		written = environ[variable]
		texts = []string{written}
		if s.Kind() == Strings {
			texts = strings.FieldsFunc(written, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
		}
	case in.File != nil && in.File.values[s.Name] != nil && !s.FlagOnly:
		s.Origin = Origin{Source: FromFile, Name: s.Name, File: in.File.Path, Line: in.File.lines[s.Name]}
		raw := in.File.values[s.Name]
		switch raw.(type) {
		case string, bool, int64, float64:
			written = fmt.Sprintf("%#v", raw)
		}
		texts, err = s.fromFile(raw)
		dir = filepath.Dir(in.File.Path)
	default:
		return nil
	}
	if err == nil {
		err = s.set(texts, dir)
	}
	if err == nil {
		return nil
	}
	for _, given := range texts {
		if slip := text.Slip(given); slip != nil {
			err = slip // the value may be right without it
			switch {
			case s.Origin.Source != FromFile:
				written = strconv.Quote(written)
			case s.Path != NoPath && strings.ContainsAny(given, "\r\n"):
				err = errors.New(singleQuotes)
			}
		}
	}
	if s.Redact != nil || s.Kind() == Strings { // the text may be secret or long
		written = ""
	}
	return s.Origin.Wrong(written, err)
}

// fromFile returns the texts of a value in the file, which must have the right type.
func (s *Setting) fromFile(raw any) (texts []string, err error) {
	kind, ok := s.Kind(), false
	switch v := raw.(type) {
	case string:
		ok = kind == String || kind == Quantity
	case int64:
		ok = kind == Integer || kind == Quantity
	case bool:
		ok = kind == Boolean
	case []any:
		ok = kind == Strings
		for _, element := range v {
			text, isText := element.(string)
			texts, ok = append(texts, text), ok && isText
		}
	}
	if _, table := raw.(map[string]any); table {
		return nil, fmt.Errorf("it is a setting, not a table: write %s = VALUE", s.Name)
	}
	if !ok {
		return nil, fmt.Errorf("it must be %s", map[Kind]string{
			String:   "a string, in quotes",
			Boolean:  "true or false, without quotes",
			Integer:  "a whole number, without quotes",
			Quantity: "a whole number, or a string of a number and its unit",
			Strings:  `a list of strings, as in ["a", "b"]`,
		}[kind])
	}
	if kind != Strings {
		texts = []string{fmt.Sprint(raw)}
	}
	return texts, nil
}

// unknownKeys returns an error for each key of the file without a setting.
func (t *Table) unknownKeys(f *TOML) (errs []error) {
	if f == nil {
		return nil
	}
	var names []string
	for _, s := range t.Settings {
		if !s.FlagOnly {
			names = append(names, s.Name)
		}
	}
	for name, value := range f.values {
		if slices.Contains(names, name) {
			continue
		}
		what, hint := "key", suggest(name, names)
		if _, table := value.(map[string]any); table {
			what, hint = "table", cmp.Or(hint, "; settings are not in tables")
		}
		errs = append(errs, lineError{fmt.Errorf("%s:%d: unknown %s %q%s", f.Path, f.lines[name], what, name, hint), f.lines[name]})
	}
	return errs
}

// unknownVariables returns an error for each variable with the prefix that has no setting.
func (t *Table) unknownVariables(environ map[string]string) (errs []error) {
	known := slices.Clone(t.Foreign)
	for _, s := range t.Settings {
		known = append(known, s.Env(t.Prefix))
	}
	for _, name := range slices.Sorted(maps.Keys(environ)) {
		if !slices.Contains(known, name) && !injected.MatchString(strings.TrimPrefix(name, t.Prefix)+"="+environ[name]) {
			errs = append(errs, fmt.Errorf("the environment: unknown variable %s%s", name, suggest(name, known[len(t.Foreign):])))
		}
	}
	return errs
}

// injected matches variables that Kubernetes, or a link of Docker, makes for a service whose
// name begins with that of the program. The value distinguishes them from a misspelt setting.
var injected = regexp.MustCompile(`_SERVICE_HOST=[0-9a-fA-F.:]+$|_SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]+$|_PORT=(tcp|udp|sctp)://|` +
	`_PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?=|_NAME=/|_ENV_[^=]*=`)

package docs_test

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// forms is what the tables of codec/FORMATS.md say: messages by frame type, the fields of
// each map, and the members of the small arrays.
type forms struct {
	frames map[string]string // "0x10" → "Hello"
	maps   map[string][]form
	arrays map[string][]string // of kinds
}

type form struct {
	key      uint64
	name     string
	kind     string // number, hash, list of BlockRange …
	optional bool
}

// readForms parses the tables.
func readForms(t *testing.T) forms {
	page, err := os.ReadFile("../codec/FORMATS.md")
	require.NoError(t, err)
	f := forms{map[string]string{}, map[string][]form{"ReadIndex": nil, "Members": nil, "Restrict": nil, "Keys": nil, "Enroll": nil}, map[string][]string{}}
	for line := range strings.Lines(string(page)) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		switch {
		case len(cells) == 4 && strings.HasPrefix(cells[0], "0x"):
			f.frames[cells[0]] = cells[1]
		case len(cells) == 4 && strings.Contains(cells[0], "."):
			f.field(t, cells)
		case len(cells) == 2 && strings.HasPrefix(cells[1], "["):
			f.arrays[cells[0]] = members(cells[1])
		}
	}
	return f
}

func (f forms) field(t *testing.T, cells []string) {
	message, name, _ := strings.Cut(cells[0], ".")
	key, err := strconv.ParseUint(cells[1], 10, 64)
	require.NoError(t, err, cells[0])
	kind, optional := strings.CutPrefix(cells[2], "optional ")
	f.maps[message] = append(f.maps[message], form{key, name, kind, optional})
}

// members are the kinds of an array like "[index, term]". Hashes are known by what
// they are called.
func members(text string) (kinds []string) {
	text, _, _ = strings.Cut(text[1:], "]")
	text, _, _ = strings.Cut(text, ")") // a half-open range
	for name := range strings.SplitSeq(text, ",") {
		switch {
		case strings.Contains(name, "root"), strings.Contains(name, "digest"), strings.Contains(name, "log id"):
			kinds = append(kinds, "hash")
		case strings.Contains(name, "peer id"):
			kinds = append(kinds, "text")
		case strings.Contains(name, "signature"):
			kinds = append(kinds, "bytes")
		case strings.Contains(name, "proved"):
			kinds = append(kinds, "boolean")
		default:
			kinds = append(kinds, "number")
		}
	}
	return kinds
}

// check holds a decoded value against its kind.
func (f forms) check(kind string, v any) error {
	if one, ok := listOf(kind); ok {
		list, isList := v.([]any)
		if !isList {
			return fmt.Errorf("%v is no %s", v, kind)
		}
		for _, v := range list {
			if err := f.check(one, v); err != nil {
				return err
			}
		}
		return nil
	}
	if kinds, ok := f.arrays[kind]; ok {
		list, isList := v.([]any)
		if !isList || len(list) != len(kinds) {
			return fmt.Errorf("%v is no %s", v, kind)
		}
		for i, k := range kinds {
			if err := f.check(k, list[i]); err != nil {
				return err
			}
		}
		return nil
	}
	if _, ok := f.maps[kind]; ok {
		return f.checkMap(kind, v)
	}
	return checkPlain(kind, v)
}

var plurals = map[string]string{"numbers": "number", "hashes": "hash"}

func listOf(kind string) (one string, ok bool) {
	one, ok = strings.CutPrefix(kind, "list of ")
	if singular, irregular := plurals[one]; irregular {
		one = singular
	}
	return one, ok
}

func checkPlain(kind string, v any) error {
	ok := false
	switch kind {
	case "number":
		_, ok = v.(uint64)
	case "boolean":
		_, ok = v.(bool)
	case "text":
		_, ok = v.(string)
	case "bytes":
		_, ok = v.([]byte)
	case "hash":
		b, isBytes := v.([]byte)
		ok = isBytes && len(b) == 32
	}
	if !ok {
		return fmt.Errorf("%v is no %q", v, kind)
	}
	return nil
}

// checkMap wants the fields of a map, no other, and all that are not optional.
func (f forms) checkMap(name string, v any) error {
	m, ok := v.(fields)
	if !ok {
		return fmt.Errorf("%v is no map", v)
	}
	known := map[uint64]bool{}
	for _, field := range f.maps[name] {
		known[field.key] = true
		value, there := m[field.key]
		if !there && !field.optional {
			return fmt.Errorf("%s.%s is missing", name, field.name)
		}
		if !there {
			continue
		}
		if err := f.check(field.kind, value); err != nil {
			return fmt.Errorf("%s.%s: %w", name, field.name, err)
		}
	}
	for key := range m {
		if !known[key] {
			return fmt.Errorf("%s has a field %d", name, key)
		}
	}
	return nil
}

// vectors reads a file of codec/testdata: bytes by name, with the first comment.
func vectors(t *testing.T, file string) (data map[string][]byte, comments map[string]string) {
	text, err := os.ReadFile("../codec/testdata/" + file)
	require.NoError(t, err)
	data, comments = map[string][]byte{}, map[string]string{}
	name := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "["):
			name = strings.Trim(line, "[]")
		case strings.HasPrefix(line, "#") && comments[name] == "":
			comments[name] = strings.TrimPrefix(line, "# ")
		case line != "" && line[0] != '#':
			data[name] = append(data[name], unhex(t, line)...)
		}
	}
	return data, comments
}

// TestFormatsSuffice: with FORMATS.md alone every golden message can be read.
func TestFormatsSuffice(t *testing.T) {
	f := readForms(t)
	data, comments := vectors(t, "messages.txt")
	seen := map[string]bool{}
	for name, body := range data {
		message := f.frames[strings.TrimPrefix(comments[name], "frame type ")]
		require.NotEmpty(t, message, name)
		seen[message] = true
		v, err := decodeCBOR(body)
		require.NoError(t, err, name)
		require.NoError(t, f.check(message, v), name)
	}
	require.Len(t, seen, len(f.frames), "every message")
	data, _ = vectors(t, "config.txt")
	for name, body := range data {
		kind := "Configuration"
		if strings.HasPrefix(name, "context") {
			kind = "ConfigContext"
		}
		v, err := decodeCBOR(body)
		require.NoError(t, err, name)
		require.NoError(t, f.check(kind, v), name)
	}
}

// Only the canonical encoding is accepted, as FORMATS.md says.
func TestFormatsRefuse(t *testing.T) {
	f := readForms(t)
	for what, text := range map[string]string{
		"a long number":     "a1011817",
		"a byte at the end": "a1010100",
		"an unknown field":  "a201010201",
		"a missing field":   "a0",
		"doubled":           "a201010102",
		"cut":               "a101",
		"a negative number": "a10120",
		"null":              "a101f6",
		"indefinite":        "bf0101ff",
	} {
		v, err := decodeCBOR(unhex(t, text))
		if err == nil {
			err = f.check("Cancel", v)
		}
		require.Error(t, err, what)
	}
}

var hexLine = regexp.MustCompile(`^[0-9a-f]+`)

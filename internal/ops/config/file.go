package config

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/logmesh/logmesh/internal/engine/text"
)

// maxFile limits the size of a file.
const maxFile = 1 << 20

// TOML is the content of a TOML file.
type TOML struct {
	Path   string // absolute
	values map[string]any
	lines  map[string]int // of each key, from 1
}

// Texts returns all keys and values of the file, right or wrong.
func (f *TOML) Texts() (texts []string) {
	for key, value := range f.values {
		texts = append(texts, key, fmt.Sprint(value))
	}
	return texts
}

// ReadFile reads the file at path. An error says which line is wrong.
func ReadFile(path string) (*TOML, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(abs)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFile {
		return nil, fmt.Errorf("%s is not a file of at most %d bytes", abs, maxFile)
	}
	data, err := os.ReadFile(abs)
	if err != nil {
		return nil, err
	}
	data, err = text.Decode(data)
	if bad, ok := errors.AsType[*text.Error](err); ok {
		return nil, fmt.Errorf("%s:%d: %s", abs, bad.Line, bad.Why)
	}
	return parseFile(abs, data)
}

func parseFile(path string, data []byte) (*TOML, error) {
	values := map[string]any{}
	err := toml.Unmarshal(data, &values)
	if wrong, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := wrong.Position()
		return nil, fmt.Errorf("%s:%d: %w%s", path, line, err, correction(data, line, err.Error()))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &TOML{Path: path, values: values, lines: linesOf(data)}, nil
}

// singleQuotes is for paths of Windows: TOML reads "C:\new" as C:, a line end and ew.
const singleQuotes = `for a text with \, use single quotes: 'C:\data'`

// correction returns the end of an error message: how to write a line that is no TOML.
func correction(data []byte, line int, why string) string {
	lines := bytes.Split(data, []byte("\n"))
	switch {
	case strings.Contains(why, "already defined"):
		return ""
	case strings.Contains(why, "escape"), strings.Contains(why, `need a character after \`):
		return "; " + singleQuotes
	case line <= len(lines) && bytes.ContainsAny(lines[line-1], "“”„‘’"):
		return `; the quotes must be straight: "text"`
	}
	return `; write a setting as NAME = VALUE. A value is like "text", 3, true or ["a", "b"]`
}

// linesOf returns the first line of each key at the top level, and of each table.
func linesOf(data []byte) map[string]int {
	lines := map[string]int{}
	var p unstable.Parser
	p.Reset(data)
	for table := false; p.NextExpression(); {
		e := p.Expression()
		if e.Kind != unstable.KeyValue {
			table = true
		} else if table {
			continue // a key of the table
		}
		key := e.Key()
		if !key.Next() {
			continue
		}
		name := string(key.Node().Data)
		if _, seen := lines[name]; !seen {
			lines[name] = p.Shape(key.Node().Raw).Start.Line
		}
	}
	return lines
}

// Package golden pins the bytes of formats in files, for tests.
package golden

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Update is the flag of a test that rewrites its files.
var Update = flag.Bool("update", false, "rewrite the golden files and the fuzz seeds; a changed byte breaks a format")

// Vector is one entry of a file: named bytes, with a comment for people.
type Vector struct {
	Name, Comment string
	Data          []byte
}

// Of returns a vector. The comment may be empty.
func Of(name, comment string, data []byte) Vector { return Vector{name, comment, data} }

// Check compares vectors with a file in testdata, or rewrites the file if Update is set. It returns the file's
// bytes by name, so that the test can decode them.
func Check(t *testing.T, file, about string, vectors []Vector) map[string][]byte {
	t.Helper()
	path := filepath.Join("testdata", file)
	want := write(about, vectors)
	if *Update {
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile(path, want, 0o644))
	}
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(got), string(want), "the bytes of a format changed: see %s", path)
	out := map[string][]byte{}
	for _, v := range vectors { // the file has the same bytes
		out[v.Name] = append([]byte{}, v.Data...)
	}
	require.Len(t, out, len(vectors), "two vectors have the same name")
	return out
}

// write renders vectors: "[name]", comment lines with #, and the bytes in hexadecimal, 32 a line.
func write(about string, vectors []Vector) []byte {
	var out bytes.Buffer
	comment(&out, about)
	for _, v := range vectors {
		fmt.Fprintf(&out, "\n[%s]\n", v.Name)
		comment(&out, v.Comment)
		for line := range slices.Chunk(v.Data, 32) {
			fmt.Fprintf(&out, "%x\n", line)
		}
	}
	return out.Bytes()
}

func comment(out *bytes.Buffer, text string) {
	for line := range strings.Lines(text) {
		fmt.Fprintf(out, "# %s\n", strings.TrimSpace(line))
	}
}

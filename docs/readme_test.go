//go:build unix

package docs_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReadme checks the first commands of README.md.
func TestReadme(t *testing.T) {
	text := read(t, "README.md")
	require.Contains(t, text, "`go build -o bin/logmesh ./cmd/logmesh`")
	require.Regexp(t, `(?m)^\./testnet/quickstart\.sh +#.*\ngo test \./\.\.\. +#.*\n`, text)
	info, err := os.Stat(filepath.Join(repository, "testnet/quickstart.sh"))
	require.NoError(t, err)
	require.NotZero(t, info.Mode()&0o100, "it can be executed")
}

// TestReadmeFigures checks that each headline figure is among the results with which performance.md begins.
func TestReadmeFigures(t *testing.T) {
	_, speed, _ := strings.Cut(read(t, "README.md"), "\n## Speed\n")
	speed, _, _ = strings.Cut(speed, "\n## ")
	results, _, _ := strings.Cut(read(t, "docs/performance.md"), "\n## ")
	number := regexp.MustCompile(`\d+([.,]\d+)*`)
	figures := number.FindAllString(speed, -1)
	require.NotEmpty(t, figures)
	require.Subset(t, number.FindAllString(results, -1), figures)
}

// TestReadmeLibrary compiles the Go code of README.md against the module. An
// ellipsis is where the reader's own code goes.
func TestReadmeLibrary(t *testing.T) {
	t.Parallel()
	var code []string
	for _, b := range fences(read(t, "README.md")) {
		if b.language == "go" {
			code = append(code, b.text)
		}
	}
	require.Len(t, code, 3)
	source := `package snippet

import (
	"context"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/mesh"
)

type (
	Price struct { Good string; Cents int }
	Image struct{}
)

func _(ctx context.Context, dir string, peers []string, key []byte) {
` + strings.ReplaceAll(code[0], "{ … }", "{ return nil }") + `
	_ = err
}

func _(ctx context.Context, n, other *logmesh.Node, image Image, half func(context.Context, Image) (Image, error)) {
` + strings.ReplaceAll(code[1], "{ … }", "{ _ = item }") + `
	_, _ = small, err
}

func _(ctx context.Context) {
` + strings.ReplaceAll(code[2], "{ … }", "{ _, _ = change, err }") + `
	_ = err
}
`
	dir := t.TempDir()
	file := filepath.Join(dir, "snippet.go")
	require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
	root, err := filepath.Abs(repository)
	require.NoError(t, err)
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, "internal/snippet/snippet.go"): file}})
	require.NoError(t, err)
	list := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(list, overlay, 0o600))
	out, err := exec.Command("go", "build", "-C", root, "-overlay", list, "./internal/snippet").CombinedOutput()
	require.NoError(t, err, "%s\n%s", out, source)
}

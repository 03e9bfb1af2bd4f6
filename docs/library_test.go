//go:build unix

package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLibraryShowsShop checks that the Go files of library.md are those of examples/shop.
func TestLibraryShowsShop(t *testing.T) {
	shown := map[string]string{}
	for _, b := range fences(read(t, "docs/library.md")) {
		if b.language == "go" && b.file != "" {
			shown[b.file] = b.text
		}
	}
	paths, err := filepath.Glob(filepath.Join(repository, "examples/shop/*.go"))
	require.NoError(t, err)
	require.Len(t, shown, len(paths))
	for _, path := range paths {
		name := filepath.Base(path)
		require.Equal(t, read(t, "examples/shop/"+name), shown[name], "copy examples/shop/%s into docs/library.md", name)
	}
}

// snippetsTest runs snippets in order, on a shop with a worker and the order 1.
const snippetsTest = `package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func TestSnippets(t *testing.T) {
	ctx, group := t.Context(), machinetest.New(shop)
	go ship(ctx, group)
	_, err := place.Call(ctx, group, Order{Customer: "ada", Item: "tea"})
	check := func(line int) {
		if err != nil {
			t.Fatalf("library.md, line %%d: %%v", line, err)
		}
	}
	check(0)
%s}
`

// withSnippets adds a test file to the module of library.md. The test runs the Go blocks that name no file.
func withSnippets(t *testing.T, blocks []fence) []fence {
	var code strings.Builder
	for _, b := range blocks {
		if b.language == "go" && b.file == "" {
			fmt.Fprintf(&code, "{\n%s}\ncheck(%d)\n", b.text, b.line)
		}
	}
	i := slices.IndexFunc(blocks, func(b fence) bool { return b.file == "shop_test.go" })
	require.Positive(t, i)
	return slices.Insert(blocks, i, fence{file: "snippets_test.go", text: fmt.Sprintf(snippetsTest, &code)})
}

// TestExamplesIndex checks that examples/README.md has a row for each example.
func TestExamplesIndex(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join(repository, "examples"))
	require.NoError(t, err)
	index := read(t, "examples/README.md")
	for _, e := range entries {
		if e.IsDir() {
			require.Contains(t, index, fmt.Sprintf("\n| [%s](%[1]s) |", e.Name()), "add a row to examples/README.md")
		}
	}
}

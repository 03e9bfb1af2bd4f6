package promises

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// private matches changes in packages that are not for users. If a public package shows such a
// type, apidiff reports its changes there, too.
var private = regexp.MustCompile(`^(package )?(\./|` + module + `/)(actors|bench|cmd|docs|examples|internal|p2p|testnet)[/.: ]`)

// TestGoAPI: all exported names of the public packages have their type.
func TestGoAPI(t *testing.T) {
	start(t)
	tool, now := filepath.Join(cache, "apidiff"), filepath.Join(t.TempDir(), "api")
	output(t, repository, tool, "-m", "-w", now, module)
	eachRelease(t, func(t *testing.T, commit string) {
		old := source(t, commit)
		api := filepath.Join(old, "api")
		if _, err := os.Stat(api); err != nil {
			output(t, old, tool, "-m", "-w", api+".part", module)
			require.NoError(t, os.Rename(api+".part", api))
		}
		for _, line := range strings.Split(output(t, repository, tool, "-m", "-incompatible", api, now), "\n") {
			if change, ok := strings.CutPrefix(line, "- "); ok && !private.MatchString(change) {
				t.Error(change)
			}
		}
	})
}

// The packages for users are not private.
func TestPackagesForUsers(t *testing.T) {
	for _, name := range []string{"machine", "machine/machinetest", "collections", "mesh", "mesh/meshtest", "client", "admin", "dht", "status", "logmeshtest", "codec"} {
		require.NotRegexp(t, private, "./"+name+".New: removed")
		page, err := os.ReadFile(filepath.Join(repository, "docs", "upgrading.md"))
		require.NoError(t, err)
		require.Contains(t, string(page), "`"+name+"`")
	}
}

// TestHTTPAPI: the API has all routes, parameters and fields.
func TestHTTPAPI(t *testing.T) {
	start(t)
	const now = "internal/ops/api/openapi.json"
	eachRelease(t, func(t *testing.T, commit string) {
		before := cmp.Or(map[string]string{first: "internal/api/openapi.json"}[commit], now)
		output(t, repository, filepath.Join(cache, "oasdiff"), "breaking", "--format", "singleline", "--fail-on", "ERR",
			filepath.Join(source(t, commit), before), now)
	})
}

// copyExamples copies the examples of all releases into dir, each version once. It leaves out those that
// need a harness of the project, as the one in a browser does.
func copyExamples(t *testing.T, dir string) {
	seen := map[string]bool{}
	for _, commit := range releases {
		old := source(t, commit)
		paths, err := filepath.Glob(filepath.Join(old, "examples", "*", "*"))
		require.NoError(t, err)
		files := map[string][]string{old: {filepath.Join(old, "example_test.go")}}
		for _, file := range paths {
			files[filepath.Dir(file)] = append(files[filepath.Dir(file)], file)
		}
		for folder, names := range files {
			content, all := fstest.MapFS{}, ""
			for _, name := range names {
				text, err := os.ReadFile(name)
				require.NoError(t, err)
				content[filepath.Base(name)], all = &fstest.MapFile{Data: text}, all+string(text)
			}
			if !seen[all] && !strings.Contains(all, module+"/internal/") {
				require.NoError(t, os.CopyFS(filepath.Join(dir, commit[:7], strings.TrimPrefix(folder, old)), content))
			}
			seen[all] = true
		}
	}
}

// TestExamples: the examples of the releases, which are programs of users, pass their tests with this version.
func TestExamples(t *testing.T) {
	start(t)
	dir := t.TempDir()
	copyExamples(t, dir)

	mod, err := os.ReadFile(filepath.Join(repository, "go.mod"))
	require.NoError(t, err)
	text := regexp.MustCompile(`(?m)^module .*$`).ReplaceAllString(string(mod), "module user")
	text = regexp.MustCompile(`(?m)^tool .*$`).ReplaceAllString(text, "")
	here, err := filepath.Abs(repository)
	require.NoError(t, err)
	text += "\nrequire " + module + " v0.0.0\n\nreplace " + module + " => " + here + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(text), 0o644))
	sums, err := fs.ReadFile(os.DirFS(repository), "go.sum")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o644))
	passed := output(t, dir, "go", "test", "-mod=mod", "./...")
	for _, example := range []string{first[:7] + "/examples/bank", second[:7] + "/examples/invite"} {
		require.Contains(t, passed, "ok  \tuser/"+example)
	}
}

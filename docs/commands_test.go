//go:build unix

package docs_test

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/built"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// norun says, for each document and the beginning of a block, why the block is not run.
var norun = map[string]map[string]string{
	"README.md": {
		"go get": "it needs a published version, and minutes; .ci/run has a small quick start, and go test is what runs this",
	},
	"docs/admission.md": {
		"kubectl get": "it needs a cluster: the page runs a rule with --keys before",
	},
	"docs/dht.md": {
		"logmesh run --data node1": "it needs a DHT: internal/ops/cli/testdata/dht.txtar has one",
	},
	"docs/library.md": {
		"go mod init": "it needs a published version: the next block takes this checkout",
	},
	"docs/links.md": {
		"./testnet/links.sh": "root, and minutes: TestSlowLinks in testnet runs shorter ones",
	},
	"docs/nat.md": {
		"logmesh run --found": "it needs a server and routers: testnet/nat_test.go has them",
		"logmesh run --join":  "the same",
	},
	"docs/security.md": {
		"logmesh run --http-host": "it needs a proxy: the tests of internal/ops/api and internal/ops/web have one",
	},
	"docs/recovery.md": {
		"logmesh recover --data DIR\n":   "it has to be done to a group that is lost: internal/ops/cli/testdata/recover.txtar does",
		"logmesh recover --data DIR --i": "the same",
	},
	"docs/relay.md": {
		"logmesh relay --listen": "it needs nginx and a name: testnet/nat_relay_test.go has them",
		"export HTTPS_PROXY":     "the same, and a proxy",
	},
	"docs/tour.md": {
		"git clone": "the test has built it, from the checkout in which it stands",
	},
	"docs/upgrading.md": {
		"git clone":            "it needs a build of the old program: package promises does it",
		"old/logmesh kv scan ": "the same",
	},
	"docs/catchup.md": {
		"./testnet/quickstart.sh": "minutes; .ci/run has a small one",
	},
}

// inRepository has the documents whose commands run at the top of a checkout. Their
// session begins with links to its files.
var inRepository = map[string]bool{"README.md": true}

// TestCommands runs the commands of every document. See doc.go.
func TestCommands(t *testing.T) {
	bin := built.Program(t)
	names, err := filepath.Glob(filepath.Join(repository, "docs", "*.md"))
	require.NoError(t, err)
	list := []string{"README.md"}
	for _, name := range names {
		list = append(list, path.Join("docs", filepath.Base(name)))
	}
	for _, name := range list {
		t.Run(name, func(t *testing.T) {
			blocks := fences(read(t, name))
			checkNorun(t, name, blocks)
			if !hasCommands(blocks) {
				return
			}
			t.Parallel()
			if name == "docs/library.md" {
				blocks = withSnippets(t, blocks)
			}
			newSession(t, bin, inRepository[name]).play(blocks)
		})
	}
}

func TestMain(m *testing.M) {
	longtest.Parallel(6)
	os.Exit(m.Run())
}

// checkNorun checks that norun lists exactly the blocks that are not run.
func checkNorun(t *testing.T, name string, blocks []fence) {
	used := map[string]bool{}
	for _, b := range blocks {
		if !b.norun {
			continue
		}
		found := false
		for begins := range norun[name] {
			if strings.HasPrefix(b.text, begins) {
				used[begins], found = true, true
			}
		}
		require.True(t, found, "%s, line %d: a block that is not run, and norun has no reason", name, b.line)
	}
	require.Len(t, used, len(norun[name]), "%s: norun has a block that the document does not have", name)
}

func hasCommands(blocks []fence) bool {
	for _, b := range blocks {
		if b.language == "sh" && !b.norun {
			return true
		}
	}
	return false
}

// fence is a fenced block.
type fence struct {
	line     int // of its first line of text, from 1
	language string
	terminal string // terminal=N: N; empty: the foreground
	file     string // file=NAME
	norun    bool
	text     string
}

var fenceLine = regexp.MustCompile("^```(.*)$")

// fences lists the fenced blocks of a document.
func fences(text string) (list []fence) {
	var open *fence
	number := 0
	for line := range strings.Lines(text) {
		number++
		m := fenceLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
		switch {
		case m != nil && open == nil:
			open = newFence(strings.Fields(m[1]))
			open.line = number + 1
		case m != nil:
			list = append(list, *open)
			open = nil
		case open != nil:
			open.text += line
		}
	}
	return list
}

func newFence(info []string) *fence {
	f := &fence{}
	for i, word := range info {
		key, value, _ := strings.Cut(word, "=")
		switch {
		case i == 0:
			f.language = word
		case key == "terminal":
			f.terminal = value
		case key == "file":
			f.file = value
		case key == "norun":
			f.norun = true
		}
	}
	return f
}

// pattern turns a text block into a pattern for an output. "…" matches any text within
// a line, and a line "…" matches any lines. Runs of spaces count as one space.
func pattern(text string) *regexp.Regexp {
	var out strings.Builder
	out.WriteString(`(?m)^`)
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for i, line := range lines {
		line = spaces.ReplaceAllString(strings.TrimSpace(line), " ")
		if line == "…" {
			out.WriteString(`(?:.*\n)*?`)
			continue
		}
		out.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), "…", `.*`))
		if i < len(lines)-1 {
			out.WriteString(`\n`)
		}
	}
	out.WriteString(`$`)
	return regexp.MustCompile(out.String())
}

var spaces = regexp.MustCompile(`[ \t]+`)

// plain normalises the spaces of an output, for patterns.
func plain(output string) string {
	lines := strings.Split(output, "\n")
	for i, line := range lines {
		lines[i] = spaces.ReplaceAllString(strings.TrimSpace(line), " ")
	}
	return strings.Join(lines, "\n")
}

func TestPattern(t *testing.T) {
	output := "time=1 joining\nnode     12D3KooW  voter\n  one\ntwo\nthree\nend\n"
	for text, want := range map[string]bool{
		"node … voter\n":         true,
		"node 12D3KooW voter\n":  true,
		"node … leader\n":        false,
		"one\n…\nend\n":          true,
		"one\nthree\n":           false,
		"end\n…\none\n":          false,
		"node … voter\n…\nend\n": true,
		"nod\n":                  false,
	} {
		require.Equal(t, want, pattern(text).MatchString(plain(output)), text)
	}
}

func TestFences(t *testing.T) {
	text := "a\n```sh terminal=2\nx\ny\n```\n```text\nz\n```\n```go file=a/b.go\npackage a\n```\n```sh norun\nq\n```\n"
	require.Equal(t, []fence{
		{line: 3, language: "sh", terminal: "2", text: "x\ny\n"},
		{line: 7, language: "text", text: "z\n"},
		{line: 10, language: "go", file: "a/b.go", text: "package a\n"},
		{line: 13, language: "sh", norun: true, text: "q\n"},
	}, fences(text))
}

// linkRepository links the files of a checkout that README's commands use.
func linkRepository(t *testing.T, dir string) {
	top, err := filepath.Abs(repository)
	require.NoError(t, err)
	for _, name := range []string{"codec", "testnet", "cmd", "go.mod"} {
		require.NoError(t, os.Symlink(filepath.Join(top, name), filepath.Join(dir, name)))
	}
}

package arch

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

// leftover is a mark of unfinished work in a comment. (The words are put
// together here so that this file passes.)
var leftover = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|X` + `XX|HA` + `CK)\b`)

// noLeftovers: comments have no marks of unfinished work. Describe a missing
// feature in words where its user looks for it.
func noLeftovers(s source) []string {
	var out []string
	for _, group := range s.file.Comments {
		for _, c := range group.List {
			if word := leftover.FindString(c.Text); word != "" {
				out = append(out, s.at(c.Pos(), "%s: finish it, or say in plain words what is missing and what happens then", word))
			}
		}
	}
	return out
}

// localPath matches a path of a developer's own machine.
var localPath = regexp.MustCompile(`(^|[^\w.~/-])/(work|root|home|Users)/[\w.-]`)

// localPaths finds the lines of a text that name a path of one machine.
func localPaths(name, text string) []string {
	var out []string
	for n, line := range strings.Split(text, "\n") {
		if found := localPath.FindString(line); found != "" {
			out = append(out, fmt.Sprintf("%s:%d: a path of one machine (%s…): use a path relative to the module, "+
				"$(go env …), or a temporary directory", name, n+1, strings.TrimSpace(found)))
		}
	}
	return out
}

// eachText calls visit for each file of the module that has text.
func eachText(t *testing.T, visit func(name, text string)) {
	root := moduleRoot(t)
	for _, name := range files(t, root) {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if utf8.Valid(text) && !strings.Contains(name, "testdata/fuzz/") {
			visit(name, string(text))
		}
	}
}

func TestNoLocalPaths(t *testing.T) {
	eachText(t, func(name, text string) {
		for _, finding := range localPaths(name, text) {
			t.Error(finding)
		}
	})
}

// versionRow matches a row of the table of versions, with its number and its commit.
var versionRow = regexp.MustCompile("(?m)^\\| (\\d+\\.\\d+\\.\\d+)[^|]*\\| `([0-9a-f]{7})` \\|.*$")

// Texts name a version by its number. Only the table of versions has the commits, and the tests that build them.
func TestVersionsHaveNumbers(t *testing.T) {
	const table, builds = "docs/upgrading.md", "internal/testing/promises/released_test.go"
	page, err := os.ReadFile(filepath.Join(moduleRoot(t), table))
	if err != nil {
		t.Fatal(err)
	}
	rows := versionRow.FindAllStringSubmatch(string(page), -1)
	if len(rows) < 3 {
		t.Fatalf("%s has %d versions with a commit", table, len(rows))
	}
	eachText(t, func(name, text string) {
		if name == table {
			text = versionRow.ReplaceAllString(text, "")
		}
		for _, row := range rows {
			number, commit := row[1], row[2]
			if named := strings.Contains(text, commit); named && name != builds {
				t.Errorf("%s names the commit %s: write %s", name, commit, number)
			} else if !named && name == builds {
				t.Errorf("%s does not test version %s", name, number)
			}
		}
	})
}

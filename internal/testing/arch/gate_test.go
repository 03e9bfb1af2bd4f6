package arch

import (
	"go/ast"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// longRun is a command of .ci/run that runs long tests.
type longRun struct {
	dirs      []string
	run, skip string // its flags
}

// runs reports whether the command runs a function of a package. Only a command without -run counts for a helper.
func (r longRun) runs(dir, function string) bool {
	if !strings.HasPrefix(function, "Test") {
		return within(dir, r.dirs...) && r.run == ""
	}
	skipped := r.skip != "" && regexp.MustCompile(r.skip).MatchString(function)
	return within(dir, r.dirs...) && regexp.MustCompile(r.run).MatchString(function) && !skipped
}

var (
	stepFunction = regexp.MustCompile(`(?ms)^step_(\w+)\(\) \{(?: ([^\n]*); \}$|\n(.*?)^\}$)`)
	defaultSteps = regexp.MustCompile(`steps=\((tools [a-z ]+)\)`)
	longCommand  = regexp.MustCompile(`(?m)^\s*LONG_TESTS=1 go test ([^#\n]*)`)
	braces       = regexp.MustCompile(`^(.*)\{(.*)\}(.*)$`)
)

// longRuns returns the commands with LONG_TESTS=1 in the steps that a script runs by default.
func longRuns(t *testing.T, script string) (all []longRun) {
	steps := defaultSteps.FindStringSubmatch(script)
	require.NotNil(t, steps, "the script has no list of its steps")
	for _, step := range stepFunction.FindAllStringSubmatch(strings.ReplaceAll(script, "\\\n", " "), -1) {
		if !slices.Contains(strings.Fields(steps[1]), step[1]) {
			continue
		}
		for _, command := range longCommand.FindAllStringSubmatch(step[2]+step[3], -1) {
			all = append(all, parseLongRun(strings.Fields(command[1])))
		}
	}
	return all
}

func parseLongRun(words []string) (r longRun) {
	for i, word := range words {
		parts := braces.FindStringSubmatch(word)
		switch {
		case word == "-run":
			r.run = strings.Trim(words[i+1], "'")
		case word == "-skip":
			r.skip = strings.Trim(words[i+1], "'")
		case !strings.HasPrefix(word, "."):
		case parts == nil:
			r.dirs = append(r.dirs, path.Clean(word))
		default:
			for choice := range strings.SplitSeq(parts[2], ",") {
				r.dirs = append(r.dirs, path.Clean(parts[1]+choice+parts[3]))
			}
		}
	}
	return r
}

// ungated finds the functions that depend on LONG_TESTS, and that none of the commands runs.
func ungated(s source, commands []longRun) (out []string) {
	name := s.imports()[module+"/internal/testing/longtest"]
	for _, decl := range s.file.Decls {
		function := ""
		if f, ok := decl.(*ast.FuncDecl); ok {
			function = f.Name.Name
		}
		ast.Inspect(decl, func(n ast.Node) bool {
			use, ok := n.(*ast.SelectorExpr)
			long := ok && types.ExprString(use.X) == name && slices.Contains([]string{"Skip", "Wanted", "Within"}, use.Sel.Name)
			if long && !slices.ContainsFunc(commands, func(r longRun) bool { return r.runs(s.dir(), function) }) {
				out = append(out, s.at(n.Pos(), "no gate runs %s with LONG_TESTS=1: add it to step_long in .ci/run", function))
			}
			return true
		})
	}
	return out
}

// Each long test belongs to a gate.
func TestLongTestsHaveAGate(t *testing.T) {
	script, err := os.ReadFile(filepath.Join(moduleRoot(t), ".ci", "run"))
	require.NoError(t, err)
	commands := longRuns(t, string(script))
	for _, s := range sources(t) {
		for _, finding := range ungated(s, commands) {
			t.Error(finding)
		}
	}
}

func TestGateRuleBites(t *testing.T) {
	commands := longRuns(t, `
step_one() { LONG_TESTS=1 go test -run TestA ./one; }
step_two() {
	go test ./short
	# LONG_TESTS=1 go test ./comment
	LONG_TESTS=1 go test -skip '^TestB' ./two/{a,b/...} \
		./three # ./comment
}
step_unused() { LONG_TESTS=1 go test ./unused; }
steps=(tools one two)`)
	for place, gated := range map[string]bool{
		"one TestA": true, "one TestB": false, "one helper": false, "two/a TestA": true, "two/a TestB": false, "two/b/c helper": true,
		"two TestA": false, "three TestA": true, "short TestA": false, "comment TestA": false, "unused TestA": false,
	} {
		dir, function, _ := strings.Cut(place, " ")
		s, err := parse(dir+"/x_test.go", `package x; import "`+module+`/internal/testing/longtest"; func `+function+`() { longtest.Skip(nil) }`)
		require.NoError(t, err)
		require.Equal(t, gated, len(ungated(s, commands)) == 0, place)
	}
}

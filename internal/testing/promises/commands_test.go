package promises

import (
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCommandLine: the program has all commands, flags and settings, with the same defaults.
func TestCommandLine(t *testing.T) {
	start(t)
	now, after := program(t, ""), map[string]string{}
	describe(t, after, now)
	eachRelease(t, func(t *testing.T, commit string) { compareCommands(t, program(t, commit), now, after) })
}

// compareCommands compares an old program with the present one, which after describes.
func compareCommands(t *testing.T, old, now string, after map[string]string) {
	before := map[string]string{}
	describe(t, before, old)
	require.Greater(t, len(before), 300, "commands and flags")
	for name, what := range before {
		if got, ok := after[name]; !ok {
			t.Errorf("%s is missing", name)
		} else if got != what {
			t.Errorf("%s is %s instead of %s", name, got, what)
		}
	}
	for _, line := range []string{ // these fail without a node
		"nonsense", "run --nonsense", "version", "status --node 127.0.0.1:1", "config check none", "doctor --node 127.0.0.1:1", "ticket nonsense",
	} {
		dir := t.TempDir()
		args := append(strings.Fields(line), "--data", filepath.Join(dir, "none"))
		if line == "version" {
			args = args[:1]
		}
		require.Equal(t, exit(t, old, args...), exit(t, now, args...), "exit status of logmesh %s", line)
	}
}

func exit(t *testing.T, program string, args ...string) int {
	t.Helper()
	err := exec.CommandContext(t.Context(), program, args...).Run()
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		return failed.ExitCode()
	}
	require.NoError(t, err)
	return 0
}

var (
	helpFlag    = regexp.MustCompile(`^ +(?:-\w, )?(--[a-z0-9-]+)( \S+)?`)
	helpDefault = regexp.MustCompile(`\(default ([^:)]*)\)$`)
)

// describe collects the commands and flags that a program's help shows, and its settings.
func describe(t *testing.T, all map[string]string, program string) {
	t.Helper()
	var shown struct{ Settings []struct{ Name string } }
	require.NoError(t, json.Unmarshal([]byte(output(t, t.TempDir(), program, "config", "show", "--json")), &shown))
	require.NotEmpty(t, shown.Settings)
	for _, s := range shown.Settings {
		all["the setting "+s.Name] = "there"
	}
	var walk func(path ...string)
	walk = func(path ...string) {
		name := strings.Join(append([]string{"logmesh"}, path...), " ")
		all[name] = "there"
		section := ""
		for line := range strings.Lines(output(t, "", program, append(path, "--help")...)) {
			line = strings.TrimRight(line, "\n")
			switch {
			case line != "" && line[0] != ' ':
				section = line
			case line == "":
			case strings.HasSuffix(section, "ommands:"):
				if sub := strings.Fields(line)[0]; sub != "help" {
					walk(append(path[:len(path):len(path)], sub)...)
				}
			case section == "Flags:":
				if m := helpFlag.FindStringSubmatch(line); m != nil {
					all[name+" "+m[1]] = "a switch"
					if strings.TrimSpace(m[2]) != "" {
						all[name+" "+m[1]] = "a flag with a value" // the word for it may change
					}
					if d := helpDefault.FindStringSubmatch(line); d != nil {
						all["the default of "+name+" "+m[1]] = d[1]
					}
				}
			}
		}
	}
	walk()
}

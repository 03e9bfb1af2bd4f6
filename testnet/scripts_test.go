package testnet

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/built"
)

// scripts are the scripts of this directory on one network.
type scripts struct {
	t   *testing.T
	dir string
}

func newScripts(t *testing.T) *scripts {
	t.Helper()
	s := &scripts{t: t, dir: filepath.Join(t.TempDir(), "net")}
	t.Cleanup(func() { s.run(0, "down.sh") })
	return s
}

// run runs a script, which has to end with status want.
func (s *scripts) run(want int, name string, args ...string) (output string) {
	s.t.Helper()
	cmd := exec.Command("./"+name, append([]string{"--dir", s.dir}, args...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		require.NoError(s.t, err)
	}
	require.Equal(s.t, want, cmd.ProcessState.ExitCode(), "%s %v\n%s", name, args, out)
	return string(out)
}

func (s *scripts) node(n int) string { return filepath.Join(s.dir, fmt.Sprint("node", n)) }

// A local network starts, loses a node, grows, stops, and starts again with its data.
// Each script can be called again.
func TestScripts(t *testing.T) {
	t.Parallel()
	s := newScripts(t)
	require.Contains(t, s.run(1, "status.sh"), "testnet/up.sh starts one")
	out := s.run(0, "up.sh", "3", "--program", built.Program(t))
	require.Contains(t, out, "3 of 3 nodes are online")
	require.Contains(t, out, "all have the digest")
	process := regexp.MustCompile(`(?m)^1 .* (\d+) +http`)
	first := process.FindStringSubmatch(out)[1]
	require.Equal(t, first, process.FindStringSubmatch(s.run(0, "up.sh"))[1], "nothing starts")
	out, exit := run(t, "kv", "put", "k", "v", "--data", s.node(1))
	require.Zero(t, exit, out)

	require.Contains(t, s.run(0, "kill-node.sh", "2"), "node 2 is killed")
	require.Contains(t, s.run(0, "kill-node.sh", "2"), "node 2 does not run")
	require.Contains(t, s.run(1, "kill-node.sh", "7"), "there is no node 7")
	require.Regexp(t, `(?m)^2 +does not run`, s.run(1, "status.sh"))
	require.Contains(t, s.run(0, "add-node.sh", "2"), "node 2 is online")
	require.Contains(t, s.run(0, "add-node.sh", "--", "--role", "observer"), "node 4 is online")
	require.Contains(t, s.run(1, "up.sh", "3"), "has 4 nodes, not 3")
	require.Contains(t, s.run(0, "kill-node.sh", "leader"), "is killed")

	require.Contains(t, s.run(0, "down.sh", "--keep"), "3 nodes stopped")
	out = s.run(0, "up.sh", "--program", built.Program(t))
	require.Regexp(t, `(?m)^4 +online +observer`, out)
	out, exit = run(t, "kv", "get", "k", "--data", s.node(3))
	require.Zero(t, exit, out)
	require.Equal(t, "v", out)
	require.Contains(t, s.run(0, "down.sh"), "4 nodes stopped")
	require.NoDirExists(t, s.dir)
	processes, err := exec.Command("ps", "-ww", "-eo", "args").Output()
	require.NoError(t, err)
	require.NotContains(t, string(processes), s.dir)
}

// A network gets replicas, and a write reaches them all. They return as replicas, and new members come after them.
func TestScriptsReplicas(t *testing.T) {
	t.Parallel()
	s := newScripts(t)
	out := s.run(0, "up.sh", "1", "--feeders", "1", "--replicas", "2", "--program", built.Program(t))
	require.Regexp(t, `(?m)^2 +online +feeder .*\n3 +online +replica .*\n4 +online +replica `, out)
	require.Contains(t, out, "all have the digest")
	out = s.run(0, "write.sh")
	require.Regexp(t, `(?m)^2 +feeder +1 +[0-9.]+ ms$`, out)
	require.Contains(t, out, "it reached 4 of 4 nodes")

	require.Contains(t, s.run(0, "kill-node.sh", "1", "2"), "node 2 is killed")
	require.Contains(t, s.run(1, "write.sh"), "no node runs that is a member")
	out = s.run(0, "up.sh", "2", "--replicas", "2")
	require.Regexp(t, `(?m)^2 +online +feeder .*\n.*\n.*\n5 +online +standby `, out)
	require.Contains(t, s.run(0, "write.sh"), "it reached 5 of 5 nodes")
	require.Contains(t, s.run(0, "down.sh"), "5 nodes stopped")
	require.NoDirExists(t, s.dir)
}

// Files that are not of a network stay.
func TestScriptsOtherFiles(t *testing.T) {
	t.Parallel()
	s := newScripts(t)
	require.NoError(t, os.Mkdir(s.dir, 0o700))
	mine := filepath.Join(s.dir, "thesis.tex")
	require.NoError(t, os.WriteFile(mine, nil, 0o600))
	require.Contains(t, s.run(1, "up.sh", "--program", built.Program(t)), "has other files")
	require.Contains(t, s.run(0, "down.sh"), "no network")
	require.FileExists(t, mine)
}

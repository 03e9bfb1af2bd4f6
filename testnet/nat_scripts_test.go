package testnet

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/built"
)

// The scripts work on a network with routers, and show its paths.
func TestNATScripts(t *testing.T) {
	newLab(t)
	s := newScripts(t)
	out := s.run(0, "up.sh", "4", "--nat=keeps-ports,keeps-ports,web-only", "--program", built.Program(t))
	require.Contains(t, out, "4 of 4 nodes are online")
	require.Regexp(t, `(?m)^1 server +4 web-only +direct, tcp`, out)
	eventually(t, func() bool {
		out = s.run(0, "up.sh")
		return regexp.MustCompile(`(?ms)^2 keeps-ports +3 keeps-ports +direct, punched.*^3 keeps-ports +4 web-only +through node 1: \w`).MatchString(out)
	}, "the paths are shown; last\n%v", lazy(func() any { return out }))
	out, exit := run(t, "kv", "put", "k", "v", "--data", s.node(2))
	require.Zero(t, exit, out)
	require.Contains(t, s.run(1, "up.sh", "--nat"), "not made with these routers")

	require.Contains(t, s.run(0, "kill-node.sh", "1"), "node 1 is killed")
	require.Regexp(t, `(?m)^1 +does not run`, s.run(1, "status.sh"))
	require.Contains(t, s.run(1, "add-node.sh"), "while the server is stopped")
	require.Contains(t, s.run(0, "add-node.sh", "1"), "node 1 is online")
	require.Contains(t, s.run(0, "add-node.sh"), "node 5 is online")
	require.Contains(t, s.run(0, "down.sh", "--keep"), "5 nodes stopped")
	require.Contains(t, s.run(0, "up.sh", "--program", built.Program(t)), "5 of 5 nodes are online")
	out, exit = run(t, "kv", "get", "k", "--data", s.node(5))
	require.Zero(t, exit, out)
	require.Equal(t, "v", out)

	pid := regexp.MustCompile(`(?m)^1 .* (\d+) +no page`).FindStringSubmatch(s.run(0, "up.sh"))[1]
	namespace, err := exec.Command("ip", "netns", "identify", pid).Output()
	require.NoError(t, err)
	require.Contains(t, s.run(0, "down.sh"), "5 nodes stopped")
	require.NoDirExists(t, s.dir)
	left, err := exec.Command("ip", "netns", "list").Output()
	require.NoError(t, err)
	require.NotContains(t, string(left), strings.TrimSuffix(string(namespace), "node1\n"))
}

// A wrong router, or a machine that lacks something, is an error that says what to do. Nothing is made.
func TestScriptsRefuseNAT(t *testing.T) {
	t.Parallel()
	s := newScripts(t)
	require.Contains(t, s.run(1, "up.sh", "--nat=cone"), "the kinds are [keeps-ports")
	program, err := exec.Command("go", "tool", "-n", "local").Output()
	require.NoError(t, err)
	cmd := exec.Command(strings.TrimSpace(string(program)), "up", "--nat", "--dir", s.dir)
	cmd.Env = []string{"PATH=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Regexp(t, "need Linux|with sudo|apt-get install iproute2 nftables conntrack", string(out))
	require.NoDirExists(t, s.dir)
}

// The quickstart's catch-up runs across routers.
func TestNATQuickstart(t *testing.T) {
	newLab(t)
	input, temp := t.TempDir(), t.TempDir()
	for i := range 100 {
		require.NoError(t, os.WriteFile(filepath.Join(input, fmtInt(i)), []byte(strings.Repeat(fmtInt(i), 10000)), 0o600))
	}
	cmd := exec.Command("./quickstart.sh", "--nat", "--input", input, "--program", built.Program(t))
	cmd.Env = append(os.Environ(), "TMPDIR="+temp)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "through node 1")
	require.Contains(t, string(out), "the late node has all 100 files")
	nothingLeft(t, temp)
}

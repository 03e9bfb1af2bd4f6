package testnet

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// tables is the last commit whose program logs requests instead of what they wrote.
const tables = "e6a5d6a983318edcdcba0885b072b164260e718a"

// M9: an older program and this one refuse each other by name, and a start in an older
// directory says what to do, and changes nothing.
func TestOlderProgram(t *testing.T) {
	longtest.Skip(t)
	nodes := newGroup(t, 1, func(n *node, _ int) { n.Program = programAt(t, tables) })
	_, err := nodes[0].API().Put(t.Context(), "k", []byte("v"))
	require.NoError(t, err)
	late := newNode(t, "late", "--group-key", nodes[0].Flags[1])
	late.start("--join", nodes[0].Ready().Ticket)
	late.until("sees the version", func(st logmesh.Status) bool { return strings.Contains(st.Detail, "version") })

	nodes[0].stop()
	out, exit := run(t, "run", "--data", nodes[0].Dir)
	require.Equal(t, 1, exit, out)
	require.Contains(t, out, "`logmesh kv scan --json`")
	nodes[0].start()
	v, err := nodes[0].API().Get(t.Context(), "k", api.Strong)
	require.NoError(t, err)
	require.Equal(t, "v", string(v.Data))
}

// programAt builds the program as it was at a commit. Without the project's
// history, as in an archive of the sources or a shallow clone, the test is skipped.
func programAt(t *testing.T, commit string) (path string) {
	t.Helper()
	if err := exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Skip("needs git, and the project's history")
	}
	dir := t.TempDir()
	command := func(name string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
		require.NoError(t, err, "%s %v: %s", name, args, out)
		return strings.TrimSpace(string(out))
	}
	command("git", "clone", "--quiet", "--shared", "--no-checkout", command("git", "rev-parse", "--show-toplevel"), dir)
	command("git", "-C", dir, "checkout", "--quiet", commit)
	path = filepath.Join(dir, "logmesh")
	command("go", "-C", dir, "build", "-buildvcs=false", "-o", path, "./cmd/node")
	return path
}

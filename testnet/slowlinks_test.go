package testnet

import (
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/testing/built"
	"github.com/logmesh/logmesh/testnet/internet"
)

// linksCommand begins a long, parallel test, and returns a run of links.sh whose files are all in one directory.
// It skips the test if the machine cannot make slow links.
func linksCommand(t *testing.T, args ...string) (cmd *exec.Cmd, dir string) {
	skipUnavailable(t, newLab(t).public("probe").SetLink(internet.Link{}))
	dir = t.TempDir()
	cmd = exec.Command("./links.sh", append(args, "--program", built.Program(t), "--dir", dir)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+dir)
	return cmd, dir
}

// measure runs links.sh. within checks a figure of a row on all its links.
func measure(t *testing.T, args ...string) (within func(row, figure string, least, most float64)) {
	cmd, dir := linksCommand(t, args...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Logf("\n%s", out)
	nothingLeft(t, dir)
	return func(row, figure string, least, most float64) {
		t.Helper()
		lines := regexp.MustCompile(`(?m)^`+row+`  .*  `+figure+`  +(\S+)  `).FindAllStringSubmatch(string(out), -1)
		require.NotEmpty(t, lines, "%s: %s", row, figure)
		for _, line := range lines {
			value, err := strconv.ParseFloat(line[1], 64)
			require.True(t, err == nil && value >= least && value <= most, "not from %v to %v: %s", least, most, line[0])
		}
	}
}

// The figures are those that a slow machine cannot spoil: bytes, and the minima that the links set. -bars adds the others.
func TestSlowLinks(t *testing.T) {
	t.Parallel()
	unlimited := math.Inf(1)
	t.Run("waits", func(t *testing.T) {
		within := measure(t, "large", "leader", "idle", "--up", "5", "--duration", "40s")
		within("large", "large writes ÷ limit", 0, 2) // a write needs only one follower
		within("idle", "observer, MB a day", 1, unlimited)
		if *bars {
			within("large", "large writes ÷ limit", 0.8, 2)
			within("large", "elections", 0, 0)
			within("leader", "near write at the end, ms", 5, 30)
			within("idle", "observer, MB a day", 1, 60)
		}
	})
	t.Run("round trips", func(t *testing.T) {
		within := measure(t, "writers", "join", "address", "--rtt", "200ms", "--quic", "--duration", "9s")
		within("writers", "median write, round trips", 2, unlimited)
		within("join", "online, round trips", 3, unlimited)
		within("address", "first write, s", 0.4, unlimited)
		if *bars {
			within("writers", "median write, round trips", 2, 2.2)
			within("writers", "failed writes", 0, 0)
			within("address", "first write, s", 0.4, 5)
		}
	})
	t.Run("bytes", func(t *testing.T) {
		root, err := exec.Command("go", "env", "GOROOT").Output()
		require.NoError(t, err)
		input := filepath.Join(strings.TrimSpace(string(root)), "src", "net")
		within := measure(t, "catchup", "differ", "--loss", "0", "--up", "5", "--input", input, "--table-rows", "20000")
		within("catchup", "received ÷ compressed files", 0.5, unlimited)
		within("differ", "received ÷ state", 0.01, 0.3)
	})
}

// Ctrl-C leaves no process, namespace or file.
func TestSlowLinksInterrupted(t *testing.T) {
	cmd, dir := linksCommand(t, "idle", "--duration", "1h")
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	defer cmd.Process.Signal(syscall.SIGINT) //nolint:errcheck // it has ended, unless the test has failed
	var ready api.NodeFile
	eventually(t, func() bool {
		dirs, _ := filepath.Glob(filepath.Join(dir, "*", "node2"))
		return len(ended) > 0 || slices.ContainsFunc(dirs, func(d string) bool { ready, _ = api.ReadNodeFile(d); return ready.PID != 0 })
	}, "a second node runs")
	if len(ended) > 0 {
		t.Fatalf("the command has ended: %v\n%s", <-ended, &out)
	}
	namespace, err := exec.Command("ip", "netns", "identify", strconv.Itoa(ready.PID)).Output()
	require.NoError(t, err)
	require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
	require.Error(t, <-ended)
	require.Contains(t, out.String(), "interrupt")
	nothingLeft(t, dir)
	left, err := exec.Command("ip", "netns", "list").Output()
	require.NoError(t, err)
	require.NotContains(t, string(left), strings.TrimSuffix(string(namespace), "node2\n"))
}

// A wrong row or figure, or a machine that lacks something, is an error that says what to do.
func TestLinksRefused(t *testing.T) {
	t.Parallel()
	program, err := exec.Command("go", "tool", "-n", "local").Output()
	require.NoError(t, err)
	for args, want := range map[string]string{
		"nonsense":   `no row "nonsense"; the rows are\s+large`,
		"--loss 100": "less than 100",
		"--up NaN":   "at least 0.01 Mbit/s",
		"--rtt -1s":  "cannot be negative",
		"--runs 0":   "at least 1",
		"idle":       "need Linux|with sudo|apt-get install iproute2",
	} {
		cmd := exec.Command(strings.TrimSpace(string(program)), strings.Fields("links "+args)...)
		cmd.Env = []string{"PATH=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		require.Error(t, err)
		require.Regexp(t, want, string(out))
	}
}

package testnet

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/web/webtest"
	"github.com/logmesh/logmesh/internal/testing/built"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// startQuickstart begins to load files into a group whose members serve slowly, and
// returns the address of the late node's page.
func startQuickstart(t *testing.T) (cmd *exec.Cmd, temp, page string) {
	t.Helper()
	input, temp := t.TempDir(), t.TempDir()
	for i := range 100 {
		name := filepath.Join(input, fmtInt(i))
		require.NoError(t, os.WriteFile(name, bytes.Repeat([]byte(name), 1000), 0o600))
	}
	cmd = exec.Command("./quickstart.sh", "--input", input, "--serve-rate", "250000", "--program", built.Program(t))
	cmd.Env = append(os.Environ(), "TMPDIR="+temp)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Signal(os.Interrupt) }) // it has ended if the test passed
	lines := bufio.NewReader(out)
	var said strings.Builder
	for page == "" {
		line, err := lines.ReadString('\n')
		said.WriteString(line)
		require.NoError(t, err, "it printed:\n%s", said.String())
		page = regexp.MustCompile(`http://127\.0\.0\.1:\d+/`).FindString(line)
	}
	go func() { _, _ = lines.WriteTo(io.Discard) }()
	return cmd, temp, page
}

// The page of the late node shows its catch-up. Then all data is compared.
func TestQuickstart(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	browser := webtest.Open(t)
	cmd, temp, page := startQuickstart(t)
	p := browser.Page(t, page, webtest.View{Wide: 1280, High: 900})
	p.Until("a catch-up is seen", `['catching up', 'online'].includes(document.querySelector('#phase').textContent) && document.querySelectorAll('#givers tr').length === 4`)
	require.NoError(t, cmd.Wait())
	nothingLeft(t, temp)
}

// An interrupted run leaves nothing behind either.
func TestQuickstartInterrupted(t *testing.T) {
	t.Parallel()
	cmd, temp, _ := startQuickstart(t)
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait())
	nothingLeft(t, temp)
}

func nothingLeft(t *testing.T, temp string) {
	t.Helper()
	files, err := os.ReadDir(temp)
	require.NoError(t, err)
	require.Empty(t, files)
	out, err := exec.Command("ps", "-ww", "-eo", "args").Output()
	require.NoError(t, err)
	require.NotContains(t, string(out), temp)
}

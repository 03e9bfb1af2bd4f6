// Package python has a client of the HTTP API in Python, and its test.
package python

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/admin"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/logmeshtest"
)

func TestClient(t *testing.T) {
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("python3 is not installed")
	}
	const token = "0123456789abcdef"
	g := logmeshtest.New(t, 1).Member(0)
	node, gone := httptest.NewServer(admin.Handler(g.Node(), g, token)), httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(node.Close)
	t.Cleanup(gone.Close)
	cmd := exec.CommandContext(t.Context(), python, "client.py", gone.URL, node.URL)
	cmd.Env, cmd.Stderr = append(os.Environ(), "LOGMESH_TOKEN="+token, "no_proxy=*"), t.Output()
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	lines := bufio.NewScanner(out)
	next := func() string {
		require.True(t, lines.Scan())
		return strings.TrimSpace(lines.Text())
	}
	for _, want := range []string{"existed: False", "keys: ['offer', 'stock']", "reset", "row offer tea", "row stock tea", "ready"} {
		require.Equal(t, want, next())
	}

	node.CloseClientConnections()
	c, err := client.New(client.Config{Addrs: []string{node.URL}, Token: token})
	require.NoError(t, err)
	require.NoError(t, c.Delete(t.Context(), "offer"))
	for line := next(); line != "delete offer"; line = next() {
		require.Equal(t, "ready", line, "it resumes")
	}
}

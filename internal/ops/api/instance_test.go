package api_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

// A client sends neither a write nor the token to a process that does not prove to be
// the expected run of the node.
func TestAnotherProcessHasThePort(t *testing.T) {
	const token = "0123456789abcdef0123456789abcdef"
	node := api.Node{Status: func() logmesh.Status { return logmesh.Status{} }, Instance: api.NewInstance()}
	for name, other := range map[string]http.Handler{
		"node":  api.NewServer(node, "127.0.0.1:1"),
		"empty": api.NewServer(api.Node{}, "127.0.0.1:1"),
		"web":   http.NotFoundHandler(),
		"echo": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Logmesh-Proof", r.Header.Get("Logmesh-Challenge"))
		}),
		"ends": http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }),
		"long": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Logmesh-Proof", strings.Repeat("x", 1<<20))
		}),
	} {
		var mu sync.Mutex
		var seen []string
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			seen = append(seen, r.Method+" "+r.URL.Path+r.Header.Get("Authorization"))
			mu.Unlock()
			other.ServeHTTP(w, r)
		}))
		t.Cleanup(s.Close)
		c, err := api.NewClient(s.URL)
		require.NoError(t, err)
		c.UseToken(token)
		c.Expect("another")
		_, err = c.Put(t.Context(), "k", []byte("v"))
		require.ErrorIs(t, err, &api.Error{Code: api.CodeUnreachable}, name)
		require.ErrorContains(t, err, "another process answers", name)
		for _, err := range c.MeshTail(t.Context(), "news", false) {
			require.ErrorIs(t, err, &api.Error{Code: api.CodeUnreachable}, name)
		}
		mu.Lock()
		require.Equal(t, []string{"HEAD /livez", "HEAD /livez"}, seen, name)
		mu.Unlock()
	}
}

// Each connection is verified, not only the first one, over TCP and over a Unix socket.
func TestRunIsProved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "api.sock")
	unix, err := transport.ListenUnix(path)
	require.NoError(t, err)
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	for addr, l := range map[string]net.Listener{"unix:" + path: unix, tcp.Addr().String(): tcp} {
		node := api.Node{Status: func() logmesh.Status { return logmesh.Status{} }, Instance: api.NewInstance()}
		s := api.NewServer(node, addr)
		ended := make(chan error, 1)
		go func() { ended <- s.Serve(l) }()
		c, err := api.NewClient(addr)
		require.NoError(t, err)
		c.Expect(node.Instance)
		for range 3 {
			_, err = c.Status(t.Context())
			require.NoError(t, err)
			c.Close()
		}
		require.NoError(t, s.Close(context.Background()))
		require.NoError(t, <-ended)
	}
}

// A silent process on the port does not block a command for longer than its timeout.
func TestSilentProcessHasThePort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	c, err := api.NewClient(l.Addr().String())
	require.NoError(t, err)
	c.Expect("x")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = c.Status(ctx)
	require.ErrorIs(t, err, &api.Error{Code: api.CodeTimeout})
}

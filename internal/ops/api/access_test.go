package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

const testToken = "0123456789abcdef0123456789abcdef"

func tokenFile(t *testing.T, text string, mode os.FileMode) string {
	path := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(path, []byte(text), mode))
	require.NoError(t, os.Chmod(path, mode))
	return path
}

func TestReadToken(t *testing.T) {
	token, err := ReadToken(tokenFile(t, testToken+"\n", 0o600))
	require.NoError(t, err)
	require.Equal(t, testToken, token)
	for _, c := range []struct {
		text string
		mode os.FileMode
		says string
	}{
		{testToken, 0o640, "chmod 600"},
		{testToken, 0o604, "chmod 600"},
		{"short", 0o600, "16 to 4096"},
		{"", 0o600, "16 to 4096"},
		{"0123456789abcdef 0123456789", 0o600, "without spaces"},
		{strings.Repeat("x", 5000), 0o600, "16 to 4096"},
	} {
		_, err := ReadToken(tokenFile(t, c.text, c.mode))
		require.ErrorContains(t, err, c.says)
	}
	_, err = ReadToken(filepath.Join(t.TempDir(), "none"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func ask(node Node, bound string, change func(*http.Request), path string) *httptest.ResponseRecorder {
	node.Status = func() logmesh.Status { return logmesh.Status{} }
	r := httptest.NewRequest(http.MethodGet, "http://127.0.0.1:6171"+path, nil)
	r.RemoteAddr = "127.0.0.1:5"
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	NewServer(node, bound).ServeHTTP(w, r)
	return w
}

func bearer(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

// If there is a token, clients without it get only the sign of life and the page.
func TestTokenIsAskedFor(t *testing.T) {
	node := Node{Token: testToken, Web: http.NotFoundHandler()}
	for _, path := range []string{"/v1/status", "/v1/members", "/v1/kv/x", "/v1/kv", "/v1/live", "/v1/events", "/v1/sync", "/metrics", "/debug/pprof/", "/v1/none"} {
		for _, change := range []func(*http.Request){
			nil, bearer(""), bearer(testToken[1:]), bearer(testToken + "0"),
			func(r *http.Request) { r.Header.Set("Authorization", testToken) },
		} {
			w := ask(node, "127.0.0.1:6171", change, path)
			require.Equal(t, http.StatusUnauthorized, w.Code, path)
			require.Contains(t, w.Header().Get("WWW-Authenticate"), "Bearer")
			require.NotContains(t, w.Body.String(), testToken)
		}
	}
	for _, scheme := range []string{"Bearer ", "bearer ", "BEARER  "} { // RFC 9110, section 11.1
		w := ask(node, "127.0.0.1:6171", func(r *http.Request) { r.Header.Set("Authorization", scheme+testToken) }, "/v1/status")
		require.Equal(t, http.StatusOK, w.Code, scheme)
	}
	require.Equal(t, http.StatusOK, ask(node, "127.0.0.1:6171", nil, "/livez").Code)
	require.Equal(t, http.StatusNotFound, ask(node, "127.0.0.1:6171", nil, "/").Code, "the page's own answer")
}

// With a token, a request may use any host name, but not a foreign origin.
func TestNamesWithAToken(t *testing.T) {
	node := Node{Token: testToken}
	named := func(origin string) func(*http.Request) {
		return func(r *http.Request) {
			bearer(testToken)(r)
			r.Host = "node1.example.org:6171"
			if origin != "" {
				r.Header.Set("Origin", origin)
			}
		}
	}
	require.Equal(t, http.StatusOK, ask(node, "0.0.0.0:6171", named(""), "/v1/status").Code)
	require.Equal(t, http.StatusOK, ask(node, "0.0.0.0:6171", named("http://node1.example.org:6171"), "/v1/status").Code)
	for _, origin := range []string{"http://evil.example", "http://node1.example.org", "null", "http://127.0.0.1:6171"} {
		require.Equal(t, http.StatusForbidden, ask(node, "0.0.0.0:6171", named(origin), "/v1/status").Code, origin)
	}
	w := ask(node, "0.0.0.0:6171", named(""), "/v1/status")
	require.Empty(t, w.Header().Get("Access-Control-Allow-Origin"))
}

// Profiles are available if the configuration allows them, for clients on this machine
// or with the token.
func TestProfiles(t *testing.T) {
	far := func(r *http.Request) { r.RemoteAddr = "192.0.2.7:5" }
	const path = "/debug/pprof/goroutine?debug=1"
	require.Equal(t, http.StatusNotFound, ask(Node{}, "127.0.0.1:1", nil, path).Code)
	w := ask(Node{Profiles: true}, "127.0.0.1:1", nil, path)
	require.Equal(t, http.StatusOK, w.Code)
	require.Contains(t, w.Body.String(), "goroutine profile")
	require.Equal(t, http.StatusForbidden, ask(Node{Profiles: true}, "127.0.0.1:1", far, path).Code)
	both := func(r *http.Request) { far(r); bearer(testToken)(r) }
	require.Equal(t, http.StatusOK, ask(Node{Profiles: true, Token: testToken}, "0.0.0.0:1", both, path).Code)
}

// Only the owner can use the socket. An abandoned socket is replaced, and one in use is
// not.
func TestUnixSocket(t *testing.T) {
	for _, name := range []string{"api.sock", "@ name", filepath.Join(strings.Repeat("long ", 20), strings.Repeat("x", 200))} {
		t.Run(name[:5], func(t *testing.T) {
			if runtime.GOOS != "linux" && len(name) > transport.MaxSocketPath {
				t.Skip("only Linux has another path for it")
			}
			testUnixSocket(t, filepath.Join(t.TempDir(), name))
		})
	}
}

func testUnixSocket(t *testing.T, path string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	t.Chdir(filepath.Dir(path))
	l, err := transport.ListenUnix(filepath.Base(path))
	require.NoError(t, err)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
	left, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, left, 1)

	s := NewServer(Node{Status: func() logmesh.Status { return logmesh.Status{Group: "g"} }}, transport.UnixPrefix+path)
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Chdir("/")
	require.Equal(t, path, l.Addr().String())
	c, err := NewClient(transport.UnixPrefix + path)
	require.NoError(t, err)
	defer c.Close()
	st, err := c.Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, "g", st.Group)
	_, err = transport.ListenUnix(path)
	require.ErrorContains(t, err, "in use")
	c.Close()
	require.NoError(t, s.Close(context.Background()))
	require.NoError(t, <-done)
	require.NoFileExists(t, path)

	stale, err := transport.ListenUnix(path)
	require.NoError(t, err)
	require.NoError(t, os.Link(path, path+"~"))
	require.NoError(t, stale.Close())
	require.NoError(t, os.Rename(path+"~", path)) // as if the process were killed
	require.FileExists(t, path)
	l, err = transport.ListenUnix(path)
	require.NoError(t, err)
	require.NoError(t, l.Close())

	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte("mine"), 0o600))
	_, err = transport.ListenUnix(file)
	require.ErrorContains(t, err, "no socket")
	require.FileExists(t, file)
}

// A client sends its token.
func TestClientBringsTheToken(t *testing.T) {
	w := newWatched(t, func(s *Server) { s.node.Token = testToken })
	_, err := w.client.Status(t.Context())
	require.ErrorIs(t, err, &Error{Code: CodeUnauthorized})
	w.client.UseToken(testToken)
	_, err = w.client.Status(t.Context())
	require.NoError(t, err)
	for _, err := range w.client.Live(t.Context(), 32, minEvery) {
		require.NoError(t, err)
		break
	}
}

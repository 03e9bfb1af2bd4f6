package api_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
)

// A node accepts the names of its proxies, with https, and no others. The refusal names the
// setting.
func TestHosts(t *testing.T) {
	s := api.NewServer(api.Node{Hosts: []string{"ops.example"}, Status: func() (st logmesh.Status) { return st }}, "127.0.0.1:1")
	ask := func(path string, header ...string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodGet, path, http.NoBody)
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return w
	}
	require.Equal(t, 200, ask("http://OPS.example:8443/v1/status").Code)
	require.Equal(t, 200, ask("http://ops.example/v1/status", "Origin", "https://ops.example").Code)
	require.Equal(t, 403, ask("http://ops.example/v1/status", "Origin", "https://evil.example").Code)
	w := ask("http://evil.example/v1/status", "X-Forwarded-Host", "ops.example")
	require.Equal(t, 403, w.Code, "anybody can write X-Forwarded-Host")
	require.Contains(t, w.Body.String(), "--http-host")
	w = ask("http://evil.example/", "Accept", "text/html,*/*")
	require.Equal(t, 403, w.Code)
	require.Equal(t, "text/html; charset=utf-8", w.Header().Get("Content-Type"))
	require.Contains(t, w.Body.String(), "--http-host")
}

// Pages of allowed origins can read all answers, and errors, too. Other pages cannot.
func TestOrigins(t *testing.T) {
	const page, token = "https://dashboard.example", "0123456789abcdef"
	s := api.NewServer(api.Node{Store: &apitest.Store{}, Origins: []string{page}, Token: token, Status: func() (st logmesh.Status) { return st }}, "127.0.0.1:1")
	ask := func(method, path string, header ...string) *http.Response {
		r := httptest.NewRequest(method, "http://127.0.0.1:1"+path, http.NoBody)
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		require.Equal(t, []string{"Origin"}, w.Result().Header.Values("Vary"))
		return w.Result()
	}
	first := ask(http.MethodOptions, "/v1/kv/k", "Origin", page, "Access-Control-Request-Method", "PUT", "Access-Control-Request-Headers", "authorization,if-match")
	require.Equal(t, http.StatusNoContent, first.StatusCode, "without the token")
	require.Equal(t, page, first.Header.Get("Access-Control-Allow-Origin"))
	require.Contains(t, first.Header.Get("Access-Control-Allow-Methods"), "PUT")
	for _, name := range []string{"Authorization", "Content-Type", "Idempotency-Key", "If-Match", "If-None-Match", "Last-Event-ID"} {
		require.Contains(t, first.Header.Get("Access-Control-Allow-Headers"), name)
	}
	for path, status := range map[string]int{"/v1/kv": 200, "/v1/kv/none": 404, "/nothing": 404} {
		got := ask(http.MethodGet, path, "Origin", page, "Sec-Fetch-Site", "cross-site", "Authorization", "Bearer "+token)
		require.Equal(t, status, got.StatusCode)
		require.Equal(t, page, got.Header.Get("Access-Control-Allow-Origin"), path)
		require.Contains(t, got.Header.Get("Access-Control-Expose-Headers"), "ETag")
	}
	refused := ask(http.MethodGet, "/v1/kv", "Origin", page)
	require.Equal(t, http.StatusUnauthorized, refused.StatusCode)
	require.Equal(t, page, refused.Header.Get("Access-Control-Allow-Origin"))
	for _, other := range []string{"https://evil.example", "http://dashboard.example", "https://dashboard.example:8443", "null"} {
		got := ask(http.MethodGet, "/v1/kv", "Origin", other, "Authorization", "Bearer "+token)
		require.Equal(t, http.StatusForbidden, got.StatusCode, other)
		require.Empty(t, got.Header.Get("Access-Control-Allow-Origin"), other)
		require.Equal(t, http.StatusForbidden, ask(http.MethodOptions, "/v1/kv", "Origin", other, "Access-Control-Request-Method", "PUT").StatusCode)
	}
}

func TestSettingsOfProxies(t *testing.T) {
	for _, c := range []struct {
		check     func(string) error
		good, bad string
	}{
		{api.CheckHost, "ops.example node_1 192.0.2.7 2001:db8::1 localhost", "https://ops.example ops.example:80 a/b * -x"},
		{
			api.CheckOrigin, "https://ops.example http://localhost:3000 https://[::1]:8443",
			"ops.example https://ops.example/ https://ops.example:443 http://a:80 ftp://a * null https://me@a https://a?b",
		},
		{api.CheckPrefix, "/logmesh /a/b/ /node-1", "logmesh / //a /a//b /a%20b"},
	} {
		for text := range strings.FieldsSeq(c.good) {
			require.NoError(t, c.check(text), text)
		}
		for text := range strings.FieldsSeq(c.bad) {
			require.Error(t, c.check(text), text)
		}
	}
}

// Behind a proxy, all keys and streams arrive, whether the proxy removes the prefix or not.
func TestPrefix(t *testing.T) {
	var store apitest.Store
	node := httptest.NewServer(api.NewServer(api.Node{Store: &store, Prefix: "/logmesh/", Status: func() (st logmesh.Status) { return st }}, "127.0.0.1:1"))
	defer node.Close()
	to, err := url.Parse(node.URL)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	for name, server := range map[string]*httptest.Server{
		"kept": httptest.NewServer(proxy), "removed": httptest.NewServer(http.StripPrefix("/logmesh", proxy)),
	} {
		for _, path := range []string{"/v1/status", "/livez", "/v1/kv/a%2Fb%20c+d/..%2Fe//%2E%2E", "/v1/kv/logmesh%2Fv1"} {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, server.URL+"/logmesh"+path, strings.NewReader(path))
			require.NoError(t, err)
			if !strings.Contains(path, "kv") {
				r.Method, r.Body, r.ContentLength = http.MethodGet, nil, 0
			}
			resp, err := http.DefaultClient.Do(r)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, 200, resp.StatusCode, "%s: %s", name, path)
		}
		page, err := store.Scan(t.Context(), api.ScanQuery{KeysOnly: true})
		require.NoError(t, err)
		require.Equal(t, []api.Item{{Key: "a/b c+d/../e//.."}, {Key: "logmesh/v1"}}, page.Items, name)
		c, err := api.NewClient(server.URL + "/logmesh/")
		require.NoError(t, err)
		v, err := c.Get(t.Context(), "a/b c+d/../e//..", api.Local)
		require.NoError(t, err)
		require.True(t, v.Found)
		c.Close()
		server.Close()
	}
}

// An unknown path may begin with that of a proxy.
func TestHintAtPrefix(t *testing.T) {
	node := api.NewServer(api.Node{Store: &apitest.Store{}}, "127.0.0.1:1")
	for path, hinted := range map[string]bool{"/logmesh/": true, "/logmesh/v1/status": true, "/v1/stauts": false} {
		answer := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
		r.Host = "127.0.0.1:1"
		node.ServeHTTP(answer, r)
		require.Equal(t, http.StatusNotFound, answer.Code)
		require.Equal(t, hinted, strings.Contains(answer.Body.String(), "--http-prefix PATH"), path)
	}
}

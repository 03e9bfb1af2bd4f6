package api_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/api/apitest"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// secure is a server with TLS on loopback.
type secure struct {
	store              apitest.Store
	addr, ca, instance string
}

func newSecure(t *testing.T, lasts time.Duration, connections int) *secure {
	s := &secure{ca: filepath.Join(t.TempDir(), "cert"), instance: api.NewInstance()}
	require.NoError(t, apitest.WriteCertificate(s.ca, s.ca+".key", time.Now().Add(lasts)))
	cert, err := api.ReadCertificate(s.ca, s.ca+".key")
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.addr = l.Addr().String()
	server := api.NewServer(api.Node{Store: &s.store, Certificate: cert, Instance: s.instance}, s.addr)
	server.LimitConnections(connections)
	ended := make(chan error)
	go func() { ended <- server.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, server.Close(t.Context())) // which has ended
		require.NoError(t, <-ended)
	})
	return s
}

// http2 returns a client with its own connection, which takes 64 KiB of an answer that nobody reads.
func (s *secure) http2(t *testing.T) *http.Client {
	roots, err := transport.ReadCA(s.ca)
	require.NoError(t, err)
	c := &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// put returns the status of a write, or 0.
func (s *secure) put(c *http.Client, body io.Reader, header ...string) int {
	r, _ := http.NewRequest(http.MethodPut, "https://"+s.addr+"/v1/kv/k", body)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := c.Do(r)
	if err != nil {
		return 0
	}
	_, err = io.Copy(io.Discard, resp.Body) // the request has its place until the answer ends
	if resp.Body.Close() != nil || err != nil || resp.ProtoMajor != 2 {
		return 0
	}
	return resp.StatusCode
}

func newClient(t *testing.T, addr string) *api.Client {
	c, err := api.NewClient(addr)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// requireFailure checks the code of an error, and a part of its hint.
func requireFailure(t *testing.T, err error, code api.Code, hint string) {
	t.Helper()
	var e *api.Error
	require.ErrorAs(t, err, &e)
	require.Equal(t, code, e.Code, e.Message)
	require.Contains(t, e.Hint, hint, e.Message)
	require.NotContains(t, e.Message+e.Hint, "s3cret")
}

func TestTLS(t *testing.T) {
	s, expired := newSecure(t, time.Hour, 64), newSecure(t, -time.Hour, 64)
	large := make([]byte, api.MaxValue)
	put := func(addr, ca, instance string) error {
		c := newClient(t, addr)
		c.Expect(instance)
		if ca != "" {
			require.NoError(t, c.UseCAFile(ca))
		}
		_, err := c.Put(t.Context(), "k", large)
		return err
	}
	require.NoError(t, put("https://"+s.addr, s.ca, ""))
	require.NoError(t, put(s.addr, s.ca, ""), "a CA means TLS")
	require.NoError(t, put("https://"+expired.addr, "", expired.instance), "the proof is enough")
	require.NoError(t, put("https://"+s.addr, expired.ca, s.instance))
	require.Equal(t, 200, s.put(s.http2(t), bytes.NewReader(large), "Origin", "https://"+s.addr), "the node's own page")

	requireFailure(t, put("https://"+s.addr, "", ""), api.CodeUnreachable, "--ca-file")
	requireFailure(t, put("https://"+s.addr, expired.ca, ""), api.CodeUnreachable, "--ca-file")
	requireFailure(t, put("https://"+expired.addr, expired.ca, ""), api.CodeUnreachable, "renew")
	requireFailure(t, put(strings.Replace(s.addr, "127.0.0.1", "localhost", 1), s.ca, ""), api.CodeUnreachable, "subjectAltName")
	requireFailure(t, put("https://"+s.addr, s.ca, expired.instance), api.CodeUnreachable, "start the node again")
	requireFailure(t, put("http://"+s.addr, s.ca, ""), api.CodeForbidden, "https://")
	_, err := newClient(t, s.addr).Delete(t.Context(), "k")
	requireFailure(t, err, api.CodeForbidden, "https://")
	plain := newBench(t).url
	require.NoError(t, put(plain, s.ca, ""))
	requireFailure(t, put(strings.Replace(plain, "http", "https", 1), "", ""), api.CodeUnreachable, "http://")
	require.ErrorContains(t, newClient(t, s.addr).UseCAFile(s.ca+".key"), "has no certificate")
}

// A process with another certificate cannot pass the node's proof on.
func TestProofIsForOneConnection(t *testing.T) {
	s := newSecure(t, time.Hour, 64)
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: s.addr})
	relay.Transport = s.http2(t).Transport
	middle := httptest.NewTLSServer(relay)
	defer middle.Close()
	c := newClient(t, middle.URL)
	c.Expect(s.instance)
	_, err := c.Put(t.Context(), "k", nil)
	require.ErrorContains(t, err, "another process answers")
}

func TestCertificateFollowsItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, version := t.TempDir(), 0
		cert, key := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
		require.NoError(t, os.Symlink("..data/tls.crt", cert))
		require.NoError(t, os.Symlink("..data/tls.key", key))
		read := func(path string) []byte {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			return text
		}
		swap := func() []byte { // as Kubernetes does. All files have one date
			version++
			next := filepath.Join(dir, strconv.Itoa(version))
			require.NoError(t, os.Mkdir(next, 0o700))
			require.NoError(t, apitest.WriteCertificate(next+"/tls.crt", next+"/tls.key", time.Now().Add(time.Hour)))
			require.NoError(t, os.Symlink(next, dir+"/..new"))
			require.NoError(t, os.Rename(dir+"/..new", dir+"/..data"))
			require.NoError(t, os.Chtimes(cert, time.Now(), time.Unix(1, 0)))
			return read(cert)
		}
		swap()
		c, err := api.ReadCertificate(cert, key)
		require.NoError(t, err)
		var log bytes.Buffer
		served := func() []byte {
			time.Sleep(api.RereadEvery) // in a bubble
			return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Get(slog.New(slog.NewTextHandler(&log, nil))).Certificate[0]})
		}
		for range 3 {
			require.Equal(t, swap(), served())
		}
		old := read(cert)
		next := swap()
		for i, wrong := range [][]byte{old, nil, next[:len(next)/2], append(bytes.Clone(next), old[:100]...), append(bytes.Clone(next), "---"...)} {
			require.NoError(t, os.WriteFile(cert, wrong, 0o600))
			require.Equal(t, old, served(), i)
			logged := log.Len()
			require.Equal(t, old, served(), i)
			require.Equal(t, logged, log.Len(), "a failure is logged once")
			_, err = api.ReadCertificate(cert, key)
			require.ErrorContains(t, err, cert)
		}
		require.Contains(t, log.String(), "does not match")
		require.Contains(t, log.String(), "cut off")
		require.NoError(t, os.Remove(dir+"/..data/tls.crt"))
		require.Equal(t, old, served())
		require.NoError(t, os.WriteFile(cert, next, 0o600))
		require.Equal(t, next, served())
		require.NoError(t, os.Chmod(key, 0o644))
		_, err = api.ReadCertificate(cert, key)
		require.ErrorContains(t, err, "can be read by others")
	})
}

// Each request of HTTP/2 counts as a connection.
func TestHTTP2RequestsAreLimited(t *testing.T) {
	const most = 4
	s := newSecure(t, time.Hour, most)
	c, begun, let, done := s.http2(t), make(chan struct{}), make(chan struct{}), make(chan int)
	s.store.Before(func(context.Context, string, string) error {
		select {
		case begun <- struct{}{}:
			<-let
		case <-let:
		}
		return nil
	})
	for range most {
		go func() { done <- s.put(c, nil) }()
		<-begun
	}
	require.Equal(t, 503, s.put(c, nil))
	close(let)
	for range most {
		require.Equal(t, 200, <-done)
	}
	for range 3 * most {
		require.Equal(t, 200, s.put(c, nil))
	}
}

// Clients of HTTP/2 that delay their requests keep no other client out, although they read their connections.
func TestSlowClientsOfHTTP2(t *testing.T) {
	const most = 4
	for name, shared := range map[string]bool{"one connection": true, "many connections": false} {
		t.Run(name, func(t *testing.T) {
			s := newSecure(t, time.Hour, most)
			c := s.http2(t)
			require.Equal(t, 200, s.put(c, bytes.NewReader(make([]byte, api.MaxValue))))
			for range 2 * most {
				if !shared {
					c = s.http2(t)
				}
				require.Eventually(t, func() bool {
					resp, err := c.Get("https://" + s.addr + "/v1/kv/k?timeout=10m") //nolint:bodyclose // it ends with the server
					return err == nil && (resp.StatusCode == http.StatusOK || resp.Body.Close() != nil)
				}, longtest.Patience, 10*time.Millisecond)
			}
			require.Equal(t, 200, s.put(s.http2(t), nil))
		})
	}
}

func TestProxy(t *testing.T) {
	var store apitest.Store
	node := api.NewServer(api.Node{Store: &store, Token: secret, Prefix: "/logmesh", Status: func() (st logmesh.Status) { return st }}, "")
	var status, writes atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			writes.Add(1)
		}
		if user, password, _ := r.BasicAuth(); user != "ada" || password != "s3cret/:@" {
			http.Error(w, "<html>", http.StatusUnauthorized)
		} else if status.Load() != 0 {
			http.Error(w, "<html>", int(status.Load()))
		} else {
			node.ServeHTTP(w, r)
		}
	}))
	defer proxy.Close()
	at := func(user string) *api.Client {
		c := newClient(t, strings.Replace(proxy.URL, "//", "//"+user, 1)+"/logmesh")
		c.UseToken(secret)
		require.NotContains(t, c.Addr(), "s3cret")
		return c
	}
	put := func(c *api.Client) error {
		_, err := c.Put(t.Context(), "k", nil)
		return err
	}
	const ada = "ada:s3cret%2F:%40@"
	c := at(ada)
	require.NoError(t, put(c))
	requireFailure(t, put(at("")), api.CodeUnauthorized, "--password-file")
	requireFailure(t, put(at("ada:s3cret@")), api.CodeUnauthorized, "correct")
	stranger := at(ada)
	stranger.UseToken(secret + "x")
	require.ErrorContains(t, put(stranger), "the token is wrong")

	file, fromFile := filepath.Join(t.TempDir(), "password"), at("bob:x@")
	require.NoError(t, os.WriteFile(file, []byte("ada:s3cret/:@\r\n"), 0o600))
	require.NoError(t, fromFile.UsePasswordFile(file))
	require.NoError(t, put(fromFile))
	require.NoError(t, os.WriteFile(file, []byte("s3cret"), 0o600))
	require.EqualError(t, fromFile.UsePasswordFile(file), "the proxy's password: "+file+" must have one line, USER:PASSWORD")
	for _, addr := range []string{
		"ada:s3cret@host:1", "https://ada:s3cret/x@host", "https://ada:s3cret#@host", "htps://ada:s3cret@host",
		"https://s3cret@host", "https://ada:s3cret%@host",
	} {
		_, err := api.NewClient(addr)
		requireFailure(t, err, api.CodeBadRequest, "percent-encoded")
	}

	status.Store(http.StatusRequestEntityTooLarge)
	requireFailure(t, put(c), api.CodeTooLarge, "client_max_body_size")
	status.Store(http.StatusBadGateway)
	requireFailure(t, put(c), api.CodeUnknown, "whether the node runs")
	before := writes.Load()
	requireFailure(t, put(at(ada)), api.CodeUnreachable, "whether the node runs")
	require.Equal(t, before, writes.Load(), "the write was not sent")
}

// A supervisor needs no token, and learns nothing but the status.
func TestReadinessWithoutAToken(t *testing.T) {
	st := logmesh.Status{Phase: logmesh.PhaseOnline, Leader: "x", Restricted: true}
	s := api.NewServer(api.Node{Token: secret, Status: func() logmesh.Status { return st }}, "")
	ask := func(token string) string {
		r, w := httptest.NewRequest(http.MethodGet, "/readyz", http.NoBody), httptest.NewRecorder()
		r.Header.Set("Authorization", token)
		s.ServeHTTP(w, r)
		require.Empty(t, w.Header().Get("WWW-Authenticate"))
		return strconv.Itoa(w.Code) + " " + strings.TrimSpace(w.Body.String())
	}
	require.Equal(t, "200 ok", ask(""))
	st.Unsettled = "voter b is away"
	require.Equal(t, []string{"503 not ready", "503 not ready", "503 voter b is away"}, []string{ask(""), ask("Bearer no"), ask("Bearer " + secret)})
}

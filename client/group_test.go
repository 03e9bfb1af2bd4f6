package client_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// fault is what a node does wrong.
type fault int

const (
	healthy fault = iota
	down          // it refuses connections
	lossy         // it handles a request, and the connection breaks before the answer
	silent        // it sends nothing
)

const token = "0123456789abcdef"

// group is the real API of three nodes with the same rows, on connections in memory.
type group struct {
	machine.Host
	t        *testing.T
	accepted chan net.Conn
	ca       string // file; empty: no TLS

	leaderless atomic.Bool // the status names no leader

	mu      sync.Mutex
	faults  [3]fault
	queries []string
	era     int                                                      // connections of an earlier one are silent
	proxy   func(http.ResponseWriter, *http.Request) (answered bool) // nil: none
}

// run runs a test in virtual time.
func run(t *testing.T, f func(t *testing.T, g *group, c *client.Client)) { runWith(t, nil, f) }

// runWith is like run. With a certificate, the nodes speak TLS and HTTP/2.
func runWith(t *testing.T, cert *tls.Certificate, f func(t *testing.T, g *group, c *client.Client)) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{Host: machinetest.New(shop), t: t, accepted: make(chan net.Conn)}
		node := api.NewServer(api.Node{Tables: g.Host, Token: token, Status: func() logmesh.Status {
			if g.leaderless.Load() {
				return logmesh.Status{Phase: logmesh.PhaseOnline}
			}
			return logmesh.Status{Phase: logmesh.PhaseOnline, Leader: "a"}
		}}, "")
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			g.mu.Lock()
			g.queries = append(g.queries, r.URL.RawQuery)
			proxy := g.proxy
			g.mu.Unlock()
			if cert != nil && r.ProtoMajor != 2 {
				t.Error("the request has", r.Proto)
			}
			if proxy == nil || !proxy(w, r) {
				node.ServeHTTP(w, r)
			}
		}), ErrorLog: log.New(io.Discard, "", 0)}
		if cert == nil {
			go server.Serve(g) //nolint:errcheck // it ends with the test
		} else {
			g.ca = filepath.Join(t.TempDir(), "ca")
			require.NoError(t, os.WriteFile(g.ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}), 0o600))
			server.TLSConfig = &tls.Config{Certificates: []tls.Certificate{*cert}}
			go server.ServeTLS(g, "", "") //nolint:errcheck // it ends with the test
		}
		defer server.Close()
		f(t, g, g.client(client.Config{Token: token + "\n", CAFile: g.ca}))
	})
}

func (g *group) client(cfg client.Config) *client.Client {
	if cfg.Addrs == nil {
		cfg.Addrs = []string{"node:0", "node:1", "node:2"}
	}
	c, err := client.New(cfg)
	require.NoError(g.t, err)
	c.UseDial(g.dial)
	g.t.Cleanup(c.Close)
	return c
}

func (g *group) set(faults ...fault) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.faults = [3]fault{}
	copy(g.faults[:], faults)
}

// cut lets all present connections lose what the nodes send.
func (g *group) cut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.era++
}

func (g *group) dial(_ context.Context, _, addr string) (net.Conn, error) {
	g.mu.Lock()
	era := g.era
	g.mu.Unlock()
	now := func() fault {
		g.mu.Lock()
		defer g.mu.Unlock()
		if era < g.era {
			return silent
		}
		return g.faults[addr[len(addr)-1]-'0']
	}
	if now() == down {
		return nil, errors.New("connection refused")
	}
	near, far := net.Pipe()
	g.accepted <- faultyConn{far, now}
	return near, nil
}

func (g *group) Accept() (net.Conn, error) {
	if c, ok := <-g.accepted; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (g *group) Close() error   { close(g.accepted); return nil }
func (g *group) Addr() net.Addr { return &net.TCPAddr{} }

type faultyConn struct {
	net.Conn
	fault func() fault
}

func (c faultyConn) Write(p []byte) (int, error) {
	switch c.fault() {
	case silent:
		return len(p), nil
	case down, lossy:
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(p)
}

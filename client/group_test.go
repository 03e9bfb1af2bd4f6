package client_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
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

	mu      sync.Mutex
	faults  [3]fault
	queries []string
}

// run runs a test in virtual time.
func run(t *testing.T, f func(t *testing.T, g *group, c *client.Client)) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{Host: machinetest.New(shop), t: t, accepted: make(chan net.Conn)}
		node := api.NewServer(api.Node{Tables: g.Host, Token: token, Status: func() logmesh.Status {
			return logmesh.Status{Phase: logmesh.PhaseOnline, Leader: "a"}
		}}, "")
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			g.mu.Lock()
			g.queries = append(g.queries, r.URL.RawQuery)
			g.mu.Unlock()
			node.ServeHTTP(w, r)
		})}
		go server.Serve(g) //nolint:errcheck // it ends with the test
		defer server.Close()
		f(t, g, g.client(client.Config{Token: token + "\n"}))
	})
}

func (g *group) client(cfg client.Config) *client.Client {
	cfg.Addrs = []string{"node:0", "node:1", "node:2"}
	c, err := client.New(cfg)
	require.NoError(g.t, err)
	c.UseTransport(&http.Transport{DialContext: g.dial})
	g.t.Cleanup(c.Close)
	return c
}

func (g *group) set(faults ...fault) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.faults = [3]fault{}
	copy(g.faults[:], faults)
}

func (g *group) dial(_ context.Context, _, addr string) (net.Conn, error) {
	now := func() fault {
		g.mu.Lock()
		defer g.mu.Unlock()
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

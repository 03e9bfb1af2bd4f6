package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// oneValue is a store in which every key has the same value.
type oneValue struct {
	Store
	value  []byte
	before func(context.Context) // called before each request; may be nil
}

func (s oneValue) Get(context.Context, string, Read) (Value, error) {
	return Value{Found: true, Data: s.value, Index: 1}, nil
}

func (s oneValue) Put(ctx context.Context, _ string, _ []byte) (Written, error) {
	if s.before != nil {
		s.before(ctx)
	}
	return Written{Index: 1}, ctx.Err()
}

// few limits a server to n connections.
func few(n int, store Store) func(*Server) {
	return func(s *Server) {
		s.most, s.slots, s.node.Store = n, newSlots(n), store
	}
}

// put writes a value on a separate connection.
func (w *watched) put(t *testing.T, size int) error {
	c, err := NewClient(w.addr)
	require.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err = c.Put(ctx, "k", make([]byte, size))
	return err
}

// Any number of slow or silent clients do not keep others from connecting.
func TestSlowClients(t *testing.T) {
	half := strings.Repeat("x", MaxValue/2)
	for name, says := range map[string]string{
		"silent":            "",
		"slow head":         "PUT /v1/kv/k HTTP/1.1\r\nHost: HOST\r\nX",
		"slow body":         "PUT /v1/kv/k HTTP/1.1\r\nHost: HOST\r\nContent-Length: 1000000\r\n\r\nx",
		"slow large body":   "PUT /v1/kv/k HTTP/1.1\r\nHost: HOST\r\nContent-Length: 1000000\r\n\r\n" + half,
		"slow change":       "POST /v1/leave HTTP/1.1\r\nHost: HOST\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{",
		"body of a GET":     "GET /v1/status HTTP/1.1\r\nHost: HOST\r\nContent-Length: 9000\r\n\r\n{",
		"refused":           "PUT /v1/kv/k HTTP/1.1\r\nHost: evil.example\r\nContent-Length: 9000\r\n\r\n{",
		"refused and ended": "PUT /v1/kv/k HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\nContent-Length: 9000\r\n\r\n{",
		"answer not taken":  strings.Repeat("GET /v1/kv/k HTTP/1.1\r\nHost: HOST\r\n\r\n", 4),
		"idle":              "GET /livez HTTP/1.1\r\nHost: HOST\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t, func(s *Server) {
				few(16, oneValue{value: bytes.Repeat([]byte("v"), MaxValue)})(s)
				s.slots = newSlots(512) // so that no request is refused
			})
			for range 3 {
				for range 20 {
					conn, err := net.Dial("tcp", w.addr)
					require.NoError(t, err)
					t.Cleanup(func() { _ = conn.Close() })
					_, _ = io.WriteString(conn, strings.ReplaceAll(says, "HOST", w.addr)) // the connection may be closed
				}
				require.NoError(t, w.put(t, 1))
				require.NoError(t, w.put(t, MaxValue))
			}
		})
	}
}

// Clients that occupy the room for large bodies and send slowly are disconnected when
// others need the room. There are fewer such places than connections.
func TestSlowLargeBodies(t *testing.T) {
	w := newWatched(t, func(s *Server) {
		few(64, oneValue{})(s)
		s.slots.large = roomOf(4 * bodyCopies * 1000000)
	})
	for range 8 {
		conn, err := net.Dial("tcp", w.addr)
		require.NoError(t, err)
		defer conn.Close()
		_, err = io.WriteString(conn, "PUT /v1/kv/k HTTP/1.1\r\nHost: "+w.addr+"\r\nContent-Length: 1000000\r\n\r\n"+strings.Repeat("x", 2*chunkBytes))
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool { return isFull(w.server.slots.large) }, longtest.Patience, time.Millisecond)
	require.NoError(t, w.put(t, MaxValue))
}

func isFull(m room) bool {
	if !m.free.TryAcquire(1) {
		return true
	}
	m.free.Release(1)
	return false
}

// Busy requests keep their connections. Requests that need no work are still answered.
func TestBusyServer(t *testing.T) {
	let := make(chan struct{})
	w := newWatched(t, few(8, oneValue{before: func(ctx context.Context) {
		select {
		case <-let:
		case <-ctx.Done():
		}
	}}))
	done := make(chan error)
	const most = 6 // see newSlots
	for range most {
		go func() { done <- w.put(t, 1) }()
	}
	require.Eventually(t, func() bool { return len(w.server.slots.requests) == most }, longtest.Patience, time.Millisecond)
	require.ErrorIs(t, w.put(t, 1), &Error{Code: CodeBusy})
	for range 20 {
		conn, err := net.Dial("tcp", w.addr)
		require.NoError(t, err)
		defer conn.Close()
	}
	resp, err := http.Get(fmt.Sprintf("http://%s/livez", w.addr))
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode)
	close(let)
	for range most {
		require.NoError(t, <-done)
	}
}

// If every connection is busy, new clients wait.
func TestEveryConnectionBusy(t *testing.T) {
	begun, let := make(chan struct{}, 9), make(chan struct{})
	w := newWatched(t, func(s *Server) {
		few(1, oneValue{before: func(context.Context) { begun <- struct{}{}; <-let }})(s)
		s.slots = newSlots(8)
	})
	done := make(chan error)
	go func() { done <- w.put(t, 1) }()
	<-begun
	go func() { done <- w.put(t, 1) }()
	close(let)
	require.NoError(t, <-done)
	require.NoError(t, <-done)
}

// A request may take longer to handle than to arrive.
func TestLongWork(t *testing.T) {
	w := newWatched(t, func(s *Server) {
		few(8, oneValue{before: func(ctx context.Context) {
			select {
			case <-time.After(20 * s.http.ReadTimeout):
			case <-ctx.Done():
			}
		}})(s)
		s.http.ReadTimeout = 10 * time.Millisecond
	})
	require.NoError(t, w.put(t, 1))
}

// pipes is a listener of connections in memory.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) { return <-p, nil }
func (pipes) Close() error                { return nil }
func (pipes) Addr() net.Addr              { return &net.TCPAddr{} }

// A client that takes its answer slowly, but steadily, gets all of it, although others wait.
func TestSteadyReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients := make(pipes, 2)
		l := newConnections(clients, 1)
		client, server := net.Pipe()
		clients <- server
		conn, err := l.Accept()
		require.NoError(t, err)
		trackState(conn, http.StateActive)
		clients <- nil
		var others sync.WaitGroup
		others.Go(func() { _, _ = l.Accept() })
		others.Go(func() {
			for part := make([]byte, answerPart/4); ; time.Sleep(answerTime / 5) {
				if _, err := io.ReadFull(client, part); err != nil {
					return
				}
			}
		})
		n, err := conn.Write(make([]byte, MaxValue))
		require.NoError(t, err)
		require.Equal(t, MaxValue, n)
		trackState(conn, http.StateIdle)
		require.NoError(t, client.Close())
		others.Wait()
	})
}

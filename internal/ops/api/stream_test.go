package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/mesh/meshtest"
)

// watched is a server whose pictures come from the test.
type watched struct {
	server *Server
	client *Client
	addr   string
	made   atomic.Int64 // number of pictures
	term   atomic.Uint64
	padded atomic.Int64 // size of a picture in bytes
	served sync.WaitGroup
}

func newWatched(t *testing.T, change func(*Server)) *watched {
	w := &watched{}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	w.addr = l.Addr().String()
	w.server = NewServer(Node{
		Boot: "b00t",
		Status: func() logmesh.Status {
			w.made.Add(1)
			return logmesh.Status{Network: strings.Repeat("x", int(w.padded.Load())), Machine: fmt.Sprint(w.term.Load())}
		},
		Syncs: func(cells int) []logmesh.SyncStatus {
			return []logmesh.SyncStatus{{Session: 7, Map: &logmesh.BlockMap{Blocks: uint64(cells)}}}
		},
		Peers: func() []logmesh.PeerStatus { return []logmesh.PeerStatus{{Peer: "p"}} },
	}, w.addr)
	if change != nil {
		change(w.server)
	}
	w.served.Go(func() { _ = w.server.Serve(l) })
	w.client, err = NewClient(w.addr)
	require.NoError(t, err)
	t.Cleanup(func() { w.close(t) })
	return w
}

func (w *watched) close(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), longtest.Patience)
	defer cancel()
	require.NoError(t, w.server.Close(ctx))
	w.served.Wait()
	w.client.Close()
}

// dial opens a stream without a client, and returns its answer.
func (w *watched) dial(t *testing.T, path string) (net.Conn, *bufio.Reader) {
	conn, err := net.Dial("tcp", w.addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, w.addr)
	require.NoError(t, err)
	return conn, bufio.NewReader(conn)
}

// A picture is sent at once, and then only when something has changed.
func TestLivePictures(t *testing.T) {
	w := newWatched(t, nil)
	began, got := time.Now(), 0
	for p, err := range w.client.Live(t.Context(), 32, minEvery) {
		require.NoError(t, err)
		require.Equal(t, "b00t", p.Boot)
		require.WithinRange(t, p.Time, began.Truncate(0), time.Now())
		require.EqualValues(t, "p", p.Peers[0].Peer)
		require.EqualValues(t, 32, p.Sync.Map.Blocks)
		require.Equal(t, fmt.Sprint(got), p.Status.Machine)
		if got++; got == 3 {
			break
		}
		w.term.Add(1)
	}
	require.Equal(t, 3, got)
}

// For any number of watchers, one picture is made in a tick. Without watchers, none is
// made.
func TestPicturesAreMadeOnce(t *testing.T) {
	w := newWatched(t, nil)
	require.Zero(t, w.made.Load())
	const watchers, ticks = 12, 4
	began := time.Now()
	var all sync.WaitGroup
	for range watchers {
		all.Go(func() {
			n := 0
			for _, err := range w.client.Live(t.Context(), 32, minEvery) {
				w.term.Add(1)
				if n++; err != nil || n == ticks {
					return
				}
			}
		})
	}
	all.Wait()
	passed := int64(time.Since(began)/tickEvery) + 2
	require.LessOrEqual(t, w.made.Load(), passed)
	w.idle(t)
	made := w.made.Load()
	idle := time.NewTimer(3 * tickEvery)
	<-idle.C
	require.Equal(t, made, w.made.Load())
}

// idle waits until there are no watchers.
func (w *watched) idle(t *testing.T) {
	require.Eventually(t, func() bool { return len(w.server.watchers) == 0 }, longtest.Patience, 5*time.Millisecond)
}

// A watcher that does not read is disconnected, and does not affect the others.
func TestSlowWatcherIsDropped(t *testing.T) {
	w := newWatched(t, func(s *Server) { s.takeTime = 300 * time.Millisecond })
	w.padded.Store(8 << 20)
	w.dial(t, "/v1/live?every=250ms")
	require.Eventually(t, func() bool { return w.made.Load() > 0 }, longtest.Patience, time.Millisecond)
	w.idle(t)
}

// The number of watchers is limited. When one disconnects, another can connect.
func TestWatchersAreBounded(t *testing.T) {
	w := newWatched(t, nil)
	conns := make([]net.Conn, maxWatchers)
	for i := range conns {
		conn, r := w.dial(t, "/v1/live?every=10s")
		line, err := r.ReadString('\n')
		require.NoError(t, err)
		require.Contains(t, line, "200")
		conns[i] = conn
	}
	next := func() error {
		for _, err := range w.client.Live(t.Context(), 32, maxEvery) {
			return err
		}
		return io.EOF
	}
	require.ErrorIs(t, next(), &Error{Code: CodeBusy})
	require.NoError(t, conns[0].Close())
	require.Eventually(t, func() bool { return next() == nil }, longtest.Patience, 20*time.Millisecond)
}

// A stream can last longer than the limit for reading a request.
func TestStreamOutlivesTheRequest(t *testing.T) {
	w := newWatched(t, func(s *Server) { s.http.ReadTimeout = 300 * time.Millisecond })
	began := time.Now()
	for _, err := range w.client.Live(t.Context(), 32, minEvery) {
		require.NoError(t, err)
		if time.Since(began) > time.Second {
			return
		}
		w.term.Add(1)
	}
}

// A stream without events has comments, so that no proxy ends it.
func TestSilentStreamsHaveComments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := new(meshtest.Network).Node(mesh.Peer{ID: "a"})
		s := NewServer(Node{Network: node, Events: &journal{}}, "127.0.0.1:1")
		for _, path := range []string{"/v1/events", "/v1/mesh/tail?stream=s"} {
			ctx, cancel := context.WithTimeout(t.Context(), 3*transport.AliveEvery+time.Second)
			r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:1"+path, http.NoBody), httptest.NewRecorder()
			s.ServeHTTP(w, r)
			cancel()
			require.Equal(t, strings.Repeat(":\n\n", 3), w.Body.String(), path)
			require.Equal(t, "no", w.Header().Get("X-Accel-Buffering"))
		}
		s.end()
	})
}

// Close ends streams at once, and leaves no goroutine.
func TestCloseEndsStreams(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	w := newWatched(t, nil)
	open, ended := make(chan struct{}), make(chan error)
	go func() {
		var last error
		first := true
		for _, err := range w.client.Live(context.Background(), 32, maxEvery) {
			if first {
				close(open)
				first = false
			}
			last = err
		}
		ended <- last
	}()
	<-open
	began := time.Now()
	w.close(t)
	require.Less(t, time.Since(began), maxEvery, "it does not wait for the next picture")
	require.ErrorIs(t, <-ended, &Error{Code: CodeUnreachable})
}

func TestLiveWantsSaneBounds(t *testing.T) {
	w := newWatched(t, nil)
	for _, query := range []string{"cells=3", "cells=x", "every=1ms", "every=11s", "every=x"} {
		resp, err := http.Get("http://" + w.addr + "/v1/live?" + query)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusBadRequest, resp.StatusCode, query)
	}
}

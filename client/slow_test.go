package client_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/client"
)

var large = make([]byte, 900<<10)

// traffic counts the requests that the nodes get.
type traffic struct{ status, others atomic.Int64 }

// intercept passes each request but those for the status to f, with its number from 1.
func (g *group) intercept(f func(n int64, w http.ResponseWriter, r *http.Request) (answered bool)) *traffic {
	counts := new(traffic)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.proxy = func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/status" {
			counts.status.Add(1)
			return false
		}
		return f(counts.others.Add(1), w, r)
	}
	return counts
}

// hold reads a request, and waits for a time or until the client has left.
func hold(r *http.Request, d time.Duration) (left bool) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	select {
	case <-time.After(d):
		return false
	case <-r.Context().Done():
		return true
	}
}

// Large writes that take a minute between the nodes are sent once, and share their questions about the leader.
func TestSlowWrite(t *testing.T) {
	for _, cert := range []*tls.Certificate{nil, certificate(t)} {
		runWith(t, cert, func(t *testing.T, g *group, c *client.Client) {
			require.NoError(t, c.Put(t.Context(), "connect", nil))
			counts := g.intercept(func(_ int64, _ http.ResponseWriter, r *http.Request) bool {
				timeout, _ := time.ParseDuration(r.URL.Query().Get("timeout"))
				return hold(r, time.Minute) || timeout < time.Minute
			})
			errs := make([]error, 3)
			var writers sync.WaitGroup
			for i := range errs {
				writers.Go(func() { errs[i] = c.Put(t.Context(), "a", large) })
			}
			writers.Wait()
			require.Equal(t, make([]error, 3), errs)
			require.EqualValues(t, 3, counts.others.Load())
			require.LessOrEqual(t, counts.status.Load(), int64(81))
		})
	}
}

// A large write leaves a node as early as a small one does, unless the node has a leader. Then it leaves after the extra time.
func TestLargeWriteLeavesANode(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*group)
		want  time.Duration
	}{
		"silent":    {func(g *group) { g.set(silent) }, 3 * time.Second},
		"no leader": {func(g *group) { g.leaderless.Store(true) }, 3 * time.Second},
		"hangs":     {func(*group) {}, 131 * time.Second},
	} {
		run(t, func(t *testing.T, g *group, client *client.Client) {
			g.intercept(func(n int64, _ http.ResponseWriter, r *http.Request) bool { return n == 1 && hold(r, time.Hour) })
			c.fault(g)
			began := time.Now()
			require.NoError(t, client.Put(t.Context(), "a", large), name)
			require.InDelta(t, c.want, time.Since(began), float64(time.Second), name)
		})
	}
}

// A token with a scope may not read the status. Its large writes ask whether the node is ready.
func TestSlowWriteWithAScope(t *testing.T) {
	for leaderless, copies := range map[bool]int64{false: 1, true: 2} {
		run(t, func(t *testing.T, g *group, c *client.Client) {
			var writes atomic.Int64
			g.leaderless.Store(leaderless)
			g.proxy = func(w http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path == "/v1/status" {
					http.Error(w, `{"code":"denied","error":"the token may not"}`, http.StatusForbidden)
					return true
				}
				return r.Method == http.MethodPost && writes.Add(1) == 1 && hold(r, time.Minute)
			}
			require.NoError(t, c.Put(t.Context(), "a", large))
			require.Equal(t, copies, writes.Load())
		})
	}
}

// The questions about the leader are no copies of the write.
func TestSlowRefusalIsCertain(t *testing.T) {
	run(t, func(t *testing.T, g *group, c *client.Client) {
		g.intercept(func(_ int64, w http.ResponseWriter, r *http.Request) bool {
			hold(r, 10*time.Second)
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return true
		})
		require.ErrorIs(t, c.Put(t.Context(), "a", large), &client.Error{Code: "too_large"})
	})
}

// A request is not repeated while its bytes leave, or those of its answer arrive. The context still ends it.
func TestSlowLinkOfTheClient(t *testing.T) {
	run(t, func(t *testing.T, g *group, c *client.Client) {
		g.leaderless.Store(true)
		counts := g.intercept(func(_ int64, w http.ResponseWriter, r *http.Request) bool {
			for err := error(nil); err == nil; _, err = io.CopyN(io.Discard, r.Body, 64<<10) {
				time.Sleep(time.Second) // in a bubble
			}
			for _, part := range append(strings.Split("          ", ""), `{"index":1}`) {
				_, _ = io.WriteString(w, part)
				if http.NewResponseController(w).Flush() != nil || hold(r, 2*time.Second) {
					break
				}
			}
			return true
		})
		require.NoError(t, c.Put(t.Context(), "a", large))
		require.EqualValues(t, 1, counts.others.Load())

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.ErrorIs(t, c.Put(ctx, "a", nil), client.ErrUnknownOutcome)
		require.EqualValues(t, 2, counts.others.Load())
	})
}

// The round trips of a new connection do not count against the answer.
func TestFarNode(t *testing.T) {
	run(t, func(t *testing.T, g *group, c *client.Client) {
		c.UseDial(func(ctx context.Context, network, addr string) (net.Conn, error) {
			time.Sleep(2 * time.Second) // in a bubble
			return g.dial(ctx, network, addr)
		})
		counts := g.intercept(func(_ int64, _ http.ResponseWriter, r *http.Request) bool { return hold(r, 2*time.Second) })
		require.NoError(t, c.Put(t.Context(), "a", nil))
		require.EqualValues(t, 1, counts.others.Load())
	})
}

package api

import (
	"bytes"
	"container/list"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/logmesh/logmesh/internal/engine/text"
)

// connections limits the number of connected clients. Each connection is an open file,
// and the ledger and the peers need files, too.
//
// A connection is busy while the node handles its request. Otherwise the node waits for
// the client: for a request, for the rest of its body, or until the client has read the
// answer. If there are too many connections, the one whose client has delayed the node
// for longest is closed. While all are busy, new clients wait in the system's queue.
type connections struct {
	net.Listener
	most int

	mu      sync.Mutex
	changed sync.Cond // signals that a connection has ended or waits, or that the listener was closed
	closed  bool
	open    int
	// These lists have the connections that wait for their clients, the longest first.
	// Connections without any request yet have their own list, so that a flood of them
	// can replace at most half of the connections.
	silent, known list.List
}

func newConnections(l net.Listener, most int) *connections {
	c := &connections{Listener: l, most: most}
	c.changed.L = &c.mu
	return c
}

// Accept implements net.Listener.
func (l *connections) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.open >= l.most && !l.closed {
		if !l.closeOne() {
			later := time.AfterFunc(answerTime, func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.changed.Broadcast()
			})
			l.changed.Wait()
			later.Stop()
		}
	}
	if l.closed {
		_ = inner.Close() // no request was handled
		return nil, net.ErrClosed
	}
	l.open++
	c := &clientConn{Conn: inner, of: l, in: &l.silent}
	c.place = c.in.PushBack(c)
	return c, nil
}

// A client has answerTime to take a part of an answer, even if others need its connection.
const (
	answerTime = 100 * time.Millisecond
	answerPart = 32 << 10 // bytes
)

// closeOne closes the connection whose client has delayed the node for longest. It
// returns false if all are busy, or get their answers. l.mu is held.
func (l *connections) closeOne() bool {
	lists := []*list.List{&l.known, &l.silent}
	if l.silent.Len() > l.most/2 {
		lists = lists[1:]
	}
	for _, from := range lists {
		for e := from.Front(); e != nil; e = e.Next() {
			if c := e.Value.(*clientConn); !c.takes || time.Since(c.since) >= answerTime {
				c.end()
				_ = c.Conn.Close() // there is no answer to send, or the client does not take it
				return true
			}
		}
	}
	return false
}

// Close implements net.Listener.
func (l *connections) Close() error {
	l.mu.Lock()
	l.closed = true
	l.changed.Broadcast()
	l.mu.Unlock()
	return l.Listener.Close()
}

// clientConn is a connection accepted by connections.
type clientConn struct {
	net.Conn
	of *connections

	// of.mu guards these fields.
	in    *list.List    // the list in which it waits
	place *list.Element // nil: it is busy
	since time.Time     // when it started to wait
	takes bool          // it waits until the client takes a part of an answer
	large bool          // it sends a large body, for which the room is limited
	ended bool
}

// waits marks the connection as waiting for its client, which takes a part of an answer or has
// to send something. It reports whether the connection was busy.
func (c *clientConn) waits(takes bool) (wasBusy bool) {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	if c.ended {
		return false
	}
	wasBusy = c.place == nil
	c.leave()
	c.place, c.since, c.takes = c.in.PushBack(c), time.Now(), takes
	c.of.changed.Signal()
	return wasBusy
}

// setLarge records whether the client sends a large body.
func (c *clientConn) setLarge(large bool) {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.large = large
}

// closeSlow closes the connection with a large body whose client has delayed the node
// for longest, if that is urgentTime or more.
func (c *clientConn) closeSlow() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	for e := c.of.known.Front(); e != nil; e = e.Next() {
		if slow := e.Value.(*clientConn); slow.large && time.Since(slow.since) >= urgentTime {
			slow.end()
			_ = slow.Conn.Close()
			return
		}
	}
}

// busy marks the connection as busy.
func (c *clientConn) busy() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.leave()
}

// leave removes c from the list in which it waits. of.mu is held.
func (c *clientConn) leave() {
	if c.place != nil {
		c.in.Remove(c.place)
		c.place = nil
	}
}

// end marks c as closed, once. of.mu is held.
func (c *clientConn) end() {
	if !c.ended {
		c.leave()
		c.ended = true
		c.of.open--
		c.of.changed.Signal()
	}
}

// Write waits until the client accepts the data.
func (c *clientConn) Write(p []byte) (n int, err error) {
	if c.waits(true) {
		defer c.busy()
	}
	for {
		m, err := c.Conn.Write(p[n:min(n+answerPart, len(p))])
		if n += m; err != nil || n == len(p) {
			return n, err
		}
		c.waits(true)
	}
}

// Close implements net.Conn.
func (c *clientConn) Close() error {
	c.of.mu.Lock()
	c.end()
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// trackState handles the state changes that the HTTP server reports for a connection.
func trackState(conn net.Conn, state http.ConnState) {
	c := conn.(*clientConn)
	switch state {
	case http.StateActive:
		c.busy()
		c.of.mu.Lock()
		c.in = &c.of.known
		c.of.mu.Unlock()
	case http.StateIdle:
		c.waits(false)
	}
}

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// connOf returns the connection of a request. If another server accepted it, the result is a
// connection that has ended.
func connOf(r *http.Request) *clientConn {
	if c, ok := r.Context().Value(connKey{}).(*clientConn); ok {
		return c
	}
	return &clientConn{of: &connections{}, ended: true}
}

// These limits apply to the bodies of requests.
const (
	chunkBytes = 64 << 10         // a body up to this size needs no room
	chunkTime  = 10 * time.Second // limit for each further chunk,
	urgentTime = time.Second      // and the limit while other large bodies wait for room
)

// slots limits the number of requests and the memory that they use.
type slots struct {
	requests chan struct{} // has a token for each request that is handled or waits for that
	active   chan struct{} // has a token for each request that is handled, and may read values
	large    chan struct{} // has a token for each body above chunkBytes
}

// newSlots reserves an eighth of the connections for watchers, and another eighth for
// requests that need no work, like /livez.
func newSlots(connections int) slots {
	return slots{
		requests: make(chan struct{}, connections*3/4),
		active:   make(chan struct{}, min(maxActive, connections/4)),
		large:    make(chan struct{}, maxActive),
	}
}

// readBody reads the whole body before the request is handled, so that a slow client
// delays no other. Only bodies with values may be large. The result is never nil.
func (s *Server) readBody(w *answerWriter, r *http.Request) ([]byte, error) {
	if r.Body == http.NoBody {
		return []byte{}, nil
	}
	control, client := http.NewResponseController(w), connOf(r)
	what, most := "request", int64(chunkBytes-1)
	switch {
	case strings.HasPrefix(r.URL.Path, kvPath):
		what, most = "value", MaxValue
	case r.URL.Path == "/v1/kv" || r.URL.Path == "/v1/transaction" || strings.HasPrefix(r.URL.Path, callPath):
		most = 2 * MaxBatch // base64 and JSON are longer
	}
	from := http.MaxBytesReader(w.ResponseWriter, r.Body, most)
	body := bytes.NewBuffer(make([]byte, 0, 2*bytes.MinRead))
	defer client.busy()
	defer client.setLarge(false)
	for {
		client.waits(false)
		_ = control.SetReadDeadline(time.Now().Add(chunkTime)) // a test's connection may have none
		_, err := io.CopyN(body, from, chunkBytes)
		switch {
		case errors.Is(err, io.EOF):
			_ = control.SetReadDeadline(time.Time{}) // otherwise it would end the request while it is handled
			return body.Bytes(), nil
		case errors.As(err, new(*http.MaxBytesError)):
			return nil, fail(CodeTooLarge, "split it, or keep it elsewhere and its address here", "the %s has more than %d bytes", what, most)
		case err != nil:
			return nil, fail(CodeBadRequest, "", "the %s did not arrive whole: %v", what, err)
		}
		if body.Len() == chunkBytes {
			client.busy() // the client now waits for the node
			if err := s.takeLarge(r.Context(), w, client); err != nil {
				return nil, err
			}
		}
	}
}

// takeLarge waits for room for a large body. It disconnects clients that have room and
// send slowly, so that a few of them cannot keep out all others.
func (s *Server) takeLarge(ctx context.Context, w *answerWriter, client *clientConn) error {
	ctx, cancel := context.WithTimeout(ctx, bodyTimeout)
	defer cancel()
	for {
		soon, cancel := context.WithTimeout(ctx, urgentTime)
		err := w.take(soon, s.slots.large)
		cancel()
		if err == nil {
			client.setLarge(true)
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		client.closeSlow()
	}
}

// limited handles a request with a timeout, and limits the number of simultaneous
// requests.
func (s *Server) limited(w *answerWriter, r *http.Request, do func(*http.Request) error) error {
	r = r.WithContext(r.Context())
	if query, err := url.ParseQuery(r.URL.RawQuery); err == nil {
		r.Form = query // for queryOf
	}
	timeout, err := durationOf(r, "timeout", defaultTimeout, 1, maxTimeout)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	// Connections in tests may have no deadline.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout + bodyTimeout))
	if len(s.slots.requests) == cap(s.slots.requests) {
		w.Header().Set("Retry-After", "1")
		return fail(CodeBusy, "try again later", "%d requests are at work or wait already", cap(s.slots.requests))
	}
	err = w.take(ctx, s.slots.requests)
	// A plain PUT reads no value, and its own is in memory already. Many of them share one sync.
	if plain := r.Method == http.MethodPut && r.Header["If-Match"] == nil && r.Header["If-None-Match"] == nil; err == nil && !plain {
		err = w.take(ctx, s.slots.active)
	}
	if err != nil {
		return err
	}
	return do(r.WithContext(ctx))
}

// answerWriter returns the tokens of a request when its answer begins, so that a slow
// reader delays no other client. It records the status of the answer.
type answerWriter struct {
	http.ResponseWriter
	tokens  []chan struct{}
	code    int
	written bool
}

// take waits for a token.
func (w *answerWriter) take(ctx context.Context, from chan struct{}) error {
	select {
	case from <- struct{}{}: // without the channel that ctx.Done makes
	default:
		select {
		case from <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	w.tokens = append(w.tokens, from)
	return nil
}

func (w *answerWriter) begin() {
	for _, from := range w.tokens {
		<-from
	}
	w.tokens = nil
}

// WriteHeader implements http.ResponseWriter.
func (w *answerWriter) WriteHeader(code int) {
	w.begin()
	if !w.written {
		w.code, w.written = code, code >= http.StatusOK
	}
	w.ResponseWriter.WriteHeader(code)
}

// Write implements http.ResponseWriter.
func (w *answerWriter) Write(p []byte) (int, error) {
	w.begin()
	return w.ResponseWriter.Write(p)
}

// Unwrap supports http.ResponseController.
func (w *answerWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// decode decodes the JSON of a request. hint says what to send.
func decode(body []byte, hint string, into any) error {
	from := json.NewDecoder(text.NewReader(bytes.NewReader(body))) // encoding/json would change text that is not UTF-8
	from.DisallowUnknownFields()
	if err := from.Decode(into); err != nil {
		return fail(CodeBadRequest, hint, "bad request: %v", err)
	}
	return nil
}

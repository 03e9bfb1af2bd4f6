package api

import (
	"container/list"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// connections limits the number of connected clients. Each connection is an open file,
// and the ledger and the peers need files, too.
//
// A connection is busy while the node handles its request. Otherwise the node waits for
// the client: for a request, for the rest of its body, or until the client has read the
// answer. If there are too many connections, the one whose client has delayed the node
// for longest is closed. While all are busy, new clients wait in the system's queue.
//
// With HTTP/2, a connection has many requests at once. Each needs as much memory as a connection
// of HTTP/1.1, so each counts as one: see http2.go.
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
	c := &clientConn{Conn: inner, place: place{of: l, in: &l.silent}}
	c.drop = func() { _ = inner.Close() } // there is no answer to send, or the client does not take it
	c.enqueue(false)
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
			if p := e.Value.(*place); !p.takes || time.Since(p.since) >= answerTime {
				p.evict()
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

// place is what connections counts: a connection, or a request of HTTP/2.
type place struct {
	of   *connections
	conn *place // the connection of a request of HTTP/2; nil: this is a connection
	drop func() // disconnects the client, and does not block

	// of.mu guards these fields.
	in       *list.List    // the list in which it waits
	entry    *list.Element // nil: it does not wait
	since    time.Time     // when it started to wait
	takes    bool          // it waits until the client takes a part of an answer
	working  bool          // the node handles a request. It then waits only while it writes
	writing  bool
	large    bool // its request has a part of a room
	requests int  // of HTTP/2 on this connection
	ended    bool
}

// waits marks the place as waiting for its client, which takes a part of an answer or has
// to send something.
func (p *place) waits(takes bool) {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.working = false
	p.enqueue(takes)
}

// busy marks the place as busy with a request.
func (p *place) busy() {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.work()
}

// work is busy for callers that hold of.mu.
func (p *place) work() {
	if p.working = true; !p.writing {
		p.dequeue()
		p.in = &p.of.known
	}
}

// setWriting records whether the node waits for the client to take a part of an answer.
func (p *place) setWriting(writing bool) {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	if p.writing = writing; writing {
		p.enqueue(true)
	} else if p.working {
		p.work()
	}
}

// write writes to the client in parts. The client has answerTime for each.
func (p *place) write(w io.Writer, data []byte) (n int, err error) {
	defer p.setWriting(false)
	for {
		p.setWriting(true)
		m, err := w.Write(data[n:min(n+answerPart, len(data))])
		if n += m; err != nil || n == len(data) {
			return n, err
		}
	}
}

// setLarge records whether the request has a part of a room.
func (p *place) setLarge(large bool) {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.large = large
}

// closeSlow closes the connection with a part of a room whose client has delayed the node
// for longest, if that is urgentTime or more.
func (l *connections) closeSlow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for e := l.known.Front(); e != nil; e = e.Next() {
		if slow := e.Value.(*place); slow.large && time.Since(slow.since) >= urgentTime {
			slow.evict()
			return
		}
	}
}

// enqueue puts p at the end of the list in which it waits. of.mu is held.
func (p *place) enqueue(takes bool) {
	if p.ended {
		return
	}
	if p.entry == nil {
		p.entry = p.in.PushBack(p)
	} else {
		p.in.MoveToBack(p.entry)
	}
	p.since, p.takes = time.Now(), takes
	p.of.changed.Signal()
}

// dequeue removes p from the list in which it waits. of.mu is held.
func (p *place) dequeue() {
	if p.entry != nil {
		p.in.Remove(p.entry)
		p.entry = nil
	}
}

// evict disconnects the client, so that there is room for another one. of.mu is held.
func (p *place) evict() {
	p.end()
	p.drop()
	if p.conn != nil && p.conn.requests == 0 { // the request had the place of its connection
		p.conn.evict()
	}
}

// end gives the place up, once. of.mu is held.
func (p *place) end() {
	if p.ended {
		return
	}
	p.dequeue()
	p.ended = true
	if p.conn != nil {
		if p.conn.requests--; p.conn.requests == 0 { // the connection takes the place again
			p.conn.working = false
			p.conn.enqueue(true)
			return
		}
	}
	p.of.open--
	p.of.changed.Signal()
}

// release is end for callers that do not hold of.mu.
func (p *place) release() {
	p.of.mu.Lock()
	defer p.of.mu.Unlock()
	p.end()
}

// clientConn is a connection accepted by connections.
type clientConn struct {
	net.Conn
	place
}

// Write waits until the client accepts the data.
func (c *clientConn) Write(p []byte) (int, error) { return c.write(c.Conn, p) }

// Close implements net.Conn.
func (c *clientConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// connPlace returns the place of a connection that connections has accepted.
func connPlace(conn net.Conn) *place {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return &conn.(*clientConn).place
}

// trackState handles the state changes that the HTTP server reports for a connection.
func trackState(conn net.Conn, state http.ConnState) {
	if state != http.StateActive && state != http.StateIdle {
		return
	}
	if secure, ok := conn.(*tls.Conn); ok && secure.ConnectionState().NegotiatedProtocol == "h2" {
		return // its requests say when it is busy
	}
	if state == http.StateActive {
		connPlace(conn).busy()
	} else {
		connPlace(conn).waits(false)
	}
}

type placeKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, placeKey{}, connPlace(c))
}

// placeOf returns the place of a request. If another server accepted it, the result is a
// place that has ended.
func placeOf(r *http.Request) *place {
	if p, ok := r.Context().Value(placeKey{}).(*place); ok {
		return p
	}
	return &place{of: &connections{}, ended: true}
}

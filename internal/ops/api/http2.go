package api

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// maxStreams limits the requests on one connection. RFC 9113, section 6.5.2 recommends no fewer.
const maxStreams = 100

// http2Config limits the memory of a request to about that of a connection of HTTP/1.1.
func http2Config() *http.HTTP2Config {
	return &http.HTTP2Config{
		MaxConcurrentStreams:          maxStreams,
		MaxReadFrameSize:              16 << 10,
		MaxReceiveBufferPerStream:     chunkBytes,
		MaxReceiveBufferPerConnection: maxStreams * chunkBytes, // so a body that waits for room delays no other
		WriteByteTimeout:              bodyTimeout,             // the deadline of a request cannot end a write to the connection
	}
}

// serveAccepted handles a request on one of the server's own connections. It gives a request of HTTP/2 its own place.
func (s *Server) serveAccepted(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 {
		s.ServeHTTP(w, r)
		return
	}
	control := http.NewResponseController(w)
	var resets sync.WaitGroup
	defer resets.Wait() // w is invalid after the handler
	p := placeOf(r).share(func() {
		resets.Go(func() { _ = control.SetWriteDeadline(time.Unix(1, 0)) }) // a deadline that has passed resets the stream
	})
	if p == nil {
		_ = control.SetWriteDeadline(time.Now().Add(urgentTime)) // HTTP/2 has deadlines
		w.Header().Set("Retry-After", "1")
		e := fail(CodeBusy, "try again later", "%d connections and requests are at work already", s.most)
		_ = writeJSON(w, httpStatus(e), e) // three strings can always be encoded
		return
	}
	defer p.release()
	out := &placeWriter{w, p}
	s.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), placeKey{}, p)))
	_ = out.FlushError() // while the request has its place. On an error the client has disconnected
}

// share returns a place for a request on this connection, or nil if all places are busy. The first request takes the
// place of the connection. reset ends the request.
func (p *place) share(reset func()) *place {
	l := p.of
	l.mu.Lock()
	defer l.mu.Unlock()
	for p.requests > 0 && l.open >= l.most {
		if !l.closeOne() {
			return nil
		}
	}
	if p.requests++; p.requests > 1 {
		l.open++
	}
	p.work()
	return &place{of: l, conn: p, drop: reset, in: &l.known, working: true}
}

// placeWriter marks a request as waiting while it writes. A client of HTTP/2 can delay one answer, and go on reading
// its connection.
type placeWriter struct {
	http.ResponseWriter
	place *place
}

// Write implements http.ResponseWriter.
func (w *placeWriter) Write(p []byte) (int, error) { return w.place.write(w.ResponseWriter, p) }

// FlushError supports http.ResponseController.
func (w *placeWriter) FlushError() error {
	w.place.setWriting(true)
	defer w.place.setWriting(false)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap supports http.ResponseController.
func (w *placeWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

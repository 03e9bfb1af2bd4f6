package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api/transport"
	"github.com/logmesh/logmesh/machine"
)

// These limits apply to the bodies of requests.
const (
	firstBytes = 1 << 10          // memory for a body before it arrives
	chunkBytes = 64 << 10         // a body up to this size needs no room
	chunkTime  = 10 * time.Second // limit for each further chunk
	bodyCopies = 6                // copies of a body in memory on its way into the log
)

// slots limits the number of requests and the memory that they use.
type slots struct {
	requests chan struct{} // has a token for each request that is handled or waits for that
	active   chan struct{} // has a token for each request that is handled, and may read values
	pages    chan struct{} // has a token for each page of a table that is being converted
	large    room          // for bodies and answers above chunkBytes
	decoded  room          // for what they become when they are decoded
}

// newSlots reserves an eighth of the connections for watchers, and another eighth for
// requests that need no work, like /livez.
func newSlots(connections int) slots {
	return slots{
		requests: make(chan struct{}, connections*3/4),
		active:   make(chan struct{}, min(maxActive, connections/4)),
		pages:    make(chan struct{}, runtime.GOMAXPROCS(0)),
		large:    newRoom(),
		decoded:  newRoom(),
	}
}

// readBody reads the whole body before the request is handled, so that a slow client
// delays no other. Only bodies with values may be large. The result is never nil.
func (s *Server) readBody(w *answerWriter, r *http.Request) ([]byte, error) {
	if r.Body == http.NoBody {
		return []byte{}, nil
	}
	control, client := http.NewResponseController(w), w.body.place
	what, most := "request", int64(chunkBytes-1)
	switch {
	case strings.HasPrefix(r.URL.Path, kvPath):
		what, most = "value", MaxValue
	case r.URL.Path == "/v1/kv" || r.URL.Path == "/v1/transaction" || strings.HasPrefix(r.URL.Path, callPath):
		most = 2 * MaxBatch // base64 and JSON are longer
	}
	from := http.MaxBytesReader(w.ResponseWriter, r.Body, most)
	first := int64(firstBytes)
	if r.ContentLength >= 0 {
		first = min(first, r.ContentLength+1) // one more byte, for the read that finds the end
	}
	body := make([]byte, 0, first)
	defer client.busy()
	for {
		client.waits(false)
		_ = control.SetReadDeadline(time.Now().Add(chunkTime)) // a test's connection may have none
		var err error
		body, err = appendChunk(body, from)
		switch {
		case errors.Is(err, io.EOF):
			_ = control.SetReadDeadline(time.Time{}) // otherwise it would end the request while it is handled
			return body, nil
		case errors.As(err, new(*http.MaxBytesError)):
			return nil, fail(CodeTooLarge, "split it, or keep it elsewhere and its address here", "the %s has more than %d bytes", what, most)
		case err != nil:
			return nil, fail(CodeBadRequest, "", "the %s did not arrive whole: %v", what, err)
		}
		if len(body) == chunkBytes {
			client.busy()                            // the client now waits for the node
			_ = control.SetReadDeadline(time.Time{}) // with HTTP/2 it would end the body meanwhile
			size := most
			if r.ContentLength >= chunkBytes {
				size = min(r.ContentLength, most)
			}
			ctx, cancel := context.WithTimeout(r.Context(), bodyTimeout)
			err := w.body.wait(ctx, bodyCopies*size)
			if cancel(); err != nil {
				return nil, err
			}
			body = slices.Grow(body, max(int(size)-chunkBytes, 0)+1)
		}
	}
}

// appendChunk appends up to chunkBytes to b. It takes memory only as they arrive. The error is nil only after a whole chunk.
func appendChunk(b []byte, from io.Reader) ([]byte, error) {
	for end := len(b) + chunkBytes; len(b) < end; {
		if len(b) == cap(b) {
			b = slices.Grow(b, len(b))
		}
		n, err := from.Read(b[len(b):min(cap(b), end)])
		if b = b[:len(b)+n]; err != nil && len(b) < end {
			return b, err
		}
	}
	return b, nil
}

// limited handles a request with a timeout, and limits the number of simultaneous
// requests.
func (s *Server) limited(w *answerWriter, r *http.Request, do func(*http.Request) error) error {
	timeout, err := durationOf(r, "timeout", min(defaultTimeout+transport.ExtraTime(r.ContentLength), maxTimeout), 1, maxTimeout)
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
	// An unconditional PUT reads no value, and its own is in memory already. Many of them share one sync.
	conditional := r.Header["If-Match"] != nil || r.Header["If-None-Match"] != nil || r.Header[requestHeader] != nil
	if err == nil && (r.Method != http.MethodPut || conditional) {
		err = w.take(ctx, s.slots.active)
	}
	if err != nil {
		return err
	}
	r, w.repeats = r.WithContext(ctx), r.Method == http.MethodGet || r.Method == http.MethodHead
	err = do(r)
	if size, ok := errors.AsType[noRoomError](err); ok {
		<-s.slots.active // small requests do not wait for this one
		w.tokens = w.tokens[:1]
		if err = w.answer.wait(ctx, int64(size)); err == nil {
			err = do(r)
		}
	}
	return err
}

// viewPage runs f on the state that a read asks for. f converts rows, which takes several times their size. So no more of
// them run at once than there are processors.
func (s *Server) viewPage(ctx context.Context, read Read, f func(machine.View)) error {
	return groupStore{s.node.Tables}.view(ctx, read, func(v machine.View) {
		s.slots.pages <- struct{}{}
		defer func() { <-s.slots.pages }()
		f(v)
	})
}

// answerWriter returns the tokens of a request when its answer begins, so that a slow
// reader delays no other client. It records the status of the answer.
type answerWriter struct {
	http.ResponseWriter
	tokens       []chan struct{}
	body, answer lease // body ends with the tokens, answer with the request
	repeats      bool  // the handler may run again: see reserve
	code         int
	written      bool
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
	w.body.release()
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

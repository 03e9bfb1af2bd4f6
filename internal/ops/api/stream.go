package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api/transport"
)

const (
	maxWatchers = 64              // limit of the streams
	takeTime    = 5 * time.Second // a watcher that does not read for this long is disconnected
)

// stream sends server-sent events (HTML standard, section 9.2). If the client does not
// read in time, the stream ends: events are never queued. It also ends with the client's token.
type stream struct {
	w       http.ResponseWriter
	rc      *http.ResponseController
	ctx     context.Context // ends with the request, or the server
	revoked func() bool     // the client's token has ended
	rows    lease           // for the rows that a watcher reads from the state

	mu       sync.Mutex // held during a write
	buf      bytes.Buffer
	silence  *time.Timer // sends a comment
	takeTime time.Duration
}

// serveStream answers with a stream, which ends when send returns. The stream holds one of the tokens meanwhile.
// An error means that send was not called.
func (s *Server) serveStream(w http.ResponseWriter, r *http.Request, tokens chan struct{}, send func(*stream)) error {
	select {
	case tokens <- struct{}{}:
	default:
		w.Header().Set("Retry-After", "5")
		return fail(CodeBusy, "close one, or try again later", "%d watchers are served already", cap(tokens))
	}
	ctx, cancel := context.WithCancel(r.Context())
	stop := context.AfterFunc(s.ending, cancel)
	st := &stream{w: w, rc: http.NewResponseController(w), ctx: ctx, takeTime: s.takeTime, rows: s.slots.large.lease(r), revoked: func() bool { return s.revoked(r) }}
	st.silence = time.AfterFunc(transport.AliveEvery, func() {
		if st.comment() != nil {
			cancel()
		}
	})
	// Otherwise a proxy may collect events before it sends them, or compress them, which delays them, too.
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no")
	h.Set("Cache-Control", "no-store, no-transform")
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		cancel() // the answer has no body
	}
	defer func() { stop(); cancel(); st.close(); <-tokens }()
	if err := st.send(); err != nil { // the client gets the header at once
		return err
	}
	send(st)
	return nil
}

// appendEvent appends an event with one line of data. id may be empty.
func appendEvent(b []byte, id, name string, data []byte) []byte {
	if id != "" {
		b = append(b, "id: "+id+"\n"...)
	}
	b = append(b, "event: "+name+"\ndata: "...)
	return append(append(b, data...), "\n\n"...)
}

// lastEventID returns the id of the event after which a client wants to continue, or "".
func lastEventID(r *http.Request) string {
	return cmp.Or(r.Header.Get("Last-Event-ID"), r.Form.Get("after"))
}

// event sends an event with one line of data. id may be empty.
func (st *stream) event(id, name string, data []byte) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.buf.Write(appendEvent(st.buf.AvailableBuffer(), id, name, data))
	return st.flush()
}

// eventJSON sends an event whose data is v in JSON.
func (st *stream) eventJSON(id, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return st.event(id, name, data)
}

// send sends events that are encoded. The client must read each part in time.
func (st *stream) send(events ...[]byte) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	defer func() { st.buf = bytes.Buffer{} }() // many streams are idle for long
	for _, e := range events {
		for len(e) > 0 {
			n := min(len(e), answerPart-st.buf.Len())
			st.buf.Write(e[:n])
			if e = e[n:]; st.buf.Len() == answerPart {
				if err := st.flush(); err != nil {
					return err
				}
			}
		}
	}
	return st.flush()
}

// comment sends a comment if there was no event for long. So both ends notice a broken
// connection, and no proxy ends the stream because it is idle.
func (st *stream) comment() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.ctx.Err() != nil {
		return st.ctx.Err() // the request may have ended
	}
	st.buf.WriteString(":\n\n")
	return st.flush()
}

// errRevoked ends a stream. The client learns the reason when it asks again.
var errRevoked = errors.New("the token has ended")

// flush sends the content of buf. mu is held.
func (st *stream) flush() error {
	defer st.buf.Reset()
	st.silence.Reset(transport.AliveEvery)
	_ = st.rc.SetWriteDeadline(time.Now().Add(st.takeTime)) // a test's connection may have none
	defer st.rc.SetWriteDeadline(time.Time{})               //nolint:errcheck // with HTTP/2, a deadline also ends a stream that writes nothing
	if st.revoked() {
		return errRevoked
	}
	if _, err := st.w.Write(st.buf.Bytes()); err != nil {
		return err
	}
	return st.rc.Flush()
}

// close waits for the last comment. ctx has ended.
func (st *stream) close() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.silence.Stop()
	_ = st.rc.SetWriteDeadline(time.Now().Add(st.takeTime)) // for the end of the answer
}

// live sends a picture at once, and another one when something has changed, at most one
// in each of the client's intervals.
func (s *Server) live(w http.ResponseWriter, r *http.Request, _ []byte) error {
	cells, err := cellsOf(r)
	if err != nil {
		return err
	}
	every, err := durationOf(r, "every", 2*tickEvery, minEvery, maxEvery)
	if err != nil {
		return err
	}
	every = (every + tickEvery - 1).Truncate(tickEvery) // up to a whole tick
	return s.serveStream(w, r, s.watchers, func(st *stream) { s.sendPictures(st, cells, every) })
}

// sendPictures sends pictures until the client disconnects or is too slow, or the server ends.
func (s *Server) sendPictures(st *stream, cells int, every time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var seen []byte
	for {
		select {
		case <-timer.C:
		case <-st.ctx.Done():
			return
		}
		now := time.Now()
		picture, err := s.pictures.take(&s.node, cells, now)
		if err != nil {
			s.node.Logger.Error("a picture was not made", "err", err)
			return
		}
		if !bytes.Equal(picture, seen) {
			if st.event("", "picture", fmt.Appendf(nil, `{"boot":%q,"time":%q,%s`, s.node.Boot, now.Format(time.RFC3339Nano), picture[1:])) != nil {
				return
			}
			seen = picture
		}
		timer.Reset(every - time.Duration(time.Now().UnixNano()%int64(every))) // all watchers with the same interval wake together
	}
}

// These are the limits of the interval between pictures.
const (
	minEvery = tickEvery
	maxEvery = 10 * time.Second
)

// Live yields pictures of the node. Their maps have at most the given number of cells.
// The first one comes at once, and the next when something has changed. every is the
// minimum interval, rounded up to 250 ms. The sequence ends with an error: that of ctx,
// or the reason for the end. Call Live again to continue.
func (c *Client) Live(ctx context.Context, cells int, every time.Duration) iter.Seq2[Picture, error] {
	return decodeEvents[Picture](ctx, c, request{path: "/v1/live", query: url.Values{"cells": {strconv.Itoa(cells)}, "every": {every.String()}}})
}

// Events yields the events that the node has kept, and then each new one. The sequence ends with an error, as that of Live does.
func (c *Client) Events(ctx context.Context) iter.Seq2[logmesh.Event, error] {
	return decodeEvents[logmesh.Event](ctx, c, request{path: "/v1/events", query: url.Values{"after": {"0"}}})
}

// decodeEvents yields the content of the events of a stream, and finally the reason for its end. The events "end" and
// "error" end it.
func decodeEvents[T any](ctx context.Context, c *Client, r request) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		in, err := c.open(ctx, r, "text/event-stream")
		if err != nil {
			yield(*new(T), err)
			return
		}
		defer in.Close() //nolint:errcheck // it is only read
		for events := transport.NewEventReader(in, ""); ; {
			var content T
			sent, err := events.Next()
			switch {
			case err != nil && ctx.Err() != nil:
				err = ctx.Err()
			case errors.Is(err, io.EOF):
				err = fail(CodeUnreachable, "ask again", "the node at %s ended the stream", c.addr.Name)
			case err != nil:
				err = c.transportError(r, err)
			case sent.Name == "end":
				return
			case sent.Name == "error":
				e := &Error{}
				if err = c.parse(sent.Data, e); err == nil {
					err = e
				}
			default:
				err = c.parse(sent.Data, &content)
			}
			if !yield(content, err) || err != nil {
				return
			}
		}
	}
}

// open returns the body of an answer that may last long.
func (c *Client) open(ctx context.Context, r request, kind string) (io.ReadCloser, error) {
	r.header = http.Header{"Accept": {kind}}
	resp, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close() //nolint:errcheck // it is only read
	body, _ := io.ReadAll(io.LimitReader(resp.Body, transport.MaxAnswer))
	return nil, c.statusError(r, resp, body)
}

func (c *Client) parse(data []byte, out any) error {
	if err := json.Unmarshal(data, out); err != nil {
		return fail(CodeInternal, "is it a logmesh node of this version?", "%s told nonsense: %v", c.addr.Name, err)
	}
	return nil
}

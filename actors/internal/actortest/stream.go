package actortest

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

var errReset = errors.New("stream reset")

// half is one direction of a stream in memory.
type half struct {
	mu       sync.Mutex
	cond     *sync.Cond
	buf      []byte
	limit    int // how many bytes a writer may be ahead of the reader
	eof      bool
	err      error
	deadline struct{ read, write time.Time }
}

func newHalf(limit int) *half {
	h := &half{limit: limit}
	h.cond = sync.NewCond(&h.mu)
	return h
}

func (h *half) read(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.buf) == 0 {
		switch {
		case h.err != nil:
			return 0, h.err
		case h.eof:
			return 0, io.EOF
		case passed(h.deadline.read):
			return 0, os.ErrDeadlineExceeded
		}
		h.cond.Wait()
	}
	n := copy(p, h.buf)
	h.buf = h.buf[n:]
	h.cond.Broadcast()
	return n, nil
}

func (h *half) write(p []byte) (n int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(p) > 0 {
		switch {
		case h.err != nil:
			return n, h.err
		case h.eof:
			return n, io.ErrClosedPipe
		case passed(h.deadline.write):
			return n, os.ErrDeadlineExceeded
		case len(h.buf) >= h.limit:
			h.cond.Wait()
			continue
		}
		k := min(len(p), h.limit-len(h.buf))
		h.buf = append(h.buf, p[:k]...)
		p, n = p[k:], n+k
		h.cond.Broadcast()
	}
	return n, nil
}

func (h *half) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
	h.cond.Broadcast()
}

func (h *half) setDeadline(d *time.Time, t time.Time) {
	h.change(func() { *d = t })
	if !t.IsZero() {
		time.AfterFunc(time.Until(t)+1, func() { h.change(func() {}) })
	}
}

func passed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// Stream is one end of a stream in memory.
type Stream struct{ in, out *half }

// StreamPair returns the two ends of a stream that buffers limit bytes in each
// direction.
func StreamPair(limit int) (a, b *Stream) {
	x, y := newHalf(limit), newHalf(limit)
	return &Stream{in: x, out: y}, &Stream{in: y, out: x}
}

func (s *Stream) Read(p []byte) (int, error)  { return s.in.read(p) }
func (s *Stream) Write(p []byte) (int, error) { return s.out.write(p) }

// Close implements stream.Stream.
func (s *Stream) Close() error {
	s.out.change(func() { s.out.eof = true })
	return nil
}

// Reset implements stream.Stream.
func (s *Stream) Reset() error {
	for _, h := range []*half{s.in, s.out} {
		h.change(func() { h.err, h.buf = errReset, nil })
	}
	return nil
}

// SetReadDeadline implements stream.Stream.
func (s *Stream) SetReadDeadline(t time.Time) error {
	s.in.setDeadline(&s.in.deadline.read, t)
	return nil
}

// SetWriteDeadline implements stream.Stream.
func (s *Stream) SetWriteDeadline(t time.Time) error {
	s.out.setDeadline(&s.out.deadline.write, t)
	return nil
}

// Waiting returns how many bytes arrived at this end and were not read yet.
func (s *Stream) Waiting() int {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	return len(s.in.buf)
}

// Broken reports whether the stream was reset.
func (s *Stream) Broken() bool {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	return s.in.err != nil
}

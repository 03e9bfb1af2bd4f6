package p2p

import (
	"net"
	"os"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// yamux has one queue of up to 4 MiB for all streams of a connection. On a slow link, a heartbeat or an answer would wait
// there for many seconds. So the streams take turns: each may have only a share of the queue, which the link carries in shareTime.

const (
	shareTime   = 20 * time.Millisecond
	stallTime   = 20 * time.Second
	minShare    = 8 << 10 // bytes
	yamuxHeader = 12      // bytes of a frame before its data
)

// turns is the connection below yamux. It counts the data of streams that has left the queue.
type turns struct {
	net.Conn

	mu      sync.Mutex
	queued  int64         // bytes that streams have given to yamux so far
	written int64         // the same, that yamux has written to Conn
	rate    recentBytes   // of written
	closed  bool          // nothing waits any more
	changed chan struct{} // wake closes it; nil: no stream waits
}

// recentBytes counts the bytes of the present and the last second.
type recentBytes struct {
	since     time.Time
	now, last int
}

// add counts bytes, and returns a recent rate in bytes per second.
func (r *recentBytes) add(n int) int {
	if passed := time.Since(r.since); passed >= 2*time.Second {
		*r = recentBytes{since: time.Now()}
	} else if passed >= time.Second {
		*r = recentBytes{since: r.since.Add(time.Second), last: r.now}
	}
	r.now += n
	return max(r.now, r.last)
}

// Write writes one frame of yamux.
func (t *turns) Write(frame []byte) (int, error) {
	n, err := t.Conn.Write(frame)
	if data := len(frame) - yamuxHeader; data > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.written += int64(data)
		t.rate.add(data)
		t.wake()
	}
	return n, err
}

// SetWriteDeadline gives each frame longer than yamux would, which closes the connection after 5 to 10 s. A slow link that
// loses packets may stand still for that long.
func (t *turns) SetWriteDeadline(at time.Time) error {
	if !at.IsZero() {
		at = at.Add(stallTime)
	}
	return t.Conn.SetWriteDeadline(at)
}

func (t *turns) Close() error {
	t.change(func() { t.closed = true })
	return t.Conn.Close()
}

// change calls f with t.mu held, and wakes the streams that wait.
func (t *turns) change(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
	t.wake()
}

func (t *turns) wake() {
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
}

// stream makes a stream of the connection take turns. It takes the results of OpenStream or AcceptStream.
func (t *turns) stream(s network.MuxedStream, err error) (network.MuxedStream, error) {
	if err != nil {
		return nil, err
	}
	return &turnStream{MuxedStream: s, turns: t}, nil
}

// turnStream is a stream that waits for its turn.
type turnStream struct {
	network.MuxedStream
	turns *turns

	// turns.mu guards these.
	used     int   // bytes of its share
	end      int64 // the share is free again when turns.written has reached this
	deadline time.Time
	ended    bool // writes fail
}

func (s *turnStream) Write(b []byte) (sent int, _ error) {
	for sent < len(b) {
		room, err := s.await()
		if err != nil {
			return sent, err
		}
		n, err := s.MuxedStream.Write(b[sent:min(sent+room, len(b))])
		s.turns.mu.Lock()
		s.turns.queued += int64(n)
		s.used, s.end = s.used+n, s.turns.queued
		s.turns.mu.Unlock()
		if sent += n; err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// await waits until the stream may write, and returns how many bytes.
func (s *turnStream) await() (room int, _ error) {
	t := s.turns
	for {
		t.mu.Lock()
		if t.written >= s.end || t.closed || s.ended { // in the last two cases yamux returns the error
			s.used = 0
		}
		share := max(minShare, t.rate.add(0)/int(time.Second/shareTime))
		if room = share - s.used; room > 0 {
			t.mu.Unlock()
			return room, nil
		}
		if t.changed == nil {
			t.changed = make(chan struct{})
		}
		changed, deadline := t.changed, s.deadline
		t.mu.Unlock()
		var late <-chan time.Time
		if !deadline.IsZero() {
			late = time.After(time.Until(deadline))
		}
		select {
		case <-changed:
		case <-late:
			return 0, os.ErrDeadlineExceeded
		}
	}
}

func (s *turnStream) SetDeadline(at time.Time) error {
	s.turns.change(func() { s.deadline = at })
	return s.MuxedStream.SetDeadline(at)
}

func (s *turnStream) SetWriteDeadline(at time.Time) error {
	s.turns.change(func() { s.deadline = at })
	return s.MuxedStream.SetWriteDeadline(at)
}

func (s *turnStream) Close() error      { return s.stop(s.MuxedStream.Close()) }
func (s *turnStream) CloseWrite() error { return s.stop(s.MuxedStream.CloseWrite()) }
func (s *turnStream) Reset() error      { return s.stop(s.MuxedStream.Reset()) }

func (s *turnStream) ResetWithError(code network.StreamErrorCode) error {
	return s.stop(s.MuxedStream.ResetWithError(code))
}

// stop ends a write that waits, and returns err.
func (s *turnStream) stop(err error) error {
	s.turns.change(func() { s.ended = true })
	return err
}

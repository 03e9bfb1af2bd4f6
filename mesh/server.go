package mesh

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/status"
)

// serverIdle is how long a server waits for the next call on a connection. Callers close
// theirs earlier.
const serverIdle = 4 * idleTime

// resultTime is how long a caller may take for one result.
const resultTime = time.Minute

// needsRight begins the reason for a caller that lacks a right. The name of the right follows. Callers of other versions
// depend on these words.
const needsRight = "the function needs the right "

// A handler runs a function. send sends a result. The last result can wait for the end of the
// call, so that both need one packet.
type handler func(ctx context.Context, argument []byte, send func(result []byte, last bool) error) error

// A typeError is a handler's error for an argument that does not decode.
type typeError struct{ error }

// A server runs the calls of one function.
type server struct {
	service string
	shared  *Shared
	ctx     context.Context // of all calls; never ends
	room    int
	right   codec.Right // that a caller needs
	handle  handler
	calls   sync.WaitGroup

	mu      sync.Mutex
	running int
	closed  bool
	idle    map[io.ReadWriteCloser]bool // connections without a call
}

func serve(ctx context.Context, h Host, service string, room int, right codec.Right, handle handler) error {
	s := &server{
		service: service, shared: h.Shared(), ctx: context.WithoutCancel(ctx), room: room, right: right, handle: handle,
		idle: map[io.ReadWriteCloser]bool{},
	}
	l, err := h.Listen(service, s.accept)
	if err != nil {
		return err
	}
	s.shared.count(service, func(*status.MeshCounts) {})
	if _, err = await(ctx, h, service, math.MaxInt); ctx.Err() != nil {
		err = nil
	}
	err = errors.Join(err, l.Close())
	s.mu.Lock()
	s.closed = true
	for c := range s.idle {
		s.calls.Go(func() { // the caller may have sent the next argument at this moment
			defer time.AfterFunc(time.Second, func() { _ = c.Close() }).Stop()
			refuse(c, "the node serves it no more")
			_ = c.Close()
		})
	}
	s.mu.Unlock()
	s.calls.Wait()
	return err
}

// accept serves the calls on one connection, one after the other.
func (s *server) accept(p Peer, c io.ReadWriteCloser) {
	timeout := time.AfterFunc(handshakeTime, func() { _ = c.Close() })
	defer timeout.Stop()
	defer s.forget(c)
	r := bufio.NewReader(c)
	_, err := r.Peek(1)
	for err == nil { // a call has begun to arrive
		timeout.Reset(handshakeTime)
		right, checked := callerRight(c)
		denied := checked && right < s.right
		busy, closed := s.begin(c, denied)
		if closed {
			refuse(c, "the node serves it no more")
			return
		}
		open, size, failed := readHead(r, maxValue)
		if failed == nil && open.kind != frameOpen {
			failed = errFrame
		}
		arrived := func() { timeout.Reset(handshakeTime) }
		if failed == nil && busy {
			failed = skipBody(r, size, arrived)
		} else if failed == nil {
			open.body, failed = readBody(r, size, arrived)
		}
		if failed != nil {
			if !busy {
				s.end()
			}
			return
		}
		if busy {
			reason := fmt.Errorf("the node runs %d calls", s.room)
			if denied {
				reason = errors.New(needsRight + s.right.String())
			}
			end(c, endBusy, reason)
			s.shared.count(s.service, func(c *status.MeshCounts) { c.Refused++ })
			s.setIdle(c)
			timeout.Reset(serverIdle)
			_, err = r.Peek(1)
			continue
		}
		timeout.Stop()
		if p.Right != 0 && checked {
			p.Right = right
		}
		call, cancel := context.WithCancel(context.WithValue(s.ctx, callerKey{}, p))
		var over atomic.Bool // its place is free, and only its end is left to write
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			defer cancel()
			s.run(call, c, open, &over)
			timeout.Reset(serverIdle)
		}()
		_, err = r.Peek(1) // returns for the next call, or when the connection ends
		if !over.Load() {
			cancel() // a caller sends nothing during a call
			<-ended
			return
		}
		<-ended
	}
}

// begin takes a place for a call, unless the server is busy or closed. It is busy for a denied caller.
func (s *server) begin(c io.ReadWriteCloser, denied bool) (busy, closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.idle, c)
	if s.closed {
		return false, true
	}
	if denied || s.running >= s.room {
		return true, false
	}
	s.running++
	s.calls.Add(1)
	return false, false
}

// end frees the place of a call that did not run.
func (s *server) end() {
	s.free()
	s.calls.Done()
}

// free makes room for the next call.
func (s *server) free() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
}

func (s *server) setIdle(c io.ReadWriteCloser) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle[c] = true
}

func (s *server) forget(c io.ReadWriteCloser) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.idle, c)
}

// errExited is the error of a handler that has ended its goroutine, as t.FailNow does in tests.
var errExited = errors.New("the function has not returned")

// run runs a call and writes its end. Before that, it frees the place and sets over.
func (s *server) run(ctx context.Context, c io.ReadWriteCloser, open frame, over *atomic.Bool) {
	if open.n > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(min(open.n, 1<<40))*time.Millisecond) //nolint:gosec // 35 years
		defer cancel()
	}
	s.shared.count(s.service, func(c *status.MeshCounts) { c.Running++ })
	began := time.Now()
	n, last := uint64(0), []byte(nil)
	err := errExited
	defer func() {
		defer s.calls.Done()
		s.shared.count(s.service, func(c *status.MeshCounts) {
			c.Served++
			c.Running--
			if err != nil {
				c.Failed++
			}
			c.Seconds += time.Since(began).Seconds()
		})
		s.free()
		over.Store(true)
		outcome := uint64(endDone)
		if err != nil {
			outcome = endFailed
		}
		if errors.As(err, &typeError{}) {
			outcome = endMistyped
		}
		_ = write(c, appendFrame(last, frameEnd, outcome, value.EncodeError(err))) // if it fails, the caller is gone
		s.setIdle(c)
	}()
	err = s.guard(ctx, open.body, func(result []byte, isLast bool) error {
		b := appendFrame(last, frameItem, n, result)
		n++
		if isLast {
			last = b
			return nil
		}
		return write(c, b)
	})
}

// write sends frames of a call. It closes the connection if the caller does not take them in time.
func write(c io.ReadWriteCloser, frames []byte) error {
	defer time.AfterFunc(resultTime, func() { _ = c.Close() }).Stop()
	_, err := c.Write(frames)
	return err
}

// guard runs the handler and turns a panic into an error.
func (s *server) guard(ctx context.Context, argument []byte, send func([]byte, bool) error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			s.shared.logger().Error("a function panicked", "function", strings.TrimPrefix(s.service, "function/"), "peer", Caller(ctx).ID, "err", v, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return s.handle(ctx, argument, send)
}

package mesh

import (
	"bytes"
	"context"
	"io"
	"sync"
	"time"
)

// moveFrame asks a producer to continue on the connection that carries it. The producer agrees with the same frame.
var moveFrame = appendFrame(nil, frameMove, 0, nil)

// superseded returns a channel that is closed when the Host has a better path than that of conn. It may be nil.
func superseded(conn io.Closer) <-chan struct{} {
	if c, ok := conn.(interface{ Superseded() <-chan struct{} }); ok {
		return c.Superseded()
	}
	return nil
}

func isSuperseded(conn io.Closer) bool {
	select {
	case <-superseded(conn):
		return true
	default:
		return false
	}
}

// afterSuperseded calls f on another goroutine when conn is superseded. stop ends the wait.
func afterSuperseded(conn io.Closer, f func()) (stop func()) {
	better := superseded(conn)
	if better == nil {
		return func() {}
	}
	stopped := make(chan struct{})
	go func() {
		select {
		case <-better:
			f()
		case <-stopped:
		}
	}()
	return sync.OnceFunc(func() { close(stopped) })
}

// A move opens the connection that continues a consumer's connection on a better path.
//
// A new open frame would lose items: those on the old path may have left the producer's buffer. So the producer
// keeps its position and its window, and sends each item on exactly one of the two connections. The consumer reads the
// old one to its end first.
type move struct {
	allow  func()        // says that the producer has accepted the old connection; a move needs that
	last   chan struct{} // closed when the old connection has ended: no further attempt begins
	cancel context.CancelFunc
	result chan io.ReadWriteCloser // gets the new connection, or nil
}

// startMove waits on another goroutine until old is superseded, and then asks the producer to move, with a backoff.
// The caller must call finish.
func startMove(ctx context.Context, h Host, t target, old io.Closer) *move {
	ctx, cancel := context.WithCancel(ctx)
	allowed := make(chan struct{})
	m := &move{
		allow: sync.OnceFunc(func() { close(allowed) }), last: make(chan struct{}), cancel: cancel,
		result: make(chan io.ReadWriteCloser, 1),
	}
	go func() {
		var conn io.ReadWriteCloser
		defer func() { m.result <- conn }()
		for _, event := range []<-chan struct{}{allowed, superseded(old)} {
			select {
			case <-event:
			case <-m.last:
				return
			}
		}
		for delay := minRetry; ; delay = min(2*delay, maxRetry) {
			if conn = requestMove(ctx, h, t); conn != nil {
				return
			}
			select {
			case <-time.After(delay):
			case <-m.last:
				return
			}
		}
	}()
	return m
}

// finish ends the move when the old connection has ended. If the producer has moved, it returns the new connection.
// It returns nil if the consumer must connect again.
func (m *move) finish(moved bool) io.ReadWriteCloser {
	defer m.cancel()
	close(m.last)
	if !moved {
		m.cancel()
	}
	conn := <-m.result
	if !moved && conn != nil {
		closeSoon(conn)
		return nil
	}
	return conn
}

// requestMove returns a new connection on which the producer has agreed to continue, or nil.
func requestMove(ctx context.Context, h Host, t target) io.ReadWriteCloser {
	conn, err := h.Dial(ctx, t.peer, t.service)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if isSuperseded(conn) {
		return nil
	}
	_, _ = conn.Write(moveFrame) // a failure also ends the read
	answer := make([]byte, len(moveFrame))
	if _, err := io.ReadFull(conn, answer); err != nil || !bytes.Equal(answer, moveFrame) || !keep() {
		return nil
	}
	return conn
}

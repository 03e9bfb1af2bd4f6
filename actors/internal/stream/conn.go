package stream

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	// MaxQueued is the number of frames that may wait to be written.
	MaxQueued = 256
	// MaxUnhandled limits the frames that were read and not yet handled.
	MaxUnhandled = 64
	// WriteTimeout limits the write of one frame. Then the stream is reset.
	WriteTimeout = 30 * time.Second

	readAhead = 4 << 10 // bytes; the transport has its own buffer, and a larger one would copy each block once more
)

var (
	errQueueFull = errors.New("the peer does not read what it is sent")
	errConnDone  = errors.New("the stream was closed here")
)

// conn is the Conn on a Stream. It has two goroutines. The reader delivers frames, and
// waits while MaxUnhandled of them are not handled. The writer writes from a queue.
type conn struct {
	stream  Stream
	out     chan outgoing
	tokens  chan struct{}
	stopped chan struct{}
	once    sync.Once
	release func() bool // see Opened; may be nil

	compressor Compressor // for the writer only
}

// outgoing is a frame to write, or a block.
type outgoing struct {
	frame   []byte
	block   OutBlock
	written func() // may be nil
}

// Accepted returns the Conn on a stream that a peer has opened. closed is closed with the Conn.
func Accepted(s Stream) (_ Conn, closed <-chan struct{}) {
	c := newConn(s)
	return c, c.stopped
}

// Opened returns the Conn on a stream that this node has opened. The end of ctx closes it, unless it was started before.
func Opened(ctx context.Context, s Stream) Conn {
	c := newConn(s)
	c.release = context.AfterFunc(ctx, c.Close)
	return c
}

func newConn(s Stream) *conn {
	return &conn{stream: s, out: make(chan outgoing, MaxQueued), tokens: make(chan struct{}, MaxUnhandled), stopped: make(chan struct{})}
}

// Start starts the goroutines.
func (c *conn) Start(idle time.Duration, allowed []codec.FrameType, deliver func(Frame), ended func(error)) {
	if c.release != nil {
		c.release()
	}
	var once sync.Once
	end := func(err error) {
		c.Close()
		once.Do(func() { ended(err) })
	}
	go func() { end(c.read(idle, allowed, deliver)) }()
	go func() {
		if err := c.write(); err != nil {
			end(err)
		}
	}()
}

// Superseded reports whether a new stream would take a better path than c.
func Superseded(c Conn) bool {
	if c, ok := c.(*conn); ok {
		if s, ok := c.stream.(interface{ Superseded() <-chan struct{} }); ok {
			select {
			case <-s.Superseded():
				return true
			default:
			}
		}
	}
	return false
}

func (c *conn) read(idle time.Duration, allowed []codec.FrameType, deliver func(Frame)) error {
	r := bufio.NewReaderSize(c.stream, readAhead)
	release := func() { <-c.tokens }
	for {
		if idle > 0 {
			if err := c.stream.SetReadDeadline(time.Now().Add(idle)); err != nil {
				return err
			}
		}
		kind, body, err := codec.ReadFrame(r, nil, allowed...)
		if err != nil {
			return err
		}
		select {
		case c.tokens <- struct{}{}:
		case <-c.stopped:
			return errConnDone
		}
		deliver(Frame{Kind: kind, Body: body, Done: release})
	}
}

func (c *conn) write() error {
	w := bufio.NewWriterSize(c.stream, 64<<10)
	for {
		select {
		case o := <-c.out:
			err := c.stream.SetWriteDeadline(time.Now().Add(WriteTimeout))
			if err == nil {
				err = c.put(w, o)
			}
			if err == nil && len(c.out) == 0 {
				err = w.Flush()
			}
			if err != nil {
				return err
			}
			if o.written != nil {
				o.written()
			}
		case <-c.stopped:
			return nil
		}
	}
}

func (c *conn) put(w io.Writer, o outgoing) error {
	b := &o.block
	if b.Data == nil {
		_, err := w.Write(o.frame)
		return err
	}
	defer Buffers.Put(b.Buffer) // the stream does not keep it
	if b.Zstd {
		short := c.compressor.Compress(b.Data)
		if b.Zstd = float64(len(short)) < maxZstdRatio*float64(len(b.Data)); b.Zstd {
			b.Data = short
		}
	}
	inner := codec.AppendBlocksHead(nil, b.Lease, b.Number, b.Zstd, len(b.Data))
	head := codec.AppendFrameHead(make([]byte, 0, codec.FrameHead+len(inner)), codec.TypeBlocks, len(inner)+len(b.Data))
	_, err := w.Write(append(head, inner...))
	if err == nil {
		_, err = w.Write(b.Data)
	}
	return err
}

// Send queues a message. If the queue is full, the peer does not read, and the stream
// is reset.
func (c *conn) Send(m codec.Message, written func()) error {
	frame, err := codec.AppendFrame(nil, m)
	if err != nil {
		return err
	}
	return c.queue(outgoing{frame: frame, written: written})
}

// SendBlock queues a block.
func (c *conn) SendBlock(b OutBlock, written func()) error {
	return c.queue(outgoing{block: b, written: written})
}

func (c *conn) queue(o outgoing) error {
	select {
	case <-c.stopped:
		return errConnDone
	default:
	}
	select {
	case c.out <- o:
		return nil
	default:
		c.Close()
		return errQueueFull
	}
}

// Close resets the stream; both goroutines end.
func (c *conn) Close() {
	c.once.Do(func() {
		close(c.stopped)
		_ = c.stream.Reset() // there is no other way to end the stream
	})
}

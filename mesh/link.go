package mesh

import (
	"context"
	"io"
	"math"
	"sync"
	"time"
)

const (
	minRead  = 2 << 10  // bytes of free memory for a read
	maxLinks = 64 << 20 // bytes of unread items that the links of a Host share
	minRetry = 50 * time.Millisecond
	maxRetry = 5 * time.Second
)

// A link receives the items of one producer, for all loops that consume the stream on this
// Host. It connects again when the connection ends.
type link struct {
	host   Host
	target target
	room   int // bytes of unread items
	cancel context.CancelFunc
	done   chan struct{} // closed when run has returned

	mu       sync.Mutex
	changed  sync.Cond // signals changes of taken and state
	state    linkState
	position        // of the producer
	buf      buffer // start frames and item frames
	readers  map[*reader]bool
	keep     uint64 // frames that are kept for slow readers, if there are several
	taken    uint64 // position of the fastest reader

	restarts []restart // of the producer, the latest ones
}

// A restart is where a new run of the producer begins.
type restart struct {
	at    uint64   // position of its start frame in buf
	begin position // of the new run
	end   position // of the earlier run
}

const maxRestarts = 100

type linkState int

const (
	connecting linkState = iota
	connected            // the producer has sent its first frame
	failed               // and run waits before it tries again
)

// join makes r a reader of the link to its producer, from a position on.
func (s *Shared) join(r *reader, from position) {
	c := r.consumer
	t := target{r.peer.ID, c.service}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.links[t]
	if l == nil {
		if s.links == nil {
			s.links = map[target]*link{}
		}
		ctx, cancel := context.WithCancel(context.Background())
		l = &link{
			host: root(c.host), target: t, room: maxLinks / (len(s.links) + 1), cancel: cancel, done: make(chan struct{}),
			position: from, readers: map[*reader]bool{},
		}
		l.changed.L = &l.mu
		s.links[t] = l
		go l.run(ctx)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers[r] = true
	l.keep = max(l.keep, uint64(c.keep)) //nolint:gosec // it is positive
	r.link, r.at = l, l.buf.last()
	switch {
	case l.epoch == from.epoch:
		r.at = l.buf.first // the loop skips the items that it has received
		if n := len(l.restarts); n > 0 {
			r.at = max(r.at, l.restarts[n-1].at)
		}
	case l.state == connected:
		r.start = appendFrame(nil, frameStart, l.next, []byte(l.epoch))
	default:
		r.waits = true
	}
	if r.at < l.buf.last() || r.start != nil {
		c.push(r)
	}
}

// leave ends what join began. The last reader closes the connection.
func (s *Shared) leave(r *reader) {
	l := r.link
	s.mu.Lock()
	l.mu.Lock()
	r.left = true
	delete(l.readers, r)
	last := len(l.readers) == 0
	l.mu.Unlock()
	if last {
		delete(s.links, l.target)
	}
	s.mu.Unlock()
	if last {
		l.cancel()
		<-l.done
	}
}

// run receives items until ctx ends.
func (l *link) run(ctx context.Context) {
	defer close(l.done)
	defer context.AfterFunc(ctx, func() { l.mu.Lock(); l.changed.Broadcast(); l.mu.Unlock() })()
	for delay := time.Duration(0); ; {
		l.receive(ctx)
		l.mu.Lock()
		if l.state == connected {
			delay = 0
		}
		l.setState(failed)
		l.mu.Unlock()
		delay = min(max(2*delay, minRetry), maxRetry)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
		if _, err := watch(ctx, l.host, l.target.service, l.target.listedIn); err != nil {
			return
		}
	}
}

// setState changes the state. l.mu is held.
func (l *link) setState(s linkState) {
	l.state = s
	l.changed.Broadcast()
	for r := range l.readers {
		kick(r.consumer.again)
	}
}

// receive connects, and reads items until a connection ends that no other one continues.
func (l *link) receive(ctx context.Context) {
	conn, err := l.host.Dial(ctx, l.target.peer, l.target.service)
	if err != nil {
		return
	}
	l.mu.Lock()
	l.setState(connecting)
	open, begin := appendFrame(nil, frameOpen, l.next, []byte(l.epoch)), l.buf.last()
	l.mu.Unlock()
	var wg sync.WaitGroup
	defer wg.Wait()
	for ; conn != nil; open = nil {
		current, ended := conn, false
		stop := context.AfterFunc(ctx, func() { _ = current.Close() })
		if open != nil {
			_, _ = current.Write(open) // a failure also ends the reads
		}
		wg.Go(func() { l.acknowledge(current, begin, &ended) })
		m := startMove(ctx, l.host, l.target, current)
		conn = m.finish(l.read(ctx, current, m.allow))
		stop()
		wg.Go(func() { _ = current.Close() }) // the next connection does not wait for that
		l.mu.Lock()
		ended = true
		l.changed.Broadcast()
		l.mu.Unlock()
	}
}

// read reads frames until conn ends, and reports whether the producer has moved to another connection. It calls
// started before each read that follows the producer's start frame.
func (l *link) read(ctx context.Context, conn io.Reader, started func()) (moved bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for want := minRead; want > 0; {
		if l.state == connected {
			started()
		}
		for l.buf.size >= l.room && l.taken < l.buf.last() && ctx.Err() == nil {
			l.changed.Wait()
		}
		data := l.buf.grow(want).data
		l.mu.Unlock()
		n, err := conn.Read(data[len(data):cap(data)])
		l.mu.Lock()
		if want, moved = l.add(n); err != nil {
			break
		}
	}
	l.buf.trim()
	return moved
}

// add adds the frames in the next n bytes of the buffer. It returns how much memory the next
// read needs, or 0 if the producer has ended the connection or broken the protocol. l.mu is
// held.
func (l *link) add(n int) (want int, moved bool) {
	c := l.buf.chunks[len(l.buf.chunks)-1]
	c.data = c.data[:len(c.data)+n]
	before := l.buf.last()
	defer func() {
		if l.buf.last() > before {
			for r := range l.readers {
				r.consumer.push(r)
			}
		}
	}()
	for {
		rest := c.data[c.end():]
		f, size, err := parseFrame(rest)
		switch {
		case err != nil:
			return 0, false
		case size > len(rest):
			return max(minRead, min(size-len(rest), len(rest))), false // memory comes with the data
		case f.kind == frameStart && l.state == connecting && len(f.body) <= maxEpoch:
			if l.epoch != string(f.body) {
				begin := position{string(f.body), f.n}
				l.restarts = append(l.restarts, restart{l.buf.last(), begin, l.position})
				l.restarts = l.restarts[max(0, len(l.restarts)-maxRestarts):]
				l.position = begin
			}
			for r := range l.readers {
				if r.waits {
					r.start, r.waits = appendFrame(nil, frameStart, f.n, f.body), false
				}
			}
			l.setState(connected)
		case f.kind == frameItem && l.state == connected && f.n >= l.next && f.n+1 != 0:
			l.next = f.n + 1
		default:
			return 0, f.kind == frameEnd && f.n == endMoved
		}
		c.ends = append(c.ends, c.end()+size)
		l.buf.size += size
	}
}

// acknowledge tells the producer how many items the fastest loop has received, until the
// connection ends.
func (l *link) acknowledge(conn io.Writer, begin uint64, ended *bool) {
	begin++ // the start frame
	var b []byte
	l.mu.Lock()
	defer l.mu.Unlock()
	for acked := begin; ; {
		for !*ended && l.taken <= acked {
			l.changed.Wait()
		}
		if *ended {
			return
		}
		acked = l.taken
		l.mu.Unlock()
		b = appendFrame(b[:0], frameReceived, acked-begin, nil)
		_, _ = conn.Write(b) // a failure also ends the reads
		l.mu.Lock()
	}
}

// take returns the next frames for a reader. It returns nothing if there are none now.
func (l *link) take(r *reader) (frames []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf.release(r.chunk)
	r.chunk = nil
	if r.left {
		return nil
	}
	if r.at > l.taken { // the loop is done with the frames before
		l.taken = r.at
		l.changed.Broadcast()
	}
	if r.start != nil {
		frames, r.start = r.start, nil
		return frames
	}
	if r.at < l.buf.first {
		if frames = l.skip(r); len(frames) > 0 {
			return frames
		}
	}
	frames, n, from := l.buf.read(r.at, math.MaxUint64)
	r.chunk = from
	r.at += n
	keep := l.keep
	if len(l.readers) == 1 && r.at >= l.taken {
		keep = 0
	}
	for l.buf.first < l.taken && (l.buf.last()-l.buf.first > keep || l.buf.size > l.room) {
		l.buf.drop()
	}
	if r.at == l.buf.last() && l.state == failed {
		kick(r.consumer.again)
	}
	return frames
}

// skip moves a reader to the oldest frame. It returns start frames for the restarts of the
// producer in between, from which the loop learns what it missed. l.mu is held.
func (l *link) skip(r *reader) (frames []byte) {
	for _, x := range l.restarts {
		if r.at > x.at || x.at > l.buf.first {
			continue
		}
		if x.end.epoch != "" {
			frames = appendFrame(frames, frameStart, x.end.next, []byte(x.end.epoch))
		}
		if x.at < l.buf.first {
			frames = appendFrame(frames, frameStart, x.begin.next, []byte(x.begin.epoch))
		}
	}
	r.at = l.buf.first
	return frames
}

// drained reports whether the connection has failed and r has taken all items.
func (l *link) drained(r *reader) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state == failed && r.start == nil && r.at == l.buf.last()
}

package mesh

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

const (
	maxBuffer = 16 << 20 // bytes
	flushTime = 5 * time.Second
)

var errProducerClosed = errors.New("mesh: the Producer is closed")

// A Producer sends items to the consumers of a stream. Its methods are safe for
// concurrent use.
type Producer[T any] struct{ *producer }

// A producer is the part of a Producer that does not depend on the type of the items.
type producer struct {
	service  string
	host     Host
	shared   *Shared
	listener io.Closer
	epoch    []byte
	room     uint64 // items in buf

	mu        sync.Mutex
	changed   sync.Cond     // signals the end of an outlet
	opened    chan struct{} // is closed and replaced for a new outlet, and by Close
	buf       buffer        // a position is the number of an item
	bytes     uint64        // of all items
	closed    bool
	consumers map[*outlet]bool
	cut       int // consumers that Close disconnected
}

// An outlet carries the items of a producer to a consumer, on one connection after the other.
type outlet struct {
	peer     Peer
	changed  sync.Cond // signals new items and changes of the fields below
	conn     io.Closer // for the next items
	previous io.Closer // from which the outlet has moved to conn; may be nil
	next     uint64    // number of the next item
	sent     uint64    // items on all its connections
	received uint64    // items that the consumer's fastest loop has received
	closed   bool
}

// Produce announces that the node produces the stream. It fails if the node already has
// a Producer for it. Call Close when you no longer need the Producer.
func (s Stream[T]) Produce(h Host) (*Producer[T], error) {
	p := &producer{
		service: s.service(), shared: h.Shared(), epoch: []byte(rand.Text()), room: uint64(orDefault(s.Buffer, defaultBuffer)), //nolint:gosec // it is positive
		host: h, consumers: map[*outlet]bool{}, opened: make(chan struct{}),
	}
	p.changed.L = &p.mu
	limit := orDefault(s.MaxConsumers, 1000)
	l, err := h.Listen(p.service, func(peer Peer, c io.ReadWriteCloser) { p.serve(peer, c, limit) })
	if err != nil {
		return nil, err
	}
	p.listener = l
	p.shared.produce(p)
	return &Producer[T]{p}, nil
}

// Send sends v to all consumers. It encodes v once, puts it in the buffer and returns
// without waiting for a consumer. It fails if v cannot be encoded or the Producer is
// closed.
func (p *Producer[T]) Send(v T) error {
	b, err := encode(v)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return errProducerClosed
	}
	p.buf.add(frameItem, p.buf.last(), b)
	p.bytes += uint64(len(b))
	for p.buf.last()-p.buf.first > p.room || p.buf.size > maxBuffer {
		p.buf.drop()
	}
	for c := range p.consumers {
		c.changed.Signal()
	}
	return nil
}

// Consumers waits until at least n consumers are connected, and returns all of them. If
// n is zero, it returns immediately. Each node counts once, and gets the items that are sent from then on.
func (p *Producer[T]) Consumers(ctx context.Context, n int) ([]Peer, error) {
	return p.await(ctx, n, func(all []Peer) ([]Peer, <-chan struct{}, error) { return all, nil, nil })
}

// ConsumersWithTag is like Consumers, but counts and returns only the consumers that have a tag. The others still get the items.
// A node's tags may arrive some seconds after its connection. A replica has the tags with which it has connected.
func (p *Producer[T]) ConsumersWithTag(ctx context.Context, n int, tag string) ([]Peer, error) {
	return p.await(ctx, n, func(all []Peer) (tagged []Peer, changed <-chan struct{}, err error) {
		known, changed := p.host.Lookup("")
		if changed == nil {
			return nil, nil, errClosed
		}
		tags := make(map[codec.PeerID][]string, len(known))
		for _, peer := range known {
			tags[peer.ID] = peer.Tags
		}
		for _, peer := range all {
			if now, ok := tags[peer.ID]; ok {
				peer.Tags = now
			}
			if slices.Contains(peer.Tags, tag) {
				tagged = append(tagged, peer)
			}
		}
		return tagged, changed, nil
	})
}

// await waits until choose returns at least n of the consumers. It calls choose again for a new consumer, and when its channel is closed.
func (p *producer) await(ctx context.Context, n int, choose func(all []Peer) ([]Peer, <-chan struct{}, error)) ([]Peer, error) {
	for {
		var all []Peer
		p.mu.Lock()
		for c := range p.consumers {
			if !c.closed { // its node may have another outlet already
				all = append(all, c.peer)
			}
		}
		closed, opened := p.closed, p.opened
		p.mu.Unlock()
		peers, changed, err := choose(all)
		if len(peers) >= n {
			return peers, nil
		}
		if closed {
			err = errProducerClosed
		}
		if err := cmp.Or(ctx.Err(), err); err != nil {
			return peers, err
		}
		select {
		case <-opened:
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// wake makes await look again. p.mu is held.
func (p *producer) wake() {
	close(p.opened)
	p.opened = make(chan struct{})
}

// Close waits up to 5 seconds until the connected consumers have received all items, and
// then ends the Producer. It returns an error if a consumer has not received them.
func (p *Producer[T]) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	p.closed = true
	p.wake()
	for c := range p.consumers {
		c.changed.Signal()
	}
	defer time.AfterFunc(flushTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		for c := range p.consumers {
			closeSoon(c.conn)
			p.cut++
		}
	}).Stop()
	for len(p.consumers) > 0 {
		p.changed.Wait()
	}
	p.mu.Unlock() // Shared's lock comes first
	p.shared.finish(p.producer)
	err := p.listener.Close()
	p.mu.Lock()
	if p.cut > 0 {
		err = fmt.Errorf("mesh: %d consumers did not receive the last items in time", p.cut)
	}
	return err
}

// addTo adds what the producer has sent.
func (p *producer) addTo(c *status.MeshCounts) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Sent += p.buf.last()
	c.SentBytes += p.bytes
	c.Consumers += len(p.consumers)
}

// serve serves one connection of a consumer.
func (p *producer) serve(peer Peer, conn io.ReadWriteCloser, limit int) {
	r := bufio.NewReaderSize(conn, 256)
	timeout := time.AfterFunc(handshakeTime, func() { _ = conn.Close() })
	first, err := readFrame(r, maxEpoch)
	if !timeout.Stop() || err != nil {
		return
	}
	var c *outlet
	var answer []byte
	switch first.kind {
	case frameOpen:
		c, answer = p.open(peer, conn, position{string(first.body), first.n}, limit)
	case frameMove:
		c, answer = p.move(peer, conn), moveFrame
	default:
		return
	}
	if c == nil {
		refuse(conn, "the producer is closed or has no room")
		return
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		p.readReceived(c, conn, r)
	}()
	if moved := p.send(c, conn, answer); !moved {
		end(conn, endDone, nil)
		return
	}
	end(conn, endMoved, nil)
	<-closed // the Host may give up the path when the connection is closed, with the items that are on their way
}

// open adds an outlet that begins at a position, and returns it with its start frame. It returns nil if the producer
// is closed or has no room.
func (p *producer) open(peer Peer, conn io.Closer, from position, limit int) (c *outlet, start []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	others := 0
	for other := range p.consumers {
		if other.peer.ID == peer.ID {
			other.closed = true
			closeSoon(other.conn) // a node needs one connection; it has lost the other
		} else {
			others++
		}
	}
	if p.closed || others >= limit {
		return nil, nil
	}
	if from.epoch != string(p.epoch) || from.next > p.buf.last() {
		from.next = p.buf.last()
	}
	c = &outlet{peer: peer, conn: conn, next: max(from.next, p.buf.first)}
	c.changed.L = &p.mu
	p.consumers[c] = true
	p.wake()
	return c, appendFrame(nil, frameStart, c.next, p.epoch)
}

// move makes the outlet of a peer continue on conn. It returns nil if the peer has no outlet, or has not
// finished its last move: it may have missed the answer, and with it the items that followed.
func (p *producer) move(peer Peer, conn io.Closer) *outlet {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.consumers {
		if c.peer.ID != peer.ID || c.closed || c.previous != nil {
			continue
		}
		c.previous, c.conn = c.conn, conn
		c.changed.Broadcast()
		return c
	}
	return nil
}

// send writes answer and then items to conn, until the outlet has moved to another connection or has ended.
func (p *producer) send(c *outlet, conn io.WriteCloser, answer []byte) (moved bool) {
	_, err := conn.Write(answer)
	p.mu.Lock()
	defer p.mu.Unlock()
	for c.conn == conn && !c.closed && err == nil {
		c.next = max(c.next, p.buf.first)
		// At most p.room items are on their way. More would be old when they are received.
		items, n, from := p.buf.read(c.next, c.received+p.room-c.sent)
		if n == 0 {
			if p.closed && c.next == p.buf.last() && c.received == c.sent {
				break
			}
			c.changed.Wait()
			continue
		}
		c.next += n
		c.sent += n
		p.mu.Unlock()
		_, err = conn.Write(items)
		p.mu.Lock()
		p.buf.release(from)
	}
	if c.conn != conn {
		return true
	}
	if c.previous != nil {
		closeSoon(c.previous)
	}
	delete(p.consumers, c)
	p.changed.Broadcast()
	return false
}

// readReceived reads how much the consumer has received, until conn is closed.
func (p *producer) readReceived(c *outlet, conn io.Closer, r *bufio.Reader) {
	for ok := true; ok; {
		f, err := readFrame(r, 0)
		p.mu.Lock()
		if ok = err == nil && f.kind == frameReceived && f.n <= c.sent; ok {
			c.received = max(c.received, f.n)
		} else if c.conn == conn {
			c.closed = true
		} else if c.previous == conn {
			c.previous = nil
		}
		c.changed.Signal()
		p.mu.Unlock()
	}
	_ = conn.Close() // a write may wait
}

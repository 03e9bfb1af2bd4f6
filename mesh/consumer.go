package mesh

import (
	"context"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	maxSources = 10000                  // producers of which a loop remembers its position
	pause      = 500 * time.Millisecond // before a loop with MaxProducers connects to the same producer again
)

// A consumer is one loop over the items of a stream. It reads from one link for each of its
// producers.
type consumer struct {
	host    Host
	service string
	keep    int           // Stream.Buffer
	most    int           // Stream.MaxProducers; 0: all
	wake    chan struct{} // has a value if ready is not empty
	again   chan struct{} // has a value if a link has changed

	mu    sync.Mutex
	ready []*reader // with frames to read
}

// A source is a loop's position in the items of one producer.
type source struct {
	reader *reader // owned by manage; nil: not joined
	retry  time.Time

	saved position // consumer.mu guards it

	now    position // owned by the loop, as missed is
	missed uint64   // items that did not decode
}

// A position is the number of the next item of one run of a producer.
type position struct {
	epoch string // differs each time the producer starts
	next  uint64
}

// A reader reads from a link for a source.
type reader struct {
	consumer *consumer
	source   *source
	peer     Peer
	link     *link
	queued   bool // in consumer.ready; consumer.mu guards it

	// Guarded by link.mu.
	at    uint64 // position in link.buf
	chunk *chunk // of the frames that the loop uses
	start []byte // a start frame to read first
	waits bool   // the loop began without a connection, and the next one has the start frame
	left  bool
}

func kick(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// push adds a reader to those with frames to read.
func (c *consumer) push(r *reader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !r.queued {
		r.queued = true
		c.ready = append(c.ready, r)
		kick(c.wake)
	}
}

// next returns the next frames of some producer. It returns nil when ctx ends. Only the loop
// calls it.
func (c *consumer) next(ctx context.Context) (*reader, []byte) {
	for ctx.Err() == nil {
		c.mu.Lock()
		if len(c.ready) == 0 {
			c.mu.Unlock()
			select {
			case <-c.wake:
			case <-ctx.Done():
			}
			continue
		}
		r := c.ready[0]
		c.ready[0] = nil
		c.ready = c.ready[1:]
		r.queued = false
		c.mu.Unlock()
		if frames := r.link.take(r); len(frames) > 0 {
			c.push(r) // there may be more, and the next take says that the loop is done with these
			return r, frames
		}
	}
	return nil, nil
}

// item returns the number of items that the loop missed before f. It reports false if f is no
// item, or one that the loop has received before. Only the loop calls it.
func (src *source) item(f frame) (missed uint64, ok bool) {
	if f.kind == frameStart {
		if string(f.body) != src.now.epoch {
			src.now = position{string(f.body), f.n}
		} else if f.n > src.now.next {
			src.missed += f.n - src.now.next
			src.now.next = f.n
		}
		return 0, false
	}
	if f.n < src.now.next {
		return 0, false
	}
	missed = src.missed + f.n - src.now.next
	src.now.next, src.missed = f.n+1, 0
	return missed, true
}

// save makes the position of the loop known to manage.
func (c *consumer) save(src *source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	src.saved = src.now
}

func (c *consumer) position(src *source) position {
	c.mu.Lock()
	defer c.mu.Unlock()
	return src.saved
}

// manage joins the links of the producers until ctx ends or the node closes.
func (c *consumer) manage(ctx context.Context) {
	sources := map[codec.PeerID]*source{}
	defer func() {
		for _, src := range sources {
			if src.reader != nil {
				c.host.Shared().leave(src.reader)
			}
		}
	}()
	for {
		peers, changed := c.host.Lookup(c.service)
		if changed == nil {
			return
		}
		c.leaveLinks(sources, peers)
		select {
		case <-changed:
		case <-c.again:
		case <-time.After(c.joinLinks(sources, peers)):
		case <-ctx.Done():
			return
		}
	}
}

func ids(peers []Peer) map[codec.PeerID]bool {
	out := make(map[codec.PeerID]bool, len(peers))
	for _, p := range peers {
		out[p.ID] = true
	}
	return out
}

// leaveLinks leaves the links of producers that are not admitted any more. It also leaves a link
// whose connection has ended if the producer is gone, or if another one can replace it. It
// leaves a silent producer if another one can replace that.
func (c *consumer) leaveLinks(sources map[codec.PeerID]*source, producers []Peer) {
	announced := ids(producers)
	peers, _ := c.host.Lookup("")
	admitted := ids(peers)
	peers, _ = root(c.host).Lookup("")
	known := ids(peers)
	silent, spare := map[codec.PeerID]bool{}, false
	for _, p := range producers {
		silent[p.ID] = p.Silent
		spare = spare || c.most > 0 && !p.Silent && (sources[p.ID] == nil || sources[p.ID].reader == nil)
	}
	for id, src := range sources {
		if r := src.reader; r != nil && (spare && silent[id] || known[id] && !admitted[id] || (!known[id] || c.most > 0) && r.link.drained(r)) {
			c.host.Shared().leave(r)
			src.reader, src.retry = nil, time.Now().Add(pause)
		}
		if src.reader == nil && !announced[id] && (c.position(src).epoch == "" || len(sources) > maxSources) {
			delete(sources, id) // other producers may return, and the loop must learn what it missed
		}
	}
}

// joinLinks joins the links of producers, the nearest first. It returns when to call it again.
func (c *consumer) joinLinks(sources map[codec.PeerID]*source, peers []Peer) (wait time.Duration) {
	joined := 0
	for _, src := range sources {
		if src.reader != nil {
			joined++
		}
	}
	wait = time.Hour
	for _, p := range peers {
		src := sources[p.ID]
		if src == nil {
			src = &source{}
			sources[p.ID] = src
		}
		if src.reader != nil || c.most > 0 && joined >= c.most {
			continue
		}
		if d := time.Until(src.retry); d > 0 {
			wait = min(wait, d)
			continue
		}
		joined++
		src.reader = &reader{consumer: c, source: src, peer: p}
		c.host.Shared().join(src.reader, c.position(src))
	}
	return wait
}

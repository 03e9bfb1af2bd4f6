package p2p

import (
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

// gate limits the number of operations at a time, in total and for each peer. It
// refuses operations above a limit and never queues them.
type gate struct {
	all, each int // limits

	mu    sync.Mutex
	total int
	of    map[peer.ID]int
}

func newGate(all, each int) *gate {
	return &gate{all: all, each: each, of: map[peer.ID]int{}}
}

// enter reports whether there is room; if so, leave must follow.
func (g *gate) enter(p peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.total >= g.all || g.of[p] >= g.each {
		return false
	}
	g.total++
	g.of[p]++
	return true
}

// gate returns known for a bootstrap peer, a member or a bonded peer, and strangers for another
// peer. So strangers cannot take the room of the others.
func (n *Net) gate(p peer.ID, known, strangers *gate) *gate {
	if n.isKnown(p) {
		return known
	}
	return strangers
}

func (g *gate) leave(p peer.ID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.total--
	if g.of[p]--; g.of[p] == 0 {
		delete(g.of, p)
	}
}

// slowMutex is a mutex that is held while a node waits for the network. The clock of testing/synctest would stop while a
// goroutine waits for a sync.Mutex.
type slowMutex chan struct{}

func newSlowMutex() slowMutex { return make(slowMutex, 1) }
func (m slowMutex) Lock()     { m <- struct{}{} }
func (m slowMutex) Unlock()   { <-m }

// backoff returns the waits between attempts. They double from first to most, and
// each has a jitter of a quarter either way.
type backoff struct {
	first, most time.Duration
	next        time.Duration
}

// The waits before a peer is dialled again, and before a peer that refused us,
// or was refused by us, is asked again.
func dialBackoff() backoff    { return backoff{first: 100 * time.Millisecond, most: 5 * time.Second} }
func refusedBackoff() backoff { return backoff{first: 15 * time.Second, most: 5 * time.Minute} }

// wait returns the next wait, and doubles the one after it.
func (b *backoff) wait() time.Duration {
	if b.next == 0 {
		b.next = b.first
	}
	d := b.next
	b.next = min(2*b.next, b.most)
	return jitter(d)
}

// jitter is d, or up to a quarter less or more.
func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2) }

// reset returns to the first wait.
func (b *backoff) reset() { b.next = 0 }

// buckets are token buckets, one for each peer.
type buckets struct {
	perSec rate.Limit
	burst  int

	mu sync.Mutex
	of map[peer.ID]*rate.Limiter
}

func newBuckets(perSec rate.Limit, burst int) *buckets {
	return &buckets{perSec: perSec, burst: burst, of: map[peer.ID]*rate.Limiter{}}
}

// take takes a token of p, and reports false if there is none.
func (b *buckets) take(p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.of[p]
	if l == nil {
		l = rate.NewLimiter(b.perSec, b.burst)
		b.of[p] = l
	}
	return l.Allow()
}

// forget drops full buckets, because a new bucket is full too.
func (b *buckets) forget(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.of, func(_ peer.ID, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(b.burst) })
}

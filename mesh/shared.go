package mesh

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Shared has what several loops and calls of one Host use: the consumers' connections to
// producers, those for calls, and counts. The zero value is ready.
type Shared struct {
	// Log gets warnings and errors. Nil means slog.Default. It must not change after the first use.
	Log *slog.Logger

	mu     sync.Mutex
	links  map[target]*link
	pools  map[target]*pool
	counts map[string]*status.MeshCounts // by service, without those of producers
	sends  map[string]*producer          // by service
}

// A target is a service of a peer.
type target struct {
	peer    codec.PeerID
	service string
}

// listedIn reports whether the target's peer is one of peers.
func (t target) listedIn(peers []Peer) bool {
	return slices.ContainsFunc(peers, func(p Peer) bool { return p.ID == t.peer })
}

const (
	idleTime    = 15 * time.Second // for which a caller keeps an unused connection
	maxSessions = 256              // connections for calls to one service of one peer
	placeTime   = time.Second      // for which a call waits for one of them before it tries another peer

	maxCounted = 1000 // streams and functions with counts
)

func (s *Shared) logger() *slog.Logger { return cmp.Or(s.Log, slog.Default()) }

// count changes the counts of a service.
func (s *Shared) count(service string, change func(*status.MeshCounts)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = map[string]*status.MeshCounts{}
	}
	c := s.counts[service]
	if c == nil {
		c = &status.MeshCounts{}
		if len(s.counts) < maxCounted {
			s.counts[service] = c
		}
	}
	change(c)
}

// Services returns the streams and functions that the program has used, with their
// counts. Their order is random.
func (s *Shared) Services() []status.MeshService {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []status.MeshService
	for service, counts := range s.counts {
		kind, name, _ := strings.Cut(service, "/")
		c := *counts
		if p := s.sends[service]; p != nil {
			p.addTo(&c)
		}
		out = append(out, status.MeshService{Kind: kind, Name: name, MeshCounts: c})
	}
	return out
}

// produce adds a producer, whose counts Services then includes.
func (s *Shared) produce(p *producer) {
	s.count(p.service, func(*status.MeshCounts) {
		if s.sends == nil {
			s.sends = map[string]*producer{}
		}
		s.sends[p.service] = p
	})
}

// finish removes a closed producer and keeps its counts.
func (s *Shared) finish(p *producer) {
	s.count(p.service, func(c *status.MeshCounts) {
		if s.sends[p.service] == p {
			delete(s.sends, p.service)
			p.addTo(c)
		}
	})
}

// A session is a connection that a caller uses for one call after the other.
type session struct {
	io.ReadWriteCloser
	r      *bufio.Reader
	buf    []byte
	used   bool // it has carried a call
	open   bool // a call has not ended
	expiry *time.Timer
	closed func() // ends the wait for a better path
}

func (c *session) Close() error {
	c.closed()
	return c.ReadWriteCloser.Close()
}

// A pool has the connections to one target.
type pool struct {
	taken   int             // places of calls, which have a connection or open one
	idle    []*session      // the last was used last
	waiting []chan *session // calls for which there is no place
}

// session takes a place in the pool of t, with an idle connection or a new one. If all places
// are taken, it waits for placeTime: more connections would slow the calls on the others. give ends the use.
func (s *Shared) session(ctx context.Context, h Host, t target) (*session, error) {
	c, err := s.take(ctx, t)
	if c != nil && isSuperseded(c.ReadWriteCloser) {
		closeSoon(c)
	} else if c != nil || err != nil {
		return c, err
	}
	conn, err := h.Dial(ctx, t.peer, t.service)
	if err != nil {
		s.give(t, nil)
		return nil, err
	}
	c = &session{ReadWriteCloser: conn, r: bufio.NewReader(conn)}
	c.closed = afterSuperseded(conn, func() { s.expire(t, c) })
	return c, nil
}

// take takes a place. The session is nil if there is no idle one.
func (s *Shared) take(ctx context.Context, t target) (*session, error) {
	s.mu.Lock()
	p := s.pools[t]
	if p == nil {
		p = &pool{}
		if s.pools == nil {
			s.pools = map[target]*pool{}
		}
		s.pools[t] = p
	}
	if last := len(p.idle) - 1; last >= 0 {
		defer s.mu.Unlock()
		p.taken++
		return p.remove(last), nil
	}
	if p.taken < maxSessions {
		defer s.mu.Unlock()
		p.taken++
		return nil, nil //nolint:nilnil // see above
	}
	turn := make(chan *session, 1)
	p.waiting = append(p.waiting, turn)
	s.mu.Unlock()
	select {
	case c := <-turn:
		return c, nil
	case <-time.After(placeTime):
	case <-ctx.Done():
	}
	s.mu.Lock()
	i := slices.Index(p.waiting, turn)
	if i >= 0 {
		p.waiting = slices.Delete(p.waiting, i, i+1)
	}
	s.mu.Unlock()
	if i < 0 {
		s.give(t, <-turn)
	}
	return nil, fmt.Errorf("%d other calls run there", maxSessions)
}

// give gives a place to the next call, with a connection unless that was closed.
func (s *Shared) give(t target, c *session) {
	if c != nil {
		c.used = true
		if cap(c.buf) > maxChunk {
			c.buf = nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c != nil && isSuperseded(c.ReadWriteCloser) { // under the lock, or expire could miss it
		closeSoon(c)
		c = nil
	}
	p := s.pools[t]
	if len(p.waiting) > 0 {
		p.waiting[0] <- c
		p.waiting = p.waiting[1:]
		return
	}
	p.taken--
	if c != nil {
		p.idle = append(p.idle, c)
		if c.expiry == nil {
			c.expiry = time.AfterFunc(idleTime, func() { s.expire(t, c) })
		} else {
			c.expiry.Reset(idleTime)
		}
	}
	s.dropIfEmpty(t, p)
}

// remove removes the idle connection at i.
func (p *pool) remove(i int) *session {
	c := p.idle[i]
	c.expiry.Stop()
	p.idle = slices.Delete(p.idle, i, i+1)
	return c
}

// dropIfEmpty forgets a pool without connections. s.mu is held.
func (s *Shared) dropIfEmpty(t target, p *pool) {
	if p.taken == 0 && len(p.idle) == 0 {
		delete(s.pools, t)
	}
}

// drop closes the idle connections to t.
func (s *Shared) drop(t target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.pools[t]; p != nil {
		for len(p.idle) > 0 {
			closeSoon(p.remove(len(p.idle) - 1))
		}
		s.dropIfEmpty(t, p)
	}
}

// expire closes a connection if it is still idle.
func (s *Shared) expire(t target, c *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.pools[t]; p != nil {
		if i := slices.Index(p.idle, c); i >= 0 {
			closeSoon(p.remove(i))
			s.dropIfEmpty(t, p)
		}
	}
}

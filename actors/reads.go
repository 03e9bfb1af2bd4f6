package actors

import (
	"context"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/clientsession"
)

const readTimeout = 10 * time.Second

// strongReads lets strong reads share a ReadIndex. A read that arrives while one is
// running waits for the next, because the running one may have started before it.
type strongReads struct {
	sched  actor.Scheduler
	ended  context.Context                                                            // with the group
	ask    func(codec.Message, time.Duration, func(codec.Answer, error)) (known bool) // leaderCalls.ask
	counts actor.Counter[ReadCounts]

	mu      sync.Mutex
	running bool
	next    []func(codec.Index, error)
}

// join adds a read to the next round.
func (s *strongReads) join(done func(codec.Index, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = append(s.next, done)
	if !s.running {
		s.running = true
		s.sched.Go(s.round)
	}
}

// round requests a ReadIndex for all waiting reads. Then it starts the next round.
func (s *strongReads) round() {
	s.mu.Lock()
	reads := s.next
	s.next, s.running = nil, len(reads) > 0
	s.mu.Unlock()
	if len(reads) == 0 {
		return
	}
	s.counts.Add(func(c *ReadCounts) { c.Rounds++ })
	s.confirm(s.sched.Now().Add(readTimeout), func(i codec.Index, err error) {
		s.counts.Add(func(c *ReadCounts) {
			if err != nil {
				c.Failed += uint64(len(reads))
			} else {
				c.Strong += uint64(len(reads))
			}
		})
		for _, done := range reads {
			done(i, err)
		}
		s.round()
	})
}

// confirm repeats the request until a leader confirms, or until a deadline.
func (s *strongReads) confirm(deadline time.Time, done func(codec.Index, error)) {
	switch left := deadline.Sub(s.sched.Now()); {
	case s.ended.Err() != nil:
		done(0, ErrClosed)
	case left <= 0:
		done(0, ErrNoLeader)
	default:
		s.ask(&codec.ReadIndex{}, left, func(a codec.Answer, err error) {
			if err == nil && a.Status == codec.CallOK {
				done(a.Index, nil)
				return
			}
			s.sched.AfterFunc(clientsession.NoLeaderPause, func() { s.confirm(deadline, done) })
		})
	}
}

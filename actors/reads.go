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
// running waits for the next, because the running one may have started before it. Far from the voters, the rounds overlap.
type strongReads struct {
	sched  actor.Scheduler
	ended  context.Context                                                            // with the group
	ask    func(codec.Message, time.Duration, func(codec.Answer, error)) (known bool) // leaderCalls.ask
	counts actor.Counter[ReadCounts]

	mu       sync.Mutex
	pace     clientsession.Pace
	starting bool // a round will start
	next     []func(codec.Index, error)
}

// join adds a read to the next round.
func (s *strongReads) join(done func(codec.Index, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = append(s.next, done)
	s.schedule()
}

// schedule starts a round for the waiting reads as soon as one may begin. s.mu is held.
func (s *strongReads) schedule() {
	if s.starting || len(s.next) == 0 {
		return
	}
	switch wait, ok := s.pace.Wait(s.sched.Now()); {
	case !ok: // the end of a round calls schedule again
	case wait > 0:
		s.starting = true
		s.sched.AfterFunc(wait, s.round)
	default:
		s.starting = true
		s.sched.Go(s.round)
	}
}

// round requests a ReadIndex for all waiting reads.
func (s *strongReads) round() {
	s.mu.Lock()
	reads, began := s.next, s.sched.Now()
	s.next, s.starting = nil, false
	s.pace.Begin(began)
	s.mu.Unlock()
	s.counts.Add(func(c *ReadCounts) { c.Rounds++ })
	s.confirm(began.Add(readTimeout), func(i codec.Index, err error) {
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
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pace.End(s.sched.Now().Sub(began), err == nil)
		s.schedule()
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

package state

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Now returns the group's time for this node's clock. Any goroutine may call it.
func (s *State) Now(local time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, _ := s.now(local)
	return now
}

// Latest is Now, but it counts a gap of the wall clock that is in doubt on a node that has not heard the group's time
// since its start. So a right that has ended by this time may be valid, and one that has not is. Any goroutine may call it.
func (s *State) Latest(local time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, offset := s.now(local)
	return now.Add(offset - s.view.Calendar.Offset)
}

// Heard takes notice of the group's time on the leader, in Unix nanoseconds, which had applied the entries up to an
// index. Without it, a node that has started since the last entry does not know how old that is. Any goroutine may call it.
func (s *State) Heard(group int64, applied codec.Index, local time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if group <= 0 || group > lastWall+lastWall/4 {
		return
	}
	s.clock.fromLeader = local
	if group > s.clock.now(local) && applied >= s.clock.index {
		s.clock.set(group, applied, local)
	}
}

// Relayed is Heard for another voter. It ignores a time that is far ahead of this node's clock.
func (s *State) Relayed(group int64, applied codec.Index, local time.Time) {
	if time.Duration(group-Wall(local)) <= maxGap-s.Calendar().Offset {
		s.Heard(group, applied, local)
	}
}

// leads takes notice of the group's time with which this node begins to lead.
func (s *State) leads(group int64, local time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if group >= s.clock.now(local) {
		s.clock.set(group, s.at.Index, local)
	}
}

// LeaderTime returns when a leader last sent the group's time, or zero if none has since the start.
func (s *State) LeaderTime() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clock.fromLeader
}

// Guessed reports whether this node has not learned the group's time since its start, and takes its wall clock for it.
func (t *Tx) Guessed() bool {
	t.state.mu.Lock()
	defer t.state.mu.Unlock()
	return t.state.clock.local.IsZero()
}

// Estimate returns the group's time, in Unix nanoseconds, as the newest entry and the leader told it. Unlike
// Now, it can go back, and it stands still from the start until one of them has come. Any goroutine may call
// it.
func (s *State) Estimate(local time.Time) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clock.now(local)
}

// begin returns a transaction on the present state at the group's time for this node's clock, and its view.
func (s *State) begin(local time.Time, reads *Reads, readOnly bool) (*Tx, *View, error) {
	s.mu.Lock()
	view, err := s.use()
	now, offset := s.now(local)
	s.mu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	tx := NewTx(view, reads, readOnly)
	tx.Index, tx.Now, tx.Offset, tx.state = view.At.Index, now, offset, s
	return tx, view, nil
}

// now returns the group's time, and what a date has more. Until this node learns the time after its start, it takes its
// wall clock as a leader would. The time goes back only if that clock was wrong by more than maxGap. The caller holds
// the lock.
func (s *State) now(local time.Time) (_ time.Time, offset time.Duration) {
	now, offset := s.clock.now(local), s.view.Calendar.Offset
	if gap := time.Duration(Wall(local)-now) - offset; s.clock.local.IsZero() && gap > 0 {
		passed := gap - min(s.view.Calendar.Lag, gap)
		if now != 0 && passed > doubtTime {
			passed = 0
		}
		now, offset = now+int64(passed), offset+gap-passed
	}
	if now > s.clock.shown || s.clock.shown-now > int64(maxGap) {
		s.clock.shown = now
	}
	return time.Unix(0, s.clock.shown).UTC(), offset
}

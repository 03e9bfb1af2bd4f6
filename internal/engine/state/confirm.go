package state

import (
	"errors"
	"sync"
	"time"
)

// scanRows limits the index rows that one look or one transaction reads.
const scanRows = 5000

// owedBy returns the length of the gaps since the row of an index row was written, or 0 if that row is gone.
func (c *Calendar) owedBy(rows Rows, index string) time.Duration {
	at := expiryOf(index)
	owed := c.owed(at)
	if owed == 0 {
		return 0
	}
	if stored, ok := rows.Get(index[expiryHead:]); ok {
		if expires, _ := parseValue(stored); expires == at { // otherwise the index row is older than the row
			return owed
		}
	}
	return 0
}

// overdue remembers where the first row from before a gap may be. No such row is added until there is another gap.
type overdue struct {
	mu     sync.Mutex
	newest Gap
	from   string
}

// Doubts returns what an operator has to confirm. gap is the length of the gaps in which a row would have expired, or 0.
// ahead is how much this node's wall clock is ahead of the date, if they differ by more than a day. Any goroutine may call it.
func (s *State) Doubts(local time.Time) (gap, ahead time.Duration) {
	tx, view, err := s.begin(local, nil, true)
	if err != nil {
		return 0, 0
	}
	defer view.Close()
	o, c := &s.overdue, &view.Calendar
	all := c.owed(0)
	if ahead = tx.wallAhead(local); all == 0 {
		return 0, ahead
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.newest != c.Gaps[0] {
		o.newest, o.from = c.Gaps[0], firstIndexRow
	}
	_ = Protect(func() error { // a row that cannot be read is reported elsewhere
		n, first := 0, true
		view.Scan(o.from, lastIndexRow, false, func(index string, _ []byte) bool {
			left, owed := time.Duration(expiryOf(index)-tx.Now.UnixNano()), c.owedBy(view, index)
			if n++; first {
				o.from, first = index, owed == 0
			}
			if owed > 0 && left <= owed {
				gap = owed
			}
			return gap == 0 && left <= all && n < scanRows
		})
		return nil
	})
	return gap, ahead
}

// wallAhead returns how much a wall clock is ahead of the date, or 0 if they differ by a day at most.
func (t *Tx) wallAhead(local time.Time) time.Duration {
	if d := time.Duration(Wall(local) - t.Date().UnixNano()); d.Abs() > doubtTime {
		return d
	}
	return 0
}

// ErrWrongClock says that the voters' clocks contradict that of a Confirmation.
var ErrWrongClock = errors.New("the clock of this node differs by more than a day from those of the voters: set it, or ask another node")

// Confirmation is an operator's word that a wall clock is right. It takes one transaction after the other, and may be
// begun again at any time.
type Confirmation struct {
	// Passed says that the time of the gaps has passed. The rows from before them then lose that much of their lifetimes.
	Passed bool
	// Done says that no step is left, and Changed that a step has changed the calendar.
	Done, Changed bool

	asked  bool // the leader was asked to follow the voters' clocks
	newest Gap
	from   string // the next index row; empty: the first
}

// Step makes the writes of the next transaction, and returns the confirmation after its commit. local is the right clock.
// The error is ErrNotYet while the leader has to move the date, or ErrWrongClock.
func (s Confirmation) Step(t *Tx, local time.Time) (Confirmation, error) {
	t.reads.key(calendarKey)
	c := calendarIn(t.base)
	switch differs := t.wallAhead(local) != 0; {
	case differs && !s.asked:
		c.Follow, s.asked, s.Changed = true, true, true
		t.Set(calendarKey, c.data(), 0)
		return s, nil
	case differs && c.Follow:
		return s, ErrNotYet
	case differs:
		return s, ErrWrongClock
	case s.from == "" || s.newest != c.Gaps[0]:
		s.newest, s.from = c.Gaps[0], firstIndexRow
	}
	if s.Done = c.owed(0) == 0 || !s.Passed || s.shorten(t, &c); s.Done {
		s.Changed, c.Gaps = s.Changed || c.owed(0) != 0, [len(c.Gaps)]Gap{}
		t.Set(calendarKey, c.data(), 0) // also unchanged: it conflicts if the leader has just found a gap
	}
	return s, nil
}

// shorten takes the gaps off the lifetimes of some rows. The leader marks what it writes, so no row loses them twice. It
// returns true if it has written nothing, and no row is left.
func (s *Confirmation) shorten(t *Tx, c *Calendar) (done bool) {
	n, done := 0, true
	t.base.Scan(s.from, lastIndexRow, false, func(index string, _ []byte) bool {
		if s.from, n = index, n+1; n > scanRows {
			done = false
			return false
		}
		owed := c.owedBy(t.base, index)
		if owed == 0 {
			return true
		}
		key := index[expiryHead:]
		data, _ := t.Get(key)
		left := time.Duration(expiryOf(index)-t.Now.UnixNano()) - owed
		if left <= 0 {
			data = nil
		}
		if done = false; t.Written() && t.size+len(key)+len(data) > MaxWrites/2 {
			return false
		}
		if left <= 0 {
			t.Delete(key)
		} else {
			t.Set(key, data, left)
		}
		return true
	})
	return done
}

package state

import (
	"sync"
	"time"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// Calendar relates the group's time to wall clocks. It is a row, which a group has only after they made a step of more
// than doubtTime. A wrong clock and a long outage look alike. So the date follows such a step, and lifetimes do not, until
// an operator says that the time has passed.
type Calendar struct {
	// Offset is what a date has more than the group's time.
	Offset time.Duration
	// Gap is the last step ahead, while it is not known whether that time has passed; 0: there is none.
	Gap time.Duration
	// Mark tells the rows that were written after the gap: it is their expiry time modulo markUnit.
	Mark int64
}

// markUnit is a millisecond. One in a million older rows has the mark by chance, and keeps its lifetime.
const markUnit = 1_000_000

// calendarKey is among the rows that only operators may write.
var calendarKey = Prefix(AccessMachine, "calendar")

func calendarIn(rows Rows) (c Calendar) {
	if stored, ok := rows.Get(calendarKey); ok {
		c.parse(stored)
	}
	return c
}

// parse reads a row. All members take one that makes no sense for none.
func (c *Calendar) parse(stored []byte) {
	*c = Calendar{}
	_, data := parseValue(stored)
	if value.DecodeKnown(data, c) != nil || c.Offset.Abs() > lastWall || c.Gap < 0 || c.Gap > lastWall || c.Mark < 0 || c.Mark >= markUnit {
		*c = Calendar{}
	}
}

func (c Calendar) data() []byte {
	data, _ := value.Encode(c) // three numbers can always be encoded
	return data
}

// apply takes notice of the writes of an entry.
func (c *Calendar) apply(writes []Write) {
	for i := range writes {
		if w := &writes[i]; w.Op == OpSet && string(w.Key) == calendarKey {
			c.parse(w.Value)
		}
	}
}

// change returns the writes that make c another calendar.
func (c Calendar) change(to Calendar) []Write {
	if c == to {
		return nil
	}
	return []Write{{OpSet, []byte(calendarKey), appendValue(nil, 0, to.data())}}
}

// after returns the calendar for wall clocks that are a step ahead of the date, at the group's time now. The date goes
// back only to undo steps ahead: a machine without a battery starts in 1970.
func (c Calendar) after(step time.Duration, now int64) Calendar {
	switch {
	case step > doubtTime:
		return Calendar{Offset: c.Offset + step, Gap: step, Mark: (c.Mark + 1 + now%(markUnit-1)) % markUnit}
	case step >= -doubtTime || c.Offset+step < min(c.Offset, 0)-doubtTime:
		return c
	}
	before := c.Offset - c.Gap
	c.Offset, c.Gap = c.Offset+step, c.Gap+step
	if c.Gap.Abs() <= maxGap {
		c.Offset = before
	}
	if c.Gap <= doubtTime {
		c.Gap = 0
	}
	return c
}

// marked returns the next expiry time that has the mark, while there is a gap. A negative one stays so.
func (c Calendar) marked(expires int64) int64 {
	if c.Gap == 0 || expires < 0 {
		return expires
	}
	return expires + (c.Mark-expires%markUnit+markUnit)%markUnit
}

// beforeGap reports whether an index row is that of a row which was written before the gap.
func (c Calendar) beforeGap(rows Rows, index string) bool {
	at := expiryOf(index)
	if c.marked(at) == at {
		return false
	}
	stored, ok := rows.Get(index[expiryHead:])
	if !ok {
		return false
	}
	expires, _ := parseValue(stored)
	return expires == at // otherwise the index row is older than the row
}

// Calendar returns the present calendar. Any goroutine may call it.
func (s *State) Calendar() Calendar {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view.Calendar
}

// scanRows limits the index rows that one look or one transaction reads.
const scanRows = 5000

// overdue remembers where the first row from before a gap may be. No such row is ever added.
type overdue struct {
	mu   sync.Mutex
	of   Calendar
	from string
}

// Doubts returns what an operator has to settle. gap is that of the calendar, if a row would have expired in it. ahead is
// how much this node's wall clock is ahead of the date, if they differ by more than a day. Any goroutine may call it.
func (s *State) Doubts(local time.Time) (gap, ahead time.Duration) {
	tx, view, err := s.begin(local, nil, true)
	if err != nil {
		return 0, 0
	}
	defer view.Close()
	if ahead = tx.wallAhead(local); view.Calendar.Gap == 0 {
		return 0, ahead
	}
	o, c := &s.overdue, view.Calendar
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.of != c {
		o.of, o.from = c, string([]byte{expiryKeys})
	}
	_ = Protect(func() error { // a row that cannot be read is reported elsewhere
		n := 0
		view.Scan(o.from, End(string([]byte{expiryKeys})), false, func(index string, _ []byte) bool {
			if o.from, n = index, n+1; expiryOf(index)-int64(c.Gap) > tx.Now.UnixNano() {
				return false
			}
			if c.beforeGap(view, index) {
				gap = c.Gap
			}
			return gap == 0 && n < scanRows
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

// Settlement is an operator's word that a wall clock is right. It takes one transaction after the other, and may be
// begun again at any time.
type Settlement struct {
	// Passed says that the time of the gap has passed. The rows from before it then lose that much of their lifetimes.
	Passed bool
	// Done says that no step is left, and Changed that the last one has changed the calendar.
	Done, Changed bool

	mark int64
	from string // the next index row; empty: the first
}

// Step makes the writes of the next transaction, and returns the settlement after its commit. local is the right clock.
func (s Settlement) Step(t *Tx, local time.Time) Settlement {
	t.reads.key(calendarKey)
	c := calendarIn(t.base)
	if s.from == "" || s.mark != c.Mark {
		s.mark, s.from = c.Mark, string([]byte{expiryKeys})
	}
	if s.Done = c.Gap == 0 || !s.Passed || s.shorten(t, c); !s.Done {
		return s
	}
	next := Calendar{Offset: c.Offset + t.wallAhead(local), Mark: c.Mark}
	s.Changed = next != c
	t.Set(calendarKey, next.data(), 0) // also unchanged: it conflicts if the leader has just found a gap
	return s
}

// shorten takes the gap off the lifetimes of some rows. The leader marks what it writes, so no row loses it twice. It
// returns true if it has written nothing, and no row is left.
func (s *Settlement) shorten(t *Tx, c Calendar) (done bool) {
	n, done := 0, true
	t.base.Scan(s.from, End(string([]byte{expiryKeys})), false, func(index string, _ []byte) bool {
		if s.from, n = index, n+1; n > scanRows {
			done = false
			return false
		}
		if !c.beforeGap(t.base, index) {
			return true
		}
		key := index[expiryHead:]
		data, _ := t.Get(key)
		left := time.Duration(expiryOf(index)-t.Now.UnixNano()) - c.Gap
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

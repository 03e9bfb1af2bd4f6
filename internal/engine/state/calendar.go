package state

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// Calendar relates the group's time to wall clocks. It is a row, which a group has only after they have made a step.
// A wrong clock and a long outage look alike. So the date follows a step of more than doubtTime, and lifetimes do not,
// until an operator says that the time has passed.
type Calendar struct {
	// Offset is what a date has more than the group's time.
	Offset time.Duration
	// Lag is a smaller step ahead that the leader has seen, and that the date has not made up yet. It is no outage.
	Lag time.Duration
	// Gaps has the steps ahead of which it is not known whether their time has passed, the newest first. A further
	// one pushes the oldest out, which then never counts.
	Gaps [8]Gap
	// Follow asks the leader to move the date to the voters' clocks, also back.
	Follow bool
}

// Gap is a step of wall clocks ahead. The zero value means none.
type Gap struct {
	Length time.Duration // 0: the clocks were set back again
	// Mark tells the rows that were written after the gap and before the next one: it is their expiry time modulo
	// markUnit, and not 0.
	Mark int64
}

// markUnit is a millisecond. One in a million older rows has a mark by chance, and keeps its lifetime.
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
	odd := func(g Gap) bool { return g.Length < 0 || g.Length > lastWall || g.Mark < 0 || g.Mark >= markUnit }
	if value.DecodeKnown(data, c) != nil || c.Offset.Abs() > lastWall || c.Lag < 0 || c.Lag > doubtTime || slices.ContainsFunc(c.Gaps[:], odd) {
		*c = Calendar{}
	}
}

func (c *Calendar) data() []byte {
	data, _ := value.Encode(*c) // numbers can always be encoded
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
func (c *Calendar) change(to Calendar) []Write {
	if *c == to {
		return nil
	}
	return []Write{{OpSet, []byte(calendarKey), appendValue(nil, 0, to.data())}}
}

// follow changes the calendar for wall clocks that are a step ahead of the date, at the group's time now. Without Follow,
// the date goes back only to undo steps ahead: a machine without a battery starts in 1970.
func (c *Calendar) follow(step time.Duration, now int64) {
	switch {
	case step > doubtTime:
		c.ahead(step, now)
	case step < -doubtTime && c.Follow:
		c.back(-step)
	case step < -doubtTime && c.Offset+step >= min(c.Offset, 0)-doubtTime:
		c.back(c.withoutOvershoot(-step))
	case step >= -doubtTime && (max(step, 0)-c.Lag).Abs() > maxGap:
		c.Lag = max(step, 0)
	}
	c.Follow = false
}

// ahead moves the date ahead. The step is a gap, except as far as it undoes one back.
func (c *Calendar) ahead(step time.Duration, now int64) {
	gap := Gap{Length: step - c.Lag, Mark: 1 + now%(markUnit-1)}
	if c.Offset < 0 && step >= -c.Offset-doubtTime {
		gap.Length += c.Offset
	}
	if c.Offset, c.Lag = c.Offset+step, 0; gap.Length <= doubtTime {
		return
	}
	for slices.ContainsFunc(c.Gaps[:], func(g Gap) bool { return g.Mark == gap.Mark }) {
		gap.Mark = 1 + gap.Mark%(markUnit-1)
	}
	copy(c.Gaps[1:], c.Gaps[:])
	c.Gaps[0] = gap
}

// withoutOvershoot returns the length of the newest gaps if a step back undoes them and goes up to doubtTime further, and
// otherwise the step. If the date followed such a step, the next start with right clocks would count the difference as an outage.
func (c *Calendar) withoutOvershoot(step time.Duration) time.Duration {
	var sum time.Duration
	for _, g := range c.Gaps {
		if sum = min(sum, lastWall-g.Length) + g.Length; sum <= step && step-sum <= doubtTime {
			return sum
		}
	}
	return step
}

// back moves the date back, and takes the step off the newest gaps.
func (c *Calendar) back(step time.Duration) {
	if newest := c.Gaps[0].Length; (newest - step).Abs() <= maxGap {
		step = newest
	}
	c.Offset, c.Lag = c.Offset-step, 0
	for i := range c.Gaps {
		g := &c.Gaps[i]
		taken := min(step, g.Length)
		if step, g.Length = step-taken, g.Length-taken; g.Length <= doubtTime {
			g.Length = 0
		}
	}
	if c.owed(0) == 0 {
		c.Gaps = [len(c.Gaps)]Gap{}
	}
}

// marked returns the next expiry time that has the mark of the newest gap, if there is one. A negative time stays so.
func (c *Calendar) marked(expires int64) int64 {
	mark := c.Gaps[0].Mark
	if mark == 0 || expires < 0 {
		return expires
	}
	return expires + (mark-expires%markUnit+markUnit)%markUnit
}

// owed returns the length of the gaps since a row was written, by its expiry time. For 0 it returns that of all gaps.
func (c *Calendar) owed(expires int64) (sum time.Duration) {
	for _, g := range c.Gaps {
		if g.Mark == 0 || g.Mark == expires%markUnit {
			break
		}
		sum = min(sum, lastWall-g.Length) + g.Length
	}
	return sum
}

// Calendar returns the present calendar. Any goroutine may call it.
func (s *State) Calendar() Calendar {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view.Calendar
}

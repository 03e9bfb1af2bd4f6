package state

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// The group's time counts the time that passes, in nanoseconds. Rows expire by it. It begins at the Unix time, goes on by
// monotonic clocks, and never goes back. Wall clocks count only for the time in which no voter ran, and only if that is
// shorter than doubtTime or a majority of the voters agrees. Other steps of wall clocks move the Calendar instead.

// Voters is what the wall clocks of the voters show.
type Voters struct {
	Time   int64     // a majority of the clocks has reached it, in Unix nanoseconds, …
	Local  time.Time // … when this node's clock showed this; zero: no majority has told its clocks
	Agreed bool      // a majority of at least two clocks differs by less than doubtTime from Time
}

// VotersOf returns what the clocks of some of a group's voters show, in Unix nanoseconds. It sorts them.
func VotersOf(clocks []int64, quorum int, local time.Time) Voters {
	if len(clocks) < quorum {
		return Voters{}
	}
	slices.Sort(clocks)
	v, near := Voters{Time: min(max(clocks[len(clocks)-quorum], firstWall), lastWall), Local: local}, 0
	for _, c := range clocks {
		if time.Duration(c-v.Time).Abs() <= doubtTime {
			near++
		}
	}
	v.Agreed = near >= max(quorum, 2)
	return v
}

// The range of wall clocks, in Unix nanoseconds: from 1970 to 2191. So sums with lifetimes do not overflow soon.
const (
	firstWall = 1e9
	lastWall  = 7e18
)

// Wall returns the wall clock in a time, in Unix nanoseconds.
func Wall(local time.Time) int64 {
	if s := local.Unix(); s < firstWall/1e9 || s >= lastWall/1e9 {
		return min(max(s, firstWall/1e9), lastWall/1e9) * 1e9
	}
	return local.UnixNano()
}

// leaderClock makes the group's time while this node leads. It continues from the last
// entry, and approaches the voters' clocks by one percent. So a lock lease lasts nearly as long as
// its holder expects, whichever node leads.
type leaderClock struct {
	group int64     // the group's time, in Unix nanoseconds, …
	local time.Time // … when this node's clock showed this; zero: not used yet
	hold  time.Time // rows do not expire before
	led   time.Time // when an earlier leadership of this node last used its clock; zero: never

	voters  Voters
	watched bool          // the leader is told the voters' clocks, so it writes the time to the log
	stopped bool          // this leadership has ended a time in which no voter ran
	owed    bool          // the group's time has jumped, and no entry has that yet
	lag     time.Duration // of the calendar at the beginning; the date makes it up
	offset  time.Duration // of the calendar then
	wroteAt int64         // the group's time of the last such write
}

// next returns the clock of the next leadership.
func (c *leaderClock) next() leaderClock {
	next := leaderClock{led: c.local, voters: c.voters, watched: c.watched}
	if c.local.IsZero() {
		next.led = c.led
	}
	return next
}

const (
	// maxGap is the longest time without a leader after which the clock still continues.
	maxGap = time.Minute
	// holdTime is how long rows do not expire after a longer time: their owners get the time
	// to renew them.
	holdTime = 10 * time.Second
	// doubtTime is the longest step of wall clocks that is believed without a witness.
	doubtTime = 24 * time.Hour
	// writeEvery is the longest time without an entry. So the next start can tell an idle group from one that was down.
	writeEvery = time.Hour
	// writeRetry is the time after which a write of the time is repeated that the log may have refused.
	writeRetry = time.Second
)

// wall returns what the voters' clocks show, or else this node's.
func (c *leaderClock) wall(local time.Time) int64 {
	if c.voters.Local.IsZero() {
		return Wall(local)
	}
	return c.voters.Time + int64(local.Sub(c.voters.Local))
}

// now returns the group's time.
func (c *leaderClock) now(s *State, calendar *Calendar, local time.Time) int64 {
	own := c.wall(local) - int64(calendar.Offset)
	if c.local.IsZero() {
		c.begin(s, calendar, own, local)
	}
	if passed := int64(local.Sub(c.local)); passed > 0 {
		c.group += passed
		c.group += min(max(own-c.group, -passed/100), passed/100)
		c.local = local
	}
	return c.group
}

// begin sets the clock at the beginning of a leadership. own is the group's time by the wall clocks.
func (c *leaderClock) begin(s *State, calendar *Calendar, own int64, local time.Time) {
	c.group, c.local = s.Estimate(local), local
	heard, first := s.LeaderTime(), c.group == 0
	if c.led.After(heard) { // a leader tells itself nothing
		heard = c.led
	}
	gap := time.Duration(own - c.group)
	c.stopped = heard.IsZero() && gap > maxGap
	if c.stopped {
		c.lag, c.offset = min(calendar.Lag, gap), calendar.Offset
	}
	if gap -= c.lag; first || c.stopped && (gap <= doubtTime || c.voters.Agreed) {
		c.group, c.owed = c.group+int64(gap), !first
	}
	if !first && (c.stopped || !heard.IsZero() && local.Sub(heard) > maxGap) {
		c.hold = local.Add(holdTime)
	}
	s.leads(c.group, local)
}

// dueWrite returns the calendar for an entry that the leader should write now, if there is one. last is the time of the newest
// entry. Call now before.
func (c *leaderClock) dueWrite(calendar *Calendar, last int64, local time.Time) (next Calendar, due bool) {
	if !c.watched || c.group-c.wroteAt < int64(writeRetry) {
		return next, false
	}
	if next = *calendar; c.lag > 0 && next.Offset == c.offset {
		next.Offset, next.Lag = next.Offset+c.lag, 0
	}
	step := time.Duration(c.wall(local)-c.group) - next.Offset
	if !c.voters.Local.IsZero() || c.stopped || next.Follow || step < 0 && next.owed(0) > 0 {
		next.follow(step, c.group)
	}
	idle := last != 0 && c.group-max(last, c.wroteAt) >= int64(writeEvery)
	return next, next != *calendar || c.owed || idle
}

// holds reports whether rows do not expire yet.
func (c *leaderClock) holds(local time.Time) bool { return local.Before(c.hold) }

// clock estimates the group's time on one node, from the newest entry.
type clock struct {
	group      int64       // the group's time, in Unix nanoseconds, …
	local      time.Time   // … when this node's clock showed this
	index      codec.Index // the estimate includes the entries up to it
	shown      int64       // views have this time already
	fromLeader time.Time   // see State.LeaderTime
}

func (c *clock) set(group int64, index codec.Index, local time.Time) {
	c.group, c.index, c.local = group, index, local
}

// applied records the time of the newest entry. The estimate may then go back: if this node leads next, it must not be
// ahead of that entry's leader, or rows would expire early. An entry that the estimate includes says nothing new:
// this node has just started, heard the leader, and now applies what it missed.
func (c *clock) applied(done *commit) {
	index := done.at.Index
	if n := len(done.changes); n > 0 && done.changes[n-1].version == done.at.Version { // later entries have no time
		index = done.changes[n-1].index
	}
	if index > c.index || done.at.Time > c.group {
		c.set(done.at.Time, index, done.now)
	}
}

func (c *clock) now(local time.Time) int64 {
	if c.local.IsZero() {
		return c.group
	}
	return c.group + max(0, int64(local.Sub(c.local)))
}

package state

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// leaderClock makes the group's time while this node leads. It continues from the last
// entry, so that it never goes back, and approaches this node's clock by one percent. So a
// lease lasts nearly as long as its holder expects, whichever node leads.
type leaderClock struct {
	group int64     // the group's time, in Unix nanoseconds, …
	local time.Time // … when this node's clock showed this; zero: not used yet
	hold  time.Time // rows do not expire before
	led   time.Time // when an earlier leadership of this node last used its clock; zero: never
}

// next returns the clock of the next leadership.
func (c *leaderClock) next() leaderClock {
	if c.local.IsZero() {
		return leaderClock{led: c.led}
	}
	return leaderClock{led: c.local}
}

const (
	// maxGap is the longest time without a leader after which the clock still continues.
	maxGap = time.Minute
	// holdTime is how long rows do not expire after a longer time: their owners get the time
	// to renew them.
	holdTime = 10 * time.Second
)

func (c *leaderClock) now(s *State, local time.Time) int64 {
	own := local.UnixNano()
	if c.local.IsZero() {
		c.group, c.local = s.Estimate(local), local
		heard, first := s.LeaderTime(), c.group == 0
		if !heard.IsZero() && c.led.After(heard) { // a leader tells itself nothing
			heard = c.led
		}
		stopped := heard.IsZero() && time.Duration(own-c.group) > maxGap // nobody knows for how long
		if stopped {
			c.group = own
		}
		if !first && (stopped || !heard.IsZero() && local.Sub(heard) > maxGap) {
			c.hold = local.Add(holdTime)
		}
	}
	if passed := int64(local.Sub(c.local)); passed > 0 {
		c.group += passed
		c.group += min(max(own-c.group, -passed/100), passed/100)
		c.local = local
	}
	return c.group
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

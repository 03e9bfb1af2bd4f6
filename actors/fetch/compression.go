package fetch

import (
	"time"

	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// These constants control when a peer is asked for compressed blocks.
const (
	measureTime = 2 * time.Second        // delivery time of one measurement
	warmUpTime  = time.Second            // delivery time before it, in which earlier requests are still answered
	fastLink    = 32 << 20               // bytes per second: on a faster link, compression is not tried
	slowLink    = 4 << 20                // bytes per second: on a slower link, no processor is too slow for compression
	glanceTime  = 200 * time.Millisecond // delivery time that shows a slow link
	poorRatio   = 0.85                   // compressed size divided by uncompressed size: above it, compression is not tried
	leastGain   = 1.15                   // compression must raise the rate by this factor
	retryTime   = time.Minute            // time until the slower mode is tried again
)

// compression decides whether a peer compresses the blocks that it sends. It measures both
// modes in turn and keeps the faster one. So the measurement includes every bottleneck:
// the link, the processors, and this node's disk. Only time in which blocks are owed
// counts.
//
// A measurement takes longer than many a catch-up. So a far or slow link begins with compression, without a trial.
type compression struct {
	on bool // whether the next Fetch or Extend asks for compression

	since time.Time // start of a delivery, or of the wait for one; zero: no block is owed
	warm  bool
	time  time.Duration
	bytes int64

	other float64   // rate of the other mode in bytes per second; 0: not tried
	tried bool      // a trial has ended
	again time.Time // when the other mode is tried
}

// waits says that blocks are owed from now on. trip is the round trip to the peer; 0: unknown.
func (c *compression) waits(now time.Time, trip time.Duration) {
	if c.since.IsZero() {
		c.since = now
	}
	if trip >= catchup.FarTrip {
		c.presume(now)
	}
}

// presume turns compression on, unless a measurement has been used already.
func (c *compression) presume(now time.Time) {
	if !c.on && c.other == 0 && c.again.IsZero() {
		c.on, c.again = true, now.Add(retryTime)
	}
}

// idles says that no blocks are owed any more.
func (c *compression) idles() { c.since = time.Time{} }

// arrived counts a block with its size before compression. It calls ratio if it needs
// to know how well the block compresses.
func (c *compression) arrived(now time.Time, size int, ratio func() float64) {
	if c.since.IsZero() {
		return
	}
	c.time += now.Sub(c.since)
	c.bytes += int64(size)
	c.since = now
	if c.time >= glanceTime && float64(c.bytes) < slowLink*c.time.Seconds() && !c.on && c.again.IsZero() && ratio() < poorRatio {
		c.presume(now)
	}
	switch {
	case !c.warm && c.time >= warmUpTime:
		c.warm = true
	case c.warm && c.time >= measureTime:
		c.decide(now, float64(c.bytes)/c.time.Seconds(), ratio)
	default:
		return
	}
	c.time, c.bytes = 0, 0
}

// decide evaluates a measurement in bytes per second.
func (c *compression) decide(now time.Time, rate float64, ratio func() float64) {
	switch {
	case c.other > 0: // a trial has ended
		if c.on && rate < leastGain*c.other || !c.on && leastGain*rate < c.other {
			c.on, c.warm = !c.on, false
		}
		c.other, c.again, c.tried = 0, now.Add(retryTime), true
	case now.Before(c.again) && (!c.on || rate < fastLink || c.tried):
	case c.on || rate < fastLink && ratio() < poorRatio:
		c.on, c.warm, c.other = !c.on, false, rate
	}
}

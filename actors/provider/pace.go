package provider

import "time"

// bucket limits the rate at which blocks are sent, like a link of this rate: a block is
// sent when the link would have delivered it. If the first block arrived at once, the
// receiver would overestimate the rate, and then take the node for broken.
type bucket struct {
	perSec  int64     // in bytes; 0: no limit
	free    time.Time // when the link has delivered all earlier blocks
	waiting bool      // a block waits for the link
}

// bucketBurst is how much of the idle time counts for the next block.
const bucketBurst = 100 * time.Millisecond

func (b *bucket) setRate(now time.Time, perSec int64) {
	*b = bucket{perSec: max(perSec, 0), free: now}
}

// wait returns how long until a block of n bytes may be sent.
func (b *bucket) wait(now time.Time, n int64) time.Duration {
	if b.perSec == 0 {
		return 0
	}
	if since := now.Add(-bucketBurst); !b.waiting && b.free.Before(since) {
		b.free = since
	}
	b.waiting = true
	return max(0, b.after(n).Sub(now))
}

// after returns when the link has delivered n more bytes.
func (b *bucket) after(n int64) time.Time {
	return b.free.Add(time.Duration(float64(n) / float64(b.perSec) * float64(time.Second)))
}

// take says that n bytes were sent.
func (b *bucket) take(n int64) {
	if b.perSec > 0 {
		b.free = b.after(n)
	}
	b.waiting = false
}

// rateMeter measures how fast bytes leave while some are queued, in bytes per second.
type rateMeter struct {
	perSec float64 // 0: unknown
	bytes  int64
	busy   time.Duration // time that the measured bytes took
	at     time.Time     // until when busy counts; zero: nothing is under way
}

const (
	rateWindow = 500 * time.Millisecond
	rateFirst  = 50 * time.Millisecond // the minimum until a rate is known
)

// begin says that bytes are queued.
func (r *rateMeter) begin(now time.Time) {
	if r.at.IsZero() {
		r.at = now
	}
}

// add counts n bytes that have left. end says that no more are queued.
func (r *rateMeter) add(now time.Time, n int64, end bool) {
	r.begin(now)
	r.busy += now.Sub(r.at)
	r.bytes += n
	r.at = now
	if r.busy >= rateWindow || r.perSec == 0 && r.busy >= rateFirst {
		rate := float64(r.bytes) / r.busy.Seconds()
		if r.perSec > 0 {
			rate = (r.perSec + rate) / 2
		}
		r.perSec, r.bytes, r.busy = rate, 0, 0
	}
	if end {
		r.at = time.Time{}
	}
}

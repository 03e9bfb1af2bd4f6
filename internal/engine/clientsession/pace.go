package clientsession

import "time"

const (
	// MaxOverlap is the greatest number of requests of one kind that a node has in flight to the leader.
	MaxOverlap = 32

	// The time between the starts of two overlapping requests is between minGap and maxGap.
	minGap = time.Millisecond
	maxGap = 50 * time.Millisecond

	limitLifetime = 100 * time.Millisecond // of a result of Pace.Limit
)

// Pace spreads the requests to a far leader over their round trip. So a caller waits only for a small part of a round trip,
// and callers that come together still share a request. Its owner guards it.
type Pace struct {
	// Limit returns how many requests may be in flight, from 1 to MaxOverlap.
	Limit func() int

	running int
	limit   int
	limitAt time.Time
	began   time.Time     // of the newest request
	took    time.Duration // the last request that succeeded
}

// Wait returns the time until the next request may begin. It returns false if a request has to end first.
func (p *Pace) Wait(now time.Time) (wait time.Duration, ok bool) {
	switch {
	case p.running == 0:
		return 0, true
	case p.running >= p.limit:
		return 0, false
	}
	gap := min(max(p.took/time.Duration(p.limit), minGap), maxGap)
	return max(0, gap-now.Sub(p.began)), true
}

// Begin records the start of a request.
func (p *Pace) Begin(now time.Time) {
	if now.Sub(p.limitAt) >= limitLifetime {
		p.limit, p.limitAt = p.Limit(), now
	}
	p.running++
	p.began = now
}

// End records the end of a request, and its duration if it succeeded.
func (p *Pace) End(took time.Duration, succeeded bool) {
	p.running--
	if succeeded {
		p.took = took
	}
}

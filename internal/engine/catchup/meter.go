package catchup

import (
	"slices"
	"time"
)

// meter measures a rate while data is expected. The rate is the highest of the last
// samples, so that pauses of this process do not count against a peer. A sample begins
// with an arrival. The round trip before a lease's first block would lower the rate,
// and a lower rate makes smaller leases.
type meter struct {
	on      bool
	first   bool // no data since start
	sampled bool // a sample was taken since start
	since   time.Duration
	bytes   int64
	samples [6]float64 // bytes/s, a ring
	n       int
	best    float64 // the largest sample in the ring
}

// sampleTime is the minimum length of a sample. The very first sample is a guess from
// the first arrival.
const sampleTime = 150 * time.Millisecond

func (m *meter) start(now time.Duration) {
	m.on, m.first, m.sampled, m.since, m.bytes = true, true, false, now, 0
}

func (m *meter) add(now time.Duration, bytes int) {
	m.bytes += int64(bytes)
	switch {
	case !m.on:
	case m.first && m.n > 0:
		m.first, m.since, m.bytes = false, now, 0
	case m.first:
		m.first = false
		m.sample(now)
	case now-m.since >= sampleTime:
		m.sample(now)
	}
}

// stop ends the measurement. The last sample counts if it is long enough.
func (m *meter) stop(now time.Duration) {
	if m.on && !m.first && m.bytes > 0 && now-m.since >= sampleTime/30 {
		m.sample(now)
	}
	m.on = false
}

func (m *meter) sample(now time.Duration) {
	if now <= m.since {
		return
	}
	m.samples[m.n%len(m.samples)] = float64(m.bytes) / (now - m.since).Seconds()
	m.n++
	m.sampled = true
	m.best = slices.Max(m.samples[:])
	m.since, m.bytes = now, 0
}

// guess reports whether the rate comes from the first arrival alone.
func (m *meter) guess() bool { return m.n < 2 }

// young reports whether the ring is not full yet.
func (m *meter) young() bool { return m.n < len(m.samples) }

// rate returns the rate in bytes/s, or 0 if it is unknown.
func (m *meter) rate() float64 { return m.best }

// exceeds reports whether the rate is above perSec, or the sample that is being taken promises that.
func (m *meter) exceeds(now time.Duration, perSec float64) bool {
	return m.best > perSec || float64(m.bytes) > perSec*max(now-m.since, sampleTime/5).Seconds()
}

// recent returns the mean of the last samples in bytes/s. It falls while no data
// arrives.
func (m *meter) recent(now time.Duration) float64 {
	n := min(m.n, len(m.samples))
	if n == 0 {
		return 0
	}
	sum := 0.0
	for _, s := range m.samples[:n] {
		sum += s
	}
	if quiet := now - m.since; quiet > time.Second {
		return float64(m.bytes) / quiet.Seconds()
	}
	return sum / float64(n)
}

// gain measures by which factor a peer's blocks shrink on the link. Single blocks differ widely, and the link's rate does not.
type gain struct{ size, sent float64 } // sums in which older blocks count less

// add records a block of size bytes for which the link has carried sent bytes. It returns the size of a usual block that
// takes as long.
func (g *gain) add(size, sent int) int {
	g.size, g.sent = g.size*15/16+float64(size), g.sent*15/16+float64(sent)
	return int(float64(sent) * g.factor())
}

func (g *gain) factor() float64 { return max(g.size/max(g.sent, 1), 1) }

// trips holds the response times of the last leases, from which the round trip is
// estimated.
type trips struct {
	took [8]time.Duration // from Fetch to the first answer, a ring; 0: none
	size [8]float64       // size of that answer in bytes
	n    int
}

// add records that an answer of size bytes took d.
func (t *trips) add(d time.Duration, size int) {
	t.took[t.n%len(t.took)], t.size[t.n%len(t.size)] = max(d, 1), float64(size)
	t.n++
}

// lowest returns the shortest round trip, without the transfer time of the answer at
// the given rate (bytes/s; 0: unknown). It is at most a second, so that one stall does
// not raise all later timeouts.
func (t *trips) lowest(rate float64) time.Duration {
	low := time.Duration(0)
	for i, d := range t.took {
		if d > 0 && rate > 0 {
			d = max(d-take(t.size[i], rate), d/4)
		}
		if d > 0 && (low == 0 || d < low) {
			low = d
		}
	}
	return min(low, time.Second)
}

// take returns how long a transfer takes at a rate in bytes/s.
func take(bytes, rate float64) time.Duration {
	if rate <= 0 {
		return time.Hour
	}
	return time.Duration(min(bytes/rate, 3600) * float64(time.Second))
}

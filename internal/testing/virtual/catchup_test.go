package virtual

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/p2p/p2ptest"
)

// total is the maximum sum of all uplinks in the short tests, in bits per second.
const total = 12 * p2ptest.Mbit

// equal returns a scenario with n equal peers, which need the given number of seconds
// for the log. Slower links have smaller blocks, so that a block always takes equally
// long.
func equal(n int, roundTrip time.Duration, seconds float64) scenario {
	most := 2 * p2ptest.Mbit
	if n == 1 {
		most = 4 * p2ptest.Mbit
	}
	up := min(most, total/n)
	switch {
	case *long:
		up = 20 * p2ptest.Mbit
	case n == 16:
		up = 3 * p2ptest.Mbit / 2 // what members say to each other is a fifth of half of that
	}
	s := scenario{roundTrip: roundTrip, entry: up / (20 * p2ptest.Mbit / 1000), bytes: int64(seconds * float64(n*up) / 8)}
	for range n {
		s.up = append(s.up, up)
	}
	return s
}

// demand has the limits that a test checks. A ratio below that of bar
// shows that the goal is missed.
type demand struct {
	ratio   float64 // minimum part of the rate of raw streams
	doubled float64 // maximum part of the log's bytes that arrives twice
}

// bar is the demand if there are no faults.
var bar = demand{ratio: 0.95, doubled: 0.005}

// check checks that a catch-up is almost as fast as raw streams.
func (d demand) check(t *testing.T, m *misses, s scenario, o outcome) {
	t.Helper()
	alone := raw(t, s, int64((1-o.early)*float64(o.log.bytes)), s.shares(o.leader))
	got := alone.Seconds() / o.took.Seconds()
	t.Logf("%v; raw %.2f s: %.3f", o, alone.Seconds(), got)
	assert.GreaterOrEqual(m, got, d.ratio, "of raw streams")
	assert.LessOrEqual(m, float64(o.sync.Doubled), d.doubled*float64(o.log.bytes), "bytes came twice")
}

func TestOnePeer(t *testing.T) {
	longtest.Skip(t)
	for _, trip := range []time.Duration{50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond} {
		t.Run(trip.String(), func(t *testing.T) {
			t.Parallel()
			measure(t, func(m *misses) {
				s := equal(1, trip, 32)
				o := play(t, s)
				bar.check(t, m, s, o)
				o.honest(t, m)
			})
		})
	}
}

func TestEqualPeers(t *testing.T) {
	longtest.Skip(t)
	for _, n := range []int{2, 4, 8, 16} {
		for _, trip := range []time.Duration{50 * time.Millisecond, 200 * time.Millisecond} {
			t.Run(fmt.Sprint(n, "peers", trip), func(t *testing.T) {
				if !*long && n != 4 && !(n == 16 && trip < 100*time.Millisecond) {
					t.Skip("with -long")
				}
				t.Parallel()
				measure(t, func(m *misses) {
					s := equal(n, trip, 30)
					least := bar
					switch {
					case *long:
					case n == 16:
						least = demand{ratio: 0.75, doubled: 0.04}
					case trip > 100*time.Millisecond:
						least = demand{ratio: 0.93, doubled: 0.02}
					default:
						least.doubled = 0.02 // of a short log
					}
					o := play(t, s)
					least.check(t, m, s, o)
					o.honest(t, m)
				})
			})
		}
	}
}

package p2p

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The round trip to a peer was 1 ms, and is longer for half a minute.
func TestDistance(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		trips []time.Duration // in turn
		rate  uint64
		late  int
		least time.Duration
	}{
		"a longer route":                {trips: []time.Duration{150 * ms, 190 * ms}, rate: 5_000, least: 150 * ms},
		"a longer route, with writers":  {trips: []time.Duration{150 * ms, 155 * ms}, rate: 60_000, least: 150 * ms},
		"a full slow link":              {trips: []time.Duration{150 * ms, 190 * ms}, rate: 30_000, least: ms},
		"a full link with a full queue": {trips: []time.Duration{150 * ms}, rate: 600_000, least: ms},
		"a busy processor":              {trips: []time.Duration{150 * ms}, late: 1, least: ms},
	} {
		t.Run(name, func(t *testing.T) {
			var d distance
			s := tripSample{trip: ms, at: time.Unix(0, 0)}
			d.add(s)
			for i := range 8 {
				s.trip, s.at = c.trips[i%len(c.trips)], s.at.Add(4*time.Second)
				s.load.out += 4 * c.rate
				s.load.late += c.late
				if d.add(s); i < 3 {
					require.Equal(t, ms, d.least)
				}
			}
			require.Equal(t, c.least, d.least)
			require.Equal(t, 150*ms, d.recent())
			s.trip = ms / 2
			d.add(s)
			require.Equal(t, ms/2, d.least, "it falls at once")
		})
	}
}

package catchup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A fast link shows before the first sample ends, and a burst on a slow link does not pass for one.
func TestMeterExceeds(t *testing.T) {
	const block = 20 << 10
	exceeds := func(every time.Duration, burst int, until time.Duration) (ever bool) {
		var m meter
		m.start(0)
		for now := 5 * time.Millisecond; now < until; now += every {
			for range burst {
				m.add(now, block)
				ever = ever || m.exceeds(now, fastRate)
			}
		}
		return ever
	}
	require.True(t, exceeds(200*time.Microsecond, 1, sampleTime/5))
	require.False(t, exceeds(time.Millisecond, 1, time.Minute))
	require.False(t, exceeds(100*time.Millisecond, 20, time.Minute))
}

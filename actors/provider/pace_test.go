package provider

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/logmesh/logmesh/codec"
)

// A bucket never exceeds the rate plus a burst, and releases a block as soon as its
// time has come.
func TestBucketKeepsRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.Int64Range(1000, 100<<20).Draw(t, "rate")
		begun := time.Unix(1000, 0)
		now := begun
		var b bucket
		b.setRate(now, rate)
		total := int64(0)
		for range rapid.IntRange(1, 200).Draw(t, "blocks") {
			now = now.Add(time.Duration(rapid.Int64Range(0, int64(300*time.Millisecond)).Draw(t, "pause")))
			size := rapid.Int64Range(1, codec.MaxBlock).Draw(t, "size")
			waited := b.wait(now, size)
			now = now.Add(waited)
			require.Zero(t, b.wait(now, size), "after the wait it lets the block pass")
			b.take(size)
			if waited > 0 {
				require.LessOrEqual(t, now.Sub(b.free), 2*time.Millisecond, "it waits no longer than needed")
			}
			total += size
			allowed := float64(rate) * (now.Sub(begun) + bucketBurst).Seconds()
			require.LessOrEqual(t, float64(total), allowed+1)
		}
	})
}

func TestBucketWithoutLimit(t *testing.T) {
	var b bucket
	now := time.Unix(1000, 0)
	b.setRate(now, 1)
	b.take(1 << 20)
	require.Greater(t, b.wait(now, 1), time.Hour)
	b.setRate(now, -1)
	b.take(1 << 40)
	require.Zero(t, b.wait(now, 1))
	b.setRate(now, 1<<20)
	require.Zero(t, b.wait(now, 0), "a new rate begins without debt")
}

// The meter approaches a constant rate, and follows a change.
func TestRateMeter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var m rateMeter
		now := time.Unix(1000, 0)
		for range rapid.IntRange(1, 3).Draw(t, "phases") {
			rate := rapid.IntRange(10_000, 100_000_000).Draw(t, "rate")
			step := time.Duration(rapid.IntRange(1, 100).Draw(t, "step")) * time.Millisecond
			for end := now.Add(15 * time.Second); now.Before(end); {
				now = now.Add(step)
				m.add(now, int64(float64(rate)*step.Seconds()), false)
			}
			require.InEpsilon(t, rate, m.perSec, 0.1)
		}
	})
}

// Time without queued bytes does not count.
func TestRateMeterIdles(t *testing.T) {
	var m rateMeter
	now := time.Unix(1000, 0)
	for range 10 {
		m.begin(now)
		now = now.Add(100 * time.Millisecond)
		m.add(now, 1000, true)
		now = now.Add(time.Hour)
	}
	require.InDelta(t, 10_000, m.perSec, 1)
}

// The limit of a session's unsent bytes follows its rate, within bounds.
func TestUnsentLimit(t *testing.T) {
	for rate, want := range map[float64]int64{0: startUnsent, 100: 41, 5e6: 2e6 + 1, 1e9: maxUnsent} {
		s := session{rate: rateMeter{perSec: rate}}
		require.Equal(t, want, s.limit())
	}
}

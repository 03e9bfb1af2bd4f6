package p2p

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// scheduled returns a schedule that has announced once, at now.
func scheduled(t *testing.T, now time.Time) *schedule {
	s := &schedule{timer: time.NewTimer(time.Hour), nodes: func() int { return 5 }}
	t.Cleanup(func() { s.timer.Stop() })
	s.announced(now)
	return s
}

// spread returns the shortest and the longest result of many calls of wait.
func spread(wait func() time.Duration) (least, most time.Duration) {
	least = time.Hour
	for range 1000 {
		d := wait()
		least, most = min(least, d), max(most, d)
	}
	return least, most
}

func TestAnnouncementsOfManyAreSpread(t *testing.T) {
	start := time.Unix(1e9, 0)
	last := announceWaits[len(announceWaits)-1]
	least, most := spread(func() time.Duration {
		s, now := scheduled(t, start), start
		for range announceWaits {
			now = s.due
			s.announced(now)
		}
		return s.due.Sub(now)
	})
	require.GreaterOrEqual(t, least, last*3/4)
	require.LessOrEqual(t, most, last*5/4)
	require.Greater(t, most-least, last/3, "nodes that start together go on together")
}

func TestNewPeerIsToldSoonByEachInItsTime(t *testing.T) {
	start := time.Unix(1e9, 0)
	told := func(peers int) (least, most time.Duration) {
		return spread(func() time.Duration {
			s := scheduled(t, start)
			for range announceWaits {
				s.announced(start)
			}
			now := start.Add(announceGap)
			s.peerJoined(now, peers)
			require.Zero(t, s.step)
			return s.due.Sub(now)
		})
	}
	for peers, within := range map[int]time.Duration{0: announceSoon, 1: 2 * announceSoon, 10: announceSoon + 500*time.Millisecond, 1000: announceSoon + announceGap} {
		least, most := told(peers)
		require.GreaterOrEqual(t, least, announceSoon)
		require.LessOrEqual(t, most, within)
		require.GreaterOrEqual(t, most-least, (within-announceSoon)*9/10, "%d peers tell together", peers)
	}
}

func TestCrowdIsToldTogether(t *testing.T) {
	start := time.Unix(1e9, 0)
	s := scheduled(t, start)
	for range announceWaits {
		s.announced(start)
	}
	s.peerJoined(start.Add(announceGap/4), 2)
	require.Equal(t, start.Add(announceGap), s.due)
	require.NotZero(t, s.step, "the quick waits began anew")
}

// In a crowd, a node does not announce itself early for a new peer.
func TestCrowdIsSparing(t *testing.T) {
	start := time.Unix(1e9, 0)
	s := scheduled(t, start)
	for range announceWaits {
		s.announced(start)
	}
	s.nodes = func() int { return 100 }
	due := s.due
	s.peerJoined(start.Add(2*announceGap), 50)
	require.Equal(t, due, s.due)
}

func TestChangeIsAnnouncedAtOnce(t *testing.T) {
	start := time.Unix(1e9, 0)
	s := scheduled(t, start)
	s.changed(start)
	require.False(t, s.due.After(start.Add(announceSoon)))
	require.Zero(t, s.step)
}

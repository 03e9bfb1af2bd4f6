package p2p

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"
)

func TestClockIsToldByTheQuickestAnnouncement(t *testing.T) {
	var c clocks
	start := time.UnixMicro(1_700_000_000_000_000)
	_, ok := c.skew("p")
	require.False(t, ok)
	for i, under := range []int{90, 20, 400, 30} { // milliseconds on the way
		sent := start.Add(time.Duration(i) * time.Second)
		c.heard("p", uint64(sent.Add(5*time.Second).UnixMicro()), sent.Add(time.Duration(under)*time.Millisecond))
	}
	ahead, ok := c.skew("p")
	require.True(t, ok)
	require.Equal(t, 5*time.Second-20*time.Millisecond, ahead)
	for i := range clockSamples { // its clock was mended
		sent := start.Add(time.Duration(10+i) * time.Second)
		c.heard("p", uint64(sent.UnixMicro()), sent.Add(time.Millisecond))
	}
	ahead, _ = c.skew("p")
	require.Equal(t, -time.Millisecond, ahead)
}

func TestClocksAreBounded(t *testing.T) {
	var c clocks
	for i := range maxAuthors + 100 {
		c.heard(peer.ID([]byte{byte(i), byte(i >> 8)}), ^uint64(0), time.UnixMicro(1))
		for range 2 * clockSamples {
			c.heard("same", 1, time.UnixMicro(2))
		}
	}
	require.LessOrEqual(t, len(c.last), maxAuthors)
	require.Len(t, c.last["same"].late, clockSamples)
}

// A peer's clock was a year ahead, and is corrected while the peer runs. Its numbers go on from the wrong time.
func TestCorrectedClockIsNotAhead(t *testing.T) {
	var c clocks
	now := time.UnixMicro(1_700_000_000_000_000)
	wrong := uint64(now.AddDate(1, 0, 0).UnixMicro())
	c.heard("p", wrong, now)
	c.heard("p", wrong+1, now.Add(10*time.Second))
	_, ok := c.skew("p")
	require.False(t, ok)
}

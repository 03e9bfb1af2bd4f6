package internet

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

// cross sends packets of 1,250 bytes from links to link 9, all at once. It returns the number and the time of each packet that arrives.
func cross(s *shaper, count int, from ...byte) (numbers []int, times []time.Duration) {
	s.dice = rand.New(rand.NewPCG(1, 2))
	for i := range count {
		p := make([]byte, 1250)
		p[0] = 4 << 4
		copy(p[12:], []byte{11, 0, from[i%len(from)], 2, 11, 0, 9, 2})
		binary.BigEndian.PutUint32(p[20:], uint32(i))
		s.take(0, p)
	}
	for now := time.Duration(0); len(s.packets) > 0; {
		p, wait := s.next(now, time.Hour)
		if now += wait; p != nil {
			numbers, times = append(numbers, int(binary.BigEndian.Uint32(p[20:]))), append(times, now)
		}
	}
	return numbers, times
}

func TestShaper(t *testing.T) {
	t.Run("an uplink queues and drops", func(t *testing.T) {
		s := &shaper{delay: ms}
		s.links[1].Link = Link{Up: 1e6, Queue: 25 * ms, Delay: 100 * ms}
		_, times := cross(s, 10, 1)
		require.Equal(t, []time.Duration{111 * ms, 121 * ms, 131 * ms}, times)
		require.Equal(t, Traffic{Sent: 12500}, s.links[1].Traffic)
		require.Equal(t, Traffic{Received: 3750}, s.links[9].Traffic)
	})
	t.Run("senders share a downlink in the order of arrival", func(t *testing.T) {
		s := &shaper{}
		s.links[1].Delay, s.links[9].Link = 15*ms, Link{Down: 1e6, Queue: 20 * ms}
		numbers, times := cross(s, 6, 1, 2)
		require.Equal(t, []int{1, 3, 5, 0}, numbers)
		require.Equal(t, []time.Duration{10 * ms, 20 * ms, 30 * ms, 40 * ms}, times)
	})
	t.Run("jitter keeps the order, and loss takes its share", func(t *testing.T) {
		s := &shaper{}
		s.links[1].Link = Link{Delay: 10 * ms, Jitter: 50 * ms, Loss: 0.05}
		numbers, times := cross(s, 10_000, 1)
		require.True(t, slices.IsSorted(numbers))
		require.InDelta(t, 9500, len(numbers), 100)
		require.InDelta(t, 59*ms, slices.Max(times), float64(ms))
	})
}

func TestLinksOf(t *testing.T) {
	for addr, want := range map[string]int{"11.0.250.7": 250, "11.0.251.2": 0, "192.168.1.2": 0, "2a00:123:1::11": 123, "2a00:ffff::2": 0, "fe80::1": 0} {
		require.Equal(t, want, linkOf(address("%s", addr).AsSlice()), addr)
	}
	for size := range 40 {
		linksOf(slices.Repeat([]byte{4 << 4}, size))
		linksOf(slices.Repeat([]byte{6 << 4}, size))
	}
}

// Real packets take at least the time of their links, and are counted, also after a change of the address.
func TestSetLink(t *testing.T) {
	t.Parallel()
	in := build(t)
	a, b := must(in.Public("a", IPv4)), must(in.Public("b", IPv4))
	require.Error(t, a.SetLink(Link{Loss: 2}))
	if err := a.SetLink(Link{Up: 8000, Delay: 20 * ms}); errors.Is(err, ErrUnavailable) {
		t.Skip(err)
	} else {
		require.NoError(t, err)
	}
	require.NoError(t, b.SetLink(Link{Delay: 30 * ms}))
	require.NoError(t, a.SetCongestionControl("reno"))
	here, there := listen(t, a), listen(t, b)
	for range 2 {
		began := time.Now()
		here.send(port(b.V4), "question")
		require.Equal(t, port(a.V4), there.expect("question"))
		there.send(port(a.V4), "answer")
		here.expect("answer")
		require.GreaterOrEqual(t, time.Since(began), (36+20+30)*ms)
		require.NoError(t, a.Renumber())
	}
	require.Equal(t, Traffic{Sent: 2 * 36, Received: 2 * 34}, a.Traffic())
	require.Contains(t, string(must(a.Command("ip", "route").Output())), "congctl reno")
}

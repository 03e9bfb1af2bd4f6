package fetch

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
)

// deliver delivers blocks for a time span. The rate depends on the compression. It
// returns how long compression was on.
func (c *compression) deliver(now *time.Time, span time.Duration, ratio, uncompressed, compressed float64) (on time.Duration) {
	const size = 16 << 10
	c.waits(*now, 0)
	for end := now.Add(span); now.Before(end); {
		rate := uncompressed
		if c.on {
			rate = compressed
		}
		step := time.Duration(size / rate * float64(time.Second))
		if c.on {
			on += step
		}
		*now = now.Add(step)
		c.arrived(*now, size, func() float64 { return ratio })
	}
	return on
}

// Both modes are tried if compression could help. The one with the higher rate is kept.
func TestCompression(t *testing.T) {
	const hour = time.Hour
	for _, c := range []struct {
		name                     string
		ratio                    float64
		uncompressed, compressed float64 // bytes a second
		atLeast, atMost          time.Duration
		afterwards               bool
	}{
		{name: "a slow link", ratio: 0.3, uncompressed: 1e6, compressed: 3e6, atLeast: hour - 6*time.Minute, atMost: hour, afterwards: true},
		{name: "a fast link", ratio: 0.3, uncompressed: 100e6, compressed: 300e6},
		{name: "what does not shrink", ratio: 1, uncompressed: 1e6, compressed: 1e6},
		{name: "slow processors", ratio: 0.3, uncompressed: 10e6, compressed: 2e6, atLeast: time.Minute, atMost: 6 * time.Minute},
		{name: "something else is the bound", ratio: 0.3, uncompressed: 10e6, compressed: 10e6, atLeast: time.Minute, atMost: 6 * time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			now, p := time.Unix(0, 0), compression{}
			on := p.deliver(&now, hour, c.ratio, c.uncompressed, c.compressed)
			require.GreaterOrEqual(t, on, c.atLeast)
			require.LessOrEqual(t, on, c.atMost)
			if c.afterwards {
				require.True(t, p.on)
			}
		})
	}
}

// compression notices when a link has become fast. Time without owed blocks does not make a
// link look slow.
func TestCompressionFollowsTheLink(t *testing.T) {
	now, p := time.Unix(0, 0), compression{}
	p.deliver(&now, time.Minute, 0.3, 1e6, 3e6)
	require.True(t, p.on)
	p.deliver(&now, 5*time.Minute, 0.3, 50e6, 5e6)
	require.False(t, p.on)

	p = compression{}
	for range 100 {
		p.deliver(&now, 100*time.Millisecond, 0.3, 100e6, 1e6)
		p.idles()
		now = now.Add(10 * time.Second)
	}
	require.False(t, p.on)
	require.Zero(t, p.other)
}

// compressible returns bytes that compress well.
func compressible(n int) []byte {
	return bytes.Repeat([]byte("a line of text, like others. "), n/29+1)[:n]
}

// A compressed block is decompressed on arrival. Invalid zstd data, or data of more
// than the largest block, uses no memory. It arrives as it is, and then fails the proof
// (fault H8).
func TestFetcherDecompresses(t *testing.T) {
	block := compressible(20_000)
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		var s stream.Compressor
		x.send(fetchOf(1, 0, 4))
		peer := x.stream(0)
		require.Equal(t, codec.TypeFetch, x.read(peer))
		x.answer(peer, &codec.Blocks{Lease: 1, Number: 0, Zstd: true, Data: s.Compress(block)})
		arrived := actortest.OfType[BlockArrived](x.coord.Take())
		require.Len(t, arrived, 1)
		require.Equal(t, block, arrived[0].Data)
		require.Equal(t, codec.Leaf(block), arrived[0].Leaf)
		arrived[0].Done()
		x.answer(peer, &codec.Blocks{Lease: 1, Number: 1, Zstd: true, Data: []byte("no zstd")})
		arrived = actortest.OfType[BlockArrived](x.coord.Take())
		require.Len(t, arrived, 1)
		require.Equal(t, codec.Leaf([]byte("no zstd")), arrived[0].Leaf)
		arrived[0].Done()
	})
	var s stream.Compressor // must be created in this goroutine, outside of the bubble
	_, err := s.Decompress(s.Compress(make([]byte, 100<<20)))
	require.Error(t, err)
}

// On a slow link a fetcher asks for compressed blocks, unless the configuration forbids
// it.
func TestFetcherAsksForCompression(t *testing.T) {
	for _, uncompressed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newFetching(t)
			x.f.cfg.Uncompressed = uncompressed
			block := compressible(16 << 10)
			asked := false
			for lease := uint64(1); lease <= 40; lease++ {
				x.send(fetchOf(lease, 0, 4))
				kind, body, err := codec.ReadFrame(x.stream(0), nil, stream.ProviderFrames...)
				require.NoError(t, err)
				require.Equal(t, codec.TypeFetch, kind)
				var m codec.Fetch
				require.NoError(t, codec.Decode(body, &m))
				asked = asked || m.Zstd
				for n := range uint64(4) {
					time.Sleep(50 * time.Millisecond)
					x.answer(x.stream(0), &codec.Blocks{Lease: lease, Number: n, Data: block})
				}
				x.answer(x.stream(0), endOf(lease))
				for _, b := range actortest.OfType[BlockArrived](x.coord.Take()) {
					b.Done()
				}
			}
			require.Equal(t, !uncompressed, asked)
		})
	}
}

// A far link is compressed from the first request on, and a slow one after a moment. No trial interrupts a short catch-up.
func TestCompressionBeginsEarly(t *testing.T) {
	now, far := time.Unix(0, 0), compression{}
	far.waits(now, 100*time.Millisecond)
	require.True(t, far.on)
	require.GreaterOrEqual(t, far.deliver(&now, 50*time.Second, 0.3, 2e6, 6e6), 50*time.Second)

	var slow compression
	require.Greater(t, slow.deliver(&now, 50*time.Second, 0.3, 2e6, 6e6), 49500*time.Millisecond)

	var fast compression // its processors are the limit
	fast.waits(now, 100*time.Millisecond)
	require.Less(t, fast.deliver(&now, 50*time.Second, 0.3, 500e6, 100e6), 4*time.Second)
}

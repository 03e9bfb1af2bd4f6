package p2p

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/logmesh/logmesh/codec"
)

// Frames with entries are compressed where the link limits the speed, and not the processors.
const (
	farTrip       = 5 * time.Millisecond  // round trip of a far link
	slowRate      = 20 << 20              // bytes per second; a link is slow if it takes a frame at a lower rate, …
	slowWrite     = 50 * time.Millisecond // … and that takes at least this long
	slowFor       = time.Minute           // for which it then counts as slow
	minCompressed = 256                   // bytes of a frame
)

// compressor compresses and decompresses the frames of all streams of a node. It is safe for concurrent use.
type compressor struct {
	encoder func() (*zstd.Encoder, error)
	decoder func() (*zstd.Decoder, error)
}

func newCompressor() compressor {
	return compressor{
		encoder: sync.OnceValues(func() (*zstd.Encoder, error) {
			return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(512<<10), zstd.WithLowerEncoderMem(true),
				zstd.WithEncoderConcurrency(2), zstd.WithEncoderCRC(false))
		}),
		decoder: sync.OnceValues(func() (*zstd.Decoder, error) {
			return zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxMemory(uint64(codec.FrameHead+codec.TypeRaftBatch.Limit())))
		}),
	}
}

// compress returns a frame with the message Compressed, or else frame itself if that saves less than a tenth or is too large.
func (c compressor) compress(frame []byte) ([]byte, error) {
	e, err := c.encoder()
	if err != nil {
		return nil, err
	}
	data := e.EncodeAll(frame, make([]byte, 0, len(frame)))
	if len(data) > min(len(frame)*9/10, codec.TypeCompressed.Limit()-itemCost) {
		return frame, nil
	}
	return codec.AppendFrame(nil, &codec.Compressed{Frame: data})
}

// decompress decodes the frame in m into the message, which must have its type.
func (c compressor) decompress(m *codec.Compressed, into codec.Message) error {
	d, err := c.decoder()
	if err != nil {
		return err
	}
	frame, err := d.DecodeAll(m.Frame, nil)
	if err != nil {
		return fmt.Errorf("%w: %w", codec.ErrFrame, err)
	}
	r := bytes.NewReader(frame)
	if err = receive(r, into); err == nil && r.Len() > 0 {
		err = fmt.Errorf("%w: %d bytes after the compressed one", codec.ErrFrame, r.Len())
	}
	return err
}

// compresses reports whether a frame of this size with m is worth compressing: it has entries or commands, and the link is far or slow.
func (s *stream) compresses(m codec.Message, size int) bool {
	t := codec.TypeOf(m)
	return size >= minCompressed && (t == codec.TypeRaftBatch || t == codec.TypePropose) && s.bond.version >= codec.LinkVersion && s.farOrSlow()
}

// timeWrite notices a slow link by a write of size bytes that has just ended.
func (s *stream) timeWrite(size int, began time.Time) {
	if took := time.Since(began); took >= slowWrite && float64(size)/took.Seconds() < slowRate {
		s.bond.slowAt.Store(new(time.Now()))
	}
}

func (s *stream) farOrSlow() bool {
	if at := s.bond.slowAt.Load(); at != nil && time.Since(*at) < slowFor {
		return true
	}
	return s.group.net.liveness.roundTrip(s.bond.peer) >= farTrip && !manet.IsIPLoopback(s.Conn().RemoteMultiaddr())
}

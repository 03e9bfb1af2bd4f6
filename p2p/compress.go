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

// compress returns a frame with the message Compressed, or else frame itself if that saves less than a tenth.
func (c compressor) compress(frame []byte) ([]byte, error) {
	e, err := c.encoder()
	if err != nil {
		return nil, err
	}
	data := e.EncodeAll(frame, make([]byte, 0, len(frame)))
	if len(data) > len(frame)*9/10 {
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

// sendEntries is send for a last message that has entries or commands. It compresses that one if the link is far or slow.
func (s *stream) sendEntries(all ...codec.Message) (err error) {
	frames, last := s.out[:0], 0
	for _, m := range all {
		last = len(frames)
		if frames, err = codec.AppendFrame(frames, m); err != nil {
			return err
		}
	}
	s.out = keep(frames)
	if len(frames)-last >= minCompressed && s.bond.version >= codec.LinkVersion && s.farOrSlow() {
		frame, err := s.group.net.compressor.compress(frames[last:])
		if err != nil {
			return err
		}
		frames = append(frames[:last], frame...)
	}
	began := time.Now()
	err = s.writeFrames(frames)
	if took := time.Since(began); took >= slowWrite && float64(len(frames))/took.Seconds() < slowRate {
		s.bond.slowAt.Store(new(time.Now()))
	}
	return err
}

func (s *stream) farOrSlow() bool {
	if at := s.bond.slowAt.Load(); at != nil && time.Since(*at) < slowFor {
		return true
	}
	return s.group.net.liveness.roundTrip(s.bond.peer) >= farTrip && !manet.IsIPLoopback(s.Conn().RemoteMultiaddr())
}

package stream

import (
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/logmesh/logmesh/codec"
)

// Compressor compresses and decompresses the blocks of one stream. It starts no
// goroutines, and allocates its encoder and decoder on first use. It is not safe for
// concurrent use.
type Compressor struct {
	fast, tight *zstd.Encoder
	decoder     *zstd.Decoder

	busyUntil time.Time // see tightShare
}

// The tight encoder needs about twice the time, which pays only if the link is the limit. So a stream uses it while
// compression has taken less than one of tightShare parts of the time, or is ahead of that by less than tightBurst.
const (
	tightShare = 4
	tightBurst = 200 * time.Millisecond
)

// maxZstdRatio: a block is sent compressed if its compressed size is below this part of its
// size.
const maxZstdRatio = 0.9

// Compress compresses a block.
func (s *Compressor) Compress(block []byte) []byte {
	began := time.Now()
	if s.busyUntil.Before(began) {
		s.busyUntil = began
	}
	encoder, level := &s.tight, zstd.SpeedDefault
	if s.busyUntil.Sub(began) > tightBurst {
		encoder, level = &s.fast, zstd.SpeedFastest
	}
	if most := began.Add(2 * tightBurst); s.busyUntil.After(most) {
		s.busyUntil = most // a short pause is enough to return
	}
	short := compress(encoder, level, block)
	s.busyUntil = s.busyUntil.Add(tightShare * time.Since(began))
	return short
}

// compress makes the encoder if it is nil.
func compress(encoder **zstd.Encoder, level zstd.EncoderLevel, block []byte) []byte {
	if *encoder == nil {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(windowSize), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
		if err != nil {
			panic("zstd: " + err.Error()) // the options are constants
		}
		*encoder = e
	}
	return (*encoder).EncodeAll(block, make([]byte, 0, len(block)))
}

// windowSize is large enough for a usual block.
const windowSize = 512 << 10

// Ratio returns a block's compressed size divided by its size.
func (s *Compressor) Ratio(block []byte) float64 {
	return float64(len(compress(&s.fast, zstd.SpeedFastest, block))) / float64(len(block))
}

// Decompress decompresses a block from a peer. It limits the memory to the maximum size
// of a block.
func (s *Compressor) Decompress(data []byte) ([]byte, error) {
	if s.decoder == nil {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(codec.MaxBlock), zstd.IgnoreChecksum(true))
		if err != nil {
			panic("zstd: " + err.Error())
		}
		s.decoder = d
	}
	return s.decoder.DecodeAll(data, nil)
}

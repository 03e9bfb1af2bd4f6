package stream

import (
	"github.com/klauspost/compress/zstd"

	"github.com/logmesh/logmesh/codec"
)

// Compressor compresses and decompresses the blocks of one stream. It starts no
// goroutines, and allocates its encoder and decoder on first use. It is not safe for
// concurrent use.
type Compressor struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// maxZstdRatio: a block is sent compressed if its compressed size is below this part of its
// size.
const maxZstdRatio = 0.9

// Compress compresses a block.
func (s *Compressor) Compress(block []byte) []byte {
	if s.encoder == nil {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(windowSize), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
		if err != nil {
			panic("zstd: " + err.Error()) // the options are constants
		}
		s.encoder = e
	}
	return s.encoder.EncodeAll(block, make([]byte, 0, len(block)))
}

// windowSize is large enough for a usual block.
const windowSize = 512 << 10

// Ratio returns a block's compressed size divided by its size.
func (s *Compressor) Ratio(block []byte) float64 {
	return float64(len(s.Compress(block))) / float64(len(block))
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

package stream_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
)

// A block that does not become smaller is sent without compression.
func TestConnSendsWhatDoesNotShrink(t *testing.T) {
	block := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(block)
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := actortest.StreamPair(1 << 20)
		c, _ := stream.Accepted(theirs)
		defer c.Close()
		c.Start(0, nil, nil, func(error) {})
		require.NoError(t, c.SendBlock(stream.OutBlock{Lease: 1, Number: 7, Data: block, Buffer: &block, Zstd: true}, nil))
		_, body, err := codec.ReadFrame(ours, nil, codec.TypeBlocks)
		require.NoError(t, err)
		b, err := codec.DecodeBlocks(body)
		require.NoError(t, err)
		require.False(t, b.Zstd)
		require.Equal(t, block, b.Data)
	})
}

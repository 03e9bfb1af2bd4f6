package stream

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A stream that spends much of its time on compression takes the fast encoder, until it has paused.
func TestBusyCompressorIsFast(t *testing.T) {
	block := bytes.Repeat([]byte("some text "), 100)
	synctest.Test(t, func(t *testing.T) {
		s := Compressor{busyUntil: time.Now().Add(time.Hour)}
		s.Compress(block)
		require.Nil(t, s.tight)
		time.Sleep(tightBurst) // in a bubble
		got, err := s.Decompress(s.Compress(block))
		require.NoError(t, err)
		require.Equal(t, block, got)
		require.NotNil(t, s.tight)
	})
}

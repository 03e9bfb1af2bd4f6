package p2p

import (
	"bytes"
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Appends and proposals are compressed on a slow link, and only for a peer that knows that.
func TestEntriesAreCompressed(t *testing.T) {
	text := bytes.Repeat([]byte("a line of text\n"), 50_000)
	for version, small := range map[uint64]bool{codec.LinkVersion - 1: false, codec.LinkVersion: true} {
		a := start(t, 1, nil)
		a.called = func(_ context.Context, m codec.Message) codec.Answer {
			return codec.Answer{Status: codec.CallOK, Index: codec.Index(bytes.Count(m.(*codec.Propose).Commands[0], []byte("text")))}
		}
		b := speaking(t, 2, versions{oldest: codec.OldestVersion, newest: version}, a)
		bonded(t, a, b)
		b.group.bond(a.net.id).slowAt.Store(new(time.Now()))
		require.True(t, b.group.SendRaft(a.id(), 1, 2, &codec.RaftBatch{Messages: [][]byte{text}}, false))
		require.True(t, b.group.SendRaft(a.id(), 1, 2, &codec.Progress{}, true))
		a.until(t, "both messages", func() bool { return len(a.raft) == 2 })
		require.Contains(t, a.raft, &codec.RaftBatch{Messages: [][]byte{text}})
		require.Equal(t, small, len(a.opens) == 2, "signs of life have their own stream")
		answer, err := b.group.Call(t.Context(), a.id(), &codec.Propose{Commands: [][]byte{text}})
		require.NoError(t, err)
		require.EqualValues(t, 50_000, answer.Index)
		received := a.net.traffic.of(b.net.id).in.total
		require.Equal(t, small, received < uint64(len(text)/2), "%d bytes", received)
	}
}

func TestBadCompressedFrames(t *testing.T) {
	c := newCompressor()
	e, err := c.encoder()
	require.NoError(t, err)
	frame := func(m codec.Message) []byte {
		frame, err := codec.AppendFrame(nil, m)
		require.NoError(t, err)
		return frame
	}
	good := frame(&codec.RaftBatch{Messages: [][]byte{{1}}})
	require.NoError(t, c.decompress(&codec.Compressed{Frame: e.EncodeAll(good, nil)}, &codec.RaftBatch{}))
	for name, data := range map[string][]byte{
		"nothing":          nil,
		"no zstd":          good,
		"half a frame":     e.EncodeAll(good[:6], nil),
		"two frames":       e.EncodeAll(append(good, good...), nil),
		"another message":  e.EncodeAll(frame(&codec.Progress{}), nil),
		"compressed twice": e.EncodeAll(frame(&codec.Compressed{Frame: e.EncodeAll(good, nil)}), nil),
		"a gigabyte":       bytes.Repeat(e.EncodeAll(make([]byte, 1<<20), nil), 1<<10),
	} {
		require.Error(t, c.decompress(&codec.Compressed{Frame: data}, &codec.RaftBatch{}), name)
	}
	random := make([]byte, 10_000)
	_, _ = rand.Read(random) // it never fails
	same, err := c.compress(random)
	require.NoError(t, err)
	require.Equal(t, random, same)
}

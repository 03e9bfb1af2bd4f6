package actors

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// busy is a member of a group that writes for a while.
type busy struct {
	pageSource
	until time.Time
	began time.Time
	mark  codec.Index
	has   codec.Checkpoint
}

func (b *busy) offer(_ context.Context, mark codec.Index) (codec.AvailabilityReply, error) {
	now := time.Now()
	if now.After(b.until) {
		now = b.until
	}
	applied := codec.Index(now.Sub(b.began)/time.Millisecond) + 1
	if mark >= applied {
		b.mark = mark
	}
	if b.mark != 0 && b.mark <= applied {
		b.has.Index = b.mark
	}
	return codec.AvailabilityReply{Applied: applied, Mark: b.mark, Checkpoint: b.has}, nil
}

// The members compare their states although the group stops to write before the index that they were asked for.
func TestCompareWhenWritesStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		b := &busy{began: time.Now(), until: time.Now().Add(150 * time.Millisecond)}
		found, err := commonCheckpoints(ctx, map[codec.PeerID]pageSource{"a": b})
		require.NoError(t, err)
		require.EqualValues(t, 151, found["a"].Index)
	})
}

// flood is a peer that answers one question for leaves with leaves without an end.
type flood struct{ Conn }

func (flood) Send(codec.Message, func()) error { return nil }

// Verify keeps no more leaves than it has asked for.
func TestLeavesWithoutEnd(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	p := &peerPages{conn: flood{}, frames: make(chan Frame), ended: make(chan error)}
	body, err := codec.Encode(&codec.Leaves{Lease: 1, Tree: 1 << 20, Leaves: make([]codec.Hash, codec.ProofGroup)})
	require.NoError(t, err)
	go func() {
		for ctx.Err() == nil {
			select {
			case p.frames <- Frame{Kind: codec.TypeLeaves, Body: body, Done: func() {}}:
			case <-ctx.Done():
			}
		}
	}()
	_, err = p.leaves(ctx, codec.Checkpoint{Index: 1, Pages: 1 << 20}, 0, codec.ProofGroup)
	require.Error(t, err)
	require.NoError(t, ctx.Err(), "it goes on as long as the peer does")
}

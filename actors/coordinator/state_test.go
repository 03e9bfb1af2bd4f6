package coordinator

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

// renewed is a peer that replaces its checkpoint, and deletes the old one, when somebody begins to fetch it.
type renewed struct {
	old, now codec.Checkpoint
	asked    atomic.Int64
}

func (p *renewed) offer(nonce uint64) codec.AvailabilityReply {
	r := codec.AvailabilityReply{Nonce: nonce, Voter: true, Applied: p.now.Index, Checkpoint: p.old}
	if p.asked.Load() > 0 {
		r.Checkpoint = p.now
	}
	return r
}

func (p *renewed) serve(s stream.Stream) {
	defer func() { _ = s.Reset() }()
	r := p.offer(0)
	actortest.Write(s, &r)
	for f := range actortest.Frames(s, stream.ProviderFrames...) {
		switch f.Kind {
		case codec.TypeAvailabilityRequest:
			var m codec.AvailabilityRequest
			_ = codec.Decode(f.Body, &m)
			r := p.offer(m.Nonce)
			actortest.Write(s, &r)
		case codec.TypeFetch:
			var m codec.Fetch
			_ = codec.Decode(f.Body, &m)
			p.asked.Add(1)
			actortest.Write(s, &codec.End{Lease: m.Lease, Reason: codec.EndUnavailable})
		}
	}
}

// All peers delete a checkpoint while a member fetches it. The member must not wait for it for ever.
func TestCheckpointIsGone(t *testing.T) {
	log := actortest.NewLog(t, 9, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newSyncer(t, actortest.Peers(log, 3, 9)...)
		p := &renewed{}
		p.old, _ = actortest.PagesAt(t, log, 5)
		p.now, _ = actortest.PagesAt(t, log, 8)
		x.net.OnOpenSync = func(context.Context, codec.PeerID) (stream.Stream, error) {
			ours, theirs := actortest.StreamPair(1 << 20)
			go p.serve(theirs)
			return ours, nil
		}
		x.net.OnBroadcast = func(req codec.AvailabilityRequest) {
			for id := range x.peers {
				time.AfterFunc(20*time.Millisecond, func() {
					x.Send(fetch.Offered{Peer: id, Reply: p.offer(req.Nonce), Done: func() {}})
				})
			}
		}
		x.want(Want{Why: "test", State: true})
		answered, err := x.done(5 * time.Minute)
		require.True(t, answered, "the member has asked for the old checkpoint %d times", p.asked.Load())
		require.ErrorAs(t, err, new(*catchup.UnservedError))
	})
}

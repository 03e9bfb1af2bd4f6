package actors

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// slowReads is a ledger whose reads wait for go.
type slowReads struct {
	*ledger.Ledger
	proceed chan struct{}
}

func (s slowReads) Read(from, to codec.Index, maxBytes int) ([]codec.Entry, error) {
	<-s.proceed
	return s.Ledger.Read(from, to, maxBytes)
}

// pagesAt returns the pages of the state after a number of blocks.
func pagesAt(t *testing.T, log *testLog, blocks int) (codec.Checkpoint, [][]byte) {
	source := openLedger(t, "source")
	defer source.Close() //nolint:errcheck // a test
	require.NoError(t, source.Release(0, log.blocks))
	s := newState(t)
	require.NoError(t, s.Apply(time.Now(), log.entries[:log.ends[blocks-1].Index], nil))
	o, err := groupdir.OriginOf(source, s.At())
	require.NoError(t, err)
	rows, err := s.Keep()
	require.NoError(t, err)
	c, err := state.NewCheckpoint(rows, o, nil)
	require.NoError(t, err)
	var list [][]byte
	for n := range c.Pages {
		page, err := c.Encoded(n, new([]byte))
		require.NoError(t, err)
		list = append(list, page)
	}
	return c.Checkpoint, list
}

// Replay reads the log while the state of the others arrives, and the log begins anew.
func TestRebaseWhileReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newHanding(t, 9, 4<<10)
		synctest.Wait()
		slow := slowReads{x.ledger, make(chan struct{})}
		x.replay.ledger = slow
		x.replay.missed = func(func(codec.SessionID, uint64) bool) {}
		x.replay.settle = func(o *state.Origin, done func()) { // raftActor.settle without Raft
			require.NoError(t, groupdir.Align(x.ledger, o))
			done()
		}
		require.NoError(t, x.ledger.Release(0, x.log.blocks[:3]))
		x.pid.send(advance{to: x.log.ends[2].Index})
		synctest.Wait() // it is reading

		of, list := pagesAt(t, x.log, 8)
		in, err := x.state.Receive(of)
		require.NoError(t, err)
		require.NoError(t, in.Add(list))
		done := false
		x.pid.send(replaceState{at: of.Index, pages: in, done: func(err error) { done = err == nil }})
		synctest.Wait()
		require.True(t, done)
		close(slow.proceed)
		x.requireApplied(8)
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

// One peer names an index that nobody will reach, again and again. Others must get a checkpoint all the same.
func TestImpossibleMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newHanding(t, 3, 4<<10)
		x.replay.checkpoints.provider = x.askerID
		x.release(0, 3)
		x.requireApplied(3)
		x.asker.take()
		for i := range 6000 { // a minute
			x.pid.send(markWanted{1 << 50})
			if i%10 == 0 {
				x.pid.send(markWanted{x.log.ends[2].Index})
			}
			time.Sleep(10 * time.Millisecond) // in a bubble
			if len(ofType[checkpointMade](x.asker.take())) > 0 {
				return
			}
		}
		t.Error("no checkpoint was made in a minute")
	})
}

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

func (p *renewed) serve(s Stream) {
	defer func() { _ = s.Reset() }()
	r := p.offer(0)
	write(s, &r)
	for f := range frames(s, providerFrames...) {
		switch f.kind {
		case codec.TypeAvailabilityRequest:
			var m codec.AvailabilityRequest
			_ = codec.Decode(f.body, &m)
			r := p.offer(m.Nonce)
			write(s, &r)
		case codec.TypeFetch:
			var m codec.Fetch
			_ = codec.Decode(f.body, &m)
			p.asked.Add(1)
			write(s, &codec.End{Lease: m.Lease, Reason: codec.EndUnavailable})
		}
	}
}

// All peers delete a checkpoint while a member fetches it. The member must not wait for it for ever.
func TestCheckpointIsGone(t *testing.T) {
	log := newLog(t, 9, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newSyncer(t, members(log, 3, 9)...)
		x.coord.receive, x.coord.applied = x.state.Receive, func() codec.Index { return 0 }
		p := &renewed{}
		p.old, _ = pagesAt(t, log, 5)
		p.now, _ = pagesAt(t, log, 8)
		x.net.open = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := streamPair(1 << 20)
			go p.serve(theirs)
			return ours, nil
		}
		x.net.broadcast = func(req codec.AvailabilityRequest) {
			for id := range x.peers {
				time.AfterFunc(20*time.Millisecond, func() {
					x.send(offered{peer: id, reply: p.offer(req.Nonce), done: func() {}})
				})
			}
		}
		x.want(syncWanted{why: "test", state: true})
		answered, err := x.done(5 * time.Minute)
		require.True(t, answered, "the member has asked for the old checkpoint %d times", p.asked.Load())
		require.ErrorAs(t, err, new(*catchup.UnservedError))
	})
}

package fetch

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fetching is a fetch actor in a synctest bubble, with an inbox and the streams that it opens.
type fetching struct {
	t     *testing.T
	coord *actortest.Inbox
	pid   actor.Address
	f     *fetcher
	net   *actortest.Network
	stray atomic.Uint64

	mu      sync.Mutex
	streams []*actortest.Stream // the peer's ends of the streams
}

func newFetching(t *testing.T) *fetching {
	t.Helper()
	x := &fetching{t: t, net: &actortest.Network{}}
	x.net.OnOpenSync = func(context.Context, codec.PeerID) (stream.Stream, error) {
		ours, theirs := actortest.StreamPair(64 << 20)
		x.mu.Lock()
		defer x.mu.Unlock()
		x.streams = append(x.streams, theirs)
		return ours, nil
	}
	env := actortest.NewEnv(t, nil, x.net)
	x.coord = actortest.NewInbox(env)
	x.f = &fetcher{Env: env, cfg: Config{Peer: "peer", Coordinator: &x.coord.Address, Stray: &x.stray}}
	x.f.Spawn(&x.pid, "fetcher", x.f, env.Fail)
	return x
}

func (x *fetching) send(messages ...any) {
	for _, m := range messages {
		x.pid.Send(m)
	}
	synctest.Wait()
}

// stream returns the n-th opened stream.
func (x *fetching) stream(n int) *actortest.Stream {
	x.t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	require.Greater(x.t, len(x.streams), n)
	return x.streams[n]
}

// read returns the next frame that the peer gets.
func (x *fetching) read(s *actortest.Stream) codec.FrameType {
	x.t.Helper()
	kind, _, err := codec.ReadFrame(s, nil, stream.ProviderFrames...)
	require.NoError(x.t, err)
	return kind
}

func (x *fetching) answer(s *actortest.Stream, messages ...codec.Message) {
	for _, m := range messages {
		actortest.Write(s, m)
	}
	synctest.Wait()
}

func fetchOf(lease, from, to uint64) codec.Fetch {
	return codec.Fetch{Lease: lease, Ranges: []codec.WantRange{{From: from, To: to}}}
}

func blockOf(lease, number uint64) *codec.Blocks {
	return &codec.Blocks{Lease: lease, Number: number, Data: []byte("block")}
}

func endOf(lease uint64) *codec.End { return &codec.End{Lease: lease, Reason: codec.EndDone} }

func TestDigestsBecomeGuesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, guesses := newFetching(t), map[uint64][]codec.Digest{}
		x.f.cfg.Guess = func(group uint64, digests []codec.Digest) { guesses[group] = digests }
		x.send(fetchOf(2, 0, 96))
		digests := []codec.Digest{{1}}
		x.answer(x.stream(0), &codec.Leaves{Lease: 2}, &codec.Leaves{Lease: 2, Group: 1, Digests: digests}, &codec.Leaves{Lease: 1, Group: 2, Digests: digests})
		require.Equal(t, map[uint64][]codec.Digest{1: digests}, guesses)
	})
}

// Many goroutines send Fetches at once. The peer gets each lease once, and only one at
// a time.
func TestOneLeasePerPeer(t *testing.T) {
	const senders, each = 50, 10
	log := actortest.NewLog(t, 8, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		peer := &actortest.Peer{ID: "peer", Log: log, Head: 8}
		x.net.OnOpenSync = func(context.Context, codec.PeerID) (stream.Stream, error) {
			ours, theirs := actortest.StreamPair(1 << 20)
			go peer.Serve(theirs)
			return ours, nil
		}
		go func() {
			for range 100 { // the coordinator must take blocks, otherwise the stream stalls
				for _, b := range actortest.OfType[BlockArrived](x.coord.Take()) {
					b.Done()
				}
				time.Sleep(time.Millisecond)
			}
		}()
		// Lease numbers must rise in the order in which the Fetches are sent.
		var next struct {
			sync.Mutex
			lease uint64
		}
		for range senders {
			go func() {
				for range each {
					next.Lock()
					next.lease++
					x.pid.Send(fetchOf(next.lease, next.lease%8, next.lease%8+1))
					next.Unlock()
				}
			}()
		}
		time.Sleep(time.Second)
		peer.RequireNoFaults(t)
		require.Len(t, peer.Fetches, senders*each)
		for i, lease := range peer.Fetches {
			require.Equal(t, uint64(i+1), lease, "in the order in which they were sent")
		}
		require.Equal(t, senders*each, peer.Served)
	})
}

// While a lease is open, other Fetches wait in order. Waiting ones can be cancelled.
func TestFetchesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		x.send(fetchOf(1, 0, 1), fetchOf(2, 1, 2), fetchOf(3, 2, 3), codec.Cancel{Lease: 2})
		s := x.stream(0)
		require.Equal(t, codec.TypeFetch, x.read(s))
		require.Zero(t, s.Waiting(), "one lease at a time")
		x.answer(s, blockOf(1, 0), endOf(1))
		require.Equal(t, codec.TypeFetch, x.read(s))
		require.Zero(t, s.Waiting())
		x.answer(s, blockOf(3, 2), blockOf(1, 0), endOf(2), endOf(3))
		msgs := x.coord.Take()
		require.Len(t, actortest.OfType[BlockArrived](msgs), 2, "blocks of another lease than the open one are dropped")
		require.Equal(t, uint64(3), actortest.OfType[BlockArrived](msgs)[1].Lease)
		ends := actortest.OfType[catchup.LeaseEnded](msgs)
		require.Len(t, ends, 2, "the End of a lease that is not open is dropped")
		require.Equal(t, []uint64{1, 3}, []uint64{ends[0].End.Lease, ends[1].End.Lease})
		x.answer(s, blockOf(3, 2), endOf(3))
		require.Empty(t, x.coord.Take(), "late frames are dropped")
		require.Equal(t, uint64(4), x.stray.Load(), "and counted")
	})
}

// Extend and Trim reach the peer only for the open lease.
func TestExtendOfOpenLeaseOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		more := []codec.WantRange{{From: 5, To: 6}}
		x.send(codec.Extend{Lease: 1, Seq: 1, Ranges: more})
		require.Empty(t, x.streams)
		x.send(fetchOf(2, 0, 1), codec.Extend{Lease: 2, Seq: 1, Ranges: more}, codec.Extend{Lease: 1, Seq: 1, Ranges: more},
			codec.Trim{Lease: 2, Seq: 2, Place: 1}, codec.Trim{Lease: 3, Seq: 1})
		s := x.stream(0)
		for _, want := range []codec.FrameType{codec.TypeFetch, codec.TypeExtend, codec.TypeTrim} {
			require.Equal(t, want, x.read(s))
		}
		require.Zero(t, s.Waiting())
	})
}

// relayedStream is a stream that a better path can supersede.
type relayedStream struct {
	stream.Stream
	superseded chan struct{}
}

func (s relayedStream) Superseded() <-chan struct{} { return s.superseded }

// A lease on a superseded stream runs out, and the next one takes a new stream. The coordinator sees no failure.
func TestNextLeaseTakesTheBetterPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		open, superseded := x.net.OnOpenSync, make(chan struct{})
		x.net.OnOpenSync = func(ctx context.Context, p codec.PeerID) (stream.Stream, error) {
			x.net.OnOpenSync = open
			s, err := open(ctx, p)
			return relayedStream{s, superseded}, err
		}
		x.send(fetchOf(1, 0, 1))
		old := x.stream(0)
		require.Equal(t, codec.TypeFetch, x.read(old))
		close(superseded)
		x.send(codec.Extend{Lease: 1, Seq: 1, Ranges: []codec.WantRange{{From: 5, To: 6}}}, codec.Trim{Lease: 1, Seq: 2, Place: 1}, fetchOf(2, 5, 6))
		require.Zero(t, old.Waiting())
		x.answer(old, blockOf(1, 0), endOf(1))
		require.Equal(t, codec.TypeFetch, x.read(x.stream(1)))
		got := x.coord.Take()
		require.Len(t, got, 2)
		require.IsType(t, BlockArrived{}, got[0])
		require.IsType(t, catchup.LeaseEnded{}, got[1])
	})
}

// After Cancel the fetcher is busy until End. If there is no End, it resets the stream,
// reports that, and opens another stream for the next lease.
func TestCancelWithoutEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		x.send(fetchOf(1, 0, 1), codec.Cancel{Lease: 1}, fetchOf(2, 0, 1))
		s := x.stream(0)
		require.Equal(t, codec.TypeFetch, x.read(s))
		require.Equal(t, codec.TypeCancel, x.read(s))
		time.Sleep(cancelTimeout - time.Millisecond)
		synctest.Wait()
		require.Empty(t, x.coord.Take())
		require.False(t, s.Broken())
		time.Sleep(time.Millisecond)
		synctest.Wait()
		require.True(t, s.Broken())
		resets := actortest.OfType[StreamReset](x.coord.Take())
		require.Len(t, resets, 2)
		require.Equal(t, []uint64{1, 2}, []uint64{resets[0].Lease, resets[1].Lease})
		require.ErrorIs(t, resets[0].Err, errCancelOverdue)
		x.send(fetchOf(3, 0, 1))
		require.Equal(t, codec.TypeFetch, x.read(x.stream(1)))
	})
}

// On a slow link, blocks that were sent before the Cancel arrive for a long time. The
// stream stays open meanwhile, up to a limit (fault M3).
func TestCancelOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		x.send(fetchOf(1, 0, 100), codec.Cancel{Lease: 1})
		s := x.stream(0)
		for n := range uint64(12) {
			x.answer(s, blockOf(1, n))
			time.Sleep(cancelTimeout * 9 / 10)
			synctest.Wait()
			require.Equal(t, time.Duration(n+1)*cancelTimeout*9/10 > cancelMost+cancelTimeout/2, s.Broken(), n)
			if s.Broken() {
				return
			}
		}
		t.Error("the stream stands for ever")
	})
}

// An End in time keeps the stream open. The next lease has its own timeout.
func TestCancelWithEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		x.send(fetchOf(1, 0, 1), codec.Cancel{Lease: 1}, fetchOf(2, 0, 1))
		s := x.stream(0)
		x.answer(s, &codec.End{Lease: 1, Reason: codec.EndCancelled})
		time.Sleep(2 * cancelTimeout)
		synctest.Wait()
		require.False(t, s.Broken())
		require.Len(t, actortest.OfType[catchup.LeaseEnded](x.coord.Take()), 1)
		x.answer(s, blockOf(2, 0))
		require.Len(t, actortest.OfType[BlockArrived](x.coord.Take()), 1)
	})
}

// A stream that opens after its lease was cancelled serves the next one.
func TestStreamOpensLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		now := x.net.OnOpenSync
		x.net.OnOpenSync = func(ctx context.Context, to codec.PeerID) (stream.Stream, error) {
			time.Sleep(3 * cancelTimeout)
			return now(ctx, to)
		}
		x.send(fetchOf(1, 0, 1), codec.Cancel{Lease: 1})
		time.Sleep(2 * cancelTimeout)
		synctest.Wait()
		require.Len(t, actortest.OfType[StreamReset](x.coord.Take()), 1)
		x.send(fetchOf(2, 0, 1))
		time.Sleep(2 * cancelTimeout)
		synctest.Wait()
		s := x.stream(0)
		require.Equal(t, codec.TypeFetch, x.read(s))
		require.Zero(t, s.Waiting(), "the lease that was given up is not asked for")
		x.answer(s, blockOf(2, 0), endOf(2))
		msgs := x.coord.Take()
		require.Len(t, actortest.OfType[BlockArrived](msgs), 1)
		require.Len(t, actortest.OfType[catchup.LeaseEnded](msgs), 1)
	})
}

func TestStreamDoesNotOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		broken := errors.New("unreachable")
		good := x.net.OnOpenSync
		x.net.OnOpenSync = func(context.Context, codec.PeerID) (stream.Stream, error) { return nil, broken }
		x.send(fetchOf(1, 0, 1), fetchOf(2, 0, 1))
		resets := actortest.OfType[StreamReset](x.coord.Take())
		require.Len(t, resets, 2)
		require.ErrorIs(t, resets[0].Err, broken)
		require.Equal(t, uint64(2), resets[1].Lease)
		x.net.OnOpenSync = good
		x.send(fetchOf(3, 0, 1))
		require.Equal(t, codec.TypeFetch, x.read(x.stream(0)))
	})
}

// A stream is reset by data that is not a frame, by a frame that is not allowed here or
// cannot be decoded, and when the peer closes it.
func TestBadFrames(t *testing.T) {
	for name, bytes := range map[string][]byte{
		"garbage":      {0xff, 0xff, 0xff, 0xff, 0xff, 1, 2, 3},
		"not allowed":  codec.AppendFrameHead(nil, codec.TypeFetch, 0),
		"too long":     codec.AppendFrameHead(nil, codec.TypeEnd, 1<<20),
		"bad End":      append(codec.AppendFrameHead(nil, codec.TypeEnd, 1), 0xff),
		"bad Blocks":   append(codec.AppendFrameHead(nil, codec.TypeBlocks, 1), 0xff),
		"bad offer":    append(codec.AppendFrameHead(nil, codec.TypeAvailabilityReply, 1), 0xff),
		"end of bytes": nil,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newFetching(t)
				x.send(fetchOf(1, 0, 1))
				s := x.stream(0)
				if bytes == nil {
					require.NoError(t, s.Close())
				}
				_, err := s.Write(bytes)
				require.NoError(t, err)
				synctest.Wait()
				resets := actortest.OfType[StreamReset](x.coord.Take())
				require.Len(t, resets, 1)
				require.Equal(t, uint64(1), resets[0].Lease)
				require.Error(t, resets[0].Err)
				require.True(t, s.Broken())
			})
		})
	}
}

// A slow coordinator delays the stream and does not use more memory.
func TestBackPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		x.send(fetchOf(1, 0, 1000))
		s := x.stream(0)
		for n := range uint64(1000) {
			actortest.Write(s, &codec.Blocks{Lease: 1, Number: n, Data: make([]byte, 10<<10)})
		}
		synctest.Wait()
		blocks := actortest.OfType[BlockArrived](x.coord.Take())
		require.Len(t, blocks, stream.MaxUnhandled)
		for _, b := range blocks[:10] {
			b.Done()
		}
		synctest.Wait()
		more := actortest.OfType[BlockArrived](x.coord.Take())
		require.Len(t, more, 10)
		for _, b := range append(blocks[10:], more...) {
			b.Done()
		}
		for n := stream.MaxUnhandled + 10; n < 1000; {
			synctest.Wait()
			for _, b := range actortest.OfType[BlockArrived](x.coord.Take()) {
				require.Equal(t, uint64(n), b.Number)
				b.Done()
				n++
			}
		}
	})
}

// A requested offer arrives whether the fetcher is busy or idle.
func TestAskWhileBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		x.send(codec.AvailabilityRequest{Nonce: 9, Requester: actortest.Self}, fetchOf(1, 0, 1))
		s := x.stream(0)
		require.Equal(t, codec.TypeAvailabilityRequest, x.read(s))
		x.answer(s, &codec.AvailabilityReply{Nonce: 9, Head: codec.Head{Root: codec.EmptyRoot()}})
		offers := actortest.OfType[Offered](x.coord.Take())
		require.Len(t, offers, 1)
		require.Equal(t, codec.PeerID("peer"), offers[0].Peer)
		offers[0].Done()
	})
}

// A stream that opens while the fetcher stops is reset.
func TestStopWhileOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newFetching(t)
		now := x.net.OnOpenSync
		x.net.OnOpenSync = func(ctx context.Context, to codec.PeerID) (stream.Stream, error) {
			<-ctx.Done() // and the opening succeeds nevertheless
			return now(ctx, to)
		}
		x.send(fetchOf(1, 0, 1))
		x.pid.Stop()
		synctest.Wait()
		synctest.Wait()
		require.True(t, x.stream(0).Broken())
	})
}

// A peer whose End has crossed an Extend goes on with the lease. An older peer does not, and neither does one that has failed.
func TestEndThatCrossesAnExtend(t *testing.T) {
	for _, c := range []struct {
		version uint64
		reason  codec.EndReason
		goesOn  bool
	}{{codec.LinkVersion, codec.EndDone, true}, {codec.LinkVersion, codec.EndUnavailable, false}, {codec.LinkVersion - 1, codec.EndDone, false}} {
		synctest.Test(t, func(t *testing.T) {
			x := newFetching(t)
			x.net.Speaks = c.version
			x.send(fetchOf(1, 0, 1))
			x.send(codec.Extend{Lease: 1, Seq: 1, Ranges: []codec.WantRange{{From: 1, To: 2}}})
			peer := x.stream(0)
			require.Equal(t, codec.TypeFetch, x.read(peer))
			_, body, err := codec.ReadFrame(peer, nil, codec.TypeExtend)
			require.NoError(t, err)
			var m codec.Extend
			require.NoError(t, codec.Decode(body, &m))
			require.Equal(t, c.version >= codec.LinkVersion, m.Reopen)

			x.answer(peer, &codec.End{Lease: 1, Reason: c.reason})
			if c.goesOn {
				require.Empty(t, x.coord.Take())
				x.answer(peer, &codec.End{Lease: 1, Seq: 1, Reason: codec.EndDone})
			}
			require.Len(t, actortest.OfType[catchup.LeaseEnded](x.coord.Take()), 1)
			x.send(fetchOf(2, 2, 3))
			x.answer(peer, &codec.End{Lease: 2, Reason: codec.EndDone})
			require.Len(t, actortest.OfType[catchup.LeaseEnded](x.coord.Take()), 1)
		})
	}
}

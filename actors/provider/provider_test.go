package provider

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// serving is a provider in a synctest bubble, on a ledger in memory with a log.
type serving struct {
	t       *testing.T
	ledger  *ledger.Ledger
	log     *actortest.Log
	pid     Actor
	net     actortest.Network
	p       *provider
	members map[codec.PeerID]bool

	applied uint64      // blocks
	revoked bool        // nobody may fetch
	marks   codec.Index // the sum of those that the provider has passed on
}

func newServing(t *testing.T, log *actortest.Log, rate int64) *serving {
	t.Helper()
	x := &serving{t: t, ledger: actortest.OpenLedger(t, actortest.Self), log: log, members: map[codec.PeerID]bool{}}
	require.NoError(t, x.ledger.Release(0, log.Blocks))
	env := actortest.NewEnv(t, x.ledger, &x.net)
	x.p = newProvider(&x.pid, env, Config{
		BytesPerSec: rate,
		Digests:     func(group uint64) []codec.Digest { return []codec.Digest{{byte(group)}} },
		MayFetch:    func(codec.PeerID) bool { return !x.revoked },
		Replicas: Replicas{
			Is:       func(p codec.PeerID) bool { return strings.HasPrefix(string(p), "leaf") || p == "feeder" },
			IsFeeder: func(p codec.PeerID) bool { return p == "feeder" },
			Applied:  func() uint64 { return x.applied },
		},
		IsMember: func(p codec.PeerID) bool { return x.members[p] },
		Offer: func(req codec.AvailabilityRequest) codec.AvailabilityReply {
			head := x.ledger.Head()
			x.marks += req.Mark
			return codec.AvailabilityReply{Nonce: req.Nonce, Head: head, Held: []codec.BlockRange{{To: head.Blocks}}}
		},
	})
	x.p.Spawn(&x.pid.Address, "provider", x.p, env.Fail)
	return x
}

// requester is the other end of a session.
type requester struct {
	t *testing.T
	*actortest.Stream
	gone <-chan struct{}
}

// connect opens a session whose stream buffers limit bytes, and reads the offer.
func (x *serving) connect(peer codec.PeerID, limit int) *requester {
	x.t.Helper()
	ours, theirs := actortest.StreamPair(limit)
	c, closed := stream.Accepted(theirs)
	x.pid.Send(StreamOpened{Peer: peer, Conn: c})
	synctest.Wait()
	r := &requester{t: x.t, Stream: ours, gone: closed}
	require.IsType(x.t, &codec.AvailabilityReply{}, r.next())
	return r
}

// next returns the next message.
func (r *requester) next() codec.Message {
	r.t.Helper()
	kind, body, err := codec.ReadFrame(r, nil, stream.FetchFrames...)
	require.NoError(r.t, err)
	var m codec.Message
	switch kind {
	case codec.TypeBlocks:
		b, err := codec.DecodeBlocks(body)
		require.NoError(r.t, err)
		return &b
	case codec.TypeEnd:
		m = &codec.End{}
	case codec.TypeOutline:
		m = &codec.Outline{}
	case codec.TypeLeaves:
		m = &codec.Leaves{}
	default:
		m = &codec.AvailabilityReply{}
	}
	require.NoError(r.t, codec.Decode(body, m))
	return m
}

// tell writes messages and waits until they were handled.
func (r *requester) tell(messages ...codec.Message) {
	for _, m := range messages {
		actortest.Write(r, m)
	}
	synctest.Wait()
}

// lease reads a whole lease: the numbers of its blocks and its End. It compares the
// blocks with the log.
func (x *serving) lease(r *requester) (numbers []uint64, end *codec.End) {
	x.t.Helper()
	for {
		switch m := r.next().(type) {
		case *codec.Blocks:
			require.Equal(x.t, x.log.Blocks[m.Number], m.Data)
			numbers = append(numbers, m.Number)
		case *codec.End:
			return numbers, m
		}
	}
}

func wants(pairs ...uint64) (out []codec.WantRange) {
	for i := 0; i < len(pairs); i += 2 {
		out = append(out, codec.WantRange{From: pairs[i], To: pairs[i+1]})
	}
	return out
}

// An older program would refuse the digests, and they would not help on a slow link or without blocks.
func TestDigestsGoOnlyWhereTheyHelp(t *testing.T) {
	log := actortest.NewLog(t, 40, 100, "a")
	for _, c := range []struct {
		version uint64
		fetch   codec.Fetch
		want    []codec.Digest
	}{
		{codec.LinkVersion, codec.Fetch{}, []codec.Digest{{1}}},
		{codec.LinkVersion - 1, codec.Fetch{}, nil},
		{codec.LinkVersion, codec.Fetch{Zstd: true}, nil},
		{codec.LinkVersion, codec.Fetch{Leaves: true}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := newServing(t, log, 0)
			x.net.Speaks = c.version
			r := x.connect("peer", 1<<20)
			c.fetch.Lease, c.fetch.Tree, c.fetch.Ranges = 1, 40, wants(32, 33)
			r.tell(&c.fetch)
			require.Equal(t, c.want, r.next().(*codec.Leaves).Digests, "%+v", c)
		})
	}
}

func TestServeInListOrder(t *testing.T) {
	log := actortest.NewLog(t, 40, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 1<<20)
		r.tell(&codec.Fetch{Lease: 5, Ranges: wants(30, 32, 0, 3, 31, 32)})
		numbers, end := x.lease(r)
		require.Equal(t, []uint64{30, 31, 0, 1, 2, 31}, numbers)
		require.Equal(t, codec.EndDone, end.Reason)
		require.Equal(t, uint64(5), end.Lease)
		require.Equal(t, uint64(6), end.Sent)
		require.Equal(t, uint64(31), end.Last)
		require.Equal(t, x.ledger.Head(), end.Head)
		r.tell(&codec.Fetch{Lease: 6, Ranges: wants(38, 42)})
		numbers, end = x.lease(r)
		require.Equal(t, []uint64{38, 39}, numbers)
		require.Equal(t, codec.EndUnavailable, end.Reason)
	})
}

// Extend, Trim and Cancel affect only blocks that were not written to the stream yet.
func TestServeChanges(t *testing.T) {
	log := actortest.NewLog(t, 40, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 1) // one block, and then a long pause
		r := x.connect("peer", 1<<20)
		fast := func() { x.pid.Send(RateChanged{0}); synctest.Wait() }
		slow := func() { x.pid.Send(RateChanged{1}); synctest.Wait() }

		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 2)}, &codec.Extend{Lease: 1, Seq: 1, Ranges: wants(10, 12)},
			&codec.Extend{Lease: 9, Seq: 1, Ranges: wants(30, 31)})
		fast()
		numbers, end := x.lease(r)
		require.Equal(t, []uint64{0, 1, 10, 11}, numbers)
		require.Equal(t, uint64(1), end.Seq)

		slow()
		r.tell(&codec.Fetch{Lease: 2, Ranges: wants(0, 4, 20, 24)}, &codec.Trim{Lease: 2, Seq: 1, Place: 5})
		fast()
		numbers, end = x.lease(r)
		require.Equal(t, []uint64{0, 1, 2, 3, 20}, numbers)
		require.Equal(t, codec.EndTrimmed, end.Reason)

		slow()
		r.tell(&codec.Fetch{Lease: 3, Ranges: wants(0, 4)}, &codec.Trim{Lease: 3, Seq: 1, Place: 0})
		fast()
		numbers, end = x.lease(r)
		require.LessOrEqual(t, len(numbers), 1, "what was handed to the stream is not taken back")
		require.Equal(t, codec.EndTrimmed, end.Reason)

		slow()
		r.tell(&codec.Fetch{Lease: 4, Ranges: wants(0, 40)}, &codec.Cancel{Lease: 4}, &codec.Cancel{Lease: 4})
		numbers, end = x.lease(r)
		require.LessOrEqual(t, len(numbers), 1)
		require.Equal(t, codec.EndCancelled, end.Reason)
		require.Zero(t, r.Waiting(), "one End")
	})
}

// A lease stays open until its last block is written, so that an Extend can arrive in
// time.
func TestServeExtendBeforeWritten(t *testing.T) {
	log := actortest.NewLog(t, 40, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 1000)
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 2)})
		r.tell(&codec.Extend{Lease: 1, Seq: 1, Ranges: wants(2, 4)})
		numbers, end := x.lease(r)
		require.Equal(t, []uint64{0, 1, 2, 3}, numbers)
		require.Equal(t, uint64(1), end.Seq)
		require.Equal(t, codec.EndDone, end.Reason)
	})
}

// Invalid requests are refused by an End that names their lease.
func TestServeRefuses(t *testing.T) {
	log := actortest.NewLog(t, 4, 100, "a")
	for name, c := range map[string]struct {
		tell []codec.Message
		ends []uint64 // numbers of the refused leases
	}{
		"a Fetch on an open lease": {[]codec.Message{&codec.Fetch{Lease: 2, Ranges: wants(0, 4)}, &codec.Fetch{Lease: 3, Ranges: wants(0, 1)}}, []uint64{2, 3}},
		"the same lease again":     {[]codec.Message{&codec.Fetch{Lease: 2, Ranges: wants(0, 4)}, &codec.Fetch{Lease: 2, Ranges: wants(0, 1)}}, []uint64{2}},
		"a number that was used": {[]codec.Message{
			&codec.Fetch{Lease: 9, Ranges: wants(0, 4)}, &codec.Cancel{Lease: 9}, &codec.Fetch{Lease: 8, Ranges: wants(0, 1)},
		}, []uint64{8}},
		"a gap before Extend": {[]codec.Message{&codec.Fetch{Lease: 2, Ranges: wants(0, 4)}, &codec.Extend{Lease: 2, Seq: 2, Ranges: wants(0, 1)}}, []uint64{2}},
		"a Trim with a number twice": {[]codec.Message{
			&codec.Fetch{Lease: 2, Ranges: wants(0, 4)}, &codec.Extend{Lease: 2, Seq: 1, Ranges: wants(0, 1)}, &codec.Trim{Lease: 2, Seq: 1, Place: 3},
		}, []uint64{2}},
		"leaves of no tree":             {[]codec.Message{&codec.Fetch{Lease: 2, Leaves: true, Ranges: wants(0, 1<<50)}}, nil},
		"leaves of what is proved":      {[]codec.Message{&codec.Fetch{Lease: 2, Tree: 4, Leaves: true, Ranges: []codec.WantRange{{To: 1 << 50, Proved: true}}}}, nil},
		"a tree larger than ours":       {[]codec.Message{&codec.Fetch{Lease: 2, Tree: 5, Ranges: wants(0, 1)}}, nil},
		"blocks far beyond what exists": {[]codec.Message{&codec.Fetch{Lease: 2, Ranges: wants(1<<40, 1<<50)}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newServing(t, log, 1)
				synctest.Wait()
				x.p.bucket.take(1 << 20) // so that serving starts later
				r := x.connect("peer", 1<<20)
				r.tell(c.tell...)
				x.pid.Send(RateChanged{0})
				synctest.Wait()
				var refused []uint64
				for r.Waiting() > 0 {
					if end, ok := r.next().(*codec.End); ok && end.Reason == codec.EndRefused {
						refused = append(refused, end.Lease)
					}
				}
				require.Equal(t, c.ends, refused)
				r.tell(&codec.Fetch{Lease: 20, Ranges: wants(0, 4)})
				numbers, end := x.lease(r)
				require.Len(t, numbers, 4, "the session goes on")
				require.Equal(t, codec.EndDone, end.Reason)
			})
		})
	}
}

// Data that is not a frame, or a frame that only a provider may send, ends the session.
func TestServeBadFrames(t *testing.T) {
	log := actortest.NewLog(t, 4, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		for i, bytes := range [][]byte{{1, 2, 3, 4, 5, 6}, codec.AppendFrameHead(nil, codec.TypeEnd, 0), codec.AppendFrameHead(nil, codec.TypeFetch, 1<<30)} {
			r := x.connect(codec.PeerID(fmt.Sprint(i)), 1<<20)
			_, err := r.Write(bytes)
			require.NoError(t, err)
			<-r.gone
		}
		synctest.Wait()
		require.Empty(t, x.p.sessions)
	})
}

// The provider serves 16 sessions, at most 4 of them for peers that are not members. A
// peer beyond the limit is told when to return, and is served as soon as another
// session has ended.
func TestServeLimits(t *testing.T) {
	log := actortest.NewLog(t, 4, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		reason := func(r *requester, lease uint64) codec.EndReason {
			r.tell(&codec.Fetch{Lease: lease, Ranges: wants(0, 1)})
			_, end := x.lease(r)
			require.Equal(t, end.Reason == codec.EndBusy, end.RetryAfter == uint64(busyRetry.Milliseconds()))
			return end.Reason
		}
		var strangers, mine []*requester
		for i := range 5 {
			strangers = append(strangers, x.connect(codec.PeerID(fmt.Sprint("stranger-", i)), 1<<20))
		}
		for i := range 13 {
			peer := codec.PeerID(fmt.Sprint("member-", i))
			x.members[peer] = true
			mine = append(mine, x.connect(peer, 1<<20))
		}
		for i, r := range strangers {
			require.Equal(t, i == 4, reason(r, 1) == codec.EndBusy, "stranger %d", i)
		}
		for i, r := range mine {
			require.Equal(t, i == 12, reason(r, 1) == codec.EndBusy, "member %d", i)
		}
		require.NoError(t, mine[0].Reset())
		synctest.Wait()
		require.Equal(t, codec.EndBusy, reason(strangers[4], 2), "the place is a member's")
		require.Equal(t, codec.EndDone, reason(mine[12], 2))
		require.NoError(t, strangers[0].Reset())
		synctest.Wait()
		require.Equal(t, codec.EndDone, reason(strangers[4], 3))
	})
}

func TestSecondStreamReplacesFirst(t *testing.T) {
	log := actortest.NewLog(t, 4, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		first := x.connect("peer", 1<<20)
		second := x.connect("peer", 1<<20)
		<-first.gone
		require.True(t, first.Broken())
		second.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 4)})
		numbers, _ := x.lease(second)
		require.Len(t, numbers, 4)
		require.Len(t, x.p.sessions, 1)
	})
}

// drain reads blocks for d and returns their bytes. It repeats the lease.
func (r *requester) drain(d time.Duration) (bytes int64) {
	in := actortest.Frames(r, stream.FetchFrames...)
	end := time.After(d)
	lease := uint64(0)
	for {
		lease++
		actortest.Write(r, &codec.Fetch{Lease: lease, Ranges: wants(0, 40)})
		for open := true; open; {
			select {
			case f := <-in:
				bytes += int64(len(f.Body))
				open = f.Kind != codec.TypeEnd
			case <-end:
				return bytes
			}
		}
	}
}

// The rate limit holds over 10 s, and two sessions share it.
func TestServeRate(t *testing.T) {
	log := actortest.NewLog(t, 40, 2000, "a")
	const rate = 8 << 20
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, rate)
		r := x.connect("peer", 1<<20)
		require.InEpsilon(t, 10*rate, r.drain(10*time.Second), 0.03)
		require.NoError(t, r.Reset())
		synctest.Wait()

		shares := make(chan int64)
		for _, peer := range []codec.PeerID{"one", "two"} {
			r := x.connect(peer, 1<<20)
			go func() {
				n := r.drain(10 * time.Second)
				_ = r.Reset()
				shares <- n
			}()
		}
		a, b := <-shares, <-shares
		require.InEpsilon(t, 10*rate, a+b, 0.03)
		require.InEpsilon(t, a, b, 0.03)
	})
}

// Each block takes as long as on a line of the limited rate, including the first one.
// Otherwise the receiver overestimates the node, and then takes it for broken.
func TestServeRateFromTheFirstBlock(t *testing.T) {
	log := actortest.NewLog(t, 40, 2000, "a")
	const rate = 10_000
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, rate)
		r := x.connect("peer", 1<<20)
		time.Sleep(time.Minute) // no tokens are saved up meanwhile
		for i := range uint64(3) {
			begun := time.Now()
			r.tell(&codec.Fetch{Lease: i + 1, Ranges: wants(i, i+1)})
			x.lease(r)
			require.InDelta(t, float64(len(log.Blocks[i]))/rate, time.Since(begun).Seconds(), 0.12)
		}
	})
}

// A raised limit applies at once, even if the old one made a block wait.
func TestServeRateRaised(t *testing.T) {
	log := actortest.NewLog(t, 40, 2000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 1000)
		r := x.connect("peer", 1<<20)
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 40)})
		time.Sleep(time.Second)
		x.pid.Send(RateChanged{1 << 20})
		begun := time.Now()
		x.lease(r)
		require.InDelta(t, float64(log.Bytes(40))/(1<<20), time.Since(begun).Seconds(), 1)
	})
}

// For a peer that never reads, only a limited number of bytes is kept, and then it is
// disconnected.
func TestServeNobodyReads(t *testing.T) {
	log := actortest.NewLog(t, 100, 2000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 64<<10)
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 100)})
		s := x.p.sessions[0]
		require.Greater(t, s.unsent, int64(0))
		require.LessOrEqual(t, s.unsent, int64(startUnsent+codec.MaxBlock))
		x.p.Post(func() {}) // so that the actor changes the session only after these reads
		time.Sleep(stream.WriteTimeout + time.Second)
		<-r.gone
		synctest.Wait()
		require.Empty(t, x.p.sessions)
	})
}

// Thousands of tiny blocks do not fill the stream's short queue.
func TestServeSmallBlocks(t *testing.T) {
	log := actortest.NewLog(t, 2000, 1, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 64<<10)
		synctest.Wait()
		x.p.sessions[0].rate.perSec = 1e9
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 2000)})
		got, end := x.lease(r)
		require.Len(t, got, 2000)
		require.Equal(t, codec.EndDone, end.Reason)
	})
}

// A lease starts even if answers fill the queue before it.
func TestServeBehindAnswers(t *testing.T) {
	log := actortest.NewLog(t, 50, 1, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 1<<10)
		for range maxQueued + 20 {
			r.tell(&codec.AvailabilityRequest{Requester: "peer"})
		}
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 50)})
		synctest.Wait()
		for range maxQueued + 20 {
			require.IsType(t, &codec.AvailabilityReply{}, r.next())
		}
		got, _ := x.lease(r)
		require.Len(t, got, 50)
	})
}

// An Extend continues the lease while its last blocks are still in the stream.
func TestServeExtendOfADrainedList(t *testing.T) {
	log := actortest.NewLog(t, 4, 2000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 64<<10)
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 1)})
		r.tell(&codec.Extend{Lease: 1, Seq: 1, Ranges: wants(1, 3)})
		got, end := x.lease(r)
		require.Equal(t, []uint64{0, 1, 2}, got)
		require.Equal(t, uint64(1), end.Seq)
	})
}

// A peer that keeps asking without reading is disconnected.
func TestServeNobodyReadsAnswers(t *testing.T) {
	log := actortest.NewLog(t, 4, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 1<<10)
		for range stream.MaxQueued + 20 {
			actortest.Write(r, &codec.AvailabilityRequest{Nonce: 1, Requester: "peer"})
		}
		<-r.gone
		synctest.Wait()
		require.Empty(t, x.p.sessions)
	})
}

// An idle session is ended.
func TestServeIdle(t *testing.T) {
	log := actortest.NewLog(t, 4, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 1<<20)
		time.Sleep(sessionIdle - time.Second)
		r.tell(&codec.AvailabilityRequest{Nonce: 1, Requester: "peer"})
		time.Sleep(sessionIdle - time.Second)
		require.False(t, r.Broken())
		time.Sleep(2 * time.Second)
		<-r.gone
	})
}

// Leaves are sent before the first block of each group that is not proved yet. A lease
// for leaves alone gets only the requested leaves.
func TestServeLeaves(t *testing.T) {
	log := actortest.NewLog(t, 110, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 4<<20)
		const tree = 101
		root, err := x.ledger.RootAt(tree)
		require.NoError(t, err)
		require.Equal(t, log.Tree[tree], root)
		prove := func(m *codec.Leaves) {
			got, err := codec.ProvedRoot(tree, m.Group*codec.ProofGroup, m.Left, m.Leaves, m.Right)
			require.NoError(t, err)
			require.Equal(t, root, got)
			for i, leaf := range m.Leaves {
				require.Equal(t, codec.Leaf(log.Blocks[int(m.Group)*codec.ProofGroup+i]), leaf)
			}
		}
		r.tell(&codec.Fetch{Lease: 1, Tree: tree, Ranges: []codec.WantRange{{From: 30, To: 34}, {From: 64, To: 66, Proved: true}, {From: 99, To: 101}}})
		var got []string
		for {
			switch m := r.next().(type) {
			case *codec.Leaves:
				prove(m)
				got = append(got, fmt.Sprint("leaves ", m.Group))
				continue
			case *codec.Blocks:
				got = append(got, fmt.Sprint(m.Number))
				continue
			}
			break
		}
		require.Equal(t, []string{"leaves 0", "30", "31", "leaves 1", "32", "33", "64", "65", "leaves 3", "99", "100"}, got)

		r.tell(&codec.Fetch{Lease: 2, Tree: tree, Leaves: true, Ranges: wants(0, tree)})
		for group := range uint64(4) {
			m := r.next().(*codec.Leaves)
			require.Equal(t, group, m.Group)
			prove(m)
		}
		end := r.next().(*codec.End)
		require.Equal(t, codec.EndDone, end.Reason)
		require.Zero(t, end.Sent)
	})
}

// Blocks are compressed on request, if that makes them smaller.
func TestProviderCompresses(t *testing.T) {
	log := actortest.NewLog(t, 4, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 64<<20)
		r.tell(&codec.Fetch{Lease: 1, Zstd: true, Ranges: []codec.WantRange{{To: 4}}})
		var s stream.Compressor
		for number := range uint64(4) {
			b := r.next().(*codec.Blocks)
			require.True(t, b.Zstd)
			require.Less(t, len(b.Data), len(log.Blocks[number])/2)
			data, err := s.Decompress(b.Data)
			require.NoError(t, err)
			require.Equal(t, log.Blocks[number], data)
		}
		require.IsType(t, &codec.End{}, r.next())
	})
}

// The counts of open leases and unsent bytes return to 0 when the requester has
// disconnected. The counts of served blocks stay.
func TestServeCounts(t *testing.T) {
	log := actortest.NewLog(t, 40, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		served := func() Counts { return x.pid.Counts() }
		r := x.connect("a", 16<<10) // too small for all blocks
		r.tell(&codec.Fetch{Lease: 1, Ranges: []codec.WantRange{{From: 0, To: 40, Proved: true}}})
		require.Equal(t, int64(1), served().Sessions)
		require.Equal(t, int64(1), served().Leases)
		require.Positive(t, served().Unsent)
		require.Positive(t, served().Blocks)
		require.NoError(t, r.Reset())
		time.Sleep(time.Second)
		synctest.Wait()
		require.Zero(t, served().Sessions)
		require.Zero(t, served().Leases)
		require.Zero(t, served().Unsent)
		require.Equal(t, uint64(1), served().Ended)
	})
}

// An Extend with Reopen continues a lease that was done, and no other one.
func TestExtendReopensALease(t *testing.T) {
	log := actortest.NewLog(t, 9, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		r := x.connect("peer", 1<<20)
		block := func(n uint64) []codec.WantRange { return []codec.WantRange{{From: n, To: n + 1}} }
		r.tell(&codec.Fetch{Lease: 1, Ranges: block(0)})
		x.lease(r)
		r.tell(&codec.Extend{Lease: 1, Seq: 1, Ranges: block(1)}, &codec.Extend{Lease: 7, Seq: 1, Ranges: block(2), Reopen: true})
		r.tell(&codec.Extend{Lease: 1, Seq: 1, Ranges: block(3), Reopen: true})
		numbers, end := x.lease(r)
		require.Equal(t, []uint64{3}, numbers)
		require.Equal(t, codec.EndDone, end.Reason)
		require.EqualValues(t, 1, end.Seq)

		r.tell(&codec.Extend{Lease: 1, Seq: 2, Ranges: block(99), Reopen: true})
		_, end = x.lease(r)
		require.Equal(t, codec.EndUnavailable, end.Reason)
		r.tell(&codec.Extend{Lease: 1, Seq: 3, Ranges: block(4), Reopen: true}, &codec.Fetch{Lease: 2, Ranges: block(5)})
		numbers, _ = x.lease(r)
		require.Equal(t, []uint64{5}, numbers)
		require.Zero(t, x.pid.Counts().Leases)
	})
}

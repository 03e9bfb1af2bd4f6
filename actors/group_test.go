package actors

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// lone is a group of one voter in memory, in a synctest bubble.
type lone struct {
	*Group
	t     *testing.T
	net   *fakeNetwork
	state *testState
	logs  logLines
}

// newLone starts a group on a ledger in memory. The ledger is founded, or empty.
func newLone(t *testing.T, founded bool, net *fakeNetwork) *lone {
	t.Helper()
	l := openLedger(t, self)
	if founded {
		require.NoError(t, groupdir.Found(l, self, nil, 1, [codec.FoundingNonce]byte{1}))
	}
	return newLoneOn(t, l, net)
}

// newLoneOn starts a group on l, and closes l at the end of the test.
func newLoneOn(t *testing.T, l *ledger.Ledger, net *fakeNetwork) *lone {
	t.Helper()
	return newLoneWith(t, l, newState(t), net)
}

func newLoneWith(t *testing.T, l *ledger.Ledger, s *testState, net *fakeNetwork) *lone {
	t.Helper()
	x := &lone{t: t, net: net, state: s}
	x.Group = New(Config{
		Self: self, Group: testGroup, Ledger: l, State: x.state.State, Procedures: testProcedures, Role: codec.RoleVoter, Addrs: func() []string { return nil },
		Random: counting(0),
		Logger: x.logs.logger(),
	})
	x.Start(net)
	t.Cleanup(func() {
		x.Close()
		require.NoError(t, l.Close())
		time.Sleep(2 * time.Millisecond) // in a bubble: for the library's goroutine after a dead letter
	})
	return x
}

// counting returns a function that fills buffers with unique bytes: its own number and
// the number of the call.
func counting(number byte) func([]byte) {
	var calls atomic.Uint64
	return func(b []byte) {
		n := calls.Add(1)
		for i := range b {
			b[i] = number ^ byte(n>>(8*(i%8)))
		}
	}
}

func (x *lone) context() context.Context {
	ctx, cancel := context.WithTimeout(x.t.Context(), 20*time.Second)
	x.t.Cleanup(cancel)
	return ctx
}

func (x *lone) execute(command string) state.Outcome {
	x.t.Helper()
	call, err := x.Begin(echo(command))
	require.NoError(x.t, err)
	o, _, err := x.Await(x.context(), call)
	require.NoError(x.t, err)
	require.NoError(x.t, o.Err)
	return o
}

func TestGroupOfOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &fakeNetwork{})
		o := x.execute("a")
		require.Equal(t, "a", string(o.Answer))
		data, at, err := x.state.lastAt(x.context(), x.Group, 0)
		require.NoError(t, err)
		require.Equal(t, "a", data)
		require.GreaterOrEqual(t, at, o.Index)

		next := x.Status().Applied + 1
		answer := make(chan codec.Index)
		go func() {
			_, at, err := x.state.lastAt(x.context(), x.Group, next)
			require.NoError(t, err)
			answer <- at
		}()
		synctest.Wait()
		select {
		case <-answer:
			t.Fatal("a query waits until its index is applied")
		default:
		}
		require.Equal(t, next, x.execute("b").Index)
		require.Equal(t, next, <-answer)

		read, err := x.ReadIndex(x.context())
		require.NoError(t, err)
		require.Equal(t, next, read)
		require.NoError(t, x.Applied(x.context(), read))

		v := x.Status()
		require.True(t, v.Open)
		require.Equal(t, self, v.Leader)
		require.Equal(t, "leader", v.Role)
		require.Equal(t, next, v.Applied)
		require.Equal(t, x.state.applied(), 2)
	})
}

// A node that runs Raft states no configuration before it is a member. It might pass for the voter that it once was.
func TestJoinerStatesNoMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLedger(t, self)
		require.NoError(t, l.OpenEmpty())
		x := newLoneOn(t, l, &fakeNetwork{})
		require.Equal(t, codec.CallUnavailable, x.Called(x.context(), "peer", &codec.Members{}).Status)
		require.True(t, x.Status().Open)
	})
}

// Cancelled waiters are removed.
func TestGroupForgetsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &fakeNetwork{})
		x.execute("a")
		for range 20 * minSweep {
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			require.ErrorIs(t, x.Applied(ctx, 1<<40), context.Canceled)
		}
		synctest.Wait()
		require.LessOrEqual(t, len(x.replay.waiters), 2*minSweep)
	})
}

// Reads that arrive while a ReadIndex is running share the next one. No read uses an
// answer that was requested before the read arrived.
func TestReadsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asks codec.Index // number of requests so far
		answer := make(chan struct{})
		b := readBatch{run: func(f func()) { go f() }, ask: func(done func(codec.Index, error)) {
			asks++
			at := asks
			<-answer
			done(at, nil)
		}}
		got := make(chan codec.Index, 501)
		join := func() { b.join(func(i codec.Index, _ error) { got <- i }) }
		join()
		synctest.Wait()
		for range 500 {
			join()
		}
		close(answer)
		synctest.Wait()
		require.EqualValues(t, 2, asks)
		require.EqualValues(t, 1, <-got)
		for range 500 {
			require.EqualValues(t, 2, <-got)
		}
	})
}

// A group with a single voter answers any number of strong reads.
func TestReadsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &fakeNetwork{})
		last := x.execute("a").Index
		var all sync.WaitGroup
		for range 500 {
			all.Go(func() {
				at, err := x.ReadIndex(x.context())
				require.NoError(t, err)
				require.GreaterOrEqual(t, at, last)
			})
		}
		all.Wait()
		synctest.Wait()
		require.Zero(t, x.consensus.driver.Waiting())
	})
}

// Close is fast and ends all calls. It may be called twice. Afterwards every call fails
// with ErrClosed.
func TestGroupClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &fakeNetwork{})
		x.execute("a")
		waits := make(chan error, 2)
		go func() {
			_, _, err := x.state.lastAt(x.context(), x.Group, 1<<40)
			waits <- err
		}()
		go func() { waits <- x.Applied(x.context(), 1<<40) }()
		synctest.Wait()
		begun := time.Now()
		x.Close()
		require.Less(t, time.Since(begun), time.Second)
		require.ErrorIs(t, <-waits, ErrClosed)
		require.ErrorIs(t, <-waits, ErrClosed)
		x.Close()
		<-x.Done()
		require.NoError(t, x.Err())

		_, err := x.Begin(echo("late"))
		require.ErrorIs(t, err, ErrClosed)
		_, err = x.ReadIndex(x.context())
		require.ErrorIs(t, err, ErrClosed)
		_, _, err = x.state.lastAt(x.context(), x.Group, 0)
		require.ErrorIs(t, err, ErrClosed)
		require.ErrorIs(t, x.Applied(x.context(), 0), ErrClosed)
		require.Equal(t, codec.CallUnavailable, x.Called(x.context(), self, &codec.Members{}).Status)
		require.Nil(t, x.RaftReceived("peer", codec.RaftOpen{}, &codec.RaftBatch{}))
		_, stream := streamPair(1 << 10)
		x.ServeSync("peer", stream)
		require.True(t, stream.broken())
		x.Bonded("peer", codec.LogID{}, false)
		x.Unbonded("peer")
		x.AvailabilityReplied("peer", codec.AvailabilityReply{Nonce: 1})
		x.AvailabilityAsked(codec.AvailabilityRequest{Requester: "peer"})
		require.Equal(t, 1, x.state.applied())
		_ = x.Status()
	})
}

// Before Start, the network may already call the group, and Close works.
func TestGroupNotStarted(t *testing.T) {
	l := openLedger(t, self)
	g := New(Config{Self: self, Group: testGroup, Ledger: l, State: newState(t).State, Procedures: testProcedures, Logger: discard()})
	g.Bonded("peer", codec.LogID{}, false)
	g.AvailabilityReplied("peer", codec.AvailabilityReply{Nonce: 1})
	require.Equal(t, codec.CallUnavailable, g.Called(t.Context(), "peer", &codec.Members{}).Status)
	_, err := g.Begin(echo("early"))
	require.ErrorIs(t, err, ErrClosed)
	_ = g.Status()
	g.Close()
	<-g.Done()
	require.NoError(t, l.Close())
}

// A stopping group ends the sessions that it serves.
func TestCloseEndsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &fakeNetwork{})
		ours, theirs := streamPair(1 << 20)
		served := make(chan struct{})
		go func() {
			x.ServeSync("peer", theirs)
			close(served)
		}()
		synctest.Wait()
		require.Greater(t, ours.waiting(), 0, "the offer")
		x.Close()
		<-served
		require.True(t, ours.broken())
	})
}

// Raft streams with a wrong receiver or sender get that answer, or are dropped.
func TestRaftStreamsAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &fakeNetwork{})
		x.execute("a")
		mine := x.cfg.Ledger.RaftID()
		require.Equal(t, []codec.Message{&codec.NotMe{Asked: mine + 1, Mine: mine}},
			x.RaftReceived("peer", codec.RaftOpen{From: 5, To: mine + 1}, &codec.RaftBatch{}))
		require.Empty(t, x.RaftReceived("peer", codec.RaftOpen{From: mine, To: mine}, &codec.RaftBatch{}), "another member's id")
		synctest.Wait()
		require.Empty(t, x.raftCredit)
	})
}

// When consensus is slow, the streams' readers, the callers and the clock wait. Memory
// stays limited.
func TestMailboxesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, false, &fakeNetwork{}) // without a leader, messages of all senders are handled
		synctest.Wait()
		mine := x.cfg.Ledger.RaftID()
		proceed := make(chan struct{})
		x.consensus.send(tick{1, func() { <-proceed }}) // consensus waits
		x.coordinator.send(offered{done: func() { <-proceed }})
		synctest.Wait()
		for range 3 * maxRaft {
			go x.RaftReceived("peer", codec.RaftOpen{From: 5, To: mine}, &codec.RaftBatch{})
			go x.RaftReceived("peer", codec.RaftOpen{From: 5, To: mine}, &codec.Progress{})
		}
		for range 2 * maxOffers {
			x.AvailabilityReplied("peer", codec.AvailabilityReply{Nonce: 1})
		}
		time.Sleep(10 * time.Second)
		require.Len(t, x.raftCredit, maxRaft)
		require.Len(t, x.offers, maxOffers)
		require.True(t, x.ticking.Load(), "one tick waits")
		close(proceed)
		synctest.Wait()
		require.Empty(t, x.raftCredit)
		require.Empty(t, x.offers)
	})
}

// A joiner whose session fails tries again after a pause.
func TestJoinerRetriesSlowly(t *testing.T) {
	log := newLog(t, 3, 1000, "a")
	log.blocks[0] = log.blocks[1] // the ledger refuses a log that does not begin at index 1, so the session fails
	synctest.Test(t, func(t *testing.T) {
		peer := members(log, 1, 3)[0]
		var (
			mu   sync.Mutex
			asks int
		)
		started := make(chan *lone) // passes the group to the fake network
		net := &fakeNetwork{bonds: []codec.PeerID{peer.id}}
		net.open = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := streamPair(1 << 20)
			go peer.serve(theirs)
			return ours, nil
		}
		net.broadcast = func(req codec.AvailabilityRequest) {
			mu.Lock()
			defer mu.Unlock()
			asks++
			time.AfterFunc(time.Millisecond, func() { (<-started).AvailabilityReplied(peer.id, peer.offer(req.Nonce, nil)) })
		}
		x := newLone(t, false, net)
		go func() {
			for {
				select {
				case started <- x:
				case <-t.Context().Done():
					return
				}
			}
		}()
		time.Sleep(20 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		require.Greater(t, asks, 5)
		require.Less(t, asks, 50)
		require.Zero(t, x.Status().Blocks)
		require.NoError(t, x.Err())
	})
}

// votersAnswer returns an answer with the voters of a group.
func votersAnswer(peers ...codec.PeerID) codec.Answer {
	c := codec.Configuration{Index: 1, Target: 3}
	for i, p := range peers {
		c.Members = append(c.Members, codec.Member{RaftID: codec.RaftID(i + 1), Peer: p, Role: codec.RoleVoter})
	}
	return codec.Answer{Status: codec.CallOK, Config: c}
}

// A joiner catches up, opens Raft at the end of its log, and asks to be added.
func TestJoinerAsksToBeAdded(t *testing.T) {
	log := newLog(t, 20, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peer := members(log, 1, 20)[0]
		joins := make(chan *codec.Join, 100)
		net := &fakeNetwork{bonds: []codec.PeerID{peer.id}}
		net.open = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := streamPair(1 << 20)
			go peer.serve(theirs)
			return ours, nil
		}
		net.call = func(_ context.Context, _ codec.PeerID, m codec.Message) (codec.Answer, error) {
			if j, ok := m.(*codec.Join); ok {
				joins <- j
				return codec.Answer{Status: codec.CallUnavailable}, nil
			}
			return votersAnswer(peer.id), nil
		}
		x := newLone(t, false, net)
		x.Bonded(peer.id, codec.LogID{}, true)
		a := x.Called(x.context(), "peer", &codec.Members{})
		require.Equal(t, codec.CallUnavailable, a.Status)
		j := <-joins
		require.Equal(t, log.ends[19], j.Cursor)
		require.Equal(t, codec.RoleStandby, j.Role)
		require.Equal(t, x.cfg.Ledger.RaftID(), j.RaftID)
		require.NoError(t, x.Applied(x.context(), log.ends[19].Index))
		require.Equal(t, fmt.Sprint(log.head(20)), fmt.Sprint(x.cfg.Ledger.Head()))
	})
}

// A peer that is not a voter claims to have added the joiner. The joiner still asks a
// bootstrap peer.
func TestJoinerAsksPeersThatItWasToldToJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := members(newLog(t, 1, 1000, "a"), 1, 0)[0] // no block is sealed yet, so the joiner knows no voter
		asked := make(chan struct{}, 100)
		net := &fakeNetwork{bonds: []codec.PeerID{"liar", peer.id}}
		net.open = func(_ context.Context, to codec.PeerID) (Stream, error) {
			if to != peer.id {
				return nil, errNoNetwork
			}
			ours, theirs := streamPair(1 << 20)
			go peer.serve(theirs)
			return ours, nil
		}
		net.call = func(_ context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error) {
			if _, ok := m.(*codec.Join); !ok {
				return votersAnswer(peer.id), nil
			}
			if to == peer.id {
				asked <- struct{}{}
			}
			return codec.Answer{Status: codec.CallOK}, nil
		}
		x := newLone(t, false, net)
		x.Bonded(peer.id, codec.LogID{}, true)
		select {
		case <-asked:
		case <-time.After(time.Minute):
			t.Fatal("only the liar was asked")
		}
	})
}

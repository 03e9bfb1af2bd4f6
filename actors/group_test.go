package actors

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/fetch"
	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// lone is a group of one voter in memory, in a synctest bubble.
type lone struct {
	*Group
	*Handler
	t     *testing.T
	net   *actortest.Network
	state *actortest.State
	logs  actortest.Logs
}

// newLone starts a group on a ledger in memory. The ledger is founded, or empty.
func newLone(t *testing.T, founded bool, net *actortest.Network) *lone {
	t.Helper()
	l := actortest.OpenLedger(t, actortest.Self)
	if founded {
		require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
	}
	return newLoneOn(t, l, net)
}

// newLoneOn starts a group on l, and closes l at the end of the test.
func newLoneOn(t *testing.T, l *ledger.Ledger, net *actortest.Network) *lone {
	t.Helper()
	return newLoneWith(t, l, actortest.NewState(t), net)
}

func newLoneWith(t *testing.T, l *ledger.Ledger, s *actortest.State, net *actortest.Network, changes ...func(*Config)) *lone {
	t.Helper()
	x := &lone{t: t, net: net, state: s}
	cfg := Config{
		Self: actortest.Self, Group: actortest.Group, Ledger: l, State: x.state.State, Machines: &state.Machines{Procedures: actortest.Procedures},
		Role: codec.RoleVoter, Addrs: func() []string { return nil }, Random: counting(0),
		Logger: x.logs.Logger(),
	}
	for _, change := range changes {
		change(&cfg)
	}
	x.Group = New(cfg)
	x.Handler = x.Group.Handler()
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
	call, err := x.Begin(actortest.Echo(command))
	require.NoError(x.t, err)
	o, _, err := x.Await(x.context(), call)
	require.NoError(x.t, err)
	require.NoError(x.t, o.Err)
	return o
}

func TestGroupOfOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		o := x.execute("a")
		require.Equal(t, "a", string(o.Answer))
		data, at, err := x.lastAt(0)
		require.NoError(t, err)
		require.Equal(t, "a", data)
		require.GreaterOrEqual(t, at, o.Index)

		next := x.Status().Applied + 1
		answer := make(chan codec.Index)
		go func() {
			_, at, err := x.lastAt(next)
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
		require.Equal(t, actortest.Self, v.Leader)
		require.Equal(t, "leader", v.Role)
		require.Equal(t, next, v.Applied)
		require.Equal(t, x.state.Applied(), 2)
	})
}

// A node that runs Raft states no configuration before it is a member. It might pass for the voter that it once was.
func TestJoinerStatesNoMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := actortest.OpenLedger(t, actortest.Self)
		require.NoError(t, l.OpenEmpty())
		x := newLoneOn(t, l, &actortest.Network{})
		require.Equal(t, codec.CallUnavailable, x.Called(x.context(), "peer", &codec.Members{}).Status)
		require.True(t, x.Status().Open)
	})
}

// A group with a single voter answers any number of strong reads.
func TestReadsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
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
		require.Empty(t, x.calls, "Raft holds no call any more")
	})
}

// Close is fast and ends all calls. It may be called twice. Afterwards every call fails
// with ErrClosed.
func TestGroupClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("a")
		waits := make(chan error, 2)
		go func() {
			_, _, err := x.lastAt(1 << 40)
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

		_, err := x.Begin(actortest.Echo("late"))
		require.ErrorIs(t, err, ErrClosed)
		_, err = x.ReadIndex(x.context())
		require.ErrorIs(t, err, ErrClosed)
		_, _, err = x.lastAt(0)
		require.ErrorIs(t, err, ErrClosed)
		require.ErrorIs(t, x.Applied(x.context(), 0), ErrClosed)
		require.Equal(t, codec.CallUnavailable, x.Called(x.context(), actortest.Self, &codec.Members{}).Status)
		require.Nil(t, x.RaftReceived("peer", codec.RaftOpen{}, &codec.RaftBatch{}))
		_, late := actortest.StreamPair(1 << 10)
		x.ServeSync("peer", late)
		require.True(t, late.Broken())
		x.Bonded("peer", codec.LogID{}, false)
		x.Unbonded("peer")
		x.AvailabilityReplied("peer", codec.AvailabilityReply{Nonce: 1})
		x.AvailabilityAsked(codec.AvailabilityRequest{Requester: "peer"})
		require.Equal(t, 1, x.state.Applied())
		_ = x.Status()
	})
}

// Before Start, the network may already call the group, and Close works.
func TestGroupNotStarted(t *testing.T) {
	l := actortest.OpenLedger(t, actortest.Self)
	g := New(Config{Self: actortest.Self, Group: actortest.Group, Ledger: l, State: actortest.NewState(t).State, Logger: actortest.Discard()})
	g.Handler().Bonded("peer", codec.LogID{}, false)
	g.Handler().AvailabilityReplied("peer", codec.AvailabilityReply{Nonce: 1})
	require.Equal(t, codec.CallUnavailable, g.Handler().Called(t.Context(), "peer", &codec.Members{}).Status)
	_, err := g.Begin(actortest.Echo("early"))
	require.ErrorIs(t, err, ErrClosed)
	_ = g.Status()
	g.Close()
	<-g.Done()
	require.NoError(t, l.Close())
}

// A stopping group ends the sessions that it serves.
func TestCloseEndsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		ours, theirs := actortest.StreamPair(1 << 20)
		served := make(chan struct{})
		go func() {
			x.ServeSync("peer", theirs)
			close(served)
		}()
		synctest.Wait()
		require.Greater(t, ours.Waiting(), 0, "the offer")
		x.Close()
		<-served
		require.True(t, ours.Broken())
	})
}

// Raft streams with a wrong receiver or sender get that answer, or are dropped.
func TestRaftStreamsAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("a")
		mine := x.cfg.Ledger.RaftID()
		require.Equal(t, []codec.Message{&codec.NotMe{Asked: mine + 1, Mine: mine}},
			x.RaftReceived("peer", codec.RaftOpen{From: 5, To: mine + 1}, &codec.RaftBatch{}))
		require.Empty(t, x.RaftReceived("peer", codec.RaftOpen{From: mine, To: mine}, &codec.RaftBatch{}), "another member's id")
		synctest.Wait()
		require.Empty(t, x.frames)
	})
}

// When consensus is slow, the streams' readers, the callers and the clock wait. Memory
// stays limited.
func TestMailboxesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, false, &actortest.Network{}) // without a leader, messages of all senders are handled
		synctest.Wait()
		mine := x.cfg.Ledger.RaftID()
		proceed := make(chan struct{})
		x.raft.Send(raft.Tick{Count: 1, Taken: func() { <-proceed }})
		x.coordinator.Send(fetch.Offered{Done: func() { <-proceed }})
		synctest.Wait()
		for range 3 * maxFrames {
			go x.RaftReceived("peer", codec.RaftOpen{From: 5, To: mine}, &codec.RaftBatch{})
			go x.RaftReceived("peer", codec.RaftOpen{From: 5, To: mine}, &codec.Progress{})
		}
		for range 2 * maxOffers {
			x.AvailabilityReplied("peer", codec.AvailabilityReply{Nonce: 1})
		}
		time.Sleep(10 * time.Second)
		require.Len(t, x.frames, maxFrames)
		require.Len(t, x.offers, maxOffers)
		require.True(t, x.ticking.Load(), "one tick waits")
		close(proceed)
		synctest.Wait()
		require.Empty(t, x.frames)
		require.Empty(t, x.offers)
	})
}

// A joiner whose session fails tries again after a pause.
func TestJoinerRetriesSlowly(t *testing.T) {
	log := actortest.NewLog(t, 3, 1000, "a")
	log.Blocks[0] = log.Blocks[1] // the ledger refuses a log that does not begin at index 1, so the session fails
	synctest.Test(t, func(t *testing.T) {
		peer := actortest.Peers(log, 1, 3)[0]
		var (
			mu   sync.Mutex
			asks int
		)
		started := make(chan *lone) // passes the group to the fake network
		net := &actortest.Network{Bonded: []codec.PeerID{peer.ID}}
		net.OnOpenSync = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := actortest.StreamPair(1 << 20)
			go peer.Serve(theirs)
			return ours, nil
		}
		net.OnBroadcast = func(req codec.AvailabilityRequest) {
			mu.Lock()
			defer mu.Unlock()
			asks++
			time.AfterFunc(time.Millisecond, func() { (<-started).AvailabilityReplied(peer.ID, peer.Offer(req.Nonce, nil)) })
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

// A joiner catches up, opens Raft at the end of its log, and asks to be added.
func TestJoinerAsksToBeAdded(t *testing.T) {
	log := actortest.NewLog(t, 20, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peer := actortest.Peers(log, 1, 20)[0]
		joins := make(chan *codec.Join, 100)
		net := &actortest.Network{Bonded: []codec.PeerID{peer.ID}}
		net.OnOpenSync = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := actortest.StreamPair(1 << 20)
			go peer.Serve(theirs)
			return ours, nil
		}
		net.OnCall = func(_ context.Context, _ codec.PeerID, m codec.Message) (codec.Answer, error) {
			if j, ok := m.(*codec.Join); ok {
				joins <- j
				return codec.Answer{Status: codec.CallUnavailable}, nil
			}
			return actortest.VotersAnswer(peer.ID), nil
		}
		x := newLone(t, false, net)
		x.Bonded(peer.ID, codec.LogID{}, true)
		a := x.Called(x.context(), "peer", &codec.Members{})
		require.Equal(t, codec.CallUnavailable, a.Status)
		j := <-joins
		require.Equal(t, log.Ends[19], j.Cursor)
		require.Equal(t, codec.RoleStandby, j.Role)
		require.Equal(t, x.cfg.Ledger.RaftID(), j.RaftID)
		require.NoError(t, x.Applied(x.context(), log.Ends[19].Index))
		require.Equal(t, fmt.Sprint(log.Head(20)), fmt.Sprint(x.cfg.Ledger.Head()))
	})
}

// A peer that is not a voter claims to have added the joiner. The joiner still asks a
// bootstrap peer.
func TestJoinerAsksPeersThatItWasToldToJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := actortest.Peers(actortest.NewLog(t, 1, 1000, "a"), 1, 0)[0] // no block is sealed yet, so the joiner knows no voter
		asked := make(chan struct{}, 100)
		net := &actortest.Network{Bonded: []codec.PeerID{"liar", peer.ID}}
		net.OnOpenSync = func(_ context.Context, to codec.PeerID) (Stream, error) {
			if to != peer.ID {
				return nil, actortest.ErrNoNetwork
			}
			ours, theirs := actortest.StreamPair(1 << 20)
			go peer.Serve(theirs)
			return ours, nil
		}
		net.OnCall = func(_ context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error) {
			if _, ok := m.(*codec.Join); !ok {
				return actortest.VotersAnswer(peer.ID), nil
			}
			if to == peer.ID {
				asked <- struct{}{}
			}
			return codec.Answer{Status: codec.CallOK}, nil
		}
		x := newLone(t, false, net)
		x.Bonded(peer.ID, codec.LogID{}, true)
		select {
		case <-asked:
		case <-time.After(time.Minute):
			t.Fatal("only the liar was asked")
		}
	})
}

// lastAt returns State.Last after an index was applied.
func (x *lone) lastAt(at codec.Index) (string, codec.Index, error) {
	return lastAt(x.context(), x.Group, x.state, at)
}

func lastAt(ctx context.Context, g *Group, s *actortest.State, at codec.Index) (string, codec.Index, error) {
	if err := g.Applied(ctx, at); err != nil {
		return "", 0, err
	}
	text, index := s.Last()
	return text, index, nil
}

// A node that is held back takes no part in its group, and says why.
func TestHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := actortest.OpenLedger(t, actortest.Self)
		require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
		until := time.Now().Add(time.Minute)
		x := newLoneWith(t, l, actortest.NewState(t), &actortest.Network{}, func(cfg *Config) {
			cfg.Hold = func() string { return map[bool]string{true: "not yet"}[time.Now().Before(until)] }
		})
		time.Sleep(time.Minute - time.Second)
		require.False(t, x.Status().Open)
		require.Equal(t, "not yet", x.Status().Detail)
		x.execute("afterwards")
	})
}

// unadoptable is a ledger on which Raft cannot be opened.
type unadoptable struct {
	*ledger.Ledger
	tries atomic.Int64
}

func (l *unadoptable) AdoptHead() (bool, error) {
	l.tries.Add(1)
	return false, errors.New("no adoption")
}

// lingering is a scheduler that does not stop the actors of a group that has failed.
type lingering struct{ actor.Scheduler }

func (lingering) End(error, func()) {}

// Until its actors have stopped, a group that could not open Raft does not try again.
func TestFailedOpeningIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &unadoptable{Ledger: actortest.OpenLedger(t, actortest.Self)}
		require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
		x := newLoneWith(t, l.Ledger, actortest.NewState(t), &actortest.Network{}, func(cfg *Config) {
			cfg.Ledger, cfg.Scheduler, cfg.Hold = l, lingering{actor.Goroutines(t.Context().Done())}, func() string { return "" }
		})
		time.Sleep(time.Minute)
		require.ErrorContains(t, x.Err(), "no adoption")
		require.EqualValues(t, 1, l.tries.Load())
	})
}

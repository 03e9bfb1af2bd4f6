package actors

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// requireRemoved waits until the group has stopped because of a removal.
func (x *lone) requireRemoved(at codec.Index) {
	x.t.Helper()
	<-x.Done()
	var removed *RemovedError
	require.ErrorAs(x.t, x.Err(), &removed)
	require.Equal(x.t, at, removed.Index)
	require.ErrorIs(x.t, removed, ErrRemoved)
	require.Equal(x.t, at, x.cfg.Ledger.(*ledger.Ledger).Removed(), "the next start knows")
	_, err := x.Change(x.context(), &codec.Remove{RaftID: 5})
	require.ErrorIs(x.t, err, ErrClosed)
}

// M1: the claim that this node was removed has no effect while the node is the only
// voter, because nobody can have decided that without it. This also holds for a claim
// of a bootstrap peer.
func TestClaimOfRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mine atomic.Uint64
		net := &actortest.Network{Bonded: []codec.PeerID{"stranger", "friend"}}
		net.OnCall = func(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
			config := codec.Configuration{
				Index: 100, Members: []codec.Member{{RaftID: 9, Peer: "friend", Role: codec.RoleVoter}},
				Removed: []codec.Removal{{RaftID: codec.RaftID(mine.Load()), Index: 100}},
			}
			return codec.Answer{Status: codec.CallOK, Config: config}, nil
		}
		x := newLone(t, true, net)
		mine.Store(uint64(x.cfg.Ledger.RaftID()))
		x.execute("a")
		x.RaftAnswered("stranger", &codec.RemovedAt{Index: 1 << 40})
		time.Sleep(5 * time.Second)
		require.NoError(t, x.Err())
		require.Zero(t, x.cfg.Ledger.(*ledger.Ledger).Removed())
		x.execute("b")
		x.Bonded("friend", codec.LogID{}, true)
		x.RaftAnswered("stranger", &codec.RemovedAt{Index: 100})
		time.Sleep(5 * time.Second)
		require.NoError(t, x.Err())
		require.Zero(t, x.cfg.Ledger.(*ledger.Ledger).Removed())
		x.execute("c")
	})
}

// A joiner is told that its raft id was removed. It believes that only when a bootstrap
// peer lists the removal.
func TestJoinerOfRemovedId(t *testing.T) {
	log := actortest.NewLog(t, 2, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peer := actortest.Peers(log, 1, 2)[0]
		var mu sync.Mutex
		removed := false
		var mine atomic.Uint64
		net := &actortest.Network{Bonded: []codec.PeerID{peer.ID}}
		net.OnOpenSync = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := actortest.StreamPair(1 << 20)
			go peer.Serve(theirs)
			return ours, nil
		}
		net.OnCall = func(_ context.Context, _ codec.PeerID, m codec.Message) (codec.Answer, error) {
			mu.Lock()
			defer mu.Unlock()
			if _, members := m.(*codec.Members); members {
				a := actortest.VotersAnswer(peer.ID)
				if removed {
					a.Config.Index, a.Config.Removed = 1000, []codec.Removal{{RaftID: codec.RaftID(mine.Load()), Index: 300}}
				}
				return a, nil
			}
			if removed {
				return codec.Answer{Status: codec.CallRemoved, Index: 300}, nil
			}
			return codec.Answer{Status: codec.CallUnavailable}, nil
		}
		x := newLone(t, false, net)
		mine.Store(uint64(x.cfg.Ledger.RaftID()))
		x.Bonded(peer.ID, codec.LogID{}, true)
		require.NoError(t, x.Applied(x.context(), log.Ends[1].Index))
		x.RaftAnswered(peer.ID, &codec.RemovedAt{Index: 1000})
		time.Sleep(3 * time.Second)
		require.NoError(t, x.Err())
		mu.Lock()
		removed = true
		mu.Unlock()
		x.requireRemoved(300)
	})
}

// A joiner does not wait for the voters that another joiner names, because these may have been
// replaced.
func TestJoinThroughJoiner(t *testing.T) {
	log := actortest.NewLog(t, 2, 1000, "a")
	synctest.Test(t, func(t *testing.T) {
		peer, began := actortest.Peers(log, 1, 2)[0], time.Now()
		net := &actortest.Network{Bonded: []codec.PeerID{peer.ID}}
		net.OnOpenSync = func(context.Context, codec.PeerID) (Stream, error) {
			ours, theirs := actortest.StreamPair(1 << 20)
			go peer.Serve(theirs)
			return ours, nil
		}
		net.OnCall = func(_ context.Context, _ codec.PeerID, m codec.Message) (codec.Answer, error) {
			if _, asks := m.(*codec.Members); !asks {
				return codec.Answer{Status: codec.CallUnavailable}, nil
			}
			if time.Since(began) < time.Second {
				return actortest.VotersAnswer("x", "y", "z"), nil
			}
			return actortest.VotersAnswer(peer.ID), nil
		}
		x := newLone(t, false, net)
		x.Bonded(peer.ID, codec.LogID{}, true)
		require.NoError(t, x.Applied(x.context(), log.Ends[1].Index))
		require.Less(t, time.Since(began), 10*time.Second, "it has not waited for silent voters")
	})
}

// A change fails with the leader's reason, or with an error that says what is unknown.
func TestChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("a")
		mine := x.cfg.Ledger.RaftID()
		var refused *RefusedError
		for _, m := range []codec.Message{
			&codec.Remove{RaftID: mine}, &codec.Remove{RaftID: mine + 1}, &codec.Promote{RaftID: mine + 1}, &codec.Transfer{RaftID: mine + 1},
		} {
			_, err := x.Change(x.context(), m)
			require.ErrorAs(t, err, &refused, "%T", m)
			require.NotEmpty(t, refused.Reason)
		}
		require.ErrorAs(t, x.Leave(x.context()), &refused, "the last voter stays")
		require.False(t, x.leaving.Load())
		x.execute("b")
		_, err := x.Change(x.context(), &codec.Transfer{RaftID: mine})
		require.NoError(t, err, "it leads already")
		config, err := x.Change(x.context(), &codec.Retarget{Voters: 5})
		require.NoError(t, err)
		require.Equal(t, 5, config.Target)
	})
}

// A member that removes itself may stop before the leader's answer arrives.
func TestRemoveItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("a")
		x.fail(&RemovedError{Index: 5})
		<-x.Done()
		mine := x.cfg.Ledger.RaftID()
		_, err := x.Change(x.context(), &codec.Remove{RaftID: mine})
		require.NoError(t, err)
		_, err = x.Change(x.context(), &codec.Remove{RaftID: mine + 1})
		require.ErrorIs(t, err, ErrClosed)
	})
}

func TestChangePending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, false, &actortest.Network{}) // no leader
		_, err := x.Change(x.context(), &codec.Remove{RaftID: 5})
		require.ErrorIs(t, err, ErrNoLeader)
		require.NotErrorAs(t, err, new(*UnknownOutcomeError), "nobody has it")
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// A remote leader that does not answer, or has only accepted the change, may still
// carry it out.
func TestChangeMaybe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		answer, err := codec.Answer{}, actortest.ErrNoNetwork
		net := &actortest.Network{OnCall: func(context.Context, codec.PeerID, codec.Message) (codec.Answer, error) {
			mu.Lock()
			defer mu.Unlock()
			return answer, err
		}}
		x := newLone(t, false, net)
		synctest.Wait()
		x.leader.view = func() *raft.View { return &raft.View{Status: consensus.Status{Leader: "other"}} }
		_, got := x.Change(x.context(), &codec.Remove{RaftID: 5})
		require.ErrorAs(t, got, new(*UnknownOutcomeError))
		require.ErrorContains(t, got, "the leader did not answer")
		mu.Lock()
		answer, err = codec.Answer{Status: codec.CallUnavailable, Reason: "it must wait"}, nil
		mu.Unlock()
		_, got = x.Change(x.context(), &codec.Remove{RaftID: 5})
		require.ErrorContains(t, got, "not done yet (it must wait)")
		require.ErrorAs(t, got, new(*UnknownOutcomeError))
		time.AfterFunc(time.Second, func() {
			mu.Lock()
			defer mu.Unlock()
			answer = codec.Answer{Status: codec.CallOK, Config: codec.Configuration{Index: 9}}
		})
		config, got := x.Change(x.context(), &codec.Remove{RaftID: 5})
		require.NoError(t, got, "it asks again")
		require.EqualValues(t, 9, config.Index)
	})
}

// M1: any member tells a removed node about the removal, and ignores its messages.
func TestAnyMemberTellsTheRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 1)
		gone, follower := x.members[3], x.others(x.leader())[0]
		id := gone.cfg.Ledger.RaftID()
		x.isolate(gone, true)
		follower.change(t, &codec.Remove{RaftID: id})
		time.Sleep(time.Second) // in a bubble
		at, _ := follower.view().Config.RemovedAt(id)
		require.NotZero(t, at)
		open := codec.RaftOpen{From: id, To: follower.cfg.Ledger.RaftID()}
		for _, m := range []codec.Message{&open, &codec.RaftBatch{Messages: [][]byte{{1}}}, &codec.Progress{}} {
			require.Equal(t, []codec.Message{&codec.RemovedAt{Index: at}}, follower.RaftReceived(gone.id, open, m))
		}
		require.Zero(t, follower.Counts().Raft.Refused, "Raft has not seen them")
	})
}

// A member that is started with another role asks for that role.
func TestMemberAsksForItsRole(t *testing.T) {
	for _, role := range []codec.Role{codec.RoleVoter, codec.RoleObserver} {
		synctest.Test(t, func(t *testing.T) {
			joins := make(chan codec.Role, 100)
			net := &actortest.Network{Bonded: []codec.PeerID{"other"}}
			net.OnCall = func(_ context.Context, _ codec.PeerID, m codec.Message) (codec.Answer, error) {
				if j, ok := m.(*codec.Join); ok {
					joins <- j.Role
				}
				return codec.Answer{Status: codec.CallUnavailable}, nil
			}
			l := actortest.OpenLedger(t, actortest.Self)
			require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
			g := New(Config{
				Self: actortest.Self, Group: actortest.Group, Ledger: l, State: actortest.NewState(t).State, Machines: &state.Machines{Procedures: actortest.Procedures}, Role: role,
				Addrs: func() []string { return nil }, Random: func([]byte) {}, Logger: actortest.Discard(),
			})
			g.Start(net)
			time.Sleep(5 * time.Second)
			g.Close()
			require.NoError(t, l.Close())
			time.Sleep(2 * time.Millisecond) // for the library's goroutine after a dead letter
			if role == codec.RoleVoter {
				require.Empty(t, joins, "it is what it wants to be")
			} else {
				require.Equal(t, codec.RoleObserver, <-joins)
			}
		})
	}
}

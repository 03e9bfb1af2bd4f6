package actors

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/raft"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// P2: a call to a leader that does not answer is cancelled when another node leads, and
// sent to that one.
func TestSilentLeaderIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &actortest.Network{OnCall: func(ctx context.Context, to codec.PeerID, _ codec.Message) (codec.Answer, error) {
			if to == "paused" {
				<-ctx.Done()
				return codec.Answer{}, ctx.Err()
			}
			return codec.Answer{Status: codec.CallOK}, nil
		}}
		var view atomic.Pointer[raft.View]
		l := &leaderCalls{
			self: actortest.Self, sched: actor.Goroutines(t.Context().Done()), view: view.Load, network: actor.Async(t.Context(), net), cancel: map[int]func(){},
		}
		view.Store(&raft.View{Status: consensus.Status{Leader: "paused"}})
		began := time.Now()
		time.AfterFunc(time.Second, func() {
			view.Store(&raft.View{Status: consensus.Status{Leader: "other"}})
			l.cancelAll()
		})
		ask := func() (answer codec.Answer, err error) {
			done := make(chan struct{})
			l.ask(&codec.Propose{}, time.Minute, func(a codec.Answer, e error) { answer, err = a, e; close(done) })
			<-done
			return answer, err
		}
		_, err := ask()
		require.Error(t, err, "whether the paused one has it is not known")
		require.Equal(t, time.Second, time.Since(began))
		answer, err := ask()
		require.NoError(t, err)
		require.Equal(t, codec.CallOK, answer.Status)
	})
}

// watchedNetwork is a network whose peers are alive until a time.
type watchedNetwork struct {
	*actortest.Network
	until time.Time
}

func (n watchedNetwork) Alive(codec.PeerID) bool { return time.Now().Before(n.until) }

// A write or a strong read that has no answer outlasts its timeout while the peer is alive. Other calls do not.
func TestCallsWaitForALivePeer(t *testing.T) {
	const timeout = 5 * time.Second
	write := &codec.Propose{Commands: [][]byte{{1}}}
	for _, c := range []struct {
		m           codec.Message
		alive, want time.Duration
	}{
		{write, 0, timeout},
		{write, time.Minute, time.Minute},
		{write, time.Hour, 10 * time.Minute},
		{&codec.ReadIndex{}, time.Minute, time.Minute},
		{&codec.Propose{}, time.Minute, timeout},
		{&codec.Members{}, time.Minute, timeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, ended := time.Now(), make(chan error)
			net := &actortest.Network{OnCall: func(ctx context.Context, _ codec.PeerID, _ codec.Message) (codec.Answer, error) {
				<-ctx.Done()
				return codec.Answer{}, ctx.Err()
			}}
			actor.Async(t.Context(), watchedNetwork{net, began.Add(c.alive)}).Call("leader", c.m, timeout, func(_ codec.Answer, err error) { ended <- err })
			require.Error(t, <-ended)
			require.Equal(t, c.want, time.Since(began), "%+v", c)
		})
	}
}

// farNetwork is a network with one version and one round trip for all peers.
type farNetwork struct {
	Port
	version uint64
	trip    time.Duration
}

func (n farNetwork) Version(codec.PeerID) uint64          { return n.version }
func (n farNetwork) RoundTrip(codec.PeerID) time.Duration { return n.trip }

func TestOverlap(t *testing.T) {
	for name, c := range map[string]struct {
		network                   farNetwork
		members, proposals, reads int
	}{
		"near":         {farNetwork{nil, codec.LinkVersion, time.Millisecond}, 3, 1, 1},
		"far":          {farNetwork{nil, codec.LinkVersion, time.Second}, 3, 32, 32},
		"older leader": {farNetwork{nil, codec.ClockVersion, time.Second}, 3, 1, 32},
		"large group":  {farNetwork{nil, codec.LinkVersion, time.Second}, 100, 2, 2},
	} {
		v := &raft.View{Status: consensus.Status{Leader: "leader"}}
		v.Members.Members = slices.Repeat([]codec.Member{{Role: codec.RoleVoter}}, c.members)
		l := &leaderCalls{view: func() *raft.View { return v }, network: c.network}
		require.Equal(t, []int{c.proposals, c.reads}, []int{l.proposalOverlap(), l.readOverlap()}, name)
	}
}

package actors

import (
	"context"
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

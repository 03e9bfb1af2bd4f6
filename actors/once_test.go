package actors

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// The commands of a node's own session survive a change of the leader: each is applied
// once on every member.
func TestCommandsInFlightWhileLeadersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 1)
		commands := 0
		for range 3 {
			l := x.leader()
			var calls []<-chan tried
			for i := range 20 {
				for _, m := range append(x.others(l), x.members[3]) {
					name := fmt.Sprint(commands, i, m.id)
					calls = append(calls, m.run(t.Context(), func() (*Call, error) { return m.Begin(actortest.Echo(name)) }))
					commands++
				}
				if i == 10 {
					x.isolate(l, true)
				}
				time.Sleep(meshDelay / 2)
			}
			for _, c := range calls {
				r := <-c
				require.NoError(t, r.err)
				require.NoError(t, r.Err)
			}
			x.isolate(l, false)
			x.leader()
		}
		x.requireApplied(x.leader(), commands)
	})
}

// When 4,096 other sessions have replaced a node's session, the node opens a new one for its next request.
func TestEvictedSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("own")
		for i := range state.MaxSessions {
			open := codec.AppendCommand(nil, codec.Command{Payload: fmt.Appendf(nil, "%016d", i)})
			taken := make(chan codec.Answer, 1)
			x.Ask("other", &codec.Propose{Commands: [][]byte{open}}, func(a codec.Answer) { taken <- a })
			require.Equal(t, codec.CallOK, (<-taken).Status)
		}
		synctest.Wait()
		x.execute("lucky")
		last, _ := x.state.Last()
		require.Equal(t, "lucky", last)
	})
}

// If the answer has arrived when ctx ends, the answer counts.
func TestAwaitPrefersTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		for range 50 { // select picks randomly
			call, err := x.Begin(actortest.Echo("x"))
			require.NoError(t, err)
			time.Sleep(time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			o, _, err := x.Await(ctx, call)
			require.NoError(t, err)
			require.NotZero(t, o.Index)
		}
	})
}

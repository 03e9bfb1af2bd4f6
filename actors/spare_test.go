package actors

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// While writes follow each other quickly, one voter gets them late. Whichever voter fails, no write waits long.
func TestSpareVoter(t *testing.T) {
	for failing := range 2 {
		synctest.Test(t, func(t *testing.T) {
			x := newMesh(t, 0)
			l := x.leader()
			voters := x.others(l)
			l.execute(t, "open the session")
			var (
				writers sync.WaitGroup
				lag     [2]codec.Index
				longest [2]time.Duration
			)
			for w := range 2 {
				writers.Go(func() {
					for i := range 40 {
						if w == 0 && i == 30 {
							x.isolate(voters[failing], true)
						}
						began := time.Now()
						at := l.execute(t, "write").Index
						longest[w] = max(longest[w], time.Since(began))
						if i < 30 {
							lag[w] = max(lag[w], at-min(at, voters[0].Status().Applied, voters[1].Status().Applied))
						}
					}
				})
			}
			writers.Wait()
			require.Greater(t, max(lag[0], lag[1]), codec.Index(8))
			require.LessOrEqual(t, max(longest[0], longest[1]), 2*consensus.ReviewEvery+4*meshDelay)
		})
	}
}

// A batch that waits for writers who do not return begins after a moment.
func TestBatchDoesNotWaitForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("open the session")
		time.Sleep(time.Second) // in a bubble
		var calls []*Call
		for range 100 {
			call, err := x.Begin(actortest.Echo("once"))
			require.NoError(t, err)
			calls = append(calls, call)
		}
		for _, call := range calls {
			_, _, err := x.Await(x.context(), call)
			require.NoError(t, err)
		}
		synctest.Wait()
		began := time.Now()
		x.execute("alone")
		require.Less(t, time.Since(began), 5*time.Millisecond)
	})
}

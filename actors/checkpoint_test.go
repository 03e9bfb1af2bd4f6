package actors

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A member makes a checkpoint before anybody asks for one, and the next one when enough was written.
func TestPreparedCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newHanding(t, 9, 4<<10)
		synctest.Wait()
		x.replay.checkpoints.provider, x.replay.checkpoints.least = x.askerID, 1
		made := func(blocks int) {
			x.requireApplied(blocks)
			var list []checkpointMade
			for len(list) == 0 {
				time.Sleep(prepareEvery / 2) // in a bubble
				list = ofType[checkpointMade](x.asker.take())
			}
			require.Equal(t, x.log.ends[blocks-1].Index, list[0].Index)
			x.replay.checkpoints.named.Store(&list[0].Checkpoint.Checkpoint)
			time.Sleep(time.Hour)
			require.Empty(t, ofType[checkpointMade](x.asker.take()), "the last one is good enough")
		}
		x.release(0, 3)
		made(3)
		x.release(3, 9)
		made(9)
	})
}

// Members look at different moments. While the group writes, they choose the same index nearly always.
func TestCommonIndex(t *testing.T) {
	require.EqualValues(t, 1234, commonIndex(1234, 0, prepareWithin))
	dice := rand.New(rand.NewPCG(1, 1))
	same := 0
	const rounds = 1000
	for range rounds {
		rate, at := 1+dice.Float64()*1e5, dice.Float64()*1e9
		look := func() codec.Index { // within an interval
			now := at + rate*dice.Float64()
			growth := rate * (0.95 + dice.Float64()/10)
			index := commonIndex(codec.Index(now), codec.Index(growth), prepareWithin)
			require.GreaterOrEqual(t, index, codec.Index(now))
			require.LessOrEqual(t, index, codec.Index(now+growth*prepareWithin+1))
			return index
		}
		if a, b, c := look(), look(), look(); a == b && b == c {
			same++
		}
	}
	require.Greater(t, same, rounds*7/10)
}

// After a checkpoint that a member asked for, the next request has to wait. After a prepared one it does not.
func TestOnlyRequestsRest(t *testing.T) {
	for _, prepared := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x := newHanding(t, 3, 4<<10)
			synctest.Wait()
			c := &x.replay.checkpoints
			c.prepared, c.rest = prepared, time.Now().Add(time.Minute)
			x.replay.send(markWanted{1000})
			synctest.Wait()
			require.Equal(t, prepared, c.mark == 1000)
		})
	}
}

package replay

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// A member makes a checkpoint before anybody asks for one, and the next one when enough was written.
func TestPreparedCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 9, 4<<10)
		synctest.Wait()
		var offered atomic.Pointer[codec.Checkpoint]
		offered.Store(&codec.Checkpoint{})
		x.replay.checkpoints.least, x.replay.checkpoints.offered = 1, func() codec.Checkpoint { return *offered.Load() }
		made := func(blocks int) {
			x.requireApplied(blocks)
			var list []provider.CheckpointMade
			for len(list) == 0 {
				time.Sleep(upkeepEvery / 2) // in a bubble
				list = actortest.OfType[provider.CheckpointMade](x.others.Take())
			}
			require.Equal(t, x.log.Ends[blocks-1].Index, list[0].Index)
			synctest.Wait()
			require.Equal(t, list[0].Index, x.replay.checkpoints.cached, "the group is quiet")
			offered.Store(&list[0].Checkpoint.Checkpoint)
			time.Sleep(time.Hour)
			require.Empty(t, actortest.OfType[provider.CheckpointMade](x.others.Take()), "the last one is good enough")
		}
		x.store(0, 3)
		made(3)
		x.store(3, 9)
		made(9)
	})
}

// A member prepares no checkpoint while it serves a fast catch-up.
func TestPreparingWaitsForJoiner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 3, 4<<10)
		synctest.Wait()
		began := time.Now()
		x.replay.checkpoints.least, x.replay.upkeep.served = 1, func() provider.Counts {
			return provider.Counts{Bytes: uint64(min(time.Since(began).Seconds(), 5) * 100e6)}
		}
		x.store(0, 3)
		time.Sleep(5500 * time.Millisecond) // in a bubble
		require.Empty(t, actortest.OfType[provider.CheckpointMade](x.others.Take()))
		time.Sleep(2 * upkeepEvery) // in a bubble
		require.Len(t, actortest.OfType[provider.CheckpointMade](x.others.Take()), 1)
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
func TestOnlyRequestsBackOff(t *testing.T) {
	for _, prepared := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			x := newReplaying(t, 3, 4<<10)
			synctest.Wait()
			c := &x.replay.checkpoints
			c.prepared, c.backoffUntil = prepared, time.Now().Add(time.Minute)
			x.Send(MarkWanted{1000})
			synctest.Wait()
			require.Equal(t, prepared, c.mark == 1000)
		})
	}
}

// One peer names an index that nobody will reach, again and again. Others must get a checkpoint all the same.
func TestImpossibleMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 3, 4<<10)
		x.store(0, 3)
		x.requireApplied(3)
		x.others.Take()
		for i := range 6000 { // a minute
			x.Send(MarkWanted{1 << 50})
			if i%10 == 0 {
				x.Send(MarkWanted{x.log.Ends[2].Index})
			}
			time.Sleep(10 * time.Millisecond) // in a bubble
			if len(actortest.OfType[provider.CheckpointMade](x.others.Take())) > 0 {
				return
			}
		}
		t.Error("no checkpoint was made in a minute")
	})
}

// changingStore is a store whose size and compactions a test sets.
type changingStore struct {
	*state.Memory
	size                atomic.Int64
	compacting, rewrote atomic.Bool
}

func (s *changingStore) Size() int64                         { return s.size.Load() }
func (s *changingStore) Compacting() bool                    { return s.compacting.Load() }
func (s *changingStore) Reclaim(bool) (rewrote, pinned bool) { return s.rewrote.Swap(false), false }

// An idle member prepares its checkpoint after its compactions. Later ones leave it alone, unless many rows were deleted.
func TestPreparedCheckpointOutlivesCompactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, store := newReplaying(t, 3, 4<<10), &changingStore{Memory: state.NewMemory()}
		synctest.Wait()
		_, err := x.state.Replace(time.Now(), store)
		require.NoError(t, err)
		var offered atomic.Pointer[codec.Checkpoint]
		offered.Store(&codec.Checkpoint{})
		x.replay.checkpoints.least, x.replay.checkpoints.offered = 1, func() codec.Checkpoint { return *offered.Load() }
		later := func() []any {
			time.Sleep(time.Minute) // in a bubble
			return x.others.Take()
		}
		store.size.Store(1000)
		store.compacting.Store(true)
		x.store(0, 3)
		require.Empty(t, later())

		time.Sleep(upkeepEvery * 3 / 4) // in a bubble
		store.compacting.Store(false)
		time.Sleep(upkeepEvery) // in a bubble
		made := actortest.OfType[provider.CheckpointMade](x.others.Take())
		require.Len(t, made, 1)
		offered.Store(&made[0].Checkpoint.Checkpoint)

		store.size.Store(800)
		store.rewrote.Store(true)
		require.Empty(t, later())

		store.size.Store(700)
		require.Contains(t, later(), provider.SpaceWanted{MaxIdle: preparedIdle})
	})
}

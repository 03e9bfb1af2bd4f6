package storer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/catchup"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A state that is behind gets its blocks from memory if it soon has room for them. A state that hangs reads them from the
// ledger later, and the catch-up continues.
func TestStorerWaitsForReplay(t *testing.T) {
	log := actortest.NewLog(t, 6, 4<<10, "a")
	synctest.Test(t, func(t *testing.T) {
		env, rows := actortest.NewEnv(t, actortest.OpenLedger(t, actortest.Self), nil), actortest.NewState(t).State
		var r replay.Actor
		r.Start(env, replay.Config{State: rows, Executor: state.NewExecutor(rows, nil), Client: actortest.NewClient(), Provider: &provider.Actor{}})
		var at actor.Address
		Start(&at, env, &r)
		sender := actortest.NewInbox(env)

		store := func(from, to uint64) {
			m := StoreBlocks{Release: catchup.Release{First: from, Blocks: log.Blocks[from:to]}, Reply: &sender.Address}
			for _, b := range m.Blocks {
				m.Leaves = append(m.Leaves, codec.Leaf(b))
			}
			at.Send(m)
		}
		stored := func() int {
			synctest.Wait()
			return len(actortest.OfType[Stored](sender.Take()))
		}
		requireApplied := func(blocks int) {
			synctest.Wait()
			v, _ := r.View()
			require.Equal(t, log.Ends[blocks-1].Index, v.Applied)
			require.Zero(t, r.Queued())
		}
		hang := func() (resume func()) { // and use up the room with entries that it has applied
			resumed := make(chan struct{})
			r.Send(replay.Wait{Ctx: t.Context(), Done: func() { <-resumed }})
			for queued := int64(-1); queued != r.Queued(); r.Apply(log.Entries[2:10]) {
				queued = r.Queued()
			}
			return func() { close(resumed) }
		}

		store(0, 2)
		require.Equal(t, 1, stored())
		requireApplied(2)

		resume := hang()
		store(2, 4)
		time.Sleep(replayTimeout - time.Millisecond)
		require.Zero(t, stored())
		resume()
		require.Equal(t, 1, stored())
		requireApplied(4)

		resume = hang()
		store(4, 6)
		time.Sleep(replayTimeout - time.Millisecond)
		require.Zero(t, stored())
		time.Sleep(time.Millisecond)
		require.Equal(t, 1, stored())
		resume()
		requireApplied(6)
	})
}

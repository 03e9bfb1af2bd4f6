package replay

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// replaying is a replay actor on an empty ledger, in a synctest bubble.
type replaying struct {
	Actor
	t      *testing.T
	log    *actortest.Log
	ledger *ledger.Ledger
	state  *actortest.State
	replay *replayer
	others *actortest.Inbox // the Raft actor, the coordinator and the provider
}

func newReplaying(t *testing.T, blocks, size int) *replaying {
	x := &replaying{t: t, log: actortest.NewLog(t, blocks, size, "a"), ledger: actortest.OpenLedger(t, actortest.Self), state: actortest.NewState(t)}
	env := actortest.NewEnv(t, x.ledger, nil)
	x.others = actortest.NewInbox(env)
	x.replay = newReplayer(&x.Actor, env, Config{
		State: x.state.State, Executor: state.NewExecutor(x.state.State, nil), Client: actortest.NewClient(),
		Raft: &x.others.Address, Provider: &provider.Actor{},
	})
	x.replay.checkpoints.provider = &x.others.Address
	x.replay.Spawn(&x.Address, "replay", x.replay, env.Fail)
	return x
}

// decoded returns the entries of a block.
func (x *replaying) decoded(block int) []codec.Entry {
	b, err := ledger.DecodeBlock(x.log.Blocks[block], codec.Leaf(x.log.Blocks[block]))
	require.NoError(x.t, err)
	return b.Entries
}

// hand sends a block to replay, like the storer.
func (x *replaying) hand(block int) { require.True(x.t, x.ApplyOrWait(x.decoded(block), nil)) }

// store stores the blocks [from, to), and lets replay read them.
func (x *replaying) store(from, to int) {
	require.NoError(x.t, x.ledger.Release(uint64(from), x.log.Blocks[from:to]))
	x.Send(Advance{To: x.log.Ends[to-1].Index})
}

func (x *replaying) requireApplied(blocks int) {
	x.t.Helper()
	synctest.Wait()
	require.Equal(x.t, x.log.Ends[blocks-1].Index, x.view.Load().Applied)
	require.Zero(x.t, x.Queued())
	require.Empty(x.t, x.replay.ahead)
}

// Blocks that arrive too early are kept and not read again: in this test, the ledger
// does not have them.
func TestBlocksAheadWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 6, 4<<10)
		require.NoError(t, x.ledger.Release(0, x.log.Blocks[:2]))
		x.hand(2)
		x.hand(3)
		x.hand(3) // from Raft and from catch-up
		x.hand(2)
		x.hand(4)
		synctest.Wait()
		require.Zero(t, x.view.Load().Applied, "nothing may be applied yet")
		require.Equal(t, 3, len(x.replay.ahead))
		x.Send(Advance{To: x.log.Ends[4].Index})
		x.requireApplied(5)
		x.hand(4)
		x.hand(5) // the next block is applied at once
		x.requireApplied(6)
	})
}

// Raft sends entries that replay is just reading, and later ones, which the ledger may
// not have yet.
func TestReadingIsOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 6, 4<<10)
		require.NoError(t, x.ledger.Release(0, x.log.Blocks[:3]))
		proceed := make(chan struct{}) // replay waits for it
		x.Send(Wait{Ctx: t.Context(), Done: func() { <-proceed }})
		x.Send(Advance{To: x.log.Ends[2].Index})
		for block := range 5 {
			x.hand(block)
		}
		close(proceed)
		x.requireApplied(5)
	})
}

// slowReads is a ledger whose reads wait for go.
type slowReads struct {
	*ledger.Ledger
	proceed chan struct{}
}

func (s slowReads) Read(from, to codec.Index, maxBytes int) ([]codec.Entry, error) {
	<-s.proceed
	return s.Ledger.Read(from, to, maxBytes)
}

// Replay reads the log while the state of the others arrives, and the log begins anew.
func TestRebaseWhileReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 9, 4<<10)
		synctest.Wait()
		slow := slowReads{x.ledger, make(chan struct{})}
		x.replay.Ledger = slow
		require.NoError(t, x.ledger.Release(0, x.log.Blocks[:3]))
		x.Send(Advance{To: x.log.Ends[2].Index})
		synctest.Wait() // it is reading

		of, list := actortest.PagesAt(t, x.log, 8)
		in, err := x.state.Receive(of)
		require.NoError(t, err)
		require.NoError(t, in.Add(list))
		x.Send(ReplaceState{Session: 7, At: of.Index, Pages: in, Reply: &x.others.Address})
		synctest.Wait()
		align := actortest.OfType[AlignLog](x.others.Take())
		require.Len(t, align, 1)
		require.NoError(t, groupdir.Align(x.ledger, align[0].Origin))
		x.Send(LogAligned(align[0]))
		synctest.Wait()
		require.Equal(t, []any{StateReplaced{Session: 7}}, x.others.Take())
		close(slow.proceed)
		x.requireApplied(8)
	})
}

// Cancelled waiters are removed.
func TestWaitersAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newReplaying(t, 1, 4<<10)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 * minSweep {
			x.Send(Wait{Ctx: ctx, At: 1 << 40})
		}
		synctest.Wait()
		require.LessOrEqual(t, len(x.replay.waiters), 2*minSweep)
	})
}

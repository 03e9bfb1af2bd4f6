package replay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// session is the index of the entry that opens the session of a leading.
const session = 2

// leading is a replay actor that leads near voters. Its client has one session.
type leading struct {
	*replaying
	last codec.Index // of the log
}

// newWaiting returns a leader whose second write waits for the round of the first, and the proposal of that round.
func newWaiting(t *testing.T) (*leading, Proposal) {
	x := &leading{replaying: newReplaying(t, 1, 4<<10), last: 1}
	synctest.Wait()
	x.replay.execution.executor = state.NewExecutor(x.state.State, actortest.Procedures)
	x.Apply([]codec.Entry{{Index: 1, Term: 1, Kind: codec.KindNoop}})
	x.Send(Leads{Term: 1, After: 1})
	nonce := state.Nonce(actortest.Self, [codec.OpenNonce / 2]byte{})
	x.execute(codec.Command{Payload: nonce[:]})
	x.commit(x.proposals())
	x.write(1)
	first := x.proposals()
	require.Len(t, first, 1)
	x.write(2)
	require.Empty(t, x.proposals())
	return x, first[0]
}

func (x *leading) execute(c codec.Command) {
	x.Send(Execute{Peer: actortest.Self, Commands: [][]byte{codec.AppendCommand(nil, c)}, Reply: func(codec.Answer) {}, Near: true})
}

func (x *leading) write(seq uint64) {
	x.execute(codec.Command{Session: session, Seq: seq, Low: 1, Payload: actortest.Echo("write")})
}

func (x *leading) proposals() []Proposal {
	synctest.Wait()
	return actortest.OfType[Proposal](x.others.Take())
}

func (x *leading) commit(proposals []Proposal) {
	for _, p := range proposals {
		for _, data := range p.Commands {
			x.last++
			x.Apply([]codec.Entry{{Index: x.last, Term: p.Term, Kind: codec.KindCommand, Data: data}})
		}
	}
	synctest.Wait()
}

// A round that the log has refused never ends. The batch behind it waits no longer than for a slow round and its writers.
func TestWaitingBatchAfterRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, first := newWaiting(t)
		x.Send(ProposalRefused(first))
		time.Sleep(12 * time.Millisecond) // in a bubble
		x.commit(x.proposals())
		require.True(t, x.state.Ended(session, 2))
		require.False(t, x.state.Ended(session, 1))

		x.write(1)
		time.Sleep(2 * time.Millisecond) // in a bubble
		x.commit(x.proposals())
		require.True(t, x.state.Ended(session, 1))
		time.Sleep(time.Second) // in a bubble
		require.Empty(t, x.proposals())
	})
}

// A new leadership waits neither for a round nor for the requests of the last one.
func TestWaitingBatchAfterLostLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := newWaiting(t)
		x.Send(Leads{})
		x.Send(Leads{Term: 3, After: x.last})
		x.write(3)
		x.commit(x.proposals())
		require.True(t, x.state.Ended(session, 3))
		time.Sleep(time.Second) // in a bubble
		x.commit(x.proposals())
		require.Equal(t, 1, x.state.Applied(), "clients repeat the earlier requests")
	})
}

// Near voters get the writes of many writers in several batches, which overlap in their rounds.
func TestManyWritersShareBatches(t *testing.T) {
	for near, want := range map[bool][]int{true: {64, 64, 73}, false: {200}} {
		synctest.Test(t, func(t *testing.T) {
			x, first := newWaiting(t)
			if !near {
				x.commit([]Proposal{first})
				time.Sleep(time.Second) // in a bubble
				x.proposals()
			}
			m := Execute{Peer: actortest.Self, Reply: func(codec.Answer) {}, Near: near}
			for seq := range uint64(200) {
				m.Commands = append(m.Commands, codec.AppendCommand(nil, codec.Command{Session: session, Seq: 3 + seq, Low: 1, Payload: actortest.Echo("write")}))
			}
			x.Send(m)
			var sizes []int
			for _, p := range x.proposals() {
				sizes = append(sizes, len(p.Commands))
			}
			require.Equal(t, want, sizes)
		})
	}
}

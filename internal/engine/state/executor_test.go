package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// A busy leader leaves the opening of a client session to the next batch. Other clients still open theirs.
func TestOpeningThatWaited(t *testing.T) {
	p := newPair(t, 0)
	x := state.NewExecutor(p.left, nil)
	x.Lead(1, 2)
	opening := func(client byte) []byte {
		nonce := state.Nonce(self, [codec.OpenNonce / 2]byte{client})
		return codec.AppendCommand(nil, codec.Command{Payload: nonce[:]})
	}
	busy, err := x.Begin(p.now)
	require.NoError(t, err)
	require.True(t, x.Add(busy, self, [][]byte{opening(1), opening(2)}))
	busy.Run(func() bool { return true })
	require.NotZero(t, busy.Remaining())
	x.End(busy)
	next, err := x.Begin(p.now)
	require.NoError(t, err)
	next.Continue(busy)
	next.Run(nil)
	x.End(next)
	later, err := x.Begin(p.now)
	require.NoError(t, err)
	require.True(t, x.Add(later, self, [][]byte{opening(3)}))
	require.False(t, later.Empty())
	later.Close()
}

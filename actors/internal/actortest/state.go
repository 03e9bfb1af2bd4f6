package actortest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// State is a state in memory. The procedure echo returns its argument, and stores it.
type State struct{ *state.State }

// NewState returns an empty state.
func NewState(t testing.TB) *State {
	t.Helper()
	s, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	return &State{s}
}

var lastRow = state.Prefix("test", "last")

// Procedures are echo, and remove, which deletes its row.
var Procedures = map[string]state.Procedure{
	"echo": func(tx *state.Tx, argument []byte) (state.Result, []byte) {
		tx.Set(lastRow, argument, 0)
		return state.ResultOK, argument
	},
	"remove": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		tx.Delete(lastRow)
		return state.ResultOK, nil
	},
}

// Echo returns a request that is answered with text.
func Echo(text string) []byte {
	return (&state.Request{Procedure: "echo", Argument: []byte(text)}).Append(nil)
}

// Applied returns how many requests took effect.
func (s *State) Applied() int {
	view, err := s.View()
	if err != nil {
		return -1
	}
	defer view.Close()
	return int(view.At.Version)
}

// Last returns the argument of the last echo, and the state's index.
func (s *State) Last() (string, codec.Index) {
	view, err := s.View()
	if err != nil {
		return err.Error(), 0
	}
	defer view.Close()
	data, _ := state.NewTx(view, nil, true).Get(lastRow)
	return string(data), view.At.Index
}

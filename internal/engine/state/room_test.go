package state_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// S6: which Updates a leader executes while disks are full.
func TestRoom(t *testing.T) {
	large, small, missing := reserveTable+"large", reserveTable+"small", reserveTable+"missing"
	answer := state.Prefix("logmesh", "answers") + "id"
	set := func(tx *state.Tx, key string, size int) { tx.Set(key, []byte(strings.Repeat("x", size)), 0) }
	for _, c := range []struct {
		name string
		last state.Room // the least room that admits it
		do   func(*state.Tx)
	}{
		{"a new row", state.RoomForAll, func(tx *state.Tx) { set(tx, missing, 1) }},
		{"a smaller value", state.RoomForAll, func(tx *state.Tx) { set(tx, large, 1) }},
		{"a row beside a delete of nothing", state.RoomForAll, func(tx *state.Tx) { set(tx, small, 1); tx.Delete(missing) }},
		{"more than it deletes", state.RoomForAll, func(tx *state.Tx) { set(tx, missing, 100); tx.Delete(small) }},
		{"a large value that moves", state.RoomForAll, func(tx *state.Tx) { set(tx, missing, 5000); tx.Delete(large) }},
		{"a large answer", state.RoomForAll, func(tx *state.Tx) { set(tx, answer, 5000); tx.Delete(small) }},
		{"a delete of nothing", state.RoomForDeletes, func(tx *state.Tx) { tx.Delete(missing) }},
		{"a small delete with its answer", state.RoomForDeletes, func(tx *state.Tx) { set(tx, answer, 100); tx.Delete(small) }},
		{"a delete", state.RoomForLast, func(tx *state.Tx) { tx.Delete(small) }},
		{"a clear", state.RoomForLast, func(tx *state.Tx) { tx.Clear(reserveTable, state.End(reserveTable)) }},
		{"a delete with a counter", state.RoomForLast, func(tx *state.Tx) { set(tx, small, 11); tx.Delete(large) }},
		{"a large delete with its answer", state.RoomForLast, func(tx *state.Tx) { set(tx, answer, 100); tx.Delete(large) }},
	} {
		for _, room := range []state.Room{state.RoomForAll, state.RoomForDeletes, state.RoomForLast} {
			l := newLeader(t)
			command := func(seq uint64, do func(*state.Tx)) codec.Command {
				request, err := l.state.Request(l.now, do)
				require.NoError(t, err)
				return codec.Command{Session: 2, Seq: seq, Low: 1, Payload: request}
			}
			l.run(command(1, func(tx *state.Tx) { set(tx, large, 10_000); set(tx, small, 10) }))
			b, err := l.x.Begin(l.now)
			require.NoError(t, err)
			require.True(t, l.x.Add(b, reserving, [][]byte{codec.AppendCommand(nil, command(2, c.do))}))
			b.Limit(room)
			b.Run(nil)
			entries, _ := l.x.End(b)
			require.Equal(t, room > c.last, b.LackedRoom(), "%s with room %d", c.name, room)
			require.Equal(t, b.LackedRoom(), len(entries) == 0)
			if b.LackedRoom() {
				require.Equal(t, []codec.Command{outcome(2, 2, state.ResultOK)}, l.run(command(2, c.do)), "it is executed when there is room")
			}
		}
	}
}

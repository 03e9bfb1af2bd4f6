package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// Of two processes with one identity, the one that no leader counts stops. One proof,
// or several within a moment, stops neither: a leader may still be elected.
func TestDuplicateStops(t *testing.T) {
	duplicate := errors.New("another process runs with our identity")
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		counted, other := x.others(x.leader())[0], x.others(x.leader())[1]
		for range 20 {
			counted.Duplicate(duplicate)
			time.Sleep(time.Second) // in a bubble
		}
		require.NoError(t, counted.Err())
		require.NotEmpty(t, counted.Status().Leader)

		x.isolate(other, true)
		x.until("it misses the leader", func() bool { return other.Status().Leader == "" })
		for range 10 {
			other.Duplicate(duplicate)
		}
		time.Sleep(2 * duplicateTime) // in a bubble
		require.NoError(t, other.Err(), "the other process may have stopped")
		other.Duplicate(duplicate)
		time.Sleep(duplicateTime) // in a bubble
		other.Duplicate(duplicate)
		x.until("it stops", func() bool { return isDone(other.Done()) })
		require.ErrorIs(t, other.Err(), duplicate)
		require.Empty(t, other.cfg.Ledger.(*ledger.Ledger).Lost(), "its directory stays usable")
	})
}

// The only voter of a group leads alone. While it may run twice, it takes no writes,
// because the other process may take some.
func TestDuplicateOfTheOnlyVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLone(t, true, &actortest.Network{})
		x.execute("before")
		x.Duplicate(errors.New("twice"))
		time.Sleep(time.Second) // in a bubble
		command := codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})
		require.Equal(t, codec.CallNotLeader, x.Called(x.context(), actortest.Self, &codec.Propose{Commands: [][]byte{command}}).Status)
		time.Sleep(proofTime) // in a bubble
		x.execute("after")
	})
}

// As in package raft.
const (
	duplicateTime = 5 * time.Second
	proofTime     = 8 * time.Second
)

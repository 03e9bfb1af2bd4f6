package raft

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// A node whose log has its removal stays until a voter states that, too. The ledger remembers the removal.
func TestRemovalWaitsForAVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFollower(t, nil)
		l := b.Ledger.(*ledger.Ledger)
		var stops []error
		b.Fail = func(err error) { stops = append(stops, err) }
		r := removal{base: b, cause: func(at codec.Index) error { return fmt.Errorf("at %d", at) }}

		config := b.core.Configuration()
		r.observe(&View{Open: true, Status: consensus.Status{Config: config}})
		require.False(t, r.inLog, "it has not joined yet")
		r.observe(&View{Open: true, Role: codec.RoleStandby, Status: consensus.Status{Config: config}})
		r.observe(&View{Open: true, Status: consensus.Status{Config: config}})
		require.True(t, r.inLog)

		r.stated("observer", false, config)
		r.stated("founder", true, codec.Configuration{})
		require.Empty(t, stops, "neither knows that the removal is committed")
		r.stated("founder", true, config)
		r.stop(99)
		require.Len(t, stops, 1)
		require.EqualError(t, stops[0], "at 1")
		require.EqualValues(t, 1, l.Removed())
	})
}

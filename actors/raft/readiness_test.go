package raft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A new node is ready when each other voter runs and knows the members. It stays ready.
func TestReadiness(t *testing.T) {
	var r readiness
	now, config := time.Unix(1e9, 0), voters("a", "b")
	config.Index = 9
	reports := map[codec.RaftID]Report{}
	whyNot := func() string {
		why := r.whyNot(now, config, 3, reports)
		r.observe(&View{Open: true, Unready: why})
		return why
	}
	r.observe(&View{}) // before Raft runs
	require.Contains(t, whyNot(), "not added")
	config = config.With(codec.Member{RaftID: 3, Peer: "c", Role: codec.RoleStandby})
	require.Contains(t, whyNot(), "2 of the 3 voters")
	config = config.With(codec.Member{RaftID: 3, Peer: "c", Role: codec.RoleVoter})
	reports[1] = Report{Progress: codec.Progress{RaftApplied: 9}, at: now}
	reports[2] = Report{Progress: codec.Progress{RaftApplied: 9}, at: now.Add(-reportFresh)}
	require.Contains(t, whyNot(), "is away")
	reports[2] = Report{Progress: codec.Progress{RaftApplied: 8}, at: now}
	require.Contains(t, whyNot(), "does not know the present members")
	reports[2] = reports[1]
	require.Empty(t, whyNot())
	now = now.Add(time.Hour)
	require.Empty(t, whyNot())
}

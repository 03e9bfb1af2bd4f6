package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// The voter with the highest priority leads, and all members show it. A transfer stays until a priority changes.
func TestPriorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 1)
		first := x.leader()
		high := x.others(first)[0]
		leadsSoon := func(m *meshMember) {
			t.Helper()
			time.Sleep(time.Minute) // in a bubble
			require.Equal(t, m.id, x.leader().id)
		}
		x.members[3].SetPriority(codec.PriorityHigh) // an observer never leads
		leadsSoon(first)
		high.SetPriority(codec.PriorityHigh)
		leadsSoon(high)
		for _, m := range x.members[3].Status().Members {
			require.Equal(t, m.Peer == high.id || m.Self, m.Priority == codec.PriorityHigh)
		}

		_, err := high.Change(t.Context(), &codec.Transfer{RaftID: first.Status().RaftID})
		require.NoError(t, err)
		leadsSoon(first)
		first.SetPriority(codec.PriorityLow)
		leadsSoon(high)
	})
}

// A leader that stops chooses the best successor at once.
func TestSuccessorOfAStoppingLeader(t *testing.T) {
	for worse := range 2 {
		synctest.Test(t, func(t *testing.T) {
			x := newMesh(t, 0)
			l := x.leader()
			others := x.others(l)
			others[worse].SetPriority(codec.PriorityLow)
			time.Sleep(5 * time.Second) // in a bubble
			l.HandOver()
			time.Sleep(time.Second) // in a bubble
			require.Equal(t, others[1-worse].id, x.leader().id)
		})
	}
}

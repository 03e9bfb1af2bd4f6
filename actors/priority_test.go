package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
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

// A voter that gets the lead for a missing procedure keeps it against a higher priority, until a priority changes.
func TestMissingProcedureOutranksPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		high := x.leader()
		newer := x.others(high)[0]
		high.SetPriority(codec.PriorityHigh)
		newer.SetPriority(codec.PriorityLow)
		time.Sleep(5 * time.Second) // in a bubble
		call := func() state.Result {
			r := <-newer.run(t.Context(), func() (*Call, error) { return newer.Begin((&state.Request{Procedure: string(newer.id)}).Append(nil)) })
			require.NoError(t, r.err)
			return r.Result
		}
		call()
		time.Sleep(2 * time.Minute) // in a bubble
		require.Equal(t, newer.id, x.leader().id)
		require.Equal(t, state.ResultOK, call())

		newer.SetPriority(codec.PriorityNormal)
		time.Sleep(10 * time.Second) // in a bubble
		require.Equal(t, high.id, x.leader().id)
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

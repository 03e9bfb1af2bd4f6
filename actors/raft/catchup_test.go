package raft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/coordinator"
	"github.com/logmesh/logmesh/codec"
)

func newTrigger() (*syncTrigger, *[]coordinator.Want) {
	var wants []coordinator.Want
	s := newSyncTrigger(func(w coordinator.Want) { wants = append(wants, w) })
	return &s, &wants
}

// Without a leader the peers are asked ever more rarely. A leader resets that.
func TestTriggerBacksOffWithoutLeader(t *testing.T) {
	s, wants := newTrigger()
	next := func() (ticks int) {
		for before := len(*wants); len(*wants) == before && ticks < 10*maxNoLeaderTicks; ticks++ {
			s.lookForLeader(1, false)
		}
		s.ended()
		return ticks
	}
	require.Equal(t, []int{50, 100, 200, 400, 400}, []int{next(), next(), next(), next(), next()})
	s.lookForLeader(1, true)
	require.Equal(t, 50, next())

	s.start(coordinator.Want{})
	before := len(*wants)
	s.lookForLeader(1000, false)
	require.Len(t, *wants, before, "a session runs already")
}

// A session is widened for a later snapshot, and only for that.
func TestTriggerReachesTheSnapshot(t *testing.T) {
	s, wants := newTrigger()
	for _, index := range []codec.Index{10, 10, 5, 20} {
		s.reach(index)
	}
	s.ended()
	s.reach(20)
	var asked []codec.Index
	for _, w := range *wants {
		asked = append(asked, w.Until)
	}
	require.Equal(t, []codec.Index{10, 20, 20}, asked)
}

// The state is fetched one session at a time, and with pauses.
func TestTriggerFetchesTheState(t *testing.T) {
	s, wants := newTrigger()
	now := time.Unix(1e9, 0)
	s.lookForState(now, false, false)
	require.Empty(t, *wants)
	s.lookForState(now, true, false)
	s.lookForState(now.Add(time.Hour), true, false)
	s.ended()
	s.lookForState(now.Add(stateRetry-1), false, true)
	require.Len(t, *wants, 1)
	s.lookForState(now.Add(stateRetry), false, true)
	require.Len(t, *wants, 2)
	require.True(t, (*wants)[0].State && !(*wants)[0].InBackground)
	require.True(t, (*wants)[1].State && (*wants)[1].InBackground, "any checkpoint repairs damaged rows")
}

package raft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Reports without news become rare. News, another leader, a new bond and a missing leader end that at once.
func TestResting(t *testing.T) {
	r, now := resting{}, time.Unix(1e9, 0)
	run := func(seconds int, applied codec.Index, leader codec.PeerID) (marks string) {
		for range seconds {
			now = now.Add(time.Second)
			switch due, rests := r.next("observer", codec.Progress{RaftApplied: applied}, leader, now); {
			case due && rests:
				marks += "r"
			case due:
				marks += "n"
			}
		}
		return marks
	}
	require.Equal(t, "nnr", run(62, 1, "a"))
	require.Equal(t, "r", run(1, 1, "a"))
	require.Equal(t, "nnr", run(9, 2, "a"))
	require.Equal(t, "nnr", run(9, 2, "b"))
	r.bondChanged("observer")
	require.Equal(t, "nnr", run(9, 2, "b"))
	require.Equal(t, "nnnnn", run(5, 2, ""))
}

package logmesh

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

func TestMergeReplicas(t *testing.T) {
	got := mergeReplicas([]codec.Replica{
		{Peer: "moved", Parent: "old", Applied: 5, Stale: true, Program: "1"},
		{Peer: "moved", Parent: "new", Applied: 9, Lag: 10, Program: "1", Keys: []byte{1, 2, 3, 4, 5, 6, 7, 8}},
		{Peer: "moved", Parent: "older", Applied: 4, Program: "1"},
		{Peer: "feeder", Parent: "new", Applied: 8, Program: "2", Places: 100},
		{Peer: "stale", Parent: "feeder", Applied: 9, Lag: 99_000, Stale: true, Program: "1"},
	}, []ReplicaStatus{{Peer: "absent", Right: RightRead}, {Peer: "moved", Right: RightWrite, Invitation: "shops"}})
	require.Equal(t, Replicas{
		Connected: 3, Feeders: 1, Stale: 1, Absent: 1, Lag: 99 * time.Second, Versions: map[string]int{"1": 2, "2": 1},
		List: []ReplicaStatus{
			{Peer: "stale", Parent: "feeder", Applied: 9, Lag: 99 * time.Second, Stale: true, Version: "1"},
			{Peer: "feeder", Parent: "new", Applied: 8, Version: "2", Feed: 100},
			{Peer: "moved", Parent: "new", Applied: 9, Lag: 10 * time.Millisecond, Version: "1", Keys: []string{"01020304", "05060708"}, Right: RightWrite, Invitation: "shops"},
			{Peer: "absent", Right: RightRead},
		},
	}, got)
}

// The keys of a fleet take a few rows, also if each replica reports other keys.
func TestReplicaKeys(t *testing.T) {
	list := []ReplicaStatus{{Peer: "absent"}, {Peer: "a", Keys: []string{"1", "2"}}, {Peer: "b", Keys: []string{"2", "1"}}}
	require.Equal(t, []status.ReplicaKeys{
		{Keys: []string{"1", "2"}, Count: 2, Examples: []PeerID{"a", "b"}}, {Keys: []string{}, Count: 1, Examples: []PeerID{"absent"}},
	}, replicaKeys(list))

	for i := range 100 {
		list = append(list, ReplicaStatus{Peer: "odd", Keys: []string{fmt.Sprint(i)}})
	}
	sets := replicaKeys(list)
	require.Len(t, sets, maxKeySets)
	require.Equal(t, status.ReplicaKeys{Keys: []string{}, Count: 103 - maxKeySets, Examples: []PeerID{"absent", "odd", "odd"}}, sets[0])
}

package membership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Any member knows from its own log which nodes were removed. It never says so to a
// node that may be newer than that log, or to a joiner.
func TestRemovedFrom(t *testing.T) {
	config := codec.Configuration{
		Index: 20, Members: []codec.Member{{RaftID: 1, Peer: "a", Role: codec.RoleVoter}},
		Removed: []codec.Removal{{RaftID: 7, Index: 12}},
	}
	for name, c := range map[string]struct {
		from codec.RaftID
		m    codec.Message
		at   codec.Index
		gone bool
	}{
		"a member":                       {1, &codec.Progress{RaftApplied: 5}, 0, false},
		"removed":                        {7, &codec.RaftBatch{}, 12, true},
		"removed, whatever it says":      {7, &codec.Progress{RaftApplied: 50}, 12, true},
		"forgotten, older than our log":  {8, &codec.Progress{RaftApplied: 19}, 20, true},
		"unknown, added after our log":   {8, &codec.Progress{RaftApplied: 20}, 0, false},
		"unknown, a joiner that answers": {8, &codec.RaftBatch{}, 0, false},
		"unknown, the opening":           {8, &codec.RaftOpen{}, 0, false},
	} {
		at, gone := RemovedFrom(config, c.from, c.m)
		require.Equal(t, c.gone, gone, name)
		if gone {
			require.Equal(t, c.at, at, name)
		}
	}
}

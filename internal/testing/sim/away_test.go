package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
)

// An operator removes a node or revokes its invitation, just when the leader removes it for its absence. The node may not return.
func TestExpelledWhileAway(t *testing.T) {
	const s = time.Second
	for way := range uint64(2) {
		expelled := 0
		for at := 12 * s; at < 14*s; at += s / 5 {
			r := simulate(t, Scenario{
				Seed: 1, Voters: 1, Members: []codec.Role{codec.RoleStandby, codec.RoleObserver}, Restrict: true, LastRight: codec.RightOperate,
				Absence: consensus.Absence{Ephemeral: 3 * s, Full: 3 * s, Members: 2}, Ephemeral: 2,
				Horizon: 2, Window: 1 << 16, KeepLog: -1, Heartbeat: 1, ReplaceDead: 30 * s, LinkRate: 1e6, Length: 18 * s,
				Actions: []Action{
					{Kind: doStart},
					{At: 2 * s, Kind: doRestrict},
					{At: 3 * s, Kind: doStart, A: 1},
					{At: 10 * s, Kind: doCrash, A: 1, For: 7 * s},
					{At: 11 * s, Kind: doSlowDisk, Delay: 400 * time.Millisecond, For: 5 * s},
					{At: at, Kind: doExpel, A: 1, Mask: way},
				},
			}, Faults{}, false)
			require.Nil(t, r.Violation, "way %d at %v", way, at)
			expelled += r.Reached["expelled"] + r.Reached["revoked"]
		}
		require.Positive(t, expelled)
	}
}

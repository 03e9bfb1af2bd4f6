package provider

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
)

// fetchOne returns how a lease for the first block ends.
func (x *serving) fetchOne(r *requester, lease uint64) codec.EndReason {
	r.tell(&codec.Fetch{Lease: lease, Ranges: wants(0, 1)})
	_, end := x.lease(r)
	return end.Reason
}

func TestReplicasHaveSessionsOfTheirOwn(t *testing.T) {
	log := actortest.NewLog(t, 40, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		x.applied, x.members["voter"] = 40, true
		var leaves []*requester
		for i := range replicaSessions - feederSessions {
			leaves = append(leaves, x.connect(codec.PeerID(fmt.Sprint("leaf", i)), 1<<10))
		}
		late := x.connect("leaf late", 1<<20)
		require.Equal(t, codec.EndBusy, x.fetchOne(late, 1))
		for _, peer := range []codec.PeerID{"feeder", "voter", "joiner"} {
			require.Equal(t, codec.EndDone, x.fetchOne(x.connect(peer, 1<<20), 1), peer)
		}

		// Nobody reads these leases, so they stay open.
		voter := x.connect("voter", 1<<10)
		for _, r := range append(leaves[:besideMember:besideMember], voter) {
			r.tell(&codec.Fetch{Lease: 1, Ranges: wants(0, 40)})
		}
		require.Equal(t, codec.EndBusy, x.fetchOne(leaves[besideMember], 1), "a member catches up")
		x.lease(voter)
		require.Equal(t, codec.EndDone, x.fetchOne(leaves[besideMember], 2))
	})
}

// A block that this node has not applied may have the replica's revocation.
func TestReplicasGetOnlyAppliedBlocks(t *testing.T) {
	log := actortest.NewLog(t, 40, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		x.applied = 30
		r := x.connect("leaf", 1<<10)
		r.tell(&codec.Fetch{Lease: 1, Ranges: wants(28, 40)})
		numbers, end := x.lease(r)
		require.Equal(t, []uint64{28, 29}, numbers)
		require.Equal(t, []codec.BlockRange{{To: 30}}, end.Held)

		r.tell(&codec.Fetch{Lease: 2, Ranges: wants(0, 40)})
		x.applied, x.revoked = 40, true
		numbers, end = x.lease(r)
		require.Less(t, len(numbers), 30)
		require.Equal(t, codec.EndUnavailable, end.Reason)
	})
}

func TestReplicasChooseNoMarks(t *testing.T) {
	log := actortest.NewLog(t, 1, 100, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		x.connect("leaf", 1<<20).tell(&codec.AvailabilityRequest{Requester: "leaf", Mark: 5})
		x.connect("joiner", 1<<20).tell(&codec.AvailabilityRequest{Requester: "joiner", Mark: 7})
		require.EqualValues(t, 7, x.marks)
	})
}

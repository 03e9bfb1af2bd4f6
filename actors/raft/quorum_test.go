package raft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/status"
)

// Only voters count, including this node if it is one.
func TestUnreachable(t *testing.T) {
	c := codec.Configuration{}
	for i, m := range []codec.Member{
		{Peer: "e", Role: codec.RoleVoter},
		{Peer: "b", Role: codec.RoleVoter},
		{Peer: "c", Role: codec.RoleVoter},
		{Peer: "o", Role: codec.RoleObserver},
		{Peer: "s", Role: codec.RoleStandby},
	} {
		m.RaftID = codec.RaftID(i + 1)
		c = c.With(m)
	}
	bonds := func(peers ...codec.PeerID) []codec.PeerID { return peers }
	require.Nil(t, unreachable(codec.Configuration{}, "e", nil), "nothing is known yet")
	require.Nil(t, unreachable(c, "e", bonds("b")))
	require.Nil(t, unreachable(c, "o", bonds("b", "c", "s")))
	require.Equal(t, &status.NoQuorum{Reachable: 1, Voters: 3, Missing: []codec.PeerID{"b", "c"}}, unreachable(c, "e", bonds("o", "s", "x")))
	require.Equal(t, &status.NoQuorum{Reachable: 1, Voters: 3, Missing: []codec.PeerID{"b", "e"}}, unreachable(c, "o", bonds("c", "s")))
	require.Equal(t, &status.NoQuorum{Reachable: 0, Voters: 3, Missing: []codec.PeerID{"b", "c", "e"}}, unreachable(c, "s", nil))
}

// A voter that has lost its directory is connected, but its vote is lost.
func TestVoterWithoutItsDirectory(t *testing.T) {
	var q quorum
	config, now := voters("a", "b"), time.Unix(1e9, 0)
	tick := func() { q.tick(now, config, "a", 1, []codec.PeerID{"b"}) }
	join := func(id codec.RaftID) {
		q.called(func() codec.Configuration { return config }, Call{Peer: "b", Message: &codec.Join{RaftID: id}})
		tick()
	}
	join(2)
	require.Nil(t, q.lost)
	join(3)
	require.Equal(t, []codec.PeerID{"b"}, q.lost.Missing)

	require.NotNil(t, q.report(&View{At: now, Role: codec.RoleVoter}))
	require.Nil(t, q.report(&View{At: now, Role: codec.RoleVoter, Status: consensus.Status{Leader: "c"}}), "another node leads")
	require.Nil(t, q.report(&View{At: now}), "a joining node has only begun to look")
	require.NotNil(t, q.report(&View{At: now.Add(joinGrace)}))

	q.bondChanged("b")
	tick()
	require.Nil(t, q.lost, "it may return with its directory")
}

package p2p

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// crowded returns a group with links to other members, and the link to a member without a vote. This node has the given
// role.
func crowded(role codec.Role, voters, others int) (*Group, *link) {
	g := &Group{
		net: &Net{liveness: newLiveness()}, links: map[peer.ID]*link{},
		cfg: GroupConfig{Role: func() codec.Role { return role }, Log: func() codec.LogID { return codec.LogID{} }},
	}
	var last *link
	for i := range voters + others {
		last = g.link(peer.ID(fmt.Sprint("peer", i)))
		last.member, last.voter = true, i < voters
	}
	return g, last
}

// In a large group, a member without a vote makes bonds with all voters, and with some others.
func TestNeighbours(t *testing.T) {
	bonds := func(g *Group) (n int) {
		for _, l := range g.links {
			if l.trying = !g.distantLocked(l); l.trying {
				n++
			}
		}
		return n
	}
	g, last := crowded(codec.RoleObserver, 3, 100)
	require.Equal(t, 3+neighbours, bonds(g))
	last.bootstrap = true
	require.False(t, g.distantLocked(last))

	g, _ = crowded(codec.RoleVoter, 3, 100)
	require.Equal(t, 103, bonds(g))
	g, _ = crowded(codec.RoleObserver, 3, codec.FewMembers-4)
	require.Equal(t, codec.FewMembers-1, bonds(g), "all members of a small group have bonds")
	for i := range 100 {
		g.link(peer.ID(fmt.Sprint("stranger", i)))
	}
	require.Equal(t, codec.FewMembers-1, bonds(g), "strangers do not make it large, and need no bonds")
}

// A member that has lost a neighbour wakes the keeper of one distant member.
func TestFindNeighbour(t *testing.T) {
	g, _ := crowded(codec.RoleObserver, 3, 100)
	var neighbour *link
	for _, l := range g.links {
		l.distant = g.distantLocked(l)
		if l.trying = !l.distant; l.trying && !l.voter {
			neighbour = l
		}
	}
	woken := func() (n int) {
		g.findNeighbour()
		for _, l := range g.links {
			n += len(l.poke)
		}
		return n
	}
	require.Zero(t, woken())
	neighbour.failing.reason = "connection refused"
	require.Equal(t, 1, woken())
}

// A node that has not found its group tries one stranger after the other.
func TestStrangersAreTriedInTurn(t *testing.T) {
	g, voter := crowded(0, 1, 0)
	for i := range 100 {
		g.link(peer.ID(fmt.Sprint("stranger", i)))
	}
	tried := func() (n int) {
		g.findNeighbour()
		for _, l := range g.links {
			if l.distant = g.distantLocked(l); !l.distant && !l.member {
				n++
			}
		}
		return n
	}
	for want := range 3 {
		require.Equal(t, want, tried())
	}
	voter.bond = &bond{}
	require.Equal(t, 3, tried(), "the peer has no log either")
	voter.bond.log = codec.LogID{1}
	require.Equal(t, 3, tried())
}

// A node that was away makes a bond with a voter that its configuration lacks, or has without a vote.
func TestAnnouncedVoterIsNotDistant(t *testing.T) {
	g, member := crowded(codec.RoleObserver, 3, 100)
	for _, l := range g.links {
		l.trying = true
	}
	stranger := g.link("stranger")
	for _, l := range []*link{member, stranger} {
		g.heardRole(l.peer, codec.RoleStandby)
		require.True(t, g.distantLocked(l))
		g.heardRole(l.peer, codec.RoleVoter)
		require.False(t, g.distantLocked(l))
	}
	g.heardRole(member.peer, codec.RoleStandby)
	require.True(t, g.distantLocked(member))
}

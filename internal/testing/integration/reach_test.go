package integration_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// A node that is to join by an address which another node has now says so, and names the
// other one.
func TestStaleAddress(t *testing.T) {
	t.Parallel()
	a, _ := member(t, logmesh.NewKey(), true)
	const gone = "12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"
	at, _, _ := strings.Cut(a.Addrs()[0], "/p2p/")
	joining(t, logmesh.GroupConfig{Key: logmesh.NewKey()}, []string{at + "/p2p/" + gone}, "another node", a.ID().Short(), at)
}

// Announced addresses are in the group's configuration from its founding on.
func TestAnnouncedAddressIsInTheConfiguration(t *testing.T) {
	t.Parallel()
	n := openNode(t, logmesh.Config{Announce: []string{"/dns4/node1.example.org/tcp/4001"}})
	g := joinGroup(t, n, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true})
	s := waitFor(t, g, logmesh.Online)
	require.Equal(t, "/dns4/node1.example.org/tcp/4001", s.Members[0].Addrs[0])
	require.Equal(t, logmesh.OwnAddress{Addr: "/dns4/node1.example.org/tcp/4001", Source: "announced"}, s.Reach[0])
	require.True(t, strings.HasPrefix(s.Addrs[0], "/dns4/node1.example.org/tcp/4001/p2p/"))
}

package p2p

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A voter notices that another member answers at the address of one that it reached there. An address at which
// the member never answered proves nothing.
func TestReplaced(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{overTCP, overQUIC} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			boot := func(id byte, listen string, dial ...string) *member {
				cfg := config(id, dial...)
				cfg.Listen = []string{listen}
				return open(t, startNet(t, cfg), nil)
			}
			a := boot(1, transport)
			dial := a.net.Addrs()
			gone, cut := boot(2, transport, dial...), boot(3, transport, dial...)
			bonded(t, a, gone, cut)
			address := gone.net.Listening()[0]
			members := []codec.Member{
				{RaftID: 1, Peer: a.id(), Role: codec.RoleVoter},
				{RaftID: 2, Peer: gone.id(), Addrs: []string{address}},
				{RaftID: 3, Peer: cut.id(), Addrs: []string{address}}, // as on another machine
			}
			a.group.Know(members)
			placed := func() bool {
				return a.group.linked(gone.net.id, func(l *link) bool { return l.place != nil && l.place.addr != nil })
			}
			require.Eventually(t, placed, patience, tick)
			require.Empty(t, a.group.Replaced())

			require.NoError(t, gone.net.Close())
			require.NoError(t, cut.net.Close())
			next := boot(4, address, dial...)
			bonded(t, a, next)
			require.Never(t, func() bool { return len(a.group.Replaced()) > 0 }, 2*time.Second, 10*tick, "it is not a member")
			a.group.Know(append(members, codec.Member{RaftID: 4, Peer: next.id()}))
			require.Eventually(t, func() bool { return len(a.group.Replaced()) > 0 }, patience, tick)
			require.Equal(t, []codec.PeerID{gone.id()}, a.group.Replaced())
		})
	}
}

package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// A ticket names the best address of each member before the second best of any.
func TestTicketNamesEachMember(t *testing.T) {
	const (
		a = "12D3KooWAfBVdmphtMFPVq3GEpcg3QMiRbrwD9mpd6D6fc4CswRw"
		b = "12D3KooWAKVEW1ZydwSRP5QncPpjLSRyRJitRDsnp8TGTYaDPFph"
		c = "12D3KooWAQoUapRZSTc5GZYja6oFnvDQvfcDFL2ihovzMzkwNhdh"
	)
	addrs := func(host int, suffix string) (out []string) {
		for i := range codec.MaxAddrs {
			out = append(out, fmt.Sprintf("/ip4/192.0.2.%d/tcp/%d%s", host, 4001+i, suffix))
		}
		return out
	}
	ticket := logmesh.TicketTo(logmesh.Status{Network: "local", Group: "main", Addrs: addrs(1, "/p2p/"+a), Members: []logmesh.MemberStatus{
		{Peer: a, Self: true, Addrs: addrs(1, "")}, {Peer: b, Addrs: addrs(2, "")}, {Peer: c, Addrs: []string{"nonsense", "/ip4/192.0.2.3/tcp/4001"}},
	}})
	require.NoError(t, ticket.Validate())
	require.Len(t, ticket.Peers, logmesh.MaxTicketPeers)
	require.Equal(t, []string{
		"/ip4/192.0.2.1/tcp/4001/p2p/" + a, "/ip4/192.0.2.2/tcp/4001/p2p/" + b, "/ip4/192.0.2.3/tcp/4001/p2p/" + c, "/ip4/192.0.2.1/tcp/4002/p2p/" + a,
	}, ticket.Peers[:4])
}

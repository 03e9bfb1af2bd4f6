package addrs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

func TestSplit(t *testing.T) {
	direct, relays := Split([]string{
		"/ip4/10.0.0.1/tcp/1/p2p/home", "/ip4/192.0.2.1/tcp/1/p2p/one/p2p-circuit", "/ip4/192.0.2.1/udp/1/quic-v1/p2p/one/p2p-circuit/p2p/home",
		"/p2p/two/p2p-circuit", "",
	})
	require.Equal(t, []string{"/ip4/10.0.0.1/tcp/1/p2p/home", ""}, direct)
	require.Equal(t, []codec.PeerID{"one", "two"}, relays)
}

func TestScopeOf(t *testing.T) {
	for addr, want := range map[string]Scope{
		"/ip4/127.0.0.2/tcp/1": Machine, "/ip6/::1/tcp/1": Machine, "/dns4/localhost/tcp/1": Machine,
		"/ip4/192.168.1.2/tcp/1": Network, "/ip4/100.64.0.9/tcp/1": Network, "/ip6/fd00::1/tcp/1": Network, "/ip6/fe80::1/tcp/1": Network,
		"/ip4/192.0.2.1/tcp/1": Internet, "/ip6/2001:db8::1/tcp/1": Internet, "/dns4/example.org/tcp/1": Internet, "": Internet,
	} {
		require.Equal(t, want, ScopeOf(addr), addr)
	}
}

func TestHidden(t *testing.T) {
	at := func(addrs ...string) status.MemberStatus { return status.MemberStatus{Addrs: addrs} }
	server, lan := at("/ip4/192.0.2.1/tcp/1", "/ip4/10.0.0.1/tcp/1"), at("/ip4/10.0.0.2/tcp/1", "/ip4/192.0.2.9/tcp/1")
	all := []status.MemberStatus{server, lan, at()}
	require.False(t, Hidden(server, all))
	require.False(t, Hidden(at(), all))
	require.True(t, Hidden(lan, all))
	require.False(t, Hidden(lan, all[1:]), "all are in one network")
	require.True(t, Hidden(at("/ip6/2001:db8::1/tcp/1", "/p2p/one/p2p-circuit"), nil))
}

package dht

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/internal/testing/dhttest"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/p2p"
)

func TestMain(m *testing.M) {
	longtest.Parallel(8)
	goleak.VerifyTestMain(m)
}

var secret = []byte("the secret of a group")

// The tests store these addresses, and never dial them.
const (
	direct  = "/ip4/192.168.7.7/tcp/4001"
	relayed = "/ip4/192.168.7.8/tcp/4001/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N/p2p-circuit"
)

// member returns the seed and the id of the i-th node.
func member(t *testing.T, i int) ([]byte, peer.ID) {
	t.Helper()
	seed := fmt.Appendf(nil, "%32d", i)
	name, err := p2p.PeerIDOf(seed)
	require.NoError(t, err)
	id, err := peer.Decode(string(name))
	require.NoError(t, err)
	return seed, id
}

func client(t *testing.T, entries ...string) *Client {
	t.Helper()
	c, err := New(Config{Entries: entries})
	require.NoError(t, err)
	return c
}

// publish publishes addresses of the first node, and returns them as Find does.
func publish(t *testing.T, c *Client, addrs ...string) (want []string) {
	t.Helper()
	seed, id := member(t, 0)
	stored, err := c.Publish(t.Context(), secret, seed, addrs)
	require.NoError(t, err)
	require.Equal(t, addrs, stored)
	for _, addr := range addrs {
		want = append(want, addr+"/p2p/"+id.String())
	}
	return want
}

func find(t *testing.T, c *Client) []string {
	t.Helper()
	found, err := c.Find(t.Context(), secret)
	require.NoError(t, err)
	return found
}

// A record is at the closest nodes, so it is found from the other end of the DHT, also by the library's own lookup.
func TestLargeDHT(t *testing.T) {
	longtest.Skip(t)
	servers := dhttest.Start(t, 45)
	for _, s := range servers {
		_, err := s.GetClosestPeers(t.Context(), string(s.PeerID())) // it meets its neighbours
		require.NoError(t, err)
	}
	want := publish(t, client(t, servers[0].Addr()), direct, relayed)
	require.ElementsMatch(t, want, find(t, client(t, servers[44].Addr())))

	key := records{secret}.key()
	closest, err := servers[20].GetClosestPeers(t.Context(), string(key))
	require.NoError(t, err)
	holders := 0
	for _, s := range servers {
		held, err := s.ProviderStore().GetProviders(t.Context(), key)
		require.NoError(t, err)
		holders += len(held)
		if slices.Contains(closest[:5], s.PeerID()) {
			require.Len(t, held, 1)
		}
	}
	require.Equal(t, replicas, holders)
	providers, err := servers[30].FindProviders(t.Context(), cid.NewCidV1(cid.Raw, key))
	require.NoError(t, err)
	_, id := member(t, 0)
	require.Equal(t, id, providers[0].ID)

	others, err := client(t, servers[0].Addr()).Find(t.Context(), []byte("another secret"))
	require.NoError(t, err)
	require.Empty(t, others)
}

// A visit leaves no connection, and shows the node's identity only where it stores a record.
func TestVisit(t *testing.T) {
	_, id := member(t, 0)
	s := dhttest.Start(t, 1)[0]
	var visitors, asNode atomic.Int32
	s.Host().Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if visitors.Add(1); c.RemotePeer() == id {
			asNode.Add(1)
		}
	}})
	other := dhttest.Start(t, 1, kad.ProtocolPrefix("/other"))[0] // as a member would, it refuses the protocol
	other.Host().Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if c.RemotePeer() == id {
			t.Error("a node that serves no DHT saw the identity")
		}
	}})
	s.Host().Peerstore().AddAddrs(other.PeerID(), other.Host().Addrs(), peerstore.PermanentAddrTTL)
	_, err := s.RoutingTable().TryAddPeer(other.PeerID(), true, false)
	require.NoError(t, err)

	want := publish(t, client(t, s.Addr()), direct)
	require.Eventually(t, func() bool { return len(s.Host().Network().Conns()) == 0 }, longtest.Patience, time.Millisecond)
	require.Equal(t, want, find(t, client(t, s.Addr())), "the addresses outlast the connection")
	require.EqualValues(t, 3, visitors.Load())
	require.EqualValues(t, 1, asNode.Load())
}

// One node of the DHT has only the old address of a member, and another one has both.
func TestOldAndNewAddresses(t *testing.T) {
	a, b := dhttest.Start(t, 1)[0], dhttest.Start(t, 1)[0]
	old := publish(t, client(t, a.Addr(), b.Addr()), direct)
	moved := publish(t, client(t, b.Addr()), "/dns4/node.example.org/tcp/4001")
	require.ElementsMatch(t, append(old, moved...), find(t, client(t, a.Addr(), b.Addr())))
}

// A node of the DHT keeps a limited number of a peer's addresses. The newest one must be among them.
func TestManyMoves(t *testing.T) {
	s, r := dhttest.Start(t, 1)[0], records{secret}
	_, id := member(t, 0)
	for port := range 300 {
		old := r.tagged(id, ma.StringCast(fmt.Sprintf("/ip4/192.168.7.7/tcp/%d", port+1)))
		require.NoError(t, s.ProviderStore().AddProvider(t.Context(), r.key(), peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{old}}))
	}
	want := publish(t, client(t, s.Addr()), direct)
	require.Subset(t, find(t, client(t, s.Addr())), want)
}

// Thousands of false records, and false addresses of a true member, change no result.
func TestFalseRecords(t *testing.T) {
	s := dhttest.Start(t, 1)[0]
	want := publish(t, client(t, s.Addr()), direct)
	mine, theirs := records{secret}, records{[]byte("a guess")}
	_, id := member(t, 0)
	for i := range 2 * maxResults {
		_, liar := member(t, i)
		addr := ma.StringCast(fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", i+1))
		addrs := []ma.Multiaddr{addr, addr[:1], theirs.tagged(liar, addr), mine.tagged(id, ma.StringCast(direct))}
		require.NoError(t, s.ProviderStore().AddProvider(t.Context(), mine.key(), peer.AddrInfo{ID: liar, Addrs: addrs}))
	}
	require.Equal(t, want, find(t, client(t, s.Addr())))
}

func TestManyMembers(t *testing.T) {
	s, r := dhttest.Start(t, 1)[0], records{secret}
	for i := range maxResults + 100 {
		_, id := member(t, i)
		require.NoError(t, s.ProviderStore().AddProvider(t.Context(), r.key(), peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{r.tagged(id, ma.StringCast(direct))}}))
	}
	require.Len(t, find(t, client(t, s.Addr())), maxResults)
}

// Publish says which addresses the nodes have kept, and fails if they drop all.
func TestFilteringNodes(t *testing.T) {
	c := client(t, dhttest.Start(t, 2, kad.AddressFilter(func(addrs []ma.Multiaddr) []ma.Multiaddr {
		return slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool { return has(a, ma.P_CIRCUIT) || !manet.IsPrivateAddr(a) })
	}))[0].Addr())
	seed, _ := member(t, 0)
	stored, err := c.Publish(t.Context(), secret, seed, []string{direct, relayed})
	require.NoError(t, err)
	require.Equal(t, []string{direct}, stored)
	_, err = c.Publish(t.Context(), secret, seed, []string{relayed})
	require.ErrorContains(t, err, "keeps none of this node's addresses")
}

func TestScopes(t *testing.T) {
	_, id := member(t, 0)
	named := &pb.Message_Peer{Id: []byte(id)}
	for _, s := range []string{
		"/ip4/0.0.0.0/tcp/1", "/ip4/169.254.1.1/tcp/1", "/ip4/224.0.0.1/udp/1/quic-v1", "/dns4/example.org/tcp/1", relayed,
		"/ip4/127.0.0.1/tcp/1", direct, "/ip6/2600::1/udp/1/quic-v1",
	} {
		named.Addrs = append(named.Addrs, ma.StringCast(s).Bytes())
	}
	for at, want := range map[string]string{
		"/ip6/2600::2/tcp/1":   "[/ip6/2600::1/udp/1/quic-v1]",
		"/ip4/10.0.0.1/tcp/1":  "[" + direct + " /ip6/2600::1/udp/1/quic-v1]",
		"/ip4/127.0.0.1/tcp/1": "[/ip4/127.0.0.1/tcp/1 " + direct + " /ip6/2600::1/udp/1/quic-v1]",
	} {
		servers := closerServers(slices.Repeat([]*pb.Message_Peer{named}, 100), "", scopeOf(ma.StringCast(at)))
		require.Len(t, servers, replicas)
		require.Equal(t, want, fmt.Sprint(servers[0].Addrs), "named by %s", at)
	}
}

func TestKindsOfEntries(t *testing.T) {
	s := dhttest.Start(t, 1, kad.ProtocolPrefix("/some/company"))[0]
	want := publish(t, client(t, s.Addr()), direct)
	require.Equal(t, want, find(t, client(t, s.Bare())))

	quic, err := dhttest.Listen("/ip4/127.0.0.1/udp/0/quic-v1", nil)
	require.NoError(t, err)
	defer quic.Stop()
	require.Equal(t, publish(t, client(t, quic.Addr()), direct), find(t, client(t, quic.Bare())))

	resolver, err := madns.NewResolver(madns.WithDefaultResolver(&madns.MockResolver{TXT: map[string][]string{
		"_dnsaddr.dht.test":   {"dnsaddr=/dnsaddr/a.dht.test/p2p/" + s.PeerID().String()},
		"_dnsaddr.a.dht.test": {"dnsaddr=" + s.Addr()},
	}}))
	require.NoError(t, err)
	named := func(entry string) *Client {
		c := client(t, entry)
		c.dns = resolver
		return c
	}
	require.Equal(t, want, find(t, named("/dnsaddr/dht.test")))
	require.Equal(t, want, find(t, named("/dnsaddr/dht.test/p2p/"+s.PeerID().String())))
	_, err = named("/dnsaddr/other.test").Find(t.Context(), secret)
	require.ErrorContains(t, err, "/dnsaddr/other.test: the name has no TXT record")
}

func TestPrivateDHT(t *testing.T) {
	key := bytes.Repeat([]byte{7}, p2p.NetworkKeySize)
	s, err := dhttest.Listen(dhttest.Loopback, key)
	require.NoError(t, err)
	defer s.Stop()
	c, err := New(Config{Entries: []string{s.Bare()}, NetworkKey: key})
	require.NoError(t, err)
	require.Equal(t, publish(t, c, direct), find(t, c))
}

func TestBadConfigs(t *testing.T) {
	for want, cfg := range map[string]Config{
		"1 to 16 are allowed":      {},
		"17 addresses":             {Entries: slices.Repeat([]string{direct}, 17)},
		"must begin with a slash":  {Entries: []string{"example.org:4001"}},
		"it must end in /tcp/PORT": {Entries: []string{"/ip4/127.0.0.1"}},
		"not through a relay":      {Entries: []string{relayed + "/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N"}},
		"has 1 bytes, not 32":      {Entries: []string{direct}, NetworkKey: []byte{1}},
	} {
		_, err := New(cfg)
		require.ErrorContains(t, err, want)
	}
}

// silent returns the address of a port that takes connections, and never answers.
func silent(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	addr, err := manet.FromNetAddr(l.Addr())
	require.NoError(t, err)
	return addr.String()
}

func TestBrokenEntries(t *testing.T) {
	servers := dhttest.Start(t, 1)
	good := servers[0].Addr()
	want := publish(t, client(t, good), direct)
	with := func(handle network.StreamHandler) string {
		s := dhttest.Start(t, 1)[0]
		if s.Host().RemoveStreamHandler(kad.ProtocolDHT); handle != nil {
			s.Host().SetStreamHandler(kad.ProtocolDHT, handle)
		}
		return s.Addr()
	}
	says := func(reply ...byte) string {
		return with(func(s network.Stream) { _, _ = s.Write(reply); _ = s.CloseWrite() })
	}
	for text, entry := range map[string]string{
		"peer id mismatch":  servers[0].Bare() + "/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N",
		"message too large": says(0xff, 0xff, 0xff, 0x7f),
		"proto":             says(2, 0xff, 0xff),
		"EOF":               says(),
	} {
		_, err := client(t, entry).Find(t.Context(), secret)
		require.ErrorContains(t, err, text)
		require.Equal(t, want, find(t, client(t, entry, good)))
	}
	for _, entry := range []string{silent(t), with(func(network.Stream) {})} {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		_, err := client(t, entry).Find(ctx, secret)
		cancel()
		require.ErrorContains(t, err, "no answer in time")
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte("id"), records{[]byte("a guess")}.tagged("id", ma.StringCast(relayed)).Bytes())
	f.Add([]byte{}, ma.StringCast("/p2p-circuit").Bytes())
	f.Fuzz(func(t *testing.T, id, addr []byte) {
		m := &pb.Message_Peer{Id: id, Addrs: [][]byte{addr}}
		require.Empty(t, records{secret}.open(m).Addrs)
		closerServers([]*pb.Message_Peer{m}, "", scopePublic)
	})
}

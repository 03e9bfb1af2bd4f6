package p2p

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// The error names the part of the multiaddr that is bad.
func TestBadAddresses(t *testing.T) {
	id := idOf(t, 1).String()
	for _, test := range []struct{ listen, peer, want string }{
		{listen: "127.0.0.1:4001", want: "must begin with a slash"},
		{listen: "", want: "must begin with a slash"},
		{listen: "/ip4/127.0.0.1/tcp/99999", want: `"99999" for protocol tcp`},
		{listen: "/ip4/localhost/tcp/1", want: `"localhost" for protocol ip4`},
		{listen: "/ip4/127.0.0.1/tpc/1", want: "unknown protocol tpc"},
		{listen: "/ip4/127.0.0.1/tcp", want: "unexpected end of multiaddr"},
		{listen: "/ip4/127.0.0.1/tcp/0/p2p/" + id, want: "part /p2p names a peer"},
		{listen: "/ip4/127.0.0.1/tcp/0/http", want: "listen on /ip4/127.0.0.1/tcp/0/http"},
		{listen: "/ip4/127.0.0.1/tcp/0/wss", want: "listen on /ws behind a proxy"},
		{listen: "/ip4/127.0.0.1/tcp/0/tls/ws", want: "listen on /ws behind a proxy"},
		{peer: "/ip4/127.0.0.1", want: "must end in /tcp/PORT"},
		{peer: "/ip4/127.0.0.1/tcp/1/p2p/nobody", want: `"nobody" for protocol p2p`},
		{peer: "/p2p/" + id, want: "nothing stands before /p2p"},
	} {
		cfg := config(1)
		if test.peer != "" {
			cfg.Peers = []string{test.peer}
		} else {
			cfg.Listen = []string{test.listen}
		}
		n, err := New(context.Background(), cfg)
		require.Nil(t, n)
		require.ErrorContains(t, err, test.want)
		require.ErrorContains(t, err, test.listen+test.peer)
		require.NotContains(t, err.Error(), "%!")
	}
}

// A dial that ends after the host opens no socket, which would stay open for ever.
func TestDialAfterClose(t *testing.T) {
	cfg := config(1)
	h, err := assemble(&cfg)
	require.NoError(t, err)
	require.NoError(t, h.Close())
	_, err = h.quic.TransportForDial("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9})
	require.ErrorIs(t, err, net.ErrClosed)
}

// Each dial reaches the network, however many have failed. This host has no sockets.
func TestDialsGoOnAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outage := errors.New("the network is down")
		cfg := config(1)
		cfg.QUIC = []quicreuse.Option{
			quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return nil, outage }),
			quicreuse.OverrideListenUDP(func(string, *net.UDPAddr) (net.PacketConn, error) { return nil, outage }),
		}
		h, err := assemble(&cfg)
		require.NoError(t, err)
		defer h.Close()
		other := peer.AddrInfo{ID: idOf(t, 2), Addrs: []ma.Multiaddr{ma.StringCast("/ip6/3fff::1/udp/4001/quic-v1")}} // RFC 9637
		for range 300 {
			time.Sleep(time.Second)
			h.Network().(*swarm.Swarm).Backoff().Clear(other.ID)
			require.ErrorIs(t, h.Connect(t.Context(), other), outage)
		}
	})
}

func TestParsePeer(t *testing.T) {
	id, err := PeerIDOf(seed(1))
	require.NoError(t, err)
	require.Equal(t, idOf(t, 1).String(), string(id))
	got, err := ParsePeer("/dns4/example.org/udp/4001/quic-v1/p2p/" + string(id))
	require.NoError(t, err)
	require.Equal(t, id, got)
	_, err = PeerIDOf([]byte{1})
	require.Error(t, err)
}

// A port is never shared, over TCP or QUIC, in one process or several.
func TestPortTaken(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		cfg := config(1)
		cfg.Listen = []string{listen}
		n := startNet(t, cfg)
		addr := strings.Split(n.Addrs()[0], "/p2p/")[0]
		cfg = config(2)
		cfg.Listen = []string{"/ip4/127.0.0.1/tcp/0", addr}
		_, err := New(context.Background(), cfg)
		require.ErrorContains(t, err, "listen on "+addr+": the port is taken")
	}
}

func TestAddressOfAnotherMachine(t *testing.T) {
	cfg := config(1)
	cfg.Listen = []string{"/ip4/192.0.2.1/tcp/0"}
	_, err := New(context.Background(), cfg)
	require.ErrorContains(t, err, "this machine does not have the address")
}

func TestConfigIsChecked(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"seed has 3 bytes":        func(c *Config) { c.Key = []byte{1, 2, 3} },
		"network has no name":     func(c *Config) { c.Network = "" },
		"network key has 1 bytes": func(c *Config) { c.NetworkKey = []byte{1} },
	} {
		cfg := config(1)
		change(&cfg)
		_, err := New(context.Background(), cfg)
		require.ErrorContains(t, err, want)
	}
	n := startNet(t, config(1))
	for want, change := range map[string]func(*GroupConfig){
		"group has no name":     func(c *GroupConfig) { c.Name = "" },
		"group key has 2 bytes": func(c *GroupConfig) { c.Key = []byte{1, 2} },
		"needs Log":             func(c *GroupConfig) { c.Log = nil },
	} {
		cfg := groupConfig(newRecorder())
		change(&cfg)
		_, err := n.OpenGroup(cfg)
		require.ErrorContains(t, err, want)
	}
	open(t, n, nil)
	_, err := n.OpenGroup(groupConfig(newRecorder()))
	require.ErrorContains(t, err, "open already")
}

// Two nodes meet over QUIC alone.
func TestQUIC(t *testing.T) {
	cfg := config(1)
	cfg.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"}
	a := open(t, startNet(t, cfg), nil)
	cfg = config(2, a.net.Addrs()...)
	cfg.Listen = cfg.Listen[:0]
	b := open(t, startNet(t, cfg), nil)
	bonded(t, a, b)
	_, err := b.group.Call(t.Context(), a.id(), &codec.Members{})
	require.NoError(t, err)
}

// The certificate that QUIC shows is valid for a peer whose clock is years off.
func TestCertificateIsValidAtAnyTime(t *testing.T) {
	cfg := config(1)
	cfg.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"}
	_, addr, err := Endpoint(startNet(t, cfg).Addrs()[0])
	require.NoError(t, err)
	var shown []*x509.Certificate
	_, _ = quic.DialAddr(t.Context(), addr, &tls.Config{ // the node may refuse us: we show no certificate
		NextProtos: []string{"libp2p"}, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			shown = s.PeerCertificates
			return errors.New("seen")
		},
	}, nil)
	require.Len(t, shown, 1)
	roots := x509.NewCertPool()
	roots.AddCert(shown[0])
	for _, clock := range []time.Time{time.Unix(1, 0), time.Now(), time.Date(2106, 1, 1, 0, 0, 0, 0, time.UTC)} {
		_, err := shown[0].Verify(x509.VerifyOptions{Roots: roots, CurrentTime: clock})
		require.NoError(t, err, clock)
	}
}

// The wrong group key is told apart over QUIC too, where resets travel
// differently.
func TestWrongKeyOverQUIC(t *testing.T) {
	t.Parallel()
	cfg := config(1)
	cfg.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"}
	a := open(t, startNet(t, cfg), nil)
	b := open(t, startNet(t, config(2, a.net.Addrs()...)), func(c *GroupConfig) { c.Key = groupKey(2) })
	for _, m := range []*member{a, b} {
		m.until(t, "wrong key", func() bool { return len(m.refusals) == 1 })
	}
	require.ErrorIs(t, see(b.recorder, func() error { return b.refusals[a.id()][0] }), ErrWrongKey)
}

// A private network accepts only nodes with its key, and has no QUIC.
func TestPrivateNetwork(t *testing.T) {
	key := func(b byte) func(*Config) {
		return func(c *Config) { c.NetworkKey = make([]byte, NetworkKeySize); c.NetworkKey[0] = b }
	}
	node := func(id byte, change func(*Config), peers ...string) *member {
		cfg := config(id, peers...)
		change(&cfg)
		return open(t, startNet(t, cfg), nil)
	}
	a := node(1, key(1))
	b := node(2, key(1), a.net.Addrs()...)
	stranger := node(3, key(2), a.net.Addrs()...)
	bonded(t, a, b)
	require.Error(t, stranger.net.connect(t.Context(), a.net.id, a.net.host.Addrs()))

	cfg := config(4)
	key(1)(&cfg)
	cfg.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"}
	_, err := New(context.Background(), cfg)
	require.ErrorContains(t, err, "a private network uses TCP only")
}

// The window is larger on our copy of the transport, and only there.
func TestMuxerIsAPrivateCopy(t *testing.T) {
	require.EqualValues(t, streamWindow, newMuxer().Config().InitialStreamWindowSize)
	require.EqualValues(t, 256<<10, yamux.DefaultTransport.Config().InitialStreamWindowSize)
}

// A connection that its peer closes before the node accepts it takes no more room.
func TestPeerLeavesAtOnce(t *testing.T) {
	n, other := startNet(t, config(1)), startNet(t, config(2))
	addr := ma.StringCast("/ip4/127.0.0.1/tcp/0")
	l, err := n.host.Network().(*swarm.Swarm).TransportForListening(addr).Listen(addr) // the node does not accept its connections
	require.NoError(t, err)
	defer l.Close()
	conn, err := other.host.Network().(*swarm.Swarm).TransportForDialing(l.Multiaddr()).Dial(t.Context(), l.Multiaddr(), n.id)
	require.NoError(t, err)
	conns := func() (open int) {
		require.NoError(t, n.host.Network().ResourceManager().ViewSystem(func(s network.ResourceScope) error {
			open = s.Stat().NumConnsInbound
			return nil
		}))
		return open
	}
	require.Equal(t, 1, conns())
	require.NoError(t, conn.Close())
	require.Eventually(t, func() bool { return conns() == 0 }, longtest.Patience, 10*time.Millisecond)
}

// Dozens of nodes may share a machine.
func TestManyNodesOnLoopback(t *testing.T) {
	const n = 12
	first := start(t, 1, nil)
	for i := 2; i <= n; i++ {
		start(t, byte(i), nil, first)
	}
	first.until(t, "all bonds", func() bool { return len(first.bonds) == n-1 })
}

func TestClosedTwice(t *testing.T) {
	a := start(t, 1, nil)
	require.NoError(t, a.group.Close())
	require.NoError(t, a.group.Close())
	require.ErrorIs(t, a.group.Broadcast(codec.AvailabilityRequest{}), ErrClosed)
	_, err := a.group.OpenSync(t.Context(), codec.PeerID(idOf(t, 2).String()))
	require.ErrorIs(t, err, ErrClosed)
	require.NoError(t, a.net.Close())
	require.NoError(t, a.net.Close())
	_, err = a.net.OpenGroup(groupConfig(newRecorder()))
	require.ErrorIs(t, err, ErrClosed)
}

func TestEndpoint(t *testing.T) {
	for text, want := range map[string][2]string{
		"/ip4/192.0.2.1/tcp/4001":                         {"tcp", "192.0.2.1:4001"},
		"/ip4/192.0.2.1/udp/4001/quic-v1":                 {"udp", "192.0.2.1:4001"},
		"/ip6/2001:db8::1/tcp/4001":                       {"tcp", "[2001:db8::1]:4001"},
		"/ip6zone/eth0/ip6/fe80::1/tcp/4001":              {"tcp", "[fe80::1%eth0]:4001"},
		"/dns4/example.org/udp/4001/quic-v1":              {"udp", "example.org:4001"},
		"/ip4/127.0.0.1/tcp/1/p2p/" + idOf(t, 9).String(): {"tcp", "127.0.0.1:1"},
	} {
		network, addr, err := Endpoint(text)
		require.NoError(t, err, text)
		require.Equal(t, want, [2]string{network, addr}, text)
	}
	for _, bad := range []string{"", "/", "127.0.0.1:4001", "/ip4/127.0.0.1", "/tcp/4001", "/quic-v1", "/unix/tmp/x", "/p2p/" + idOf(t, 9).String()} {
		_, _, err := Endpoint(bad)
		require.Error(t, err, bad)
	}
}

package p2p

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

func TestOwnAddressesAreRanked(t *testing.T) {
	own := func(source string, reached int, addrs ...string) (out []status.OwnAddress) {
		for _, a := range addrs {
			out = append(out, status.OwnAddress{Addr: a, Source: source, Reached: reached})
		}
		return out
	}
	bridges := func(n int) (out []status.OwnAddress) {
		for i := range n {
			out = append(out, own(AddrBridge, 0, fmt.Sprintf("/ip4/172.%d.0.1/tcp/4001", 17+i))...)
		}
		return out
	}
	many := func(reached, n int) (out []status.OwnAddress) {
		for i := range n {
			out = append(out, own(AddrPeers, reached, fmt.Sprintf("/ip4/198.51.100.%d/tcp/%d", i+1, 4001+reached))...)
		}
		return out
	}
	const lan, public, local = "/ip4/192.168.7.1/tcp/4001", "/ip4/8.8.4.4/tcp/4001", "/ip4/127.0.0.1/tcp/4001"
	for name, c := range map[string]struct {
		all  []status.OwnAddress
		want []string
	}{
		"nothing": {},
		"loopback alone": {
			own(AddrLoopback, 0, local),
			[]string{local},
		},
		"loopback beside others": {
			own(AddrInterface, 0, lan, local),
			[]string{lan},
		},
		"every source": {
			slices.Concat(own(AddrLoopback, 2, local), bridges(1), own(AddrPeers, 0, "/ip4/10.0.0.9/tcp/4001"), own(AddrInterface, 0, lan, public),
				own(AddrPeers, 1, "/ip4/10.0.0.8/tcp/4001"), own(AddrAnnounced, 0, "/dns4/a.example/tcp/4001")),
			[]string{
				"/dns4/a.example/tcp/4001", "/ip4/10.0.0.8/tcp/4001", public, lan, "/ip4/10.0.0.9/tcp/4001", "/ip4/172.17.0.1/tcp/4001",
			},
		},
		"a bridge at which a peer connected": {
			slices.Concat(own(AddrInterface, 0, lan), bridges(2), own(AddrPeers, 1, "/ip4/172.18.0.1/tcp/4001")),
			[]string{"/ip4/172.18.0.1/tcp/4001", lan, "/ip4/172.17.0.1/tcp/4001"},
		},
		"more peers first": {
			slices.Concat(own(AddrInterface, 1, lan), own(AddrInterface, 2, public)),
			[]string{public, lan},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, a := range rankAddrs(c.all) {
				got = append(got, a.Addr)
			}
			require.Equal(t, c.want, got)
		})
	}
	// Many bridges or reports of peers do not displace an address.
	got := rankAddrs(slices.Concat(bridges(40), many(1, 40), many(0, 40), own(AddrInterface, 0, lan)))
	require.Len(t, got, codec.MaxAddrs)
	require.Equal(t, lan, got[maxReached].Addr)
	require.Equal(t, AddrBridge, got[maxReached+1+maxObserved].Source)
}

func TestParseAnnounce(t *testing.T) {
	for _, good := range []string{"/ip4/203.0.113.7/tcp/4001", "/dns4/node1.example.org", "/ip6/2001:db8::1/udp/4001/quic-v1", "/dns/n1/tcp/1"} {
		_, err := ParseAnnounce(good)
		require.NoError(t, err)
	}
	for bad, want := range map[string]string{
		"node1.example.org":         "must begin with a slash",
		"/ip4/0.0.0.0/tcp/4001":     "unspecified",
		"/ip4/203.0.113.7/tcp/0":    "port 0",
		"/ip4/203.0.113.7/udp/4001": "only /tcp/PORT, /tcp/PORT/ws, /tcp/PORT/wss or /udp/PORT/quic-v1",
		"/ip4/203.0.113.7/tcp/1/p2p/" + string(codec.PeerID(idOf(t, 1).String())): "only /tcp/PORT",
		"/tcp/4001":                         "must begin with /ip4",
		"/dns4/" + strings.Repeat("a", 200): "at most 180",
	} {
		_, err := ParseAnnounce(bad)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, bad)
	}
}

// An announced host without a port stands for each port on which the node listens.
func TestAnnouncedAddressesComeFirst(t *testing.T) {
	cfg := config(1)
	cfg.Listen = append(cfg.Listen, "/ip4/127.0.0.1/udp/0/quic-v1")
	cfg.Announce = []string{"/dns4/node1.example.org", "/ip4/203.0.113.7/tcp/14001"}
	n := startNet(t, cfg)
	var want []string
	for _, addr := range n.host.Addrs() {
		want = append(want, strings.Replace(addr.String(), "/ip4/127.0.0.1", "/dns4/node1.example.org", 1))
	}
	require.Len(t, want, 2)
	require.Equal(t, append(want, "/ip4/203.0.113.7/tcp/14001"), n.announcer.addrs())
	require.NotContains(t, strings.Join(n.Listening(), " "), "example.org")
}

// A peer that connects through a published port tells the node the address of that
// port, and others hear it from the node.
func TestPublishedPortIsAnnounced(t *testing.T) {
	t.Parallel()
	a := open(t, startNet(t, config(1)), nil) // publish forwards TCP
	published := publish(t, a.net.Listening()[0])
	b := open(t, startNet(t, config(2, published+"/p2p/"+string(a.id()))), nil)
	bonded(t, a, b)
	has := func(n *Net, want status.OwnAddress) func() bool {
		return func() bool { return slices.Contains(n.OwnAddrs(), want) }
	}
	require.Eventually(t, has(a.net, status.OwnAddress{Addr: published, Source: AddrPeers, Reached: 1}), patience, tick)
	c := start(t, 3, nil, b)
	bonded(t, a, b, c)
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(c.net.host.Peerstore().Addrs(a.net.id), func(addr ma.Multiaddr) bool { return addr.String() == published })
	}, patience, tick)
}

// Behind a NAT a node guesses that its own ports are forwarded from the address that
// peers see.
func TestObservedAddressGetsOurPorts(t *testing.T) {
	var listening []ma.Multiaddr
	for _, s := range []string{"/ip4/127.0.0.1/tcp/4001", "/ip4/172.17.0.2/tcp/4001", "/ip4/172.17.0.2/udp/4001/quic-v1", "/ip6/2001:db8::1/tcp/4006"} {
		addr, err := ma.NewMultiaddr(s)
		require.NoError(t, err)
		listening = append(listening, addr)
	}
	for observed, want := range map[string][]string{
		"10.77.0.2":   {"/ip4/10.77.0.2/tcp/4001", "/ip4/10.77.0.2/udp/4001/quic-v1"},
		"2001:db8::9": {"/ip6/2001:db8::9/tcp/4006"},
		"127.0.0.1":   nil, // a peer on this machine
	} {
		var got []string
		for _, a := range (report{observed: netip.MustParseAddr(observed)}).addrs(listening) {
			require.Equal(t, AddrPeers, a.Source)
			require.Zero(t, a.Reached)
			got = append(got, a.Addr)
		}
		require.ElementsMatch(t, want, got, observed)
	}
	// The address of an interface that is gone is not named any more.
	require.Empty(t, report{reached: listening[1], own: true}.addrs(listening[:1]))
}

// Reports of a peer that did not prove the group key change nothing.
func TestStrangersDoNotNameOurAddresses(t *testing.T) {
	a, stranger := open(t, startNet(t, config(1)), nil), startNet(t, config(2)) // publish forwards TCP
	before := a.net.OwnAddrs()
	published, err := ma.NewMultiaddr(publish(t, a.net.Listening()[0]))
	require.NoError(t, err)
	require.NoError(t, stranger.connect(t.Context(), a.net.id, []ma.Multiaddr{published}))
	reported := func() bool { return len(a.net.reports.all()) > 0 }
	require.Eventually(t, reported, patience, tick)
	require.Equal(t, before, a.net.OwnAddrs())
	require.NoError(t, stranger.Close())
	require.Eventually(t, func() bool { return !reported() }, patience, tick)
}

// publish forwards a port of loopback to a listening address, as Docker's -p does.
func publish(t *testing.T, listening string) string {
	_, to, err := Endpoint(listening)
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			node, err := net.Dial("tcp", to)
			if err != nil {
				_ = from.Close()
				continue
			}
			for _, way := range [][2]net.Conn{{from, node}, {node, from}} {
				go func() {
					_, _ = io.Copy(way[0], way[1])
					_ = way[0].Close()
				}()
			}
		}
	}()
	return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", l.Addr().(*net.TCPAddr).Port)
}

func TestBridges(t *testing.T) {
	sys := t.TempDir()
	for _, path := range []string{
		"eth0/device", "bond0/lower_eth1", "veth1/queues",
		"docker0/bridge", "docker0/brif/veth1", "empty/bridge", "vmbr0/bridge", "vmbr0/brif/eth0", "vmbr1/bridge", "vmbr1/brif/bond0",
	} {
		require.NoError(t, os.MkdirAll(filepath.Join(sys, path), 0o755))
	}
	for name, want := range map[string]bool{"eth0": false, "nowhere": false, "docker0": true, "empty": true, "vmbr0": false, "vmbr1": false} {
		require.Equal(t, want, isBridge(sys, name), name)
	}
}

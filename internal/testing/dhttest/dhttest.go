// Package dhttest runs the nodes of a Kademlia DHT in tests. They are those of libp2p's own library, and know only
// each other.
package dhttest

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/libp2p/go-libp2p"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/stretchr/testify/require"
)

// Loopback is a free port of this machine.
const Loopback = "/ip4/127.0.0.1/tcp/0"

// Server is a node of a DHT.
type Server struct {
	*kad.IpfsDHT
	host io.Closer // also has the sockets, which Host does not close
}

// Listen starts a node at a multiaddr, in the network namespace of the caller's thread. With a network key, its
// network is private.
func Listen(addr string, networkKey []byte, opts ...kad.Option) (Server, error) {
	setup := []libp2p.Option{libp2p.NoListenAddrs, libp2p.DisableMetrics(), libp2p.ResourceManager(&network.NullResourceManager{})}
	if networkKey != nil {
		setup = append(setup, libp2p.PrivateNetwork(networkKey), libp2p.Transport(tcp.NewTCPTransport))
	}
	// The DHT begins before the host. libp2p may take a while to tell visitors of a protocol that is added later.
	var d *kad.IpfsDHT
	h, err := libp2p.New(append(setup, libp2p.Routing(func(h host.Host) (_ routing.PeerRouting, err error) {
		d, err = kad.New(h, append(opts, kad.Mode(kad.ModeServer), kad.DisableAutoRefresh())...)
		return d, err
	}))...)
	if err != nil {
		return Server{}, err
	}
	if err := h.Network().Listen(ma.StringCast(addr)); err != nil {
		return Server{}, errors.Join(err, d.Close(), h.Close())
	}
	return Server{d, h}, nil
}

// Start starts n nodes on loopback, which end with the test. Each is connected to the three before it, so a lookup
// in a large DHT takes several steps.
func Start(t testing.TB, n int, opts ...kad.Option) []Server {
	t.Helper()
	var all []Server
	for i := range n {
		s, err := Listen(Loopback, nil, opts...)
		require.NoError(t, err)
		t.Cleanup(s.Stop)
		for _, other := range all[max(0, i-3):] {
			require.NoError(t, s.Host().Connect(t.Context(), peer.AddrInfo{ID: other.PeerID(), Addrs: other.Host().Addrs()}))
			_, err = s.RoutingTable().TryAddPeer(other.PeerID(), true, false)
			require.NoError(t, err)
			_, err = other.RoutingTable().TryAddPeer(s.PeerID(), true, false)
			require.NoError(t, err)
		}
		all = append(all, s)
	}
	return all
}

// Bare returns the node's multiaddr without its id.
func (s Server) Bare() string { return s.Host().Addrs()[0].String() }

// Addr returns the node's multiaddr with its id.
func (s Server) Addr() string { return fmt.Sprintf("%s/p2p/%s", s.Bare(), s.PeerID()) }

// Stop ends the node, and its records with it.
func (s Server) Stop() {
	_ = s.Close()
	_ = s.host.Close()
}

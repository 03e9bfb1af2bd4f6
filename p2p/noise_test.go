package p2p

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/stretchr/testify/require"
)

// A node and a peer without TLS connect, whichever of them dials. The node's first dial presumes TLS.
func TestPeerWithNoiseOnly(t *testing.T) {
	const echo = "/test/echo"
	for _, dialer := range []string{"node", "peer"} {
		t.Run(dialer, func(t *testing.T) {
			other, err := libp2p.New(libp2p.ListenAddrStrings(overTCP), libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()),
				libp2p.Security(noise.ID, noise.New), libp2p.DisableRelay(), libp2p.DisableMetrics())
			require.NoError(t, err)
			defer other.Close()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			cfg := config(1)
			if dialer == "node" {
				cfg.Peers = []string{other.Addrs()[0].String() + "/p2p/" + other.ID().String()}
			}
			n := startNet(t, cfg)
			open(t, n, nil)
			if dialer == "peer" {
				require.NoError(t, other.Connect(ctx, peer.AddrInfo{ID: n.id, Addrs: n.host.Addrs()}))
			}
			require.Eventually(t, func() bool { return n.connected(other.ID()) && len(other.Network().ConnsToPeer(n.id)) > 0 }, patience, tick)

			for _, ends := range [][2]host.Host{{n.host, other}, {other, n.host}} {
				ends[1].SetStreamHandler(echo, func(s network.Stream) {
					defer s.Close()
					_, _ = io.Copy(s, s)
				})
				s, err := ends[0].NewStream(ctx, ends[1].ID(), echo)
				require.NoError(t, err)
				require.EqualValues(t, noise.ID, s.Conn().ConnState().Security)
				require.NoError(t, s.SetDeadline(time.Now().Add(patience)))
				_, err = io.WriteString(s, "hello")
				require.NoError(t, err)
				require.NoError(t, s.CloseWrite())
				got, err := io.ReadAll(s)
				require.NoError(t, err)
				require.Equal(t, "hello", string(got))
			}
		})
	}
}

package p2p

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/stretchr/testify/require"
)

// A node has moved if its source address has changed and nothing arrives.
func TestPathNoticesAMove(t *testing.T) {
	home, away, none := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.Addr{}
	var x path
	for i, step := range []struct {
		source       netip.Addr
		heard, moved bool
	}{
		{home, true, false},
		{home, false, false},
		{none, false, false},
		{away, true, false},
		{away, false, true},
		{away, false, true},
		{away, true, false},
		{away, false, false},
	} {
		x.heard = step.heard
		x.look(func() netip.Addr { return step.source })
		require.Equal(t, step.moved, x.moved, "step %d", i)
	}
}

// The peer of a node that has moved closes the dead connection, which it would not notice over loopback. The bond stays.
func TestPeerLeavesThePathOfANodeThatMoved(t *testing.T) {
	a := open(t, startNet(t, config(1)), nil)
	port, err := ma.StringCast(a.net.Listening()[0]).ValueForProtocol(ma.P_TCP)
	require.NoError(t, err)
	proxy := newForgetfulProxy(t, port)
	client := config(2, fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/%s", proxy.port, a.net.id))
	client.Listen = nil
	b := open(t, startNet(t, client), nil)
	bonded(t, a, b)
	theirs, ours := a.net.host.Network().ConnsToPeer(b.net.id), b.net.host.Network().ConnsToPeer(a.net.id)
	require.Equal(t, netip.MustParseAddr("127.0.0.1"), sourceTo(ours[0]))

	proxy.forgets.Add(1)
	c, err := b.net.dialAt(t.Context(), ma.StringCast(a.net.Listening()[0]), a.net.id)
	require.NoError(t, err)
	require.NoError(t, b.net.adoptDialled(c))
	require.Eventually(t, func() bool {
		b.net.paths.leaveMoved(a.net.id, ours) // the last bytes on the old connection may defeat one call
		return theirs[0].IsClosed()
	}, patience, 10*tick)
	require.Equal(t, network.Connected, a.net.host.Network().Connectedness(b.net.id))
	require.NotContains(t, see(a.recorder, func() []string { return a.events }), "unbonded "+string(b.id()))
}

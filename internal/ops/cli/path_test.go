package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

const testCircuit = "/ip4/192.0.2.1/tcp/4001/p2p/server/p2p-circuit"

// peers says how each peer is reached. Without routers its table has no column for that.
func TestPeersShowPaths(t *testing.T) {
	peers := []logmesh.PeerStatus{
		{Peer: "server", Transport: "tcp", Addr: "/ip4/192.0.2.1/tcp/4001", Circuits: 2},
		{Peer: "cone", Transport: "quic-v1", Punched: true},
		{Peer: "office", Transport: "relay", Addr: testCircuit, Relay: "server", PunchError: "no \x1b[2Janswer"},
	}
	a := &app{out: &strings.Builder{}}
	text := strings.Join(a.peerLines(peers, nil), "\n")
	for _, line := range []string{
		`server .* tcp +direct `, `cone .* quic-v1 +direct, punched `, `office .* relay +through server .* relay server at /ip4/192.0.2.1/tcp/4001$`,
		`server is reached directly; this node relays 2 connections for it$`,
		`office is reached through the relay server; no spare relay; hole punching failed: no .*answer$`,
	} {
		require.Regexp(t, "(?m)^"+line, text)
	}
	require.NotContains(t, text, "\x1b")
	require.NotContains(t, a.peerLines(peers[:1], nil)[0], "PATH")
}

// status never shows the address of a relay as that of a member.
func TestStatusShowsRelays(t *testing.T) {
	const own = "/ip4/127.0.0.1/tcp/4001"
	text := screen(logmesh.Status{
		Reach:   []logmesh.OwnAddress{{Addr: own, Source: "loopback"}, {Addr: testCircuit, Source: "relay", Reached: 1}},
		Members: []logmesh.MemberStatus{{Peer: "home", Addrs: []string{own, testCircuit}}},
	})
	require.Contains(t, text, "address   "+own+"  nobody has reached it yet\nrelays    others reach this node through server\n")
	require.Regexp(t, `home .* relay server at /ip4/192`, text)
}

// The banner of a node says when its ticket may be of no use in other networks.
func TestJoinsFromAfar(t *testing.T) {
	local, server := []string{"/ip4/127.0.0.1/tcp/4001"}, []string{"/dns4/example.org/tcp/4001"}
	require.False(t, joinsFromAfar(logmesh.Status{}, local, local))
	require.False(t, joinsFromAfar(logmesh.Status{}, server, nil))
	require.True(t, joinsFromAfar(logmesh.Status{}, local, server))
	require.True(t, joinsFromAfar(logmesh.Status{Members: []logmesh.MemberStatus{{Addrs: server}}}, local, nil))
}

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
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
	text := strings.Join(a.peerLines(peers, nil, nameless), "\n")
	for _, line := range []string{
		`server .* tcp +direct `, `cone .* quic-v1 +direct, punched `, `office .* relay +through server .* relay server at /ip4/192.0.2.1/tcp/4001$`,
		`server is reached directly; this node relays 2 connections for it$`,
		`office is reached through the relay server; no spare relay; hole punching failed: no .*answer$`,
	} {
		require.Regexp(t, "(?m)^"+line, text)
	}
	require.NotContains(t, text, "\x1b")
	require.NotContains(t, a.peerLines(peers[:1], nil, nameless)[0], "PATH")
}

// status never shows the address of a relay as that of a member.
func TestStatusShowsRelays(t *testing.T) {
	const own = "/ip4/127.0.0.1/tcp/4001"
	text := screen(logmesh.Status{
		Reach:   []logmesh.OwnAddress{{Addr: own, Source: "loopback"}, {Addr: testCircuit, Source: "relay", Reached: 1}},
		Members: []logmesh.MemberStatus{{Peer: "home", Addrs: []string{own, testCircuit}}},
	})
	require.Contains(t, text, "address   "+own+"\nrelays    others reach this node through server\n")
	require.Regexp(t, `(?m)home .* behind NAT$`, text)
}

// The banner of a node says when its ticket may be of no use in other networks.
func TestJoinsFromAfar(t *testing.T) {
	local, server := []string{"/ip4/127.0.0.1/tcp/4001"}, []string{"/dns4/example.org/tcp/4001"}
	require.False(t, joinsFromAfar(logmesh.Status{}, local, local))
	require.False(t, joinsFromAfar(logmesh.Status{}, server, nil))
	require.False(t, joinsFromAfar(logmesh.Status{}, []string{local[0], testCircuit}, server))
	ticket := func(addr string) []string {
		return []string{logmesh.Ticket{Network: "n", Group: "g", Peers: []string{addr + "/p2p/id"}}.String()}
	}
	require.False(t, joinsFromAfar(logmesh.Status{}, local, ticket(local[0])))
	require.True(t, joinsFromAfar(logmesh.Status{}, local, ticket(server[0])))
	require.True(t, joinsFromAfar(logmesh.Status{}, local, server))
	require.True(t, joinsFromAfar(logmesh.Status{Members: []logmesh.MemberStatus{{Addrs: server}}}, local, nil))
}

// peers names a keyless relay as one, and does not say of a silent peer that it is reached.
func TestPeersShowRelaysAndSilence(t *testing.T) {
	peers := []logmesh.PeerStatus{{Peer: "server", Role: "none"}, {Peer: "guest", Role: "none", Circuits: 1}}
	own := []logmesh.OwnAddress{{Addr: testCircuit}}
	a := &app{out: &strings.Builder{}}
	text := strings.Join(a.peerLines(show.MarkRelays(peers, own), []logmesh.UnreachablePeer{{Peer: "guest", Reason: "silent"}}, nameless), "\n")
	require.Regexp(t, `(?m)^server +relay .*\nguest +none `, text)
	require.Contains(t, text, "guest is not reached")
	require.NotContains(t, text, "guest is reached")
	require.Equal(t, "none", peers[0].Role, "--json has the role in the group")
	require.Equal(t, "voter", show.MarkRelays([]logmesh.PeerStatus{{Peer: "server", Role: "voter"}}, own)[0].Role)
}

// status shows a relay that is down or refuses the node, but not a former member in --join.
func TestStatusShowsLostRelays(t *testing.T) {
	text := func(reason string, others ...logmesh.MemberStatus) string {
		return screen(logmesh.Status{
			Phase: logmesh.PhaseOnline, Members: append(others, logmesh.MemberStatus{Peer: "home", Self: true}),
			Unreachable: []logmesh.UnreachablePeer{{Peer: "server", Reason: reason}},
		})
	}
	const down, refuses = "no answer", "the relay has no pass of this group"
	require.Contains(t, text(down), "unreached server: "+down)
	require.Contains(t, text(down, logmesh.MemberStatus{Peer: "office", Addrs: []string{testCircuit}}), "unreached server: "+down)
	require.Contains(t, text(refuses, logmesh.MemberStatus{Peer: "office"}), "unreached server: "+refuses)
	require.NotContains(t, text(down, logmesh.MemberStatus{Peer: "office"}), "unreached")
	require.NotContains(t, text(down, logmesh.MemberStatus{Peer: "server"}, logmesh.MemberStatus{Addrs: []string{testCircuit}}), "unreached")
}

func nameless(logmesh.PeerID) string { return "" }

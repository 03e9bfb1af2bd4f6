package testnet

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/testnet/internet"
)

// The table of routers and paths in docs/nat.md, for paths that stay on the relay. Both ends say why.
func TestNATRelayedPaths(t *testing.T) {
	t.Parallel()
	for kind, reason := range map[internet.Kind]string{
		internet.RandomPorts: "changes the ports",
		internet.NoUDP:       "UDP does not get",
		internet.NoFirewall:  "no packet got through",
	} {
		t.Run(string(kind), func(t *testing.T) {
			l := newLab(t)
			server, a, b := l.trio(l.behind(internet.KeepsPorts, "a"), l.behind(kind, "b"))
			for from, to := range map[*node]*node{a: b, b: a} {
				p := from.reaches(to, "directly, or says why not", func(p logmesh.PeerStatus) bool { return direct(p) || explained(p) })
				if kind == internet.NoFirewall && direct(p) {
					t.Log("the home's packet has left before the peer's arrived, so the punch has succeeded")
					continue
				}
				require.Equal(t, server.id(), p.Relay)
				require.Equal(t, "relay", p.Transport)
				require.Contains(t, p.PunchError, reason)
			}
			a.lead()
			allWrite(server, a, b)
		})
	}
}

// Two hosts of one home talk over its local network. With no --listen they need a punch for that.
func TestNATSameHome(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"no flags": nil, "TCP and QUIC": listenBoth} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			first := l.behind(internet.KeepsPorts, "a")
			_, a, b := l.trio(first, l.beside(first, "b"), flags...)
			require.Contains(t, a.reaches(b, "directly", direct).Addr, "/ip4/"+b.Host.V4.String()+"/")
		})
	}
}

// A neighbour has taken the node's port at the router, so the node's outer port is another one.
func TestNATPortTaken(t *testing.T) {
	l := newLab(t)
	neighbour := l.behind(internet.KeepsPorts, "neighbour")
	server, a, b := l.trio(l.behind(internet.KeepsPorts, "a"), neighbour, listenBoth...)
	require.Contains(t, a.reaches(b, "by a punch", punched).Addr, "/udp/4001/")
	late := l.join(server, l.beside(neighbour, "late"), listenBoth...)
	require.NotContains(t, a.reaches(late, "by a punch", punched).Addr, "/udp/4001/")
}

// Each packet needs 40 ms.
func TestNATPunchWithDelay(t *testing.T) {
	l := newLab(t)
	skipUnavailable(t, l.Delay(40*time.Millisecond))
	server := l.found(l.public("server"), listenBoth...)
	a, b := l.join(server, l.behind(internet.KeepsPorts, "a")), l.node(l.behind(internet.KeepsPorts, "b"))
	b.start("--join", server.Ready().Ticket)
	began := time.Now()
	a.reaches(b, "by a punch", punched)
	l.took(began, 5*time.Second, "from the node's start, the path is direct")
}

// N11: a punch is tried again while it fails.
func TestNATPunchAgain(t *testing.T) {
	l := newLab(t)
	_, a, b := l.trio(l.behind(internet.KeepsPorts, "a"), l.behind(internet.NoUDP, "b"))
	a.reaches(b, "through the server", explained)
	require.NoError(t, b.Host.Home.BlockUDP(false))
	require.Empty(t, a.reaches(b, "by a punch", punched).PunchError)
	require.Empty(t, b.reaches(a, "by a punch", punched).PunchError)
}

// With IPv6 a router has no NAT, but its firewall needs a punch, too. A home with only IPv6 and
// one with only IPv4 meet at a server that has both.
func TestNATIPv6(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		server, a, b internet.Stack
		kind         internet.Kind
		punch        bool
	}{
		"only IPv6":                     {internet.IPv6, internet.IPv6, internet.IPv6, internet.KeepsPorts, true},
		"only IPv6, no UDP":             {internet.IPv6, internet.IPv6, internet.IPv6, internet.NoUDP, false},
		"both, random ports with IPv4":  {internet.Dual, internet.Dual, internet.Dual, internet.RandomPorts, true},
		"one has IPv4, the other, IPv6": {internet.Dual, internet.IPv4, internet.IPv6, internet.KeepsPorts, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.stack = c.a
			one := l.behind(c.kind, "a")
			l.stack = c.b
			other := l.behind(c.kind, "b")
			l.stack = c.server
			l.listen = append([]string{"--listen", "/ip6/::/tcp/4001", "--listen", "/ip6/::/udp/4001/quic-v1"}, listenBoth...)
			server, a, b := l.trio(one, other)
			if c.punch {
				require.Contains(t, a.reaches(b, "by a punch", punched).Addr, "/ip6/"+other.V6.String()+"/")
			} else {
				t.Log(a.reaches(b, "through the server", explained).PunchError)
			}
			a.lead()
			allWrite(server, a, b)
		})
	}
}

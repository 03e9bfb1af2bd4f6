package testnet

import (
	"context"
	"errors"
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/status"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

var bars = flag.Bool("bars", false, "fail if a time or a rate behind NAT or on a slow link misses its bar; for an idle machine, with one test at a time")

// Flags of nodes that listen beyond loopback.
var (
	listenTCP  = []string{"--listen", "/ip4/0.0.0.0/tcp/4001"}
	listenQUIC = []string{"--listen", "/ip4/0.0.0.0/udp/4001/quic-v1"}
	listenBoth = slices.Concat(listenTCP, listenQUIC)
)

// lab is the internet of a test, and the key of the group in it.
type lab struct {
	*internet.Internet
	t      *testing.T
	key    string         // file of the group key
	stack  internet.Stack // of the hosts and homes that are added next
	listen []string       // flags of the server of trio
}

// newLab begins a long, parallel test behind NAT. It skips the test if the machine cannot build an internet.
func newLab(t *testing.T) *lab {
	t.Helper()
	longtest.Skip(t)
	if !*bars {
		t.Parallel()
	}
	return openLab(t)
}

// openLab builds an internet that lasts as long as the test.
func openLab(t *testing.T) *lab {
	t.Helper()
	in, err := internet.New()
	skipUnavailable(t, err)
	t.Cleanup(func() { require.NoError(t, in.Close()) })
	return &lab{Internet: in, t: t, key: keyFile(t), stack: internet.IPv4, listen: listenBoth}
}

// skipUnavailable skips the test if err says that the machine lacks something. Other errors fail it.
func skipUnavailable(t *testing.T, err error) {
	t.Helper()
	if errors.Is(err, internet.ErrUnavailable) {
		t.Skip(err)
	}
	require.NoError(t, err)
}

// public adds a public host.
func (l *lab) public(name string) *internet.Host {
	l.t.Helper()
	h, err := l.Public(name, l.stack)
	require.NoError(l.t, err)
	return h
}

// behind adds a home, and returns a host in it.
func (l *lab) behind(kind internet.Kind, name string) *internet.Host {
	l.t.Helper()
	home, err := l.Home(name+"-router", kind, l.stack)
	require.NoError(l.t, err)
	h, err := home.Host(name)
	require.NoError(l.t, err)
	return h
}

// beside adds a host to the home of another host.
func (l *lab) beside(neighbour *internet.Host, name string) *internet.Host {
	l.t.Helper()
	h, err := neighbour.Home.Host(name)
	require.NoError(l.t, err)
	return h
}

// node makes a node with the group key and the name of its host. It is not started yet.
func (l *lab) node(h *internet.Host, flags ...string) *node {
	l.t.Helper()
	n := newNode(l.t, h.Name, append([]string{"--group-key", l.key, "--log-level", "debug"}, flags...)...)
	n.Host = h
	return n
}

// found starts the first node of a group that wants three voters.
func (l *lab) found(h *internet.Host, flags ...string) *node {
	l.t.Helper()
	n := l.node(h, flags...)
	n.start("--found")
	n.until("leads", online)
	return n
}

// join starts a node with the ticket of another one, and waits until it is online.
func (l *lab) join(through *node, h *internet.Host, flags ...string) *node {
	l.t.Helper()
	n := l.node(h, flags...)
	n.start("--join", through.Ready().Ticket)
	n.until("is online", online)
	return n
}

// id returns the node's peer id.
func (n *node) id() codec.PeerID { return codec.PeerID(n.Ready().ID) }

// peer returns the node's connection to another node. It is zero if there is none.
func (n *node) peer(other *node) logmesh.PeerStatus {
	ctx, cancel := context.WithTimeout(n.t.Context(), 5*time.Second)
	defer cancel()
	peers, _ := n.API().Peers(ctx) // callers poll
	for _, p := range peers {
		if p.Peer == other.id() {
			return p
		}
	}
	return logmesh.PeerStatus{}
}

// reaches waits until the node has a bond with another node, over a path that is as wanted.
func (n *node) reaches(other *node, how string, is func(logmesh.PeerStatus) bool) (p logmesh.PeerStatus) {
	n.t.Helper()
	eventually(n.t, func() bool {
		p = n.peer(other)
		return p.Bonded && is(p)
	}, "%s reaches %s %s; last %+v", n.Name(), other.Name(), how, lazy(func() any { return p }))
	return p
}

func direct(p logmesh.PeerStatus) bool  { return p.Relay == "" }
func punched(p logmesh.PeerStatus) bool { return p.Relay == "" && p.Punched }
func relayed(p logmesh.PeerStatus) bool { return p.Relay != "" }

// explained reports whether a path is relayed, and a punch has failed.
func explained(p logmesh.PeerStatus) bool { return relayed(p) && p.PunchError != "" }

// trio starts a group of three voters: a server, and nodes with flags on two hosts.
func (l *lab) trio(one, other *internet.Host, flags ...string) (server, a, b *node) {
	l.t.Helper()
	server = l.found(l.public("server"), l.listen...)
	a, b = l.join(server, one, flags...), l.join(server, other, flags...)
	allVote(server, a, b)
	return server, a, b
}

// lead makes the node the leader.
func (n *node) lead() {
	n.t.Helper()
	n.until("leads", func(st logmesh.Status) bool {
		if st.Role != "leader" {
			_, _ = n.API().Transfer(n.t.Context(), st.RaftID) // the status shows the result
		}
		return st.Role == "leader"
	})
}

// command runs a command of the program for the node, and returns its output. It must succeed.
func (n *node) command(args ...string) string {
	n.t.Helper()
	out, exit := run(n.t, append(args, "--data", n.Dir)...)
	require.Zero(n.t, exit, out)
	return out
}

// allWell waits until each node is online and has no alert, but for that of a slow disk, which tests share.
func allWell(nodes ...*node) {
	for _, n := range nodes {
		n.t.Helper()
		n.until("has no alerts", func(st logmesh.Status) bool {
			return online(st) && !slices.ContainsFunc(st.Alerts, func(a status.Alert) bool { return a.ID != status.AlertDiskSlow })
		})
	}
}

// allVote waits until each node is online in a group with as many voters as there are nodes.
func allVote(nodes ...*node) {
	for _, n := range nodes {
		n.t.Helper()
		n.until("sees all voters", func(st logmesh.Status) bool { return online(st) && network.Voters(st) == len(nodes) })
	}
}

// allWrite waits until a write has succeeded through each node.
func allWrite(nodes ...*node) {
	for _, n := range nodes {
		n.t.Helper()
		var err error
		eventually(n.t, func() bool {
			ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
			defer cancel()
			_, err = n.API().Put(ctx, "from-"+n.Name(), []byte("x"))
			return err == nil
		}, "%s writes; last %v", n.Name(), lazy(func() any { return err }))
	}
}

// took logs the time since began. With -bars, the test fails if that time is above the bar.
func (l *lab) took(began time.Time, bar time.Duration, what string) {
	l.t.Helper()
	took := time.Since(began).Round(10 * time.Millisecond)
	l.t.Logf("%s after %v (bar: %v)", what, took, bar)
	if *bars && took > bar {
		l.t.Errorf("%s: the bar is missed", what)
	}
}

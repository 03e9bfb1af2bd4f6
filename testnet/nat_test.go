package testnet

import (
	"context"
	"crypto/rand"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/testnet/internet"
)

// N13: two homes join a server with nothing but a ticket. Their path becomes direct, so the group outlives the server.
func TestNATServerDies(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"no flags": nil, "TCP": listenTCP, "TCP and QUIC": listenBoth} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			server, a, b := l.trio(l.behind(internet.KeepsPorts, "a"), l.behind(internet.KeepsPorts, "b"), flags...)
			require.Contains(t, server.reaches(a, "directly", direct).Addr, "/"+a.Host.Home.Router.V4.String()+"/")
			a.reaches(b, "by a punch", punched)
			b.reaches(a, "by a punch", punched)
			server.kill()
			began := time.Now()
			allWrite(a, b)
			l.took(began, writesWithin, "writes go on")
			require.Equal(t, "x", b.command("kv", "get", "from-a"))
		})
	}
}

// A home leads, and another home reaches it only through the server. All write and read, and the leader stays.
// People see the relay, and get no advice for a fault that is none.
func TestNATLeaderInHome(t *testing.T) {
	l := newLab(t)
	server, a, b := l.trio(l.behind(internet.RandomPorts, "a"), l.behind(internet.NoUDP, "b"))
	a.lead()
	allWrite(server, a, b)
	term := a.until("leads", online).Term
	require.Equal(t, server.id(), a.reaches(b, "through the server", explained).Relay)
	b.reaches(a, "through the server", explained)
	a.command("kv", "put", "k", "v")
	require.Equal(t, "v", b.command("kv", "get", "k"))
	allWell(server, a, b)

	require.Contains(t, a.command("peers"), "relay")
	advice, _ := run(t, "doctor", "--data", a.Dir) // a warning may set the status
	require.Regexp(t, `(?i)warn.*relay`, advice)
	require.NotContains(t, advice, "listens on this machine only")
	st := a.until("names its relay", func(st logmesh.Status) bool {
		return strings.HasSuffix(st.Addrs[len(st.Addrs)-1], "/p2p-circuit/p2p/"+string(a.id()))
	})
	for _, own := range st.Reach {
		require.Equal(t, own.Source == "relay", strings.Contains(own.Addr, "/"+server.Host.V4.String()+"/"), "%+v", own)
	}
	require.Equal(t, term, st.Term, "the leader has stayed")
}

// fill writes values that cannot be compressed, of 256 KiB each.
func (n *node) fill(megabytes int) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), patience)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(4)
	for i := range 4 * megabytes {
		all.Go(func() error {
			value := make([]byte, 256<<10)
			_, _ = rand.Read(value) // it never fails
			_, err := n.API().Put(ctx, fmtInt(i), value)
			return err
		})
	}
	require.NoError(n.t, all.Wait())
}

// A late node in a third home catches up from the homes too, and not only from the server with its thin line.
func TestNATLateNode(t *testing.T) {
	l := newLab(t)
	server, _, _ := l.trio(l.behind(internet.KeepsPorts, "a"), l.behind(internet.RandomPorts, "b"))
	server.fill(12)
	server.command("tune", "--serve-rate", "200KiB")
	late := l.join(server, l.behind(internet.RandomPorts, "late"), "--role", "observer")
	st := late.until("has caught up", func(st logmesh.Status) bool { return st.LastSync != nil })
	var fromHomes uint64
	for _, p := range st.LastSync.Peers {
		if p.Peer != server.id() {
			fromHomes += p.Bytes
		}
	}
	require.NotZero(t, fromHomes, "%+v", st.LastSync)
	v, err := late.API().Get(t.Context(), fmtInt(47), api.Strong)
	require.NoError(t, err)
	require.Len(t, v.Data, 256<<10)
}

// The relay of a restricted group serves a guest with a ticket. It serves no node that has only the key,
// and no guest that was removed.
func TestNATGuest(t *testing.T) {
	l := newLab(t)
	server, a, b := l.trio(l.behind(internet.RandomPorts, "a"), l.behind(internet.RandomPorts, "b"))
	server.command("access", "restrict")
	a.lead()
	stranger := l.node(l.behind(internet.RandomPorts, "stranger"))
	stranger.start("--join", a.Ready().Ticket, "--join", server.Ready().Ticket)
	ticket := regexp.MustCompile(`(?m)^\S{60,}$`).FindString(server.command("ticket", "--right", "write", "--name", "guest"))
	guest := newNode(t, "guest", "--log-level", "debug")
	guest.Host = l.beside(stranger.Host, "guest")
	guest.start("--join", ticket)
	allWrite(guest)
	a.reaches(guest, "through the server", explained) // the stranger has had more time than all this took
	require.True(t, stranger.running(), stranger.Tail(10))
	require.Zero(t, a.peer(stranger))
	require.Zero(t, b.peer(stranger))

	require.NoError(t, guest.process().suspend()) // it does not leave by itself
	a.command("members", "remove", string(guest.id()))
	began := time.Now()
	eventually(t, func() bool { return a.peer(guest).Peer == "" && b.peer(guest).Peer == "" }, "the guest is cut off")
	l.took(began, 20*time.Second, "the guest is cut off")
}

// Nodes that can dial each other open no relayed connection, also while one of them is away, and when it returns.
func TestNATOneNetwork(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(l *lab, first *internet.Host, name string) *internet.Host{
		"public": func(l *lab, _ *internet.Host, name string) *internet.Host { return l.public(name) },
		"local": func(l *lab, first *internet.Host, name string) *internet.Host {
			if first == nil {
				return l.behind(internet.KeepsPorts, name)
			}
			return l.beside(first, name)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			a := l.found(add(l, nil, "a"), listenBoth...)
			b, c := l.join(a, add(l, a.Host, "b"), listenBoth...), l.join(a, add(l, a.Host, "c"), listenBoth...)
			allVote(a, b, c)
			c.kill()
			for _, n := range []*node{a, b} {
				n.until("misses a member", func(st logmesh.Status) bool { return len(st.Unreachable) > 0 })
			}
			<-time.After(5 * time.Second) // the others dial it meanwhile
			c.start()
			allWrite(a, b, c)
			allWell(a, b, c)
			for _, n := range []*node{a, b, c} {
				metrics, err := n.API().Text(t.Context(), "/metrics")
				require.NoError(t, err)
				require.Regexp(t, `(?m)^logmesh_relay_bytes_total\S* 0$`, string(metrics))
				require.NotRegexp(t, `(?m)^logmesh_relay_punches_total\S* [^0]`, string(metrics))
			}
		})
	}
}

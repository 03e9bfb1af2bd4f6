package promises

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/testnet/internet"
	"github.com/logmesh/logmesh/testnet/network"
)

// natHosts builds an internet with the public hosts a, old and late, and two homes that cannot connect directly.
func natHosts(t *testing.T) map[string]*internet.Host {
	t.Helper()
	in, err := internet.New()
	if errors.Is(err, internet.ErrUnavailable) {
		t.Skip(err)
	}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, in.Close()) })
	hosts := map[string]*internet.Host{}
	for _, name := range []string{"a", "old", "late"} {
		hosts[name], err = in.Public(name, internet.IPv4)
		require.NoError(t, err)
	}
	for _, name := range []string{"home1", "home2"} {
		home, err := in.Home(name+"-router", internet.RandomPorts, internet.IPv4)
		require.NoError(t, err)
		hosts[name], err = home.Host(name)
		require.NoError(t, err)
	}
	return hosts
}

// A release is in a group whose homes name relays. It takes their tickets, makes tickets for them, leads them, and starts
// again. A home can go back to the release.
func TestReleaseBesideRelays(t *testing.T) {
	start(t)
	eachRelease(t, func(t *testing.T, commit string) {
		g := &nodes{t: t, dir: t.TempDir(), hosts: natHosts(t)}
		today, release := program(t, ""), program(t, commit)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		until := func(n *node, what string, is func(logmesh.Status) bool) {
			t.Helper()
			st, err := n.Until(ctx, is)
			require.NoError(t, err, "%s %s; last %+v\n%s", n.Name(), what, st, n.Tail(20))
		}
		allWrite := func() {
			t.Helper()
			for _, n := range g.all {
				until(n, "writes", func(logmesh.Status) bool {
					ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
					defer cancel()
					_, err := n.API().Put(ctx, n.Name(), []byte("x"))
					return err == nil
				})
			}
		}
		lead := func(n *node) {
			t.Helper()
			until(n, "leads", func(st logmesh.Status) bool {
				if st.Role != "leader" {
					_, _ = n.API().Transfer(ctx, st.RaftID) // the status shows the result
				}
				return st.Role == "leader"
			})
		}
		key := []string{"--group-key", filepath.Join(g.dir, "a", "group.key")}
		public := []string{"--listen", "/ip4/0.0.0.0/tcp/4001", "--listen", "/ip4/0.0.0.0/udp/4001/quic-v1"}
		joins := func(through *node, more ...string) []string {
			ticket := output(t, g.dir, through.Program, "ticket", "--data", through.Dir)
			return slices.Concat(key, []string{"--join", strings.TrimSpace(ticket)}, more)
		}
		viaRelay := func(addr string) bool { return strings.Contains(addr, "/p2p-circuit") }

		server := g.start("a", today, append(public, "--found")...)
		home := g.start("home1", today, joins(server)...)
		old := g.start("old", release, joins(server, public...)...)
		until(home, "votes, and names its relay", func(st logmesh.Status) bool {
			return network.Voters(st) == 3 && slices.ContainsFunc(st.Addrs, viaRelay)
		})
		g.start("late", release, joins(home, append(public, "--role", "observer")...)...)
		g.start("home2", today, joins(old)...)
		lead(old)
		allWrite()

		g.stop(old)
		g.start("old", release, slices.Concat(key, public)...)
		allWrite()
		lead(server) // a release in a home reaches only public nodes
		g.stop(home)
		g.start("home1", release, key...)
		allWrite()
	})
}

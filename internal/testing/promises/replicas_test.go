package promises

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/status"
)

// until waits for a status of a node.
func (g *nodes) until(n *node, is func(logmesh.Status) bool) logmesh.Status {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), patience)
	defer cancel()
	st, err := n.Until(ctx, is)
	require.NoError(g.t, err, "%+v\n%s", st, n.Tail(20))
	return st
}

// TestReplicas: observers of a release get the digest of a replica. If the leader goes back to the second release, the replica
// turns stale, keeps its rows and its process, and goes on after the next upgrade.
func TestReplicas(t *testing.T) {
	start(t)
	eachRelease(t, func(t *testing.T, commit string) {
		t.Parallel()
		g := &nodes{t: t, dir: t.TempDir()}
		old, now := program(t, commit), program(t, "")
		a := g.start("a", now, "--found", "--voters", "1")
		forObserver := []string{"--group-key", filepath.Join(g.dir, "a", "group.key"), "--join", a.Ready().Ticket}
		forReplica := forObserver
		if commit == second { // the first one knows no restricted groups
			g.ask(now, a, "access", "restrict")
			forObserver = []string{"--join", strings.TrimSpace(g.ask(now, a, "ticket", "--right", "read"))}
			forReplica = []string{"--join", strings.TrimSpace(g.ask(now, a, "ticket", "--replica", "--right", "write"))}
		}
		observer := g.start("observer", old, append(forObserver, "--role", "observer")...)
		replica := g.start("replica", now, append(forReplica, "--role", "replica", "--max-lag", "5s")...)
		agree := func(value string) {
			g.ask(now, replica, "kv", "put", "k", value)
			for _, n := range []*node{observer, replica} {
				g.until(n, func(st logmesh.Status) bool {
					want, _ := a.Status()
					return st.Applied == want.Applied && st.Digest == want.Digest
				})
			}
		}
		agree("1")

		a = g.replace(a, old)
		g.ask(old, a, "kv", "put", "k", "2")
		g.until(replica, func(st logmesh.Status) bool {
			return st.Replica.Stale && strings.Contains(st.Detail, "older version") &&
				slices.ContainsFunc(st.Alerts, func(a status.Alert) bool { return a.ID == status.AlertReplicaStale })
		})
		require.Equal(t, "1", strings.TrimSpace(g.ask(now, replica, "kv", "get", "k", "--local")))

		a = g.replace(a, now)
		g.until(replica, logmesh.Online)
		agree("3")
	})
}

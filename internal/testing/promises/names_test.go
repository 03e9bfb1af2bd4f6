package promises

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// TestNames: nodes with names work beside a release, which has none. A release opens the directory of a node that has
// stored names, and the names are still there after the next upgrade.
func TestNames(t *testing.T) {
	start(t)
	eachRelease(t, func(t *testing.T, commit string) {
		t.Parallel()
		g := &nodes{t: t, dir: t.TempDir()}
		old, now := program(t, commit), program(t, "")
		a := g.start("a", now, "--found", "--voters", "1")
		join := []string{"--group-key", filepath.Join(g.dir, "a", "group.key"), "--join", a.Ready().Ticket, "--role", "observer"}
		older := g.start("older", old, join...)
		till := g.start("till", now, append(join, "--name", "till-7")...)
		named := func(st logmesh.Status) bool {
			return len(st.Members) == 3 && slices.ContainsFunc(st.Members, func(m logmesh.MemberStatus) bool { return m.Name == "till-7" })
		}
		st := g.until(a, named)
		m, err := logmesh.Membership{Members: st.Members}.Find(older.Ready().ID)
		require.NoError(t, err)
		require.Empty(t, m.Name)
		require.Contains(t, g.ask(old, a, "members"), m.Peer.Short(), "the release's command takes an answer with names")
		g.stop(till)

		a = g.replace(a, old)
		g.ask(now, older, "kv", "put", "k", "1")
		a = g.replace(a, now)
		g.until(a, named)
		g.ask(now, a, "members", "remove", "till-7")
	})
}

package promises

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestScopedToken: a node of the second release gives a token with a scope nothing, although it gives all to a client
// without a token. It makes no such token, and its revoke and restrict end one.
func TestScopedToken(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, now := program(t, second), program(t, "")
	a := g.start("a", old, "--found")
	b := g.join("b", now)
	g.ask(old, a, "kv", "put", "oslo/a", "1")
	g.ask(old, a, "kv", "put", "bergen/a", "2")
	scope := []string{"--right", "write", "--table", "logmesh.kv", "--prefix", "oslo/"}
	newToken := func(name string) string {
		file := filepath.Join(g.dir, name+".token")
		require.NoError(t, os.WriteFile(file, []byte(g.ask(now, b, append([]string{"token", "new", name}, scope...)...)), 0o600))
		require.Regexp(t, "token +"+name, g.ask(old, a, "access"), "a strong read: the release has the row")
		return file
	}
	use := func(n *node, token string, command ...string) (string, error) {
		return try(t, g.dir, now, append(command, "--node", n.Ready().API, "--token-file", token)...)
	}
	ended := func(token string) {
		t.Helper()
		g.ask(now, b, "kv", "scan") // a strong read
		_, err := use(b, token, "kv", "get", "oslo/a")
		require.ErrorContains(t, err, "was revoked")
	}
	works := func(token string) {
		t.Helper()
		keys, err := use(b, token, "kv", "scan", "--keys-only")
		require.NoError(t, err)
		require.Equal(t, "oslo/a\n", keys)
	}

	_, err := try(t, g.dir, now, append([]string{"token", "new", "wide", "--data", a.Dir}, scope...)...)
	require.ErrorContains(t, err, "runs an older program")
	require.NotContains(t, g.ask(now, b, "access"), "wide")

	revoked, cleared := newToken("revoked"), newToken("cleared")
	works(revoked)
	require.Regexp(t, "token +revoked", g.ask(old, b, "access"), "the release reads the list of today's node")
	for _, command := range [][]string{
		{"kv", "get", "oslo/a"}, {"kv", "get", "bergen/a"}, {"kv", "put", "bergen/a", "3"}, {"table", "list"}, {"status"}, {"backup", "backup"},
	} {
		_, err := use(a, revoked, command...)
		require.ErrorContains(t, err, "the token is unknown", command)
	}
	require.Contains(t, g.ask(old, a, "kv", "get", "bergen/a"), "2")
	_, err = use(b, revoked, "kv", "put", "oslo/a", "4") // the release leads
	require.NoError(t, err)

	g.ask(old, a, "access", "revoke", "revoked")
	ended(revoked)
	works(cleared)
	g.ask(old, a, "access", "restrict")
	ended(cleared)
}

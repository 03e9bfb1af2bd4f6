package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestRestrict: a group stays open while a member runs the first release, or may run it. That release refuses the directory
// of a restricted group, and loses nothing in it.
func TestRestrict(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, now := program(t, first), program(t, "")
	a := g.start("a", now, "--found")
	b, c := g.join("b", now), g.join("c", now)
	restrict := func() error {
		_, err := try(t, g.dir, now, "access", "restrict", "--data", a.Dir)
		return err
	}
	id := c.Ready().ID
	refused := func(when string) {
		t.Helper()
		err := restrict()
		require.ErrorContains(t, err, "upgrade", when)
		require.ErrorContains(t, err, id[len(id)-6:], when)
	}

	c = g.replace(c, old) // the others knew it with the new program
	refused("a member has gone back to the release")
	require.Contains(t, g.ask(now, a, "key", "status"), "one key, not known which")
	g.ask(old, c, "members", "transfer", id)
	refused("the release leads")
	g.ask(old, c, "kv", "put", "open", "yes")
	g.ask(old, c, "members", "transfer", b.Ready().ID)
	g.stop(c)
	refused("that member is away")

	c = g.start("c", program(t, second))
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.NoError(t, restrict()) }, patience, 100*time.Millisecond)
	g.ask(now, c, "kv", "put", "restricted", "yes")
	g.stop(c)
	_, err := try(t, g.dir, old, "run", "--data", c.Dir, "--listen", "/ip4/127.0.0.1/tcp/0", "--http", "127.0.0.1:0")
	require.ErrorContains(t, err, "format")
	c = g.start("c", now)
	require.Equal(t, []string{"open", "restricted"}, strings.Fields(g.ask(now, c, "kv", "scan", "--keys-only", "--local")))
	require.NotContains(t, c.Said(), "repair")
}

// TestRestrictedGroup: a restricted group of the second release is upgraded, and goes back. Invitations and tokens of
// each version work with the other one, and so does package client.
func TestRestrictedGroup(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, now := program(t, second), program(t, "")
	a := g.start("a", old, "--found", "--voters", "1")
	g.ask(old, a, "access", "restrict")
	grant := func(name, program string) (ticket string, tokens []string) {
		for _, right := range []string{"write", "read"} {
			tokens = append(tokens, filepath.Join(g.dir, name+right))
			require.NoError(t, os.WriteFile(tokens[len(tokens)-1], []byte(g.ask(program, a, "token", "new", name+right, "--right", right)), 0o600))
		}
		return strings.TrimSpace(g.ask(program, a, "ticket", "--right", "write", "--name", name)), tokens
	}
	use := func(n *node, commit string, tokens []string) {
		g.ask(now, n, "kv", "scan") // a strong read: the node has the tokens
		output(t, g.dir, member(t, commit), append([]string{"client", n.Ready().API}, tokens...)...)
	}

	ticket, tokens := grant("old", now)
	a = g.replace(a, now)
	b := g.start("b", old, "--join", ticket)
	use(a, second, tokens)

	ticket, tokens = grant("new", old)
	use(b, "", tokens)
	a = g.replace(a, old)
	c := g.start("c", now, "--join", ticket)
	use(c, second, tokens)
	for i, answer := range []string{`"result"`, `"denied"`} { // the leader cannot read the token in a call
		token, err := os.ReadFile(tokens[i])
		require.NoError(t, err)
		require.Contains(t, output(t, g.dir, "curl", "-s", "--noproxy", "*", c.Ready().API+"/v1/call/logmesh.put",
			"-H", "Authorization: Bearer "+strings.TrimSpace(string(token)), "--json", `{"Key": "called", "Value": ""}`), answer)
	}
	for _, n := range []*node{a, c} {
		for _, program := range []string{old, now} {
			require.Regexp(t, `(?s)invitation +new +write .* 1 of 1.*invitation +old .*token +\w+ +read`, g.ask(program, n, "access"))
			require.Contains(t, g.ask(program, n, "access", "log"), "made the token newwrite")
		}
	}
	g.ask(now, a, "access", "revoke", "new", "--nodes")
	<-c.run.Done
	require.Equal(t, 3, c.run.Exit, c.Tail(20))
}

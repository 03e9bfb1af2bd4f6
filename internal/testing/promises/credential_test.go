package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/ops/admission/issuertest"
)

// TestRuleBesideARelease: a node of the second release checks no token. But as the leader it admits
// a node that another member has checked, with the right of the rule. It can revoke the rule with its nodes.
func TestRuleBesideARelease(t *testing.T) {
	start(t)
	g, issuer := &nodes{t: t, dir: t.TempDir()}, issuertest.New(t)
	old, now := program(t, second), program(t, "")
	a := g.start("a", old, "--found", "--voters", "1")
	g.ask(old, a, "access", "restrict")
	b := g.start("b", now, "--join", strings.TrimSpace(g.ask(old, a, "ticket", "--right", "operate")))
	g.ask(now, b, "access", "trust", "pods", "--issuer", issuer.URL, "--audience", issuertest.Audience, "--claim", "sub="+issuertest.Subject)
	flags := func(members ...*node) []string {
		file := filepath.Join(t.TempDir(), "token")
		require.NoError(t, os.WriteFile(file, []byte(issuer.Token(nil)), 0o600))
		all := []string{"--credential-file", file}
		for _, m := range members {
			all = append(all, "--join", m.Ready().Addrs[0])
		}
		return all
	}
	refused := func(reason string, members ...*node) {
		_, err := try(t, g.dir, now, append([]string{"run", "--data", "refused", "--http", "127.0.0.1:0"}, flags(members...)...)...)
		require.ErrorContains(t, err, reason)
	}
	refused("runs an older version", a)

	c := g.start("c", now, flags(a, b)...)
	require.Regexp(t, `(?s)observer .*read +pods.*invitation +pods +read`, g.ask(old, a, "access"))
	require.Contains(t, g.ask(old, b, "access"), "observer")
	require.Contains(t, g.ask(old, a, "access", "log"), "by the rule pods")

	g.ask(old, a, "access", "revoke", "pods", "--nodes")
	<-c.run.Done
	require.Equal(t, 3, c.run.Exit, c.Tail(20))
	refused("the group has no rule", a, b)
}

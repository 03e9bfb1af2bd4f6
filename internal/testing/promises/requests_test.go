package promises

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Requests with an id get their first answer under each leader, and do not move the leadership. Members of the releases
// apply the entries that delete index rows.
func TestRequestIDs(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, recent, now := program(t, first), program(t, second), program(t, "")
	a := g.start("a", old, "--found")
	b, c := g.join("b", recent), g.join("c", now)
	post := func(n *node, path, id, body string) string {
		out := output(t, g.dir, "curl", "-s", "--noproxy", "*", n.Ready().API+path, "-H", "Idempotency-Key: "+id, "--json", body)
		before, _, _ := strings.Cut(out, `"index"`)
		return before
	}
	for _, leader := range g.all {
		key := leader.Name()
		g.ask(now, c, "members", "transfer", leader.Ready().ID)
		create := fmt.Sprintf(`{"if":[{"key":"t%s","exists":false}],"set":[{"key":"t%[1]s","value_base64":"","for":"1h"},{"key":"lease","value_base64":"","for":"1h"}]}`, key)
		for _, n := range []*node{c, b, c} {
			require.Equal(t, `{"result":false,`, post(n, "/v1/call/logmesh.put", "call"+key, `{"Key":"`+key+`","Value":""}`))
			require.Equal(t, `{`, post(n, "/v1/transaction", "create"+key, create))
			require.Contains(t, post(n, "/v1/transaction", "again"+key, create), "exists already")
			require.Contains(t, post(n, "/v1/transaction", "call"+key, create), "another request")
		}
		require.Equal(t, "leader", strings.TrimSpace(g.ask(now, leader, "status", "--format", "{{.Role}}")))
	}
	g.ask(old, a, "verify")
	g.ask(now, c, "verify")
}

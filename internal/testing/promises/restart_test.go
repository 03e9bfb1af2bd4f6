package promises

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRestart: the releases do not record their settings. A start with nothing but --data takes what is known, and warns.
func TestRestart(t *testing.T) {
	start(t)
	now := program(t, "")
	eachRelease(t, func(t *testing.T, commit string) {
		g := &nodes{t: t, dir: t.TempDir()}
		nextStart := func(n *node) string { // what it would say
			return output(t, g.dir, "sh", "-c", `"$0" config check --data "$1" 2>&1`, now, n.Dir)
		}
		const unrecorded = "warning: the last start did not record its settings"

		n := g.start("a", program(t, commit), "--found", "--listen", "/ip4/127.0.0.2/tcp/0")
		g.stop(n)
		require.Contains(t, nextStart(n), unrecorded)
		require.Contains(t, nextStart(n), "as at the last start: --listen /ip4/127.0.0.2/tcp/")

		g.stop(g.start("a", now, "--tag", "eu"))
		require.NotContains(t, nextStart(n), "warning")

		g.stop(g.start("a", program(t, commit)))
		require.Contains(t, nextStart(n), unrecorded)
		require.Contains(t, nextStart(n), "--tag eu")
	})
}

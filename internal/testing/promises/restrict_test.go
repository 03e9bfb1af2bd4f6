package promises

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestRestrict: a group stays open while a member runs the release, or may run it. The release refuses the directory of a
// restricted group, and loses nothing in it.
func TestRestrict(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, now := program(t, released), program(t, "")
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

	c = g.start("c", now)
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.NoError(t, restrict()) }, patience, 100*time.Millisecond)
	g.ask(now, c, "kv", "put", "restricted", "yes")
	g.stop(c)
	_, err := try(t, g.dir, old, "run", "--data", c.Dir, "--listen", "/ip4/127.0.0.1/tcp/0", "--http", "127.0.0.1:0")
	require.ErrorContains(t, err, "format")
	c = g.start("c", now)
	require.Equal(t, []string{"open", "restricted"}, strings.Fields(g.ask(now, c, "kv", "scan", "--keys-only", "--local")))
	require.NotContains(t, c.Said(), "repair")
}

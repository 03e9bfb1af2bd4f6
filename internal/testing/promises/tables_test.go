package promises

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/testnet/network"
)

// ownTables counts the tables below a directory that database.Table has written, and not Pebble.
func ownTables(t *testing.T, dir string) (n int) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".sst" {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.HasSuffix(data, []byte("\x02\x00\x00\x00\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3")) {
			n++
		}
		return err
	}))
	return n
}

// TestTablesOfCatchUp: a catch-up writes blocks and rows with our own writer of tables. The releases read these tables.
func TestTablesOfCatchUp(t *testing.T) {
	start(t)
	g, now := &nodes{t: t, dir: t.TempDir()}, program(t, "")
	a := g.start("a", now, "--found")
	var text strings.Builder
	for i := range 12_000 {
		fmt.Fprintf(&text, `{"key":"row/%d","value":"%0*d"}`+"\n", i, 1000, i)
	}
	var values string
	for range 4 { // the log is then larger than the state, and than catchup.LeastLog
		values = g.importRecords(now, a, text.String())
	}
	join := []string{"--group-key", filepath.Join(a.Dir, "group.key"), "--join", a.Ready().Ticket, "--role", "observer"}
	for name, flags := range map[string][]string{"by-state": nil, "by-log": {"--keep-log", "all"}} {
		n := g.start(name, now, append(flags, join...)...)
		_, err := n.Until(t.Context(), network.Whole)
		require.NoError(t, err)
		g.stop(n)
		require.Positive(t, ownTables(t, n.Dir), name)
		for _, release := range []string{first, second} {
			n = g.start(name, program(t, release), flags...)
			require.True(t, values == g.ask(now, n, "kv", "scan", "--json"), "the values of %s with %s", name, release)
			g.ask(now, n, "verify")
			g.stop(n)
			require.NotContains(t, n.Said(), "stored rows cannot be used")
		}
	}
}

package promises

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFirstFormat: a directory of the first format is refused, with the advice to move its values to a
// new group. The advice works for all values.
func TestFirstFormat(t *testing.T) {
	start(t)
	g := &nodes{t: t, dir: t.TempDir()}
	old, now := build(t, firstFormat, "logmesh", "./cmd/node"), program(t, "")
	before := g.start("before", old, "--found")
	values := g.importRecords(old, before, records())
	after := g.start("after", now, "--found")
	require.Equal(t, parsed(t, records()), parsed(t, values))
	require.Equal(t, parsed(t, values), parsed(t, g.importRecords(now, after, values)))

	g.stop(before)
	_, err := try(t, g.dir, now, "run", "--data", before.Dir)
	require.ErrorContains(t, err, "`logmesh kv scan --json`")
	require.ErrorContains(t, err, "version 0.0.1")
	require.FileExists(t, filepath.Join(before.Dir, "group.key"))
	before = g.start("before", old)
	require.Equal(t, values, g.ask(old, before, "kv", "scan", "--json"), "the refusal changed nothing")
}

// parsed returns the values of records by key.
func parsed(t *testing.T, records string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for line := range strings.Lines(records) {
		var r struct {
			Key   string
			Value string
			Data  []byte `json:"value_base64"`
		}
		require.NoError(t, json.Unmarshal([]byte(line), &r))
		all[r.Key] = r.Value + string(r.Data)
	}
	return all
}

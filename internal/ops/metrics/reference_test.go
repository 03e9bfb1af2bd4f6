package metrics

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// units has the units that can be part of a name, before _total.
var units = []string{"seconds", "bytes", "entries", "blocks", "index", "messages", "bytes_per_second"}

// unit returns the unit of a value, or "" for a plain number.
func (f *family) unit() string {
	name := strings.TrimSuffix(f.name, "_total")
	found := ""
	for _, u := range units {
		if strings.HasSuffix(name, "_"+u) && len(u) > len(found) {
			found = u
		}
	}
	return strings.ReplaceAll(found, "_", " ")
}

// subsystems has the second words of the names with their descriptions, in the order of
// the reference.
var subsystems = []struct{ name, about string }{
	{"node", "The node"},
	{"group", "The group, and this node in it"},
	{"consensus", "Consensus"},
	{"replay", "The machine"},
	{"ledger", "The ledger"},
	{"catchup", "Catch-up"},
	{"provider", "Serving blocks"},
	{"replica", "This node as a replica"},
	{"feed", "The replicas below a server or a feeder, if any has asked lately"},
	{"network", "The network"},
	{"relay", "Relays and hole punching"},
	{"gossip", "Gossip"},
	{"actors", "Actors"},
	{"mesh", "Streams and functions"},
	{"http", "The HTTP API"},
}

const referenceHead = `# Metrics

<!-- Generated from package internal/ops/metrics by "go test ./internal/ops/metrics -update". -->

` + "`GET /metrics`" + ` on the API's address answers in Prometheus' formats. A program that embeds the
library registers ` + "`Node.Collector()`" + ` instead. Almost all values are computed during a scrape.

The label ` + "`group`" + ` is a group's name, ` + "`peer`" + ` the peer id of a member. The values of other labels are
listed with each metric. A stream or function of the whole network has an empty group. Counters start at 0 when the group is opened.

A scrape also has metrics of the Go runtime (` + "`go_`" + `), of the process (` + "`process_`" + `) and
of go-libp2p (` + "`libp2p_`" + `: connections, transports, identify). libp2p's metrics are
totals of all libp2p hosts in a process. They have the label ` + "`source=\"logmesh\"`" + `, which distinguishes
them from those that a program registers for a libp2p host of its own.

A dashboard is in ` + "`deploy/grafana`" + `, alert rules are in ` + "`deploy/prometheus`" + `.
`

// reference returns docs/metrics.md.
func reference() string {
	var b strings.Builder
	b.WriteString(referenceHead)
	for _, s := range subsystems {
		fmt.Fprintf(&b, "\n## %s\n\n| metric | type | labels | unit | meaning |\n| --- | --- | --- | --- | --- |\n", s.about)
		for _, f := range families {
			if f.subsystem() == s.name {
				fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", f.name, f.kind, strings.Join(f.labels, ", "), f.unit(), f.help)
			}
		}
	}
	return b.String()
}

var update = flag.Bool("update", false, "rewrite docs/metrics.md")

const referenceFile = "../../../docs/metrics.md"

func TestReference(t *testing.T) {
	want := reference()
	if *update {
		require.NoError(t, os.WriteFile(referenceFile, []byte(want), 0o644))
	}
	have, err := os.ReadFile(referenceFile)
	require.NoError(t, err)
	require.Equal(t, want, string(have), "docs/metrics.md is not what is declared: go test ./internal/ops/metrics -update")
	for _, f := range families {
		require.Contains(t, want, "`"+f.name+"`", "the subsystem %q is not in the reference", f.subsystem())
	}
}

var validName = regexp.MustCompile(`^logmesh_[a-z]+(_[a-z]+)+$`)

// Names, labels and help texts keep to one form.
func TestDeclarations(t *testing.T) {
	seen := map[string]bool{}
	for _, f := range families {
		require.Regexp(t, validName, f.name)
		require.False(t, seen[f.name], "%s twice", f.name)
		seen[f.name] = true
		require.Equal(t, f.kind == counter, strings.HasSuffix(f.name, "_total"), f.name)
		require.True(t, f.kind != histogram || f.unit() == "seconds", "%s: a histogram of what?", f.name)
		require.NotContains(t, f.help, "|")
		require.True(t, strings.HasSuffix(f.help, "."), "%s: the help is a sentence", f.name)
		for _, l := range f.labels {
			require.True(t, slices.Contains(knownLabels, l), "%s: label %q: are its values bounded? then list it here", f.name, l)
		}
	}
}

// knownLabels have few values each. Streams and functions are those that the program itself uses.
var knownLabels = []string{
	"name", "right", // one value for each member
	"group", "phase", "role", "alert", "peer", "outcome", "reason", "peer_class", "state", "actor",
	"direction", "kind", "field", "topic", "path", "method", "code", "network", "version", "stream", "function",
}

package top

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
)

var update = flag.Bool("update", false, "write the golden files anew")

var goldenSizes = []Size{{60, 15}, {80, 24}, {120, 40}}

// Every scene at every size is equal to its golden file, without colours. The frame in
// the file is not part of the picture.
func TestRenderGolden(t *testing.T) {
	for name, s := range scenes() {
		for _, size := range goldenSizes {
			t.Run(fmt.Sprintf("%s-%dx%d", name, size.Columns, size.Rows), func(t *testing.T) {
				golden(t, fmt.Sprintf("%s-%dx%d.txt", name, size.Columns, size.Rows), framed(Render(s, size, Look{}), size.Columns))
			})
		}
	}
	golden(t, "ascii-80x24.txt", framed(Render(scenes()["catching-up"], Size{80, 24}, Look{ASCII: true}), 80))
	golden(t, "too-small-59x15.txt", framed(Render(scenes()["online"], Size{59, 15}, Look{}), 59))
}

// framed adds a frame, which shows where a picture ends.
func framed(picture string, columns int) string {
	edge := "+" + strings.Repeat("-", columns) + "+\n"
	var b strings.Builder
	b.WriteString(edge)
	for line := range strings.Lines(picture + "\n") {
		b.WriteString("|" + show.Pad(strings.TrimSuffix(line, "\n"), columns) + "|\n")
	}
	return b.String() + edge
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
		return
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err, "go test ./internal/ops/cli/top -update writes it")
	if string(want) != got {
		t.Errorf("%s: the picture is\n%s\nand should be\n%s", path, got, want)
	}
}

// Without its colours, a coloured picture is equal to the plain one.
func TestColoursOnlyAdd(t *testing.T) {
	for name, s := range scenes() {
		for _, size := range goldenSizes {
			coloured := Render(s, size, Look{Colours: true})
			require.Contains(t, coloured, "\x1b[", name)
			require.Equal(t, trimmed(Render(s, size, Look{})), trimmed(ansi.Strip(coloured)), name)
		}
	}
}

func trimmed(picture string) string {
	lines := strings.Split(picture, "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, " ")
	}
	return strings.Join(lines, "\n")
}

// For every scene and size, the picture fits and contains no control characters from
// names.
func TestRenderFits(t *testing.T) {
	all, names := scenes(), sortedScenes()
	rapid.Check(t, func(t *rapid.T) {
		s := all[rapid.SampledFrom(names).Draw(t, "scene")]
		size := Size{rapid.IntRange(1, 200).Draw(t, "columns"), rapid.IntRange(1, 80).Draw(t, "rows")}
		text := rapid.String().Draw(t, "text")
		s.Picture.Status.Detail, s.Picture.Status.Error, s.Addr, s.Notice = text, text, text, text
		if peers := s.selectablePeers(); len(peers) > 0 && rapid.Bool().Draw(t, "look") {
			s.Chosen = rapid.SampledFrom(peers).Draw(t, "chosen")
		}
		look := Look{Colours: rapid.Bool().Draw(t, "colours"), ASCII: rapid.Bool().Draw(t, "ascii")}
		lines := strings.Split(Render(s, size, look), "\n")
		if len(lines) > size.Rows {
			t.Fatalf("%d lines of %d", len(lines), size.Rows)
		}
		for _, line := range lines {
			bare := ansi.Strip(line)
			if w := show.Width(bare); w > size.Columns && size.Columns >= minColumns {
				t.Fatalf("%d columns of %d: %q", w, size.Columns, line)
			}
			if i := strings.IndexFunc(bare, unicode.IsControl); i >= 0 {
				t.Fatalf("a control character: %q", line)
			}
		}
	})
}

// A peer that is no member, and at which the node has an address, is shown as a relay.
func TestKeylessRelayIsNamed(t *testing.T) {
	s := online(3)
	relay := &s.Picture.Peers[0]
	relay.Role = "none"
	s.Picture.Status.Reach = []logmesh.OwnAddress{{Addr: relay.Addr + "/p2p/" + string(relay.Peer) + "/p2p-circuit"}}
	require.Regexp(t, relay.Peer.Short()+" +relay ", Render(s, Size{120, 40}, Look{}))
}

package promises

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Two answers have fields that the release refuses, and no node of the release gets them. One answers Keys, which the release
// never asks. The other comes from restricted groups, which have no such node: TestRestrict shows that.
var (
	newerSamples = []string{"Answer with keys", "Answer of a restricted group"}
	newerFields  = regexp.MustCompile(`^Answer\.(Keys|Config\.Restricted|Config\.Members\.Grant)[ .]`)
)

// TestMessages: each version decodes what the other encodes. Nodes refuse messages with unknown
// fields, so a new fact needs a new message, which only nodes of a new protocol version get.
func TestMessages(t *testing.T) {
	start(t)
	golden := func(dir string) (paths []string) {
		for _, name := range []string{"messages.txt", "command.txt", "config.txt", "block.txt"} {
			path, err := filepath.Abs(filepath.Join(dir, "codec/testdata", name))
			require.NoError(t, err)
			paths = append(paths, path)
		}
		return paths
	}
	old, now := member(t, released), member(t, "")
	_, err := try(t, "", now, append([]string{"decode"}, golden(source(t, released))...)...)
	require.NoError(t, err, "this version decodes messages of the release")
	_, err = try(t, "", old, append([]string{"decode"}, golden(repository)...)...)
	require.Error(t, err)
	var refused []string
	for _, line := range strings.Split(strings.TrimSpace(err.Error()), "\n")[1:] { // behind the command
		sample, _, _ := strings.Cut(strings.TrimPrefix(line, "messages.txt: "), ": ")
		refused = append(refused, sample)
	}
	require.Equal(t, newerSamples, refused, "the release decodes all other messages of this version: %v", err)

	fields := func(program string) []string {
		return strings.Split(output(t, "", program, "fields"), "\n")
	}
	before, after := fields(old), fields(now)
	for _, field := range after {
		if !slices.Contains(before, field) && !newerFields.MatchString(field) {
			t.Errorf("the release does not know the field %s", field)
		}
	}
	for _, field := range before {
		if !slices.Contains(after, field) {
			t.Errorf("the release needs the field %s", field)
		}
	}
}

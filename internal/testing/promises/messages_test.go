package promises

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Two answers have fields that the first release refuses, and none of its nodes gets them. One answers Keys, which it
// never asks. The other comes from restricted groups, which have no such node: TestRestrict shows that.
// Progress has a clock only for peers of codec.ClockVersion. In TestLibrary, the releases would refuse it otherwise.
// A Fetch allows outlines only at peers of codec.LinkVersion, and only they get digests: see TestDigestsGoOnlyWhereTheyHelp.
var (
	newerSamples = map[string][]string{
		first:  {"Answer with a signature", "Connect of a replica", "Fetch outlines", "Answer with keys", "Answer of a restricted group"},
		second: {"Answer with a signature", "Connect of a replica", "Fetch outlines"},
	}
	newerFields = map[string]*regexp.Regexp{
		first: regexp.MustCompile(`^Answer\.(Keys|Config\.Restricted|Config\.Members\.Grant)[ .]|^(Keys|Present|Restrict|Return|Revoke|SetRight)\.|` +
			`^Extend\.Reopen |^Fetch\.Outlines |^Leaves\.Digests |^Progress\.Clock |` + leaderFields),
		second: regexp.MustCompile(`^Extend\.Reopen |^Fetch\.Outlines |^Leaves\.Digests |^Progress\.Clock |` + leaderFields),
	}
)

// leaderFields order proposals, place the lead and spare links. Only peers of codec.LinkVersion get them. A signature only answers Sign.
// Only a replica has tags in its Connect, and no release bonds with one.
const leaderFields = `^Propose\.(Number|After) |^Progress\.(Priority|Majority|Stance|Successor|Rests) |^Compressed\.|^Answer\.Signature |^Connect\.Tags `

// TestMessages: each version decodes what the other encodes. Nodes refuse messages with unknown
// fields, so a new fact needs a new message, which only nodes of a new protocol version get.
func TestMessages(t *testing.T) {
	start(t)
	eachRelease(t, compareMessages)
}

func compareMessages(t *testing.T, released string) {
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
	require.Equal(t, len(newerSamples[released]) > 0, err != nil, "%v", err)
	var refused []string
	for _, line := range strings.Split(strings.TrimSpace(fmt.Sprint(err)), "\n")[1:] { // behind the command
		sample, _, _ := strings.Cut(strings.TrimPrefix(line, "messages.txt: "), ": ")
		refused = append(refused, sample)
	}
	require.Equal(t, newerSamples[released], refused, "the release decodes all other messages of this version: %v", err)

	fields := func(program string) []string {
		return strings.Split(output(t, "", program, "fields"), "\n")
	}
	before, after := fields(old), fields(now)
	for _, field := range after {
		if !slices.Contains(before, field) && !newerFields[released].MatchString(field) {
			t.Errorf("the release does not know the field %s", field)
		}
	}
	for _, field := range before {
		if !slices.Contains(after, field) {
			t.Errorf("the release needs the field %s", field)
		}
	}
}

package stage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shellStage returns a stage whose parts are shell scripts. The part's name is $0.
func shellStage(t *testing.T, script string) *Stage {
	t.Helper()
	s, err := Config{Self: Self{"/bin/sh", "-c", script}, Dir: t.TempDir(), Timeout: time.Minute}.Open(t.Context())
	require.NoError(t, err)
	return s
}

// If a process ends during a request, the error has the end of its standard error.
func TestProcessThatFails(t *testing.T) {
	s := shellStage(t, "echo the disk is on fire >&2; exit 3")
	p, err := s.Start("any", "member 7")
	require.NoError(t, err)
	_, err = All[None](s, []*Process{p}, "open", Same(None{}))
	require.ErrorContains(t, s.Close(err), "member 7: open: exit status 3; it said: the disk is on fire")
	require.NoDirExists(t, s.Dir)
}

func TestTailKeepsTheEnd(t *testing.T) {
	var end tail
	for i := range 1000 {
		_, err := fmt.Fprintf(&end, "line %d\n", i)
		require.NoError(t, err)
	}
	require.LessOrEqual(t, len(end.String()), tailBytes)
	require.True(t, strings.HasSuffix(end.String(), "line 998\nline 999"))
}

// One failed process ends the others, because they might wait for it forever.
func TestOneFailureEndsAll(t *testing.T) {
	s := shellStage(t, `if [ "$0" = fails ]; then exit 3; fi; cat > /dev/null`)
	waits, err := s.Start("waits", "member 1")
	require.NoError(t, err)
	fails, err := s.Start("fails", "member 2")
	require.NoError(t, err)
	begun := time.Now()
	_, err = All[None](s, []*Process{waits, fails}, "open", Same(None{}))
	require.ErrorContains(t, s.Close(err), "member 2: open: exit status 3")
	require.Less(t, time.Since(begun), endPatience)
}

func TestMedian(t *testing.T) {
	require.Equal(t, 2.0, Median([]float64{3, 1, 2}))
	require.Equal(t, 2.5, Median([]float64{4, 1, 3, 2}))
}

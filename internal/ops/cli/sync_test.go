//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// On a terminal, bars show the progress of a catch-up. Its summary replaces them.
func TestSyncWatchOnATerminal(t *testing.T) {
	t.Parallel()
	g := newLocalGroup(t)
	late := g.add()
	p := onPTY(t, 100, 24, nil, "sync", "--watch", "--node", late.api)
	bars := p.sees(`catch-up  █+░* +\d+\.\d %`)
	require.Regexp(t, `\w{6}\*? +█*░* +\d+`, bars)
	done := p.sees(`catch-up  done`)
	require.Regexp(t, `BY +(NAME +)?STATE +BLOCKS`, done)
	require.NotContains(t, done, "░")
	p.ends(0)
}

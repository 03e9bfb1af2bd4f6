package logmesh_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// The error of Wait says how much of the condition is missing.
func TestWaitNamesMembers(t *testing.T) {
	n, err := logmesh.Open(t.Context(), logmesh.Config{})
	require.NoError(t, err)
	defer n.Close()
	g, err := n.Join(t.Context(), logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true})
	require.NoError(t, err)
	_, err = g.Wait(t.Context(), logmesh.Voters(1))
	require.NoError(t, err)
	ended, end := context.WithCancel(t.Context())
	end()
	_, err = g.Wait(ended, logmesh.Voters(3))
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, "stopped waiting for the condition; the group is online (members: 1, voters: 1, applied: ")
}

package cli

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// A removed node that reaches no leader at its start ends with exitRemoved, which scripts rely on.
func TestRemovedWithoutALeader(t *testing.T) {
	var p plan
	removed := &logmesh.RemovedError{Index: 9}
	require.ErrorIs(t, p.explain(removed), logmesh.ErrRemoved)
	require.ErrorIs(t, p.explain(errors.Join(removed, logmesh.ErrNoLeader)), logmesh.ErrRemoved)
}

package cli

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// A removed node that reaches no leader does not end with exitRemoved, so that its supervisor starts it again.
func TestRemovedWithoutALeader(t *testing.T) {
	var p plan
	removed := &logmesh.RemovedError{Index: 9}
	require.ErrorIs(t, p.explain(removed), logmesh.ErrRemoved)
	require.NotErrorIs(t, p.explain(errors.Join(removed, logmesh.ErrNoLeader)), logmesh.ErrRemoved)
}

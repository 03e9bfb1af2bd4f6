package integration_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// Without a leader nothing happens to a write, and the error says so. This includes a group
// that stops meanwhile.
func TestWriteWithoutLeader(t *testing.T) {
	t.Parallel()
	n := openNode(t, logmesh.Config{})
	g := joinGroup(t, n, logmesh.GroupConfig{Key: logmesh.NewKey()})
	ctx, cancel := context.WithTimeout(testContext(t), 100*time.Millisecond)
	defer cancel()
	_, err := put(ctx, g, "k", "v")
	require.ErrorIs(t, err, logmesh.ErrNoLeader)
	require.False(t, errors.As(err, new(*logmesh.UnknownOutcomeError)))
	ended := make(chan error, 1)
	go func() {
		_, err := put(testContext(t), g, "k", "v")
		ended <- err
	}()
	require.Never(t, func() bool { return len(ended) > 0 }, 50*time.Millisecond, 10*time.Millisecond)
	require.NoError(t, g.Close())
	err = <-ended
	require.ErrorIs(t, err, logmesh.ErrClosed)
	require.False(t, errors.As(err, new(*logmesh.UnknownOutcomeError)))
}

package p2p

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A proposal that waits for its window holds up only the same part of the next one.
func TestProposalQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newProposalQueue()
		passes := func(end int) bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			await, leave := q.enter(ctx)
			defer leave()
			return await(0) == nil && await(end) == nil
		}
		await, leave := q.enter(t.Context())
		require.NoError(t, await(0))
		require.NoError(t, await(proposalPart-1))
		require.False(t, passes(0))
		require.NoError(t, await(proposalPart))
		require.True(t, passes(proposalPart-1))
		require.False(t, passes(proposalPart))
		require.NoError(t, await(100*proposalPart))
		require.True(t, passes(proposalPart))
		leave()
		require.True(t, passes(100*proposalPart))
	})
}

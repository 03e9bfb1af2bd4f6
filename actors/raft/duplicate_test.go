package raft

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A process stops only after proofs that span duplicateTime without a leader that counts it. It is suspended meanwhile.
func TestDuplicate(t *testing.T) {
	var d duplicate
	now := time.Unix(1e9, 0)
	require.False(t, d.proved(now, true))
	require.False(t, d.suspends())

	require.False(t, d.proved(now, false))
	require.True(t, d.suspends())
	d.tick(now, true)
	require.False(t, d.suspends(), "a leader counts it")

	require.False(t, d.proved(now, false))
	d.tick(now.Add(proofTime), false)
	require.True(t, d.suspends())
	now = now.Add(proofTime + 1)
	d.tick(now, false)
	require.False(t, d.suspends(), "the other process may have stopped")

	require.False(t, d.proved(now, false))
	require.False(t, d.proved(now.Add(duplicateTime-1), false))
	require.True(t, d.proved(now.Add(duplicateTime), false))
}

package disk_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/state/disk"
	"github.com/logmesh/logmesh/internal/testing/longtest"
)

// A member that crashes at any step may lack the digests of the proof group in which it starts again. It has no wrong
// digests, and the same checkpoint and position as a member that never stopped.
func TestCrashWithinProofGroup(t *testing.T) {
	const groups, groupEntries = 2, codec.ProofGroup * codec.BlockEntries
	log := entries(groups*groupEntries+10, 4)
	steady, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	require.NoError(t, steady.Apply(time.Now(), log, nil))
	want := kept(t, steady).Checkpoint

	watched, clones := disk.CrashAtEachWrite(rand.New(rand.NewPCG(1, 1)))
	s, err := disk.Open(watched, "state", 100, quiet, has)
	require.NoError(t, err)
	for part := range slices.Chunk(log, 3000) {
		require.NoError(t, s.Apply(time.Now(), part, nil))
		require.NoError(t, s.StartFlush())
		require.Eventually(t, func() bool { i, _ := s.Durable(); return i == s.At().Index }, longtest.Patience, time.Millisecond)
	}
	require.NoError(t, s.Close())

	starts := map[codec.Index]bool{}
	for _, fs := range *clones {
		s, err := disk.Open(fs, "state", 100, quiet, has)
		require.NoError(t, err)
		start := s.At().Index
		starts[start] = true
		require.NoError(t, s.Apply(time.Now(), log[start:], nil))
		require.Equal(t, steady.At(), s.At(), "from %d", start)
		c := kept(t, s)
		require.Equal(t, want, c.Checkpoint, "from %d", start)
		for group := range uint64(groups) {
			if got := s.Digests(group); got != nil || uint64(start)/groupEntries != group {
				require.Equal(t, steady.Digests(group), got, "group %d, from %d", group, start)
			}
		}
		require.NoError(t, c.Close())
		require.NoError(t, s.Close())
	}
	require.Len(t, starts, 4)
}

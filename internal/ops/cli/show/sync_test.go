package show

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
)

// A catch-up that has reused rows does not look as if the link had carried them.
func TestFetchedBesideStored(t *testing.T) {
	y := logmesh.SyncStatus{Bytes: 23_000_000, Fetched: 400_000}
	require.Contains(t, Progress(y), Size(y.Bytes))
	y.Reused = 22_600_000
	for _, parts := range [][]string{Progress(y), Summary(y)} {
		require.Contains(t, parts, "fetched "+Size(y.Fetched)+" of "+Size(y.Bytes))
	}
}

package ledger

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// S6: a node that starts on a spent disk takes a few entries, which may be the deletes that it has missed.
func TestStartOnASpentDisk(t *testing.T) {
	fs, now := vfs.NewMem(), time.Unix(1, 0)
	l := founded(t, fs, 1)
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: DefaultReserve / 3})
	require.True(t, l.Spent(now))
	l = reopen(t, l)
	require.False(t, l.Spent(now))
	require.EqualValues(t, DefaultReserve/3-DefaultReserve/8, l.Left(now))
	for i := range codec.Index(6) {
		require.NoError(t, l.Save([]codec.Entry{entry(i+2, 1, 1<<20)}, nil, false))
	}
	require.True(t, l.Spent(now))
	require.NoError(t, l.Close())
}

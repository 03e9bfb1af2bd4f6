package ledger

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// S6: an exhausted disk gets the space of old write-ahead logs. Writes go on, and a crash loses nothing.
func TestSpentDiskDropsSpareLogs(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := founded(t, fs, 1)
	logs := func() (n int) {
		names, err := fs.List(l.store.dir)
		require.NoError(t, err)
		return len(slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") }))
	}
	save := func() { require.NoError(t, l.Save([]codec.Entry{entry(l.LastIndex()+1, 1, 300<<10)}, nil, true)) }
	for range 30 { // the memory tables grow, each with its log
		save()
	}
	require.NoError(t, l.store.db.Flush())
	save()
	require.Greater(t, logs(), 3)
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: DefaultReserve / 3})
	require.True(t, l.Exhausted(time.Unix(1, 0)))
	require.Equal(t, 2, logs())
	for range 5 {
		crashed := open(t, fs.CrashClone(vfs.CrashCloneCfg{}))
		require.Equal(t, l.LastIndex(), crashed.LastIndex())
		require.NoError(t, crashed.Close())
		require.NoError(t, l.store.db.Flush())
		save()
	}
	require.NoError(t, l.Close())
}

// S6: a node that starts on an exhausted disk takes a few entries, which may be the deletes that it has missed.
func TestStartOnASpentDisk(t *testing.T) {
	fs, now := vfs.NewMem(), time.Unix(1, 0)
	l := founded(t, fs, 1)
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: DefaultReserve / 3})
	require.True(t, l.Exhausted(now))
	l = reopen(t, l)
	require.False(t, l.Exhausted(now))
	require.EqualValues(t, DefaultReserve/3-DefaultReserve/8, l.Left(now))
	for i := range codec.Index(6) {
		require.NoError(t, l.Save([]codec.Entry{entry(i+2, 1, 1<<20)}, nil, false))
	}
	require.True(t, l.Exhausted(now))
	require.NoError(t, l.Close())
}

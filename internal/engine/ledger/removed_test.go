package ledger

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A removal is recorded once, and survives a crash.
func TestRemovalIsRecorded(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := open(t, fs)
	require.Zero(t, l.Removed())
	require.Error(t, l.SetRemoved(0))
	require.NoError(t, l.SetRemoved(12))
	require.NoError(t, l.SetRemoved(15))
	require.EqualValues(t, 12, l.Removed())
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, l.Close())
	require.ErrorIs(t, l.SetRemoved(16), ErrClosed)
	l = open(t, crashed)
	require.EqualValues(t, 12, l.Removed())
	require.NoError(t, l.Close())
	st, err := Stat(crashed, "/data/group")
	require.NoError(t, err)
	require.EqualValues(t, 12, st.Removed)
}

// A node that gave up its ledger knows why at each later start, also after a repair.
// The ledger stays readable, and Verify finds no damage in it.
func TestGiveUp(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := founded(t, fs, 5)
	was := pictureOf(l)
	require.Empty(t, l.Lost())
	l.GiveUp(errors.New("entry 40 is gone"))
	require.Equal(t, "entry 40 is gone", l.Lost())
	require.NoError(t, l.store.commit(l.store.batch(), true))
	fs = fs.CrashClone(vfs.CrashCloneCfg{})
	for range 2 {
		l = open(t, fs)
		require.Equal(t, "entry 40 is gone", l.Lost())
		require.Equal(t, was, pictureOf(l))
		require.NoError(t, l.Close())
		st, err := Stat(fs, "/data/group")
		require.NoError(t, err)
		require.Equal(t, "entry 40 is gone", st.Lost)
		require.Empty(t, verified(t, fs))
		_, err = Repair(testOptions(fs))
		require.NoError(t, err)
	}
}

// alone recovers l under the raft id that follows from salt. The members do not matter.
func alone(t *testing.T, l *Ledger, salt [16]byte) codec.RaftID {
	t.Helper()
	end, err := l.End()
	require.NoError(t, err)
	id, at, term := codec.RaftIDOf(testPeer, salt), end.Last.Index, max(end.Last.Term, end.Hard.Term)+1
	entries := []codec.Entry{conf(at+1, term, fmt.Sprintf("+%d", id))}
	for _, m := range end.Config.Members {
		entries = append(entries, conf(at+codec.Index(len(entries))+1, term, fmt.Sprintf("-%d", m.RaftID)))
	}
	entries = append(entries, conf(at+codec.Index(len(entries))+1, term, fmt.Sprintf("recover %d", id)))
	require.NoError(t, l.Recover(salt, entries))
	return id
}

// A node that was removed and lost entries can be recovered. After a crash at any moment it
// does not take part under its old raft id, and can still be recovered (fault P9).
func TestCrashRecoveringWhatWasGivenUp(t *testing.T) {
	disk := vfs.NewCrashableMem()
	l := lost(t, disk)
	require.NoError(t, l.SetRemoved(9))
	l.GiveUp(errors.New("entry 40 is gone"))
	was := l.LastIndex()
	require.NoError(t, l.Close())

	var mu sync.Mutex // Pebble's goroutines write too
	var crashes []*vfs.MemFS
	l = lineOpen(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{}))
		}
		return nil
	})))
	mu.Lock()
	crashes = nil
	mu.Unlock()
	alone(t, l, freshSalt)
	mu.Lock()
	crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{}))
	all := crashes
	mu.Unlock()
	require.NoError(t, l.Close())

	seen := map[string]int{}
	for _, fs := range all {
		l := lineOpen(t, fs)
		switch {
		case l.RaftID() == own:
			require.EqualValues(t, 9, l.Removed())
			require.NotEmpty(t, l.Lost())
			require.Equal(t, was, l.LastIndex())
			seen["before"]++
		case l.Lost() != "":
			seen["between"]++
		default:
			seen["after"]++
		}
		id := alone(t, l, [16]byte{3})
		require.NoError(t, l.Close())
		l = lineOpen(t, fs)
		require.Equal(t, id, l.RaftID())
		require.Zero(t, l.Removed())
		require.Empty(t, l.Lost())
		require.NoError(t, l.Close())
	}
	require.Len(t, seen, 3, "%v", seen)
}

// The blocks of a catch-up differ from the entries that Raft decided: the group stops. The ledger opens again,
// and after a recovery the entries of Raft count.
func TestRecoverAfterDivergence(t *testing.T) {
	fs := vfs.NewMem()
	l := lineOpen(t, fs)
	ours, theirs := []codec.Entry{conf(1, 1, "found")}, []codec.Entry{conf(1, 1, "found"), conf(2, 1, "+8")}
	ours = append(ours, conf(2, 1, "+7"))
	for i := codec.Index(3); i <= 9; i++ {
		ours, theirs = append(ours, entry(i, 1, 200<<10)), append(theirs, entry(i, 1, 100<<10))
	}
	require.NoError(t, l.Found(ours[0]))
	require.NoError(t, l.Save(ours[1:], &codec.HardState{Term: 1, Commit: 9}, true))
	require.NoError(t, l.Release(0, encode(t, cut(theirs))))
	c, err := l.opts.Fold.over(codec.Configuration{}, ours)
	require.NoError(t, err)
	require.NoError(t, l.SetRaftApplied(9, c))
	var diverged *DivergenceError
	for range 2 {
		_, err := l.Seal(9)
		require.ErrorAs(t, err, &diverged)
		l = reopenLine(t, l, fs)
		require.NoError(t, l.Failed())
	}
	require.NoError(t, l.Close())
	require.NoError(t, Verify(fs, "/data/group", lineFold, func(d *DamageError) { t.Error(d) }))
	l = lineOpen(t, fs)
	alone(t, l, freshSalt)
	for range 2 {
		_, err = l.Seal(l.LastIndex())
		require.NoError(t, err)
		require.True(t, sameEntries(ours, all(t, l)[:9]))
		l = reopenLine(t, l, fs)
	}
}

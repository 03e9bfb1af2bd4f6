package actors

import (
	"cmp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

// gate lets one sync through at a time.
type gate chan struct{}

// hold keeps the gate closed until open is called or the test ends. The ledger cannot
// be closed while a sync waits.
func (g gate) hold(t *testing.T) (open func()) {
	g <- struct{}{}
	open = sync.OnceFunc(func() { <-g })
	t.Cleanup(open)
	return open
}

// gatedFS is a file system in memory whose syncs pass a gate.
type gatedFS struct {
	vfs.FS
	gate gate
}

func (f gatedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, c)
	return gatedFile{file, f.gate}, err
}

type gatedFile struct {
	vfs.File
	gate gate
}

func (f gatedFile) pass(sync func() error) error {
	f.gate <- struct{}{}
	defer func() { <-f.gate }()
	return sync()
}

func (f gatedFile) Sync() error     { return f.pass(f.File.Sync) }
func (f gatedFile) SyncData() error { return f.pass(f.File.SyncData) }

func (f gatedFile) SyncTo(length int64) (full bool, err error) {
	err = f.pass(func() error { full, err = f.File.SyncTo(length); return err })
	return full, err
}

// While the disk works, consensus answers, ticks and accepts proposals. These share the
// next sync. They are not acknowledged before it.
func TestConsensusGoesOnWhileTheDiskWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := gatedFS{vfs.NewMem(), make(gate, 1)}
		l, err := ledger.Open(ledger.Options{
			FS: disk, Dir: "/ledger", Group: actortest.Group, Peer: actortest.Self, Salt: [16]byte{1}, Fold: consensus.Fold, Logger: actortest.Discard(),
		})
		require.NoError(t, err)
		require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
		x := newLoneOn(t, l, &actortest.Network{})
		x.execute("first")
		before := l.LastIndex()

		open := disk.gate.hold(t) // the next sync waits
		var calls []*Call
		for range 3 {
			call, err := x.Begin(actortest.Echo("x"))
			require.NoError(t, err)
			calls = append(calls, call)
			time.Sleep(time.Second)
		}
		synctest.Wait() // the last tick has the present time
		a := x.Called(x.context(), actortest.Self, &codec.Members{})
		require.Equal(t, codec.CallOK, a.Status)
		require.False(t, x.ticking.Load(), "ticks are taken")
		require.Equal(t, before, l.LastIndex())
		require.Equal(t, 1, x.state.Applied())
		require.EqualValues(t, 1, x.Counts().Commands.Applied)
		open()
		for _, call := range calls {
			o, _, err := x.Await(x.context(), call)
			require.NoError(t, cmp.Or(err, o.Err))
		}
	})
}

// S7: a leader with a hanging disk hands over after a while. The next leader writes its
// pending commands, and there is no storm of elections.
func TestLeaderWithStalledDiskHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		term := l.Status().Term
		open := l.disk.gate.hold(t) // its next sync waits
		first := l.run(t.Context(), func() (*Call, error) { return l.Begin(actortest.Echo("a")) })
		x.until("another leads", func() bool { return l.Status().Role != "leader" && x.others(l)[0].Status().Leader != l.id })
		x.others(l)[1].execute(t, "b")
		time.Sleep(time.Minute)
		require.Empty(t, first, "it applies only what it has saved")
		require.LessOrEqual(t, x.others(l)[0].Status().Term, term+2)
		open()
		require.NoError(t, (<-first).Err)
		x.requireApplied(x.leader(), 2)
	})
}

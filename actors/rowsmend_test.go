package actors

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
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
	"github.com/logmesh/logmesh/internal/engine/state"
)

// rottingRows are rows that can be declared damaged, and have no room for a draft.
type rottingRows struct {
	state.Store
	state.Files
	damaged atomic.Bool
}

func (r *rottingRows) Damaged() error {
	if r.damaged.Load() {
		return errors.New("a bit has flipped")
	}
	return nil
}

func (*rottingRows) Draft(state.Incoming) (state.Draft, error) { return nil, syscall.ENOSPC }

// S3: the log of the only voter is the last copy of its damaged rows. It stays while their repair waits for room.
func TestDamagedRowsKeepTheWholeLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, store := vfs.NewMem(), &rottingRows{Store: state.NewMemory()}
		l, err := ledger.Open(ledger.Options{FS: disk, Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold})
		require.NoError(t, err)
		require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
		rows, err := state.Open(store)
		require.NoError(t, err)
		x := newLoneWith(t, l, &actortest.State{State: rows}, &actortest.Network{})
		for range 24 {
			x.execute(strings.Repeat("x", 500<<10))
		}
		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: ledger.DefaultReserve - 1})
		store.damaged.Store(true)
		time.Sleep(time.Minute) // in a bubble
		require.Zero(t, x.Status().Begin)
		require.Contains(t, x.Status().Damage, "more free space")
	})
}

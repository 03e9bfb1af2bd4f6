package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/ledger/ledgertest"
)

// holed returns a repaired ledger with the blocks of log. The missing blocks are
// absent. The unproved blocks are absent with their leaves.
func holed(t *testing.T, log *actortest.Log, missing, unproved []uint64) *ledger.Ledger {
	t.Helper()
	opts := ledger.Options{FS: vfs.NewMem(), Dir: "/l", Group: actortest.Group, Peer: actortest.Self, Salt: [16]byte{1}, Fold: consensus.Fold, Logger: actortest.Discard()}
	l, err := ledger.Open(opts)
	require.NoError(t, err)
	require.NoError(t, l.Release(0, log.Blocks))
	require.NoError(t, l.Close())
	for _, n := range missing {
		require.NoError(t, ledgertest.Remove(opts.FS, opts.Dir, ledgertest.Block(n)))
	}
	for _, n := range unproved {
		require.NoError(t, ledgertest.Remove(opts.FS, opts.Dir, ledgertest.Block(n), ledgertest.Leaf(n)))
	}
	_, err = ledger.Repair(opts)
	require.NoError(t, err)
	l, err = ledger.Open(opts)
	require.NoError(t, err)
	require.NotEmpty(t, l.Holes())
	return l
}

// S3: any peer that has the blocks can fill the holes, without a leader. A well-formed
// block of another log is refused, and its sender is excluded.
func TestHolesAreFilled(t *testing.T) {
	log, other := actortest.NewLog(t, 60, 1000, "a"), actortest.NewLog(t, 60, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		l := holed(t, log, []uint64{3, 17, 18, 59}, nil)
		peers := actortest.Peers(log, 3, 60)
		peers[0].Leader = false
		liar := peers[2]
		liar.Log = other
		x := newSyncerOn(t, l, peers...)
		for range 3 { // the order of the peers varies
			x.want(Want{Why: "test", Repair: x.ledger})
			answered, err := x.done(time.Minute)
			require.True(t, answered)
			require.NoError(t, err)
		}
		x.requireHas(log, 60)
		require.Empty(t, l.Holes())
		require.Equal(t, log.Tree[60], l.Head().Root)
		for n := range log.Blocks {
			got, err := l.Block(uint64(n))
			require.NoError(t, err)
			require.Equal(t, log.Blocks[n], got)
		}
		fetched := 0
		for _, p := range peers[:2] {
			fetched += p.Served
		}
		require.Equal(t, 4, fetched, "what is here is not asked for")
	})
}

// If a leaf is lost too, only the root reveals a wrong block. The block is then removed
// and the session fails. The next session may ask other peers.
func TestWrongFillFails(t *testing.T) {
	log, other := actortest.NewLog(t, 40, 1000, "a"), actortest.NewLog(t, 40, 1000, "b")
	synctest.Test(t, func(t *testing.T) {
		l := holed(t, log, nil, []uint64{5, 30})
		peers := actortest.Peers(other, 1, 40)
		x := newSyncerOn(t, l, peers...)
		x.want(Want{Why: "test", Repair: x.ledger})
		answered, err := x.done(time.Minute)
		require.True(t, answered)
		require.ErrorContains(t, err, "the blocks do not fit the head")
		require.NoError(t, x.failure(), "the group goes on")
		require.Equal(t, []codec.BlockRange{{From: 5, To: 6}, {From: 30, To: 31}}, l.Holes())
		peers[0].Set(func(p *actortest.Peer) { p.Log = log })
		x.want(Want{Why: "test", Repair: x.ledger})
		answered, err = x.done(time.Minute)
		require.True(t, answered)
		require.NoError(t, err)
		x.requireHas(log, 40)
	})
}

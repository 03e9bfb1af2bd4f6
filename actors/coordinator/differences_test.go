package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/actors/provider"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// The first blocks of the tests' log fill a table. The other blocks have more than 4 MiB, and overwrite a few rows.
const (
	filled    = 16
	allBlocks = filled + 20
)

func logOfTable(t *testing.T) *actortest.Log {
	return actortest.NewLogOfRows(t, allBlocks, 2000, "a", func(place int) string {
		if place >= filled*codec.BlockEntries {
			place = place % 20 * 100
		}
		return fmt.Sprintf("%06d", place)
	})
}

// stateAt returns the state after the first blocks of a log.
func stateAt(t *testing.T, log *actortest.Log, blocks int) *actortest.State {
	s := actortest.NewState(t)
	require.NoError(t, s.Apply(time.Now(), log.Entries[:log.Head(blocks).Last], nil))
	return s
}

// voters are three real providers with the whole log. They have the checkpoints that the test gives them.
type voters struct {
	t         *testing.T
	log       *actortest.Log
	ledger    *ledger.Ledger
	providers map[codec.PeerID]*provider.Actor
	begin     uint64        // they offer no block before this one
	mark      atomic.Uint64 // the last one that they were asked for
}

func newVoters(t *testing.T, log *actortest.Log, rate int64) *voters {
	v := &voters{t: t, log: log, ledger: actortest.OpenLedger(t, "voters"), providers: map[codec.PeerID]*provider.Actor{}}
	require.NoError(t, v.ledger.Release(0, log.Blocks))
	env, size := actortest.NewEnv(t, v.ledger, &actortest.Network{}), uint64(log.Bytes(filled))
	for _, id := range []codec.PeerID{"a", "b", "c"} {
		p, all := new(provider.Actor), func(codec.PeerID) bool { return true }
		v.providers[id] = p
		none := func(uint64) []codec.Digest { return nil }
		p.Start(env, provider.Config{BytesPerSec: rate, IsMember: all, MayFetch: all, Digests: none, Offer: func(req codec.AvailabilityRequest) codec.AvailabilityReply {
			if req.Mark != 0 {
				v.mark.Store(uint64(req.Mark))
			}
			head := log.Head(allBlocks)
			return codec.AvailabilityReply{
				Nonce: req.Nonce, Voter: true, Head: head, Applied: head.Last, Checkpoint: p.Checkpoint(), StateBytes: size,
				Held: []codec.BlockRange{{From: v.begin, To: allBlocks}}, Bytes: uint64(log.Bytes(allBlocks) - log.Bytes(int(v.begin))),
			}
		}})
	}
	return v
}

// checkpoint gives the voters a checkpoint after a number of blocks, except some.
func (v *voters) checkpoint(blocks int, except ...codec.PeerID) {
	s := stateAt(v.t, v.log, blocks)
	o, err := groupdir.OriginOf(v.ledger, s.At())
	require.NoError(v.t, err)
	for id, p := range v.providers {
		if slices.Contains(except, id) {
			continue
		}
		rows, err := s.Keep()
		require.NoError(v.t, err)
		c, err := state.NewCheckpoint(rows, o, nil)
		require.NoError(v.t, err)
		p.Send(provider.CheckpointMade{Checkpoint: c})
	}
	synctest.Wait()
}

// hurry ends the limit of the voters' rate.
func (v *voters) hurry() {
	for _, p := range v.providers {
		p.Send(provider.RateChanged{})
	}
}

// roomFS is a disk whose free space a test sets.
type roomFS struct {
	vfs.FS
	free atomic.Uint64
}

func (d *roomFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free.Load()}, nil
}

// farNode returns a node far from the voters, which has a state and the blocks for it.
func (v *voters) farNode(s *actortest.State) (*syncer, *roomFS) {
	disk := &roomFS{FS: vfs.NewMem()}
	disk.free.Store(1 << 40)
	l, err := ledger.Open(ledger.Options{FS: disk, Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold, Logger: actortest.Discard()})
	require.NoError(v.t, err)
	if blocks := s.At().Blocks; blocks > 0 {
		require.NoError(v.t, l.Release(0, v.log.Blocks[:blocks]))
	}
	x := newSyncerWith(v.t, l, s, &actortest.Peer{ID: "a"}, &actortest.Peer{ID: "b"}, &actortest.Peer{ID: "c"})
	x.net.Trip, x.net.OnBroadcast = 100*time.Millisecond, nil
	x.net.OnOpenSync = func(_ context.Context, to codec.PeerID) (stream.Stream, error) {
		ours, theirs := actortest.StreamPair(1 << 20)
		c, _ := stream.Accepted(theirs)
		v.providers[to].Send(provider.StreamOpened{Peer: actortest.Self, Conn: c})
		return ours, nil
	}
	return x, disk
}

// requireStates waits until the node has the whole log. It returns the sessions that have fetched a state, and requires their number.
func (x *syncer) requireStates(log *actortest.Log, n int) []status.SyncStatus {
	x.t.Helper()
	x.requireDone(time.Minute, log, allBlocks)
	states := slices.DeleteFunc(x.Ended(0), func(s status.SyncStatus) bool { return s.State == 0 })
	require.Len(x.t, states, n)
	return states
}

// A far node with old rows asks for a recent checkpoint, and waits for it. After freshWait it takes the one that is there.
func TestWaitForRecentCheckpoint(t *testing.T) {
	log := logOfTable(t)
	for name, taken := range map[string]int{"it comes": allBlocks, "it does not come": filled + 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := newVoters(t, log, 0)
				v.checkpoint(filled + 1)
				x, _ := v.farNode(stateAt(t, log, filled))
				x.want(Want{Why: "test"})
				answered, _ := x.done(freshWait - time.Second)
				require.False(t, answered)
				require.Contains(t, x.Session().Waiting, "has to make a copy of the state")
				require.EqualValues(t, log.Head(allBlocks).Last, v.mark.Load())
				if taken == allBlocks {
					v.checkpoint(allBlocks)
				}
				s := x.requireStates(log, 1)[0]
				require.Equal(t, log.Head(taken).Last, s.State)
				require.Less(t, s.Fetched-s.Doubled, s.Bytes/20)
				require.Empty(t, s.Waiting)
			})
		})
	}
}

// The voters make no checkpoint. A node that wanted one only for the differences fetches the log.
func TestNoCheckpointForDifferences(t *testing.T) {
	log := logOfTable(t)
	synctest.Test(t, func(t *testing.T) {
		x, _ := newVoters(t, log, 0).farNode(stateAt(t, log, filled))
		x.want(Want{Why: "test"})
		answered, _ := x.done(optionalWait)
		require.False(t, answered)
		x.requireStates(log, 0)
	})
}

// A near node takes the checkpoint of a majority at once. A far one waits a while for one that all voters can send.
func TestCheckpointOfMajority(t *testing.T) {
	log := logOfTable(t)
	for trip, soon := range map[time.Duration]bool{time.Millisecond: true, 100 * time.Millisecond: false} {
		synctest.Test(t, func(t *testing.T) {
			v := newVoters(t, log, 0)
			v.begin = filled
			v.checkpoint(filled, "c")
			x, _ := v.farNode(actortest.NewState(t))
			x.net.Trip = trip
			began := time.Now()
			x.want(Want{Why: "test"})
			x.requireStates(log, 1)
			require.Equal(t, soon, time.Since(began) < markRetry)
		})
	}
}

// Members have to hash their rows unless two of them offer one checkpoint, or the only one that has answered.
func TestUnhashed(t *testing.T) {
	for _, c := range []struct {
		offered  []codec.Index
		unhashed bool
	}{{[]codec.Index{0, 0, 0}, true}, {[]codec.Index{5, 0, 0}, true}, {[]codec.Index{5, 6}, true}, {[]codec.Index{5, 0, 5}, false}, {[]codec.Index{5}, false}} {
		s := &session{offers: map[codec.PeerID]codec.AvailabilityReply{}}
		for i, index := range c.offered {
			s.offers[codec.PeerID(fmt.Sprint(i))] = codec.AvailabilityReply{Checkpoint: codec.Checkpoint{Index: index}}
		}
		require.Equal(t, c.unhashed, s.unhashed(), c.offered)
	}
}

// A new node has most of the rows once it has fetched the state. It goes on with the log, and not with the state again.
func TestStateIsFetchedOnce(t *testing.T) {
	log := logOfTable(t)
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, log, 0)
		v.begin = filled
		v.checkpoint(filled)
		x, _ := v.farNode(actortest.NewState(t))
		x.want(Want{Why: "test"})
		require.Zero(t, x.requireStates(log, 1)[0].Reused)
	})
}

// Members of an older version get no request for outlines. So the log costs less than their state.
func TestNoDifferencesFromOlderMembers(t *testing.T) {
	log := logOfTable(t)
	for begin, states := range map[uint64]int{0: 0, allBlocks - 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			v := newVoters(t, log, 0)
			v.begin = begin
			v.checkpoint(allBlocks)
			x, _ := v.farNode(stateAt(t, log, filled))
			x.net.Speaks = codec.LinkVersion - 1
			x.want(Want{Why: "test"})
			for _, s := range x.requireStates(log, states) {
				require.Zero(t, s.Reused)
			}
		})
	}
}

// A node without room for a second copy of the state fetches the log.
func TestNoRoomForDifferences(t *testing.T) {
	log := logOfTable(t)
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, log, 0)
		v.checkpoint(allBlocks)
		x, disk := v.farNode(stateAt(t, log, filled))
		disk.free.Store(ledger.DefaultReserve + uint64(log.Bytes(filled)))
		time.Sleep(2 * time.Second) // in a bubble: the ledger asks the disk again
		x.want(Want{Why: "test"})
		x.requireStates(log, 0)
	})
}

// halfway starts a slow fetch of differences, and returns when some of the pages are stored.
func halfway(t *testing.T, log *actortest.Log, s *actortest.State) (*voters, *syncer, *roomFS) {
	v := newVoters(t, log, 2<<10)
	v.checkpoint(allBlocks - 2)
	x, disk := v.farNode(s)
	x.want(Want{Why: "test"})
	for range 2000 {
		if answered, _ := x.done(10 * time.Millisecond); answered {
			break
		}
		if at := x.Session(); at != nil && at.Done > 2 {
			require.Less(t, at.Done, at.Needed-2)
			return v, x, disk
		}
	}
	require.FailNow(t, "the node was never halfway")
	return nil, nil, nil
}

// The disk fills up during the fetch. The node keeps its old rows, blames no peer, and goes on when there is room.
func TestDiskFillsDuringDifferences(t *testing.T) {
	log := logOfTable(t)
	synctest.Test(t, func(t *testing.T) {
		v, x, disk := halfway(t, log, stateAt(t, log, filled))
		disk.free.Store(0)
		answered, _ := x.done(30 * time.Second)
		require.False(t, answered)
		require.Equal(t, log.Head(filled).Last, x.state.Seen().Index)
		disk.free.Store(1 << 40)
		v.hurry()
		s := x.requireStates(log, 1)[0]
		require.Greater(t, s.Reused, s.Bytes*9/10)
		require.Zero(t, s.Counts.FailedProofs)
	})
}

// A node stops during the fetch. It continues at once with the same checkpoint, although that is not recent, and although
// its pages have taken the room on the disk.
func TestDifferencesContinue(t *testing.T) {
	log := logOfTable(t)
	synctest.Test(t, func(t *testing.T) {
		rows := stateAt(t, log, filled)
		v, x, _ := halfway(t, log, rows)
		x.Stop()
		synctest.Wait()
		stored := x.Session().Done
		require.Equal(t, log.Head(filled).Last, rows.Seen().Index)

		x, disk := v.farNode(rows)
		disk.free.Store(ledger.DefaultReserve)
		time.Sleep(2 * time.Second) // in a bubble: the ledger asks the disk again
		x.want(Want{Why: "test"})
		v.hurry()
		s := x.requireStates(log, 1)[0]
		require.Less(t, time.Since(s.Started), freshWait/2)
		require.GreaterOrEqual(t, s.From, stored)
		require.Greater(t, s.Reused, s.Bytes*9/10)
	})
}

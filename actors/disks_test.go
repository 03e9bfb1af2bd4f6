package actors

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// free sets how much of the reserve is free on the members' disks, in percent.
func (x *mesh) free(percent uint64, members ...*meshMember) {
	for _, m := range members {
		m.disk.FS.(*vfs.MemFS).TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: percent * ledger.DefaultReserve / 100})
	}
}

// write tries a command for at most a minute.
func (m *meshMember) write(t *testing.T, command string) tried {
	t.Helper()
	return <-m.run(t.Context(), func() (*Call, error) { return m.Begin(actortest.Echo(command)) })
}

// Members hold the same log, so their disks fill together. No voter can take over, so
// the leader stays: it refuses writes and answers reads.
func TestAllDisksFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		other := x.others(l)[0]
		other.execute(t, "before")
		x.free(90, x.members...)
		time.Sleep(5 * time.Second) // in a bubble
		term, last := l.Status().Term, l.Status().Last

		begun := time.Now()
		var full *DiskFullError
		r := other.write(t, "a")
		require.ErrorAs(t, r.Err, &full)
		require.False(t, r.Maybe)
		require.Contains(t, full.Reason, "disk full on 3 of 3 voters")
		require.ErrorIs(t, r.Err, state.ErrTemporary, "workers go on")
		require.Less(t, time.Since(begun), 5*time.Second)

		time.Sleep(time.Minute) // in a bubble
		_, err := other.ReadIndex(t.Context())
		require.NoError(t, err)
		require.Equal(t, term, l.Status().Term, "leadership stays")
		require.Equal(t, last, l.Status().Last, "nothing is written")

		x.free(200, x.members...)
		time.Sleep(3 * time.Second) // in a bubble
		other.execute(t, "after")
		x.requireApplied(l, 2)
	})
}

// If only the leader's disk is full, it hands over to a voter with room. No write
// fails.
func TestLeaderWithFullDiskHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		roomy := x.others(l)[1]
		x.free(90, l, x.others(l)[0])
		time.Sleep(time.Second) // in a bubble
		l.execute(t, "a")
		x.until("the voter with room leads", func() bool { return roomy.Status().Role == "leader" })
		l.execute(t, "b")
		x.requireApplied(roomy, 2)
	})
}

// A leader with room cannot commit when the disks of most voters are full. Writes fail
// with that reason, and succeed again when there is room.
func TestFollowersDisksFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		l.execute(t, "before")
		x.free(10, x.others(l)...)
		time.Sleep(2 * time.Second) // in a bubble
		var full *DiskFullError
		r := l.write(t, "it is in the log")
		require.ErrorAs(t, r.Err, &full)
		require.True(t, r.Maybe)
		r = x.others(l)[0].write(t, "it is not")
		require.ErrorAs(t, r.Err, &full)
		require.False(t, r.Maybe)
		require.Contains(t, full.Reason, "disk full on 2 of 3 voters")
		require.True(t, l.Status().Role == "leader")
		x.free(200, x.others(l)...)
		l.execute(t, "after")
		x.requireApplied(l, 3)
	})
}

// remove tries to delete the row that echo writes.
func (m *meshMember) remove(t *testing.T) <-chan tried {
	t.Helper()
	return m.run(t.Context(), func() (*Call, error) { return m.Begin((&state.Request{Procedure: "remove"}).Append(nil)) })
}

// S6: a group whose disks are full takes deletes through each member, also one that has no client session yet, and while
// writes wait there. It takes none with its last room.
func TestFullDisksTakeDeletes(t *testing.T) {
	for _, percent := range []uint64{90, 40, 20, 10} {
		t.Run(fmt.Sprint(percent), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newMesh(t, 0)
				l := x.leader()
				for _, m := range x.members {
					x.free(200, x.members...)
					time.Sleep(3 * time.Second) // in a bubble
					l.execute(t, "row")
					x.free(percent, x.members...)
					time.Sleep(3 * time.Second) // in a bubble
					var writes []<-chan tried
					for range 200 { // the first is due again before the last was refused
						writes = append(writes, m.run(t.Context(), func() (*Call, error) { return m.Begin(actortest.Echo("more")) }))
					}
					synctest.Wait()
					last := l.Status().Last
					r := <-m.remove(t)
					if percent == 10 {
						require.ErrorAs(t, r.Err, new(*DiskFullError))
						require.Equal(t, last, l.Status().Last)
					} else {
						require.NoError(t, r.Err)
						require.Empty(t, writes[0], "the delete has not waited for the writes")
					}
					for _, w := range writes {
						r := <-w
						require.ErrorAs(t, r.Err, new(*DiskFullError))
						require.False(t, r.Maybe)
					}
					require.LessOrEqual(t, l.Status().Last, last+2, "only a session and the delete are in the log")
				}
			})
		})
	}
}

// A write is in the leader's log, and the followers' disks are exhausted. It does not keep a delete from being committed.
func TestDeleteBehindAWriteThatFoundNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		l.execute(t, "before")
		x.free(40, x.others(l)...)
		time.Sleep(2 * time.Second) // in a bubble
		last := l.Status().Last
		first := l.run(t.Context(), func() (*Call, error) { return l.Begin(actortest.Echo("it is in the log")) })
		time.Sleep(500 * time.Millisecond) // in a bubble
		require.Equal(t, last, l.Status().Committed)
		time.Sleep(5 * time.Second) // in a bubble
		require.NoError(t, (<-l.remove(t)).Err)
		<-first
		require.ErrorAs(t, l.write(t, "it is not").Err, new(*DiskFullError))
		x.requireApplied(l, 3)
	})
}

// The leader learns of full followers before their disks are exhausted, although they still commit.
func TestLeaderAsksAsTheLogGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		l := x.leader()
		x.free(90, x.others(l)...)
		block := strings.Repeat("x", 128<<10) // with the answer
		for range 160 {                       // the leader asks after 16 blocks
			if r := l.write(t, block); r.Err != nil {
				require.ErrorAs(t, r.Err, new(*DiskFullError))
				return
			}
			time.Sleep(20 * time.Millisecond) // in a bubble
		}
		t.Fatal("the leader has taken all writes")
	})
}

// The log that is kept by default gives way when the disk is full, also the part that Raft sees.
func TestFullDiskShortensTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newLoneOnDisk(t)
		for range 24 {
			x.execute(strings.Repeat("x", 500<<10))
		}
		time.Sleep(3 * time.Second) // in a bubble
		require.Zero(t, x.Status().Begin)
		x.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: ledger.DefaultReserve - 1})
		time.Sleep(10 * time.Second) // in a bubble
		require.InDelta(t, 16<<20, x.Status().LogBytes, 1<<20)
	})
}

type loneOnDisk struct {
	*lone
	disk *vfs.MemFS
}

func newLoneOnDisk(t *testing.T) loneOnDisk {
	t.Helper()
	disk := vfs.NewMem()
	l, err := ledger.Open(ledger.Options{FS: disk, Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold})
	require.NoError(t, err)
	require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
	return loneOnDisk{newLoneOn(t, l, &actortest.Network{}), disk}
}

// A checkpoint that nobody reads, and the copy of an earlier run, do not hold the space of a full disk.
func TestFullDiskDropsCheckpoints(t *testing.T) {
	for _, made := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newLoneOnDisk(t)
			at := x.execute("row").Index
			synctest.Wait()
			if made {
				x.replay.Send(replay.MarkWanted{At: at})
			} else {
				_, err := x.state.Keep()
				require.NoError(t, err)
			}
			hasCopy := func() bool {
				time.Sleep(20 * time.Second) // in a bubble
				synctest.Wait()
				rows, _, err := x.state.Kept()
				require.NoError(t, err)
				return rows != nil
			}
			require.True(t, hasCopy())
			x.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: ledger.DefaultReserve - 1})
			require.False(t, hasCopy())
		})
	}
}

// A member with a slow disk loses the leadership. The next leader keeps it for a while.
// So when all disks are slow, leadership does not go round in circles.
func TestAllDisksSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newMesh(t, 0)
		term := x.leader().Status().Term
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var slow sync.WaitGroup
		for _, m := range x.members {
			slow.Go(func() {
				for ctx.Err() == nil {
					m.disk.gate <- struct{}{}   // a sync takes that long, too
					time.Sleep(2 * time.Second) // in a bubble
					<-m.disk.gate
					time.Sleep(time.Millisecond) // in a bubble
				}
			})
		}
		for ctx.Err() == nil {
			x.leader().execute(t, "x")
		}
		slow.Wait()
		require.LessOrEqual(t, x.leader().Status().Term, term+3)
	})
}

package actors

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
)

const (
	followerID   = codec.RaftID(9)
	followerPeer = codec.PeerID("follower")
)

// raftFollower is a member without entries that answers heartbeats. It ignores each
// MsgSnap, as if it had lost it.
type raftFollower struct {
	leader *lone
	silent bool // it does not answer

	mu      sync.Mutex
	snaps   []codec.Index // index of each MsgSnap, including the refused ones
	refused int           // the number of next MsgSnaps that are not sent
}

// follow starts a leader with a horizon of one block that has sealed some blocks.
func follow(t *testing.T) *raftFollower {
	t.Helper()
	l, err := ledger.Open(ledger.Options{
		Memory: true, Group: actortest.Group, Peer: actortest.Self, Salt: [16]byte{1}, Fold: consensus.Fold, Logger: actortest.Discard(), HorizonBlocks: 1,
	})
	require.NoError(t, err)
	require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
	f := &raftFollower{}
	net := &actortest.Network{OnSendRaft: f.send}
	f.leader = newLoneOn(t, l, net)
	f.write(4)
	require.Greater(t, l.FirstIndex(), codec.Index(1), "the horizon has moved")
	return f
}

// write writes the given number of blocks.
func (f *raftFollower) write(blocks int) {
	f.leader.t.Helper()
	for i := range blocks * codec.BlockEntries {
		f.leader.execute(fmt.Sprint(i))
	}
}

// join adds the follower as a member that has the log up to at.
func (f *raftFollower) join(at codec.Cursor) {
	f.leader.t.Helper()
	for range 10 {
		a := f.leader.Called(f.leader.t.Context(), followerPeer, &codec.Join{RaftID: followerID, Role: codec.RoleObserver, Cursor: at})
		if a.Status == codec.CallOK {
			return
		}
		time.Sleep(100 * time.Millisecond) // in a bubble
	}
	f.leader.t.Fatal("it did not become a member")
}

// send gets the leader's messages, and answers in another goroutine.
func (f *raftFollower) send(_ codec.RaftID, m codec.Message) bool {
	batch, ok := m.(*codec.RaftBatch)
	if !ok {
		return true
	}
	for _, data := range batch.Messages {
		m, parts := fieldsOf(data)
		if m[fieldType] == msgSnap {
			_, snapshot := fieldsOf(parts[fieldSnapshot])
			metadata, _ := fieldsOf(snapshot[fieldMetadata])
			if !f.take(codec.Index(metadata[fieldMetadataIndex])) {
				return false
			}
		}
		if !f.silent {
			go f.answer(m)
		}
	}
	return true
}

func (f *raftFollower) take(snapshot codec.Index) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.snaps = append(f.snaps, snapshot)
	f.refused--
	return f.refused < 0
}

// taken returns the indexes of all MsgSnap so far.
func (f *raftFollower) taken() []codec.Index {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.snaps)
}

func (f *raftFollower) answer(m map[protowire.Number]uint64) {
	r := map[protowire.Number]uint64{fieldFrom: uint64(followerID), fieldTo: m[fieldFrom], fieldTerm: m[fieldTerm]}
	switch m[fieldType] {
	case msgHeartbeat:
		r[fieldType] = msgHeartbeatResp
	case msgApp:
		r[fieldType], r[fieldIndex], r[fieldReject] = msgAppResp, m[fieldIndex], 1
	default:
		return
	}
	var data []byte
	for _, number := range slices.Sorted(maps.Keys(r)) {
		data = protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), r[number])
	}
	f.say(&codec.RaftBatch{Messages: [][]byte{data}})
}

// These are the numbers of fields and message types in raftpb.
const (
	fieldType, fieldTo, fieldFrom, fieldTerm, fieldIndex, fieldSnapshot, fieldReject = 1, 2, 3, 4, 6, 9, 10
	fieldMetadata, fieldMetadataIndex                                                = 2, 2

	msgApp, msgAppResp, msgSnap, msgHeartbeat, msgHeartbeatResp = 3, 4, 7, 8, 9
)

// fieldsOf splits a protobuf message into its numbers and its nested parts.
func fieldsOf(data []byte) (numbers map[protowire.Number]uint64, parts map[protowire.Number][]byte) {
	numbers, parts = map[protowire.Number]uint64{}, map[protowire.Number][]byte{}
	for len(data) > 0 {
		field, kind, n := protowire.ConsumeTag(data)
		data = data[max(n, 0):]
		switch kind {
		case protowire.VarintType:
			numbers[field], n = protowire.ConsumeVarint(data)
		case protowire.BytesType:
			parts[field], n = protowire.ConsumeBytes(data)
		default:
			n = -1
		}
		if n < 0 {
			panic(fmt.Sprintf("field %d is of kind %d", field, kind))
		}
		data = data[n:]
	}
	return numbers, parts
}

func (f *raftFollower) say(m codec.Message) {
	f.leader.RaftReceived(followerPeer, codec.RaftOpen{From: followerID, To: f.leader.cfg.Ledger.RaftID()}, m)
}

// A member that lost its MsgSnap gets another as soon as it has a new bond.
func TestNewBondIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		f.leader.Bonded(followerPeer, codec.LogID{}, false)
		f.join(codec.Cursor{})
		time.Sleep(3 * time.Second)
		require.Len(t, f.taken(), 1)
		f.leader.Unbonded(followerPeer)
		f.leader.Bonded(followerPeer, codec.LogID{}, false)
		time.Sleep(time.Second)
		require.Len(t, f.taken(), 2)
	})
}

// A MsgSnap that could not be sent is sent again.
func TestFailedSendIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		f.refused = 1
		f.join(codec.Cursor{})
		time.Sleep(3 * time.Second)
		require.Len(t, f.taken(), 2)
	})
}

// A member that reports progress gets no other MsgSnap. A member that is silent for ten
// seconds gets one.
func TestProgressIsHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		f.join(codec.Cursor{})
		time.Sleep(time.Second)
		require.Len(t, f.taken(), 1)
		for i := range uint64(15) {
			f.say(&codec.Progress{PendingSnapshot: f.taken()[0], Blocks: i + 1})
			time.Sleep(time.Second)
		}
		require.Len(t, f.taken(), 1)
		time.Sleep(11 * time.Second)
		require.Len(t, f.taken(), 2)
	})
}

// While a joiner's lease lasts, the horizon does not pass the cursor with which it
// joined.
func TestHorizonWaitsForJoiner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		f.silent = true
		at := f.leader.cfg.Ledger.HeadCursor()
		f.join(at)
		f.write(3)
		require.LessOrEqual(t, f.leader.cfg.Ledger.FirstIndex(), at.Index+1)
		time.Sleep(2 * time.Minute)
		f.write(1)
		require.Greater(t, f.leader.cfg.Ledger.FirstIndex(), at.Index+1, "the lease ended")
	})
}

// An observer cannot tell a new leader the time.
func TestOnlyVotersTellTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		f.join(codec.Cursor{})
		cfg, net := f.leader.cfg, f.leader.net
		f.leader.Close()
		again := &lone{Group: New(cfg), t: t, net: net, state: f.leader.state}
		again.Handler = again.Group.Handler()
		again.Start(net)
		defer again.Close()
		for again.view() == nil || again.view().Leader == "" {
			ahead := time.Now().Add(59 * time.Second).UnixNano()
			again.RaftReceived(followerPeer, codec.RaftOpen{From: followerID, To: cfg.Ledger.RaftID()}, &codec.Progress{Time: ahead})
			time.Sleep(50 * time.Millisecond) // in a bubble
		}
		again.execute("a")
		require.LessOrEqual(t, cfg.State.At().Time, time.Now().UnixNano())
	})
}

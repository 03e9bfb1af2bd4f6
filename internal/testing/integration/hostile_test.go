package integration_test

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/p2p"
)

// An observer sends the voters 100,000 Raft messages, well-formed ones with wrong
// claims among them. It answers with lies whatever they send it. No node ends, no state
// differs, and writes go on.
func TestHostileKeyedPeer(t *testing.T) {
	t.Parallel()
	const messages, batch = 100_000, 200
	c := newCluster(t, 3)
	c.voters(3)
	before := c.group[0].Status()
	config := c.group[0].Members()
	h := newHostile(t, c)
	writes := writeThrough(t, c.group)
	dice := rand.New(rand.NewPCG(1, 2))
	for sent := 0; sent < messages; sent += batch {
		to := config.Members[dice.IntN(3)]
		lies := &codec.RaftBatch{}
		for range batch {
			lies.Messages = append(lies.Messages, h.lie(dice, to.RaftID, before))
		}
		require.Eventually(t, func() bool { return h.group.SendRaft(to.Peer, h.id, to.RaftID, lies, false) }, longtest.Patience, time.Millisecond)
		h.group.SendRaft(to.Peer, h.id, to.RaftID, &codec.Progress{PendingSnapshot: 1 << 40, RaftApplied: 1 << 40, MachineApplied: 1 << 40}, false)
	}
	ctx := testContext(t)
	for _, m := range []codec.Message{
		&codec.Remove{RaftID: config.Members[0].RaftID}, &codec.Retarget{Voters: 1}, &codec.Leave{RaftID: config.Members[1].RaftID},
		&codec.Transfer{RaftID: config.Members[2].RaftID},
	} {
		for _, to := range config.Members {
			var a codec.Answer
			require.EventuallyWithT(t, func(t *assert.CollectT) { // a busy member counts as silent for a while
				var err error
				a, err = h.group.Call(ctx, to.Peer, m)
				assert.NoError(t, err)
			}, longtest.Patience, 10*time.Millisecond)
			require.NotEqual(t, codec.CallOK, a.Status, "%T", m)
		}
	}
	n, longest := writes()
	t.Logf("%d writes meanwhile, the longest took %v; %d lies told in answers", n, longest, h.told.Load())
	require.Positive(t, n)
	require.Positive(t, h.told.Load())
	longtest.Within(t, 5*time.Second, longest, "a write")
	for _, g := range c.group {
		require.NoError(t, g.Err())
		if longtest.Wanted() { // a machine with other work is slow: there are alerts, and elections
			require.Empty(t, g.Status().Alerts)
			require.Equal(t, before.Term, g.Status().Term, "nobody had to be elected")
		}
	}
	c.agree(c.put(0, "still", "here").Index)
	var voters []codec.RaftID
	for _, m := range c.group[0].Members().Members {
		if m.Role == codec.RoleVoter {
			voters = append(voters, m.RaftID)
		}
	}
	for _, m := range config.Members {
		require.Contains(t, voters, m.RaftID, "a call without an answer took effect")
	}
}

// hostile is a peer with the group key, and what it answers to the members.
type hostile struct {
	id    codec.RaftID
	group *p2p.Group
	told  atomic.Int64
}

func newHostile(t *testing.T, c *cluster) *hostile {
	t.Helper()
	seed := make([]byte, 32)
	seed[0] = 1
	n, err := p2p.New(testContext(t), p2p.Config{Key: seed, Network: "local", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Peers: c.addrs, Logger: quiet(t)})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	h := &hostile{id: 77}
	log := c.group[0].Status().Log
	h.group, err = n.OpenGroup(p2p.GroupConfig{
		Name: logmesh.DefaultGroup, Key: c.key, Machine: "kv/1", Handler: h,
		Log: func() codec.LogID { return log }, Role: func() codec.Role { return codec.RoleObserver },
	})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(h.group.Bonds()) == 3 }, longtest.Patience, 10*time.Millisecond)
	require.Eventually(t, func() bool {
		leader := c.group[c.leader()].Status().Peer
		a, err := h.group.Call(testContext(t), leader, &codec.Join{RaftID: h.id, Role: codec.RoleObserver})
		return err == nil && a.Status == codec.CallOK
	}, longtest.Patience, 10*time.Millisecond)
	return h
}

// Fields of a Raft message on the wire, and how many types of messages there are.
const (
	fieldType, fieldTo, fieldFrom, fieldTerm, fieldLogTerm, fieldIndex, fieldEntries, fieldCommit = 1, 2, 3, 4, 5, 6, 7, 8

	raftTypes = 23
)

// lie is a Raft message with claims near the truth, or far from it.
func (h *hostile) lie(dice *rand.Rand, to codec.RaftID, s logmesh.Status) (data []byte) {
	add := func(field protowire.Number, n uint64) {
		data = protowire.AppendVarint(protowire.AppendTag(data, field, protowire.VarintType), n)
	}
	claim := func(field protowire.Number, near uint64) {
		all := []uint64{0, near, near + 1, near + 2, 1 << 40, 1 << 61, 1 << 62}
		add(field, all[dice.IntN(len(all))])
	}
	add(fieldType, dice.Uint64N(raftTypes))
	add(fieldTo, uint64(to))
	add(fieldFrom, uint64(h.id))
	claim(fieldTerm, uint64(s.Term))
	claim(fieldLogTerm, uint64(s.Term))
	claim(fieldIndex, uint64(s.Applied))
	claim(fieldCommit, uint64(s.Applied))
	if dice.IntN(4) == 0 {
		data = protowire.AppendBytes(protowire.AppendTag(data, fieldEntries, protowire.BytesType), nil)
	}
	return data
}

// The methods below are what members call.

func (*hostile) Bonded(codec.PeerID, codec.LogID, bool)                    {}
func (*hostile) Unbonded(codec.PeerID)                                     {}
func (*hostile) Refused(codec.PeerID, error)                               {}
func (*hostile) AvailabilityAsked(codec.AvailabilityRequest)               {}
func (*hostile) AvailabilityReplied(codec.PeerID, codec.AvailabilityReply) {}
func (*hostile) RaftAnswered(codec.PeerID, codec.Message)                  {}
func (*hostile) ServeSync(_ codec.PeerID, s p2p.Stream)                    { _ = s.Reset() }

func (*hostile) RaftArriving(codec.PeerID, codec.RaftOpen) {}

func (h *hostile) RaftReceived(codec.PeerID, codec.RaftOpen, codec.Message) []codec.Message {
	h.told.Add(1)
	return []codec.Message{&codec.RemovedAt{Index: 1 << 40}}
}

func (h *hostile) Called(context.Context, codec.PeerID, codec.Message) codec.Answer {
	h.told.Add(1)
	return codec.Answer{Status: codec.CallRemoved, Index: 1 << 40, Reason: "removed"}
}

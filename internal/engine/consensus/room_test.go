package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A member whose disk is exhausted acknowledges no commands, and goes on with them when
// it has room.
func TestSpentDiskTakesNoCommands(t *testing.T) {
	n := trio(t)
	l := n.leader()
	full, other := n.nodes[2], n.nodes[3]
	full.core.DiskExhausted(true)
	before := full.core.last()
	n.propose(600, 8) // more than a leader sends without an answer
	n.ticks(50)
	require.Equal(t, before, full.core.last())
	require.Equal(t, l.core.last(), other.core.Applied())
	require.True(t, l.core.Status().Lead)

	n.queue, n.largest = nil, 0
	n.ticks(50)
	require.Less(t, n.largest, 100, "what it does not take is not sent again and again")

	full.core.DiskExhausted(false)
	n.until("it follows", func() bool { return n.follows(full.id) })
}

// With all disks exhausted another leader can still be elected, and answers reads.
func TestSpentDisksElect(t *testing.T) {
	n := trio(t)
	for _, nd := range n.nodes {
		nd.core.DiskExhausted(true)
	}
	n.sever(n.leader().id, true)
	old := n.leader()
	l := n.until("another leads", func() bool { next := n.leader(); return next != nil && next != old })
	n.until("it committed", func() bool { return l.core.committedInTerm() })
	require.NoError(t, l.core.ReadIndex(1))
	n.pump(l)
	n.settle()
	require.Len(t, l.reads, 1)
}

// HandOver chooses only a voter that fit accepts.
func TestHandOverToFitting(t *testing.T) {
	n := trio(t)
	n.ticks(20)
	l := n.leader()
	require.Error(t, l.core.HandOver(func(codec.Member) bool { return false }))
	n.pump(l)
	n.ticks(20)
	require.True(t, l.core.Status().Lead)
	require.NoError(t, l.core.HandOver(func(m codec.Member) bool { return m.RaftID == 3 }))
	n.pump(l)
	n.settle()
	require.Equal(t, codec.RaftID(3), n.elect().id)
}

package consensus

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

const firstObserver codec.RaftID = 4

// observed returns a trio with observers, after it has been idle.
func observed(t *testing.T, observers int) *network {
	n := trio(t)
	for i := range codec.RaftID(observers) {
		n.join(firstObserver+i, codec.RoleObserver)
	}
	n.ticks(10)
	return n
}

// behind returns the number of members that lack committed entries.
func (n *network) behind() (count int) {
	for _, id := range n.ids() {
		if !n.follows(id) {
			count++
		}
	}
	return count
}

// However many writes there are, the leader sends few appends, and each observer has the entries some ticks later.
func TestAppendsToObserversAreJoined(t *testing.T) {
	const observers, ticks, writes = 90, 9, 20
	n := observed(t, observers)
	var log strings.Builder
	n.log = &log
	for range ticks {
		n.propose(writes, 8)
		require.True(t, n.follows(2) && n.follows(3), "voters do not wait")
		n.ticks(1)
	}
	const toVoters = 2 * 2 * writes // an entry and its commit
	require.LessOrEqual(t, strings.Count(log.String(), "MsgApp "), (ticks+1)*(appendsPerTick+toVoters))
	require.NotZero(t, n.behind())
	n.ticks((observers + appendsPerTick - 1) / appendsPerTick)
	require.Zero(t, n.behind())
}

func TestFewAppendsDoNotWait(t *testing.T) {
	n := observed(t, codec.FewMembers-3)
	n.propose(100, 8)
	require.Zero(t, n.behind(), "in a small group")
	n = observed(t, appendsPerTick/2)
	n.propose(1, 8)
	require.Zero(t, n.behind(), "with a write now and then")
}

func TestObserverThatAsksDoesNotWait(t *testing.T) {
	n := observed(t, 20)
	l := n.leader()
	n.propose(100, 8)
	require.False(t, n.follows(firstObserver))
	l.core.Awaits(peerName(firstObserver))
	n.pump(l)
	n.settle()
	require.True(t, n.follows(firstObserver))
	n.propose(100, 8)
	require.True(t, n.follows(firstObserver))

	n.ticks(int(l.core.cfg.ticks(awaitTime)))
	n.propose(100, 8)
	require.False(t, n.follows(firstObserver))
}

func TestJoinedAppendsAreBounded(t *testing.T) {
	n := observed(t, 20)
	n.propose(8, MaxMessage/3)
	n.until("all follow", func() bool { return n.behind() == 0 })
	require.Less(t, n.largest, MaxMessage)
}

// Appends that wait are lost with their leader, or on the way.
func TestDelayedAppendsAreLost(t *testing.T) {
	n := observed(t, 50)
	n.sever(firstObserver, true)
	n.propose(300, 8)
	n.ticks(1)
	n.propose(10, 8)
	old := n.leader().id
	n.kill(old)
	n.sever(firstObserver, false)
	n.open(old)
	n.propose(10, 8)
	n.until("all follow", func() bool { return n.behind() == 0 })
}

func TestRemovedObserverGetsItsRemoval(t *testing.T) {
	n := observed(t, 20)
	n.propose(100, 8)
	l := n.leader()
	l.core.Leave(firstObserver)
	n.pump(l)
	n.settle()
	require.Zero(t, n.role(firstObserver))
	_, removed := n.nodes[firstObserver].core.Configuration().RemovedAt(firstObserver)
	require.True(t, removed)
}

package consensus

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// review lets ReviewEvery pass for the leaders.
func (n *network) review() {
	for _, id := range n.ids() {
		if nd := n.nodes[id]; nd.core != nil && nd.core.WantsReview() {
			nd.core.Review()
			n.pump(nd)
		}
	}
}

// busy runs a number of reviews, and makes ten writes in a row before each review. Each write must be committed at once.
func busy(t *testing.T, n *network, reviews int) {
	t.Helper()
	for range reviews {
		for range 10 {
			n.propose(1, 8)
			require.Equal(t, n.leader().core.last(), n.leader().core.commit)
		}
		n.review()
		n.settle()
	}
}

// withSpare returns a trio led by 1, in which 2 has won the race and 3 lacks entries.
func withSpare(t *testing.T) *network {
	n := trio(t)
	busy(t, n, 2)
	require.True(t, n.follows(2))
	require.False(t, n.follows(3))
	return n
}

func TestSpareVotersGetFewAppends(t *testing.T) {
	for _, voters := range []int{3, 4, 5} {
		n := newNetwork(t)
		n.found(1, voters)
		for id := codec.RaftID(2); int(id) <= voters; id++ {
			n.join(id, codec.RoleStandby)
			n.until("it votes", func() bool { return n.role(id) == codec.RoleVoter })
		}
		busy(t, n, 1)
		var log strings.Builder
		n.log = &log
		const races = 5
		busy(t, n, races*raceEvery)
		spare := 0
		for id := 2; id <= voters; id++ {
			if strings.Count(log.String(), fmt.Sprintf("1->%d MsgApp ", id)) <= races {
				spare++
			}
		}
		require.Equal(t, (voters-1)/2, spare, "of %d voters", voters)

		n.review()
		n.settle()
		require.Zero(t, n.behind(), "the writes have ended")
		require.False(t, n.leader().core.WantsReview())
	}
}

func TestSpareVoterTakesOver(t *testing.T) {
	n := withSpare(t)
	l := n.leader().core
	n.sever(2, true)
	n.propose(1, 8)
	require.Less(t, l.commit, l.last())
	for range 2 {
		n.review()
		n.settle()
	}
	require.Equal(t, l.last(), l.commit)
	busy(t, n, 2*raceEvery)
}

func TestQuickerVoterWinsTheNextRace(t *testing.T) {
	n := withSpare(t)
	for range raceEvery {
		for range 3 {
			require.NoError(t, n.leader().core.Propose([][]byte{{1}}))
			n.pump(n.leader())
			for len(n.queue) > 0 { // the messages of 3 come last in the queue
				n.deliver(len(n.queue) - 1)
			}
		}
		n.review()
	}
	busy(t, n, 1)
	require.True(t, n.follows(3))
	require.False(t, n.follows(2))
}

// In a far group each review finds the newest entries uncommitted.
func TestSlowCommitsHaveNoSpareVoter(t *testing.T) {
	n := trio(t)
	n.review()
	n.review()
	l := n.leader()
	for range 3 * raceEvery {
		require.NoError(t, l.core.Propose([][]byte{{1}}))
		n.pump(l)
		require.Len(t, n.queue, 2)
		n.review()
		n.settle()
	}
}

func TestVoterWithClientsIsNoSpare(t *testing.T) {
	n := withSpare(t)
	l := n.leader()
	l.core.Awaits(peerName(3))
	n.pump(l)
	n.settle()
	require.True(t, n.follows(3))
	busy(t, n, 2)
	require.True(t, n.follows(3))
	n.ticks(int(l.core.cfg.ticks(promptTime)))
	busy(t, n, 1)
	require.False(t, n.follows(3))
}

func TestNeededVoterIsRemoved(t *testing.T) {
	n := withSpare(t)
	l := n.leader()
	l.core.Leave(2)
	n.pump(l)
	n.until("it has left", func() bool { return n.role(2) == 0 })
	n.propose(1, 8)
	for range 2 {
		n.review()
		n.settle()
	}
	require.Equal(t, l.core.last(), l.core.commit)
	busy(t, n, 2*raceEvery)
}

// The spare voter's timeout ends first here, because the other voter's clock stands once it may vote.
func TestSpareVoterDoesNotDelayAFailover(t *testing.T) {
	n := withSpare(t)
	n.ticks(1)
	n.kill(1)
	ahead, spare := n.nodes[2], n.nodes[3]
	require.Less(t, spare.core.last(), ahead.core.last())
	ahead.core.now += electionTicks
	for i := 0; n.leader() == nil; i++ {
		require.Less(t, i, 2*electionTicks)
		spare.core.Tick()
		n.pump(spare)
		n.settle()
	}
	require.Equal(t, ahead, n.leader())
}

func TestChallengeLeavesALiveLeader(t *testing.T) {
	n := trio(t)
	n.cut[[2]codec.RaftID{1, 3}] = true
	n.propose(1, 8)
	var log strings.Builder
	n.log = &log
	n.ticks(10 * electionTicks)
	require.Contains(t, log.String(), "3->2 MsgPreVote ")
	require.NotContains(t, log.String(), "2->3 MsgPreVote ")
	require.Equal(t, codec.RaftID(1), n.leader().id)
}

// Two of five voters have the last entries. They answer a challenge in turn.
func TestChallengedVotersTakeTurns(t *testing.T) {
	n := newNetwork(t)
	n.found(1, 5)
	for id := codec.RaftID(2); id <= 5; id++ {
		n.join(id, codec.RoleStandby)
		n.until("it votes", func() bool { return n.role(id) == codec.RoleVoter })
	}
	busy(t, n, 2)
	n.kill(1)
	var log strings.Builder
	n.log = &log
	for id := codec.RaftID(2); id <= 4; id++ {
		n.nodes[id].core.now += electionTicks
	}
	require.NoError(t, n.nodes[5].core.input(n.nodes[5].core.rn.Campaign))
	n.pump(n.nodes[5])
	n.settle()
	require.Contains(t, log.String(), "2->3 MsgPreVote ")
	require.NotContains(t, log.String(), "3->2 MsgPreVote ")
}

// The library sends no new entries to a voter that it probes, or that has too many appends in flight.
func TestPausedSpareVoterGoesOn(t *testing.T) {
	for name, pause := range map[string]func(*network){
		"probed": func(n *network) {
			n.sever(3, true)
			for range 2 * raceEvery {
				n.propose(4, largeAppend)
				n.review()
			}
			n.settle()
			n.sever(3, false)
		},
		"full window": func(n *network) {
			for range maxInflightMessages + 1 {
				n.propose(1, 8)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := withSpare(t)
			pause(n)
			end := n.leader().core.last()
			for range 4 {
				busy(t, n, raceEvery)
				n.ticks(1)
			}
			require.GreaterOrEqual(t, n.nodes[3].core.last(), end)
		})
	}
}

// burst commits one batch with more entries than a member may lack otherwise.
func burst(t *testing.T, n *network) {
	require.NoError(t, n.leader().core.Propose(slices.Repeat([][]byte{{1}}, 2*codec.BlockEntries)))
	n.pump(n.leader())
	n.settle()
}

// A spare voter gets the lead without a review, whether its append still waits or is on its way.
func TestSpareVoterGetsTheLead(t *testing.T) {
	requests := map[string]func(*testing.T, *Core){
		"transfer": func(t *testing.T, c *Core) {
			require.Equal(t, unavailable("leadership is being handed over"), c.Transfer(3))
		},
		"hand-over": func(t *testing.T, c *Core) {
			c.Prefer(map[codec.PeerID]int{peerName(2): 1})
			require.NoError(t, c.HandOver(nil))
		},
	}
	for name, request := range requests {
		for _, reviews := range []int{0, 2} {
			t.Run(fmt.Sprint(name, reviews), func(t *testing.T) {
				n := trio(t)
				n.ticks(2 * electionTicks)
				busy(t, n, 2)
				l := n.leader()
				burst(t, n)
				l.core.Tick()
				for range reviews {
					n.review()
				}
				require.Greater(t, l.core.commit, n.nodes[3].core.last()+codec.BlockEntries)
				request(t, l.core)
				n.pump(l)
				n.settle()
				require.Equal(t, codec.RaftID(3), n.leader().id)
			})
		}
	}
}

func TestStalledSpareVoterDoesNotGetTheLead(t *testing.T) {
	n := trio(t)
	n.ticks(2 * electionTicks)
	busy(t, n, 2)
	n.sever(3, true)
	for range 2 {
		burst(t, n)
		busy(t, n, raceEvery)
		n.ticks(1)
	}
	n.requireRefused(t, "is catching up", transferring(3))
}

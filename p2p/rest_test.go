package p2p

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Both ends ping the connection of an observer rarely, more often if it carries heartbeats, and as any other while a request waits.
func TestConnectionOfAnObserverRests(t *testing.T) {
	as := func(role codec.Role) func(*GroupConfig) {
		return func(cfg *GroupConfig) { cfg.Role = func() codec.Role { return role } }
	}
	voter := start(t, 1, as(codec.RoleVoter))
	answer := make(chan struct{})
	voter.called = func(context.Context, codec.Message) codec.Answer {
		<-answer
		return codec.Answer{Status: codec.CallOK}
	}
	observer, standby := start(t, 2, as(codec.RoleObserver), voter), start(t, 3, as(codec.RoleStandby), voter)
	bonded(t, voter, observer, standby)
	gap := func(m, to *member) int {
		conns := m.net.host.Network().ConnsToPeer(to.net.id)
		least := restingGap
		for _, c := range conns {
			least = min(least, m.net.pingGap(c))
		}
		return least
	}
	await := func(want int, meanwhile func()) {
		t.Helper()
		require.Eventually(t, func() bool {
			meanwhile()
			return gap(voter, observer) == want && gap(observer, voter) == want
		}, patience, tick)
	}
	await(restingGap, func() {})
	require.Zero(t, gap(voter, standby))
	require.Zero(t, gap(standby, voter))

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	go observer.group.Call(ctx, voter.id(), &codec.ReadIndex{}) //nolint:errcheck // only its stream counts
	await(0, func() {})
	close(answer)
	await(watchedGap, func() { voter.group.SendRaft(observer.id(), 1, 2, &codec.RaftBatch{Messages: [][]byte{{1}}}, true) })
}

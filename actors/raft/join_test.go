package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A node asks until it is listed in its role and with addresses. A member that may not vote accepts to observe.
func TestJoinerIsListed(t *testing.T) {
	reader := codec.Grant{Right: codec.RightRead}
	for name, c := range map[string]struct {
		started    codec.Role
		member     codec.Member
		restricted bool
		listed     bool
	}{
		"another node":      {codec.RoleVoter, codec.Member{RaftID: 2, Role: codec.RoleVoter, Addrs: []string{"a"}}, false, false},
		"a standby":         {codec.RoleVoter, codec.Member{RaftID: 1, Role: codec.RoleStandby, Addrs: []string{"a"}}, false, true},
		"without addresses": {codec.RoleVoter, codec.Member{RaftID: 1, Role: codec.RoleVoter}, false, false},
		"wants to observe":  {codec.RoleObserver, codec.Member{RaftID: 1, Role: codec.RoleVoter, Addrs: []string{"a"}}, false, false},
		"wants to vote":     {codec.RoleVoter, codec.Member{RaftID: 1, Role: codec.RoleObserver, Addrs: []string{"a"}}, false, false},
		"may not vote":      {codec.RoleVoter, codec.Member{RaftID: 1, Role: codec.RoleObserver, Addrs: []string{"a"}, Grant: reader}, true, true},
	} {
		j := joiner{role: c.started, addrs: func() []string { return []string{"a"} }}
		require.Equal(t, c.listed, j.listed(codec.Configuration{Restricted: c.restricted}.With(c.member), 1), name)
	}
}

// Each answer has its pause. A new leader is asked at once.
func TestJoinerPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		doubts := 0
		j := joiner{base: newBase(t, nil), doubt: func() { doubts++ }}
		pause := func(status codec.CallStatus) time.Duration {
			j.answered(codec.Answer{Status: status, Reason: "why"}, nil)
			return time.Until(j.notBefore)
		}
		require.Equal(t, joinRetry, pause(codec.CallNotLeader))
		require.False(t, j.heardLeader(time.Now()))
		for _, seconds := range []float64{1, 2, 4, 4} {
			require.Equal(t, seconds, pause(codec.CallUnavailable).Seconds())
		}
		require.True(t, j.heardLeader(time.Now()))
		require.False(t, j.heardLeader(time.Now().Add(joinTimeout)))
		j.leaderChanged()
		require.Zero(t, j.notBefore)
		require.Equal(t, time.Second, pause(codec.CallUnavailable))

		require.Equal(t, refusedRetry, pause(codec.CallRefused))
		require.Equal(t, "why", j.refusal)
		require.Equal(t, joinTimeout, pause(codec.CallOK))
		require.Empty(t, j.refusal)
		require.Zero(t, doubts)
		pause(codec.CallRemoved)
		require.Equal(t, 1, doubts)
	})
}

package consensus

import (
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

func restrict(c *Core) codec.Answer { return c.Restrict() }

func setting(id codec.RaftID, right codec.Right) func(*Core) codec.Answer {
	return func(c *Core) codec.Answer { return c.SetRight(codec.SetRight{RaftID: id, Right: right}) }
}

func (n *network) config() codec.Configuration { return n.leader().core.Configuration() }

// A voter that may not operate any more becomes an observer, also if it leads. The last quorum stays.
func TestSetRight(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 5)
	n := group(t, 3)
	n.requireRefused(t, "not restricted", setting(2, codec.RightRead))
	n.ask("the group is restricted", restrict)
	n.ask("once more changes nothing", restrict)
	require.Equal(t, codec.RightOperate, n.config().RightOf(n.config().Members[1].Peer))

	leader := n.leader().id
	n.ask("the leader may only write", setting(leader, codec.RightWrite))
	require.NotEqual(t, leader, n.leader().id)
	m, _ := n.config().Member(leader)
	require.Equal(t, codec.RoleObserver, m.Role)
	require.Equal(t, codec.RightWrite, m.Right())
	n.requireRefused(t, "access set", promoting(leader, 0))

	for _, m := range n.config().Members {
		if m.Role == codec.RoleVoter && m.RaftID != n.leader().id {
			n.ask("the other voter may only read", setting(m.RaftID, codec.RightRead))
		}
	}
	require.Equal(t, 1, n.config().Voters())
	n.ticks(50)
	n.requireRefused(t, "no other voter is ready", setting(n.leader().id, codec.RightRead))
}

// An entry about rights keeps what it does not name. The configuration of an open group has none.
func TestGrantsInTheLog(t *testing.T) {
	c, entry := codec.Configuration{}, codec.Index(0)
	fold := func(ch change) error {
		data, err := ch.encode()
		require.NoError(t, err)
		next, err := Fold(c, codec.Entry{Index: entry + 1, Term: 1, Kind: codec.KindConfig, Data: data})
		if err == nil {
			c, entry = next, entry+1
		}
		return err
	}
	voter := codec.ConfigContext{Peer: "a", Role: codec.RoleVoter, Nonce: make([]byte, codec.FoundingNonce), Target: 3}
	require.NoError(t, fold(newChange(1, voter)))
	grant := codec.Grant{Right: codec.RightRead, Invitation: "web", Ends: 7}
	observer := codec.ConfigContext{Peer: "b", Role: codec.RoleObserver, Grant: grant}
	require.ErrorContains(t, fold(newChange(2, observer)), "not restricted")
	require.Equal(t, codec.RightOperate, c.RightOf("stranger"))
	require.NoError(t, fold(newChange(1, codec.ConfigContext{Peer: "a", Role: codec.RoleVoter, Restricts: true})))
	require.Zero(t, c.RightOf("stranger"))
	require.NoError(t, fold(newChange(2, observer)))
	require.NoError(t, fold(newChange(2, codec.ConfigContext{Peer: "b", Role: codec.RoleObserver, Addrs: []string{"/ip4/192.0.2.1/tcp/1"}})))
	m, _ := c.Member(2)
	require.Equal(t, grant, m.Grant)
	require.Equal(t, codec.Grant{}, c.Public().Members[1].Grant)
}

// A recovery keeps the restriction, and its survivor has all rights.
func TestRecoveryOfARestrictedGroup(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 6)
	n := group(t, 3)
	n.ask("the group is restricted", restrict)
	c := n.config()
	_, after, err := Recovery(Survivor{Config: c, Last: codec.Cursor{Index: c.Index + 10, Term: 2}, Term: 2, ID: 99, Peer: c.Members[0].Peer, Nonce: [codec.FoundingNonce]byte{1}})
	require.NoError(t, err)
	require.True(t, after.Restricted)
	require.Len(t, after.Members, 1)
	require.Equal(t, codec.RightOperate, after.RightOf(c.Members[0].Peer))
	require.Zero(t, after.RightOf(c.Members[1].Peer))
}

// The right of an observer ends by the group's time.
func TestExpire(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 7)
	n := group(t, 1)
	n.join(2, codec.RoleObserver)
	n.ask("the group is restricted", restrict)
	end := time.Unix(1000, 0)
	n.ask("it has a right for a while", func(c *Core) codec.Answer {
		return c.SetRight(codec.SetRight{RaftID: 2, Right: codec.RightRead, Ends: uint64(end.Unix())})
	})
	for _, now := range []time.Time{end.Add(-time.Second), end} {
		require.NoError(t, expire(n.leader().core, now))
		n.pump(n.leader())
		n.settle()
		_, member := n.config().Member(2)
		require.Equal(t, now.Before(end), member)
	}
}

func expire(c *Core, now time.Time) error {
	_, err := c.Expire(now)
	return err
}

// joiningAs asks to add the peer of member 2 as an observer with another raft id.
func joiningAs(id codec.RaftID) func(*Core) codec.Answer {
	return func(c *Core) codec.Answer {
		return c.Join(peerName(2), codec.Join{RaftID: id, Role: codec.RoleObserver})
	}
}

// withObserver returns a restricted group of voter 1 and observer 2.
func withObserver(t *testing.T) *network {
	cryptotest.SetGlobalRandom(t, 8)
	n := group(t, 1)
	n.join(2, codec.RoleObserver)
	n.ask("the group is restricted", restrict)
	return n
}

// A peer does not escape its removal by taking another raft id first.
func TestRemoveSupersededID(t *testing.T) {
	n := withObserver(t)
	n.ask("it has another id", joiningAs(20))
	n.until("the old id is gone", func() bool { return n.role(2) == 0 })
	n.ask("it is removed", removing(2))
	require.Zero(t, n.config().RightOf(peerName(2)))
}

// A peer that keeps asking for new raft ids leaves time for other changes.
func TestNewIDsArePaced(t *testing.T) {
	n := withObserver(t)
	for id := range codec.RaftID(20) {
		n.askOnce(joiningAs(20 + id))
		n.ticks(1)
	}
	require.Len(t, n.config().Removed, 1)
	n.ask("it gets another id after the pause", joiningAs(99))
}

// The removal that an operator asks for comes before the older id of an observer.
func TestOlderIDsOfObserversWait(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 9)
	n := group(t, 1)
	n.join(2, codec.RoleObserver)
	n.join(3, codec.RoleObserver)
	n.askOnce(joiningAs(20))
	n.askOnce(removing(3))
	require.Zero(t, n.role(3))
}

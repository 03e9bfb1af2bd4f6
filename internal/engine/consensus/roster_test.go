package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// outdated is a member of voters 1 to 4 that knows nothing after index 10.
func outdated(t *testing.T) *Core {
	t.Helper()
	log := newMemLog()
	log.tail = []codec.Entry{{Index: 1, Term: 1, Kind: codec.KindCommand, Data: []byte("a")}}
	log.hard, log.applied = codec.HardState{Term: 1, Commit: 1}, 1
	log.members = electorate(10, 1, 2, 3, 4)
	core, err := Open(Config{ID: 4, Log: log})
	require.NoError(t, err)
	return core
}

func electorate(index codec.Index, voters ...codec.RaftID) codec.Configuration {
	c := codec.Configuration{Index: index, Target: 3}
	for _, id := range voters {
		c = c.With(codec.Member{RaftID: id, Peer: peerName(id), Role: codec.RoleVoter})
	}
	return c
}

func (c *Core) ask(t *testing.T) {
	t.Helper()
	c.Doubt()
	voters, ask := c.AskMembers()
	require.True(t, ask)
	require.Len(t, voters, len(c.members.Members)-1)
}

func (c *Core) knows(id codec.RaftID) bool {
	_, ok := c.voter(id)
	return ok
}

func (c *Core) wait(ticks int) {
	for range ticks {
		c.Tick()
	}
}

func TestVotersVouchForANewOne(t *testing.T) {
	c := outdated(t)
	c.ask(t)
	_, again := c.AskMembers()
	require.False(t, again, "once in an election timeout")
	c.Stated(peerName(5), electorate(90, 5), false)
	require.False(t, c.knows(5), "the word of a stranger for itself")
	c.Stated(peerName(1), electorate(20, 1, 2, 4, 5), false)
	require.False(t, c.knows(5), "one of three voters")
	c.Stated(peerName(2), electorate(21, 1, 2, 4, 5), false)
	require.True(t, c.knows(5), "two of three")
	owner, _ := c.Peer(5)
	require.Equal(t, peerName(5), owner)
}

// Some of the voters that a lagging member knows are lost. After a while the
// answers of the others decide, unless they contradict each other.
func TestFewVotersAnswer(t *testing.T) {
	c := outdated(t)
	c.ask(t)
	c.Stated(peerName(2), electorate(20, 2, 4, 5), false)
	c.Stated(peerName(3), electorate(10, 1, 2, 3, 4), false) // it lags, too
	require.False(t, c.knows(5))
	c.wait(20)
	require.True(t, c.knows(5))

	c = outdated(t)
	c.ask(t)
	c.Stated(peerName(1), electorate(1<<40, 1, 6), false) // removed, and hostile
	c.Stated(peerName(2), electorate(20, 2, 4, 5), false)
	c.wait(20)
	require.False(t, c.knows(6))
	_, gone := c.Removed()
	require.False(t, gone)
}

// A peer that the operator once told this node to join may have turned hostile, or been
// removed since. It states a removal, or a voter, with an index that nobody has reached.
func TestTrustedPeerAgainstVoters(t *testing.T) {
	lie := electorate(1<<40, 6)
	c := outdated(t)
	c.ask(t)
	c.Stated("friend", lie, true)
	c.Stated(peerName(1), c.members, false)
	c.wait(20)
	require.True(t, c.knows(6), "too few of the known voters answer to contradict it")

	c = outdated(t)
	c.ask(t)
	c.Stated("friend", lie, true)
	c.Stated(peerName(1), c.members, false)
	c.Stated(peerName(2), c.members, false)
	c.wait(20)
	require.False(t, c.knows(6), "two voters and this one are a majority, and know nothing of it")
	_, gone := c.Removed()
	require.False(t, gone)
}

func TestVotersConfirmARemoval(t *testing.T) {
	c := outdated(t)
	c.ask(t)
	c.Stated(peerName(1), electorate(20, 1, 2, 3), false)
	_, gone := c.Removed()
	require.False(t, gone)
	c.Stated(peerName(2), electorate(20, 1, 2, 3), false)
	at, gone := c.Removed()
	require.True(t, gone)
	require.EqualValues(t, 20, at)
}

// A configuration entry in the log counts before it is applied.
func TestVoterInTheLog(t *testing.T) {
	c := outdated(t)
	e, err := Admission(2, 5, codec.ConfigContext{Peer: peerName(5), Role: codec.RoleVoter})
	require.NoError(t, err)
	c.roster.record([]codec.Entry{e})
	require.True(t, c.knows(5))
	c.roster.record([]codec.Entry{{Index: 2, Kind: codec.KindCommand}})
	require.False(t, c.knows(5), "another leader replaced the entry")
}

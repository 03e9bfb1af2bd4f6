package logmesh

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Stored events are returned once and in order, and a gap stands for dropped ones. A
// reader that is up to date is notified of new events.
func TestJournal(t *testing.T) {
	var j journal
	events, more := j.since(0)
	require.Empty(t, events)
	j.add(Event{Text: "first"})
	<-more
	events, more = j.since(0)
	require.Len(t, events, 1)
	require.EqualValues(t, 1, events[0].ID)
	require.WithinDuration(t, time.Now(), events[0].Time, time.Minute)
	events, again := j.since(1)
	require.Empty(t, events)
	require.Equal(t, more, again, "all who wait share one channel")

	for range keptEvents {
		j.add(Event{Text: "more"})
	}
	events, _ = j.since(0)
	require.Len(t, events, keptEvents+1)
	require.Equal(t, status.EventGap, events[0].Type)
	require.EqualValues(t, 1, events[0].ID)
	for i, e := range events[1:] {
		require.EqualValues(t, 2+i, e.ID)
	}
	events, _ = j.since(1)
	require.Len(t, events, keptEvents, "the reader has all that is gone")
	j.add(Event{Session: 1<<53 + 1})
	events, _ = j.since(j.last - 1)
	require.Equal(t, "9007199254740993", events[0].SessionText, "for programs that round the number")
	events, _ = j.since(keptEvents + 7)
	require.Equal(t, status.EventGap, events[0].Type, "there never was such an event")
}

// The differences of two configurations, and none at a start.
func TestMemberEvents(t *testing.T) {
	of := func(index codec.Index, members ...codec.Member) codec.Configuration {
		return codec.Configuration{Index: index, Members: members}
	}
	a := codec.Member{RaftID: 1, Peer: "a", Role: codec.RoleVoter}
	b := codec.Member{RaftID: 2, Peer: "b", Role: codec.RoleStandby}
	c := codec.Member{RaftID: 3, Peer: "c", Role: codec.RoleObserver}
	who := func(p PeerID) string { return map[PeerID]string{"a": "till-7"}[p] }
	require.Empty(t, memberEvents(codec.Configuration{}, of(5, a, b), who))
	voter := b
	voter.Role = codec.RoleVoter
	events := memberEvents(of(5, a, b), of(9, voter, c), who)
	require.Equal(t, []Event{
		{Type: status.EventMemberRemoved, Peer: "a", Index: 9, Text: "a (till-7) belongs to the group no more; it was voter"},
		{Type: status.EventRole, Peer: "b", Index: 9, Text: "b is voter now, standby before"},
		{Type: status.EventMemberJoined, Peer: "c", Index: 9, Text: "c joined as observer"},
	}, events)
}

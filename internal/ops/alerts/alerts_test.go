package alerts

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// A problem becomes an alert once it has lasted. The alert keeps the time at which the
// problem began. There is an event when it comes, and when it goes.
func TestAlertsLast(t *testing.T) {
	var a Seen
	var told []string
	now := time.Now()
	note := func(problems ...problem) []status.Alert {
		told = nil
		next, alerts := a.next(now, problems)
		for _, e := range a.Changes(next) {
			told = append(told, string(e.Type)+" "+e.Alert+" "+e.Text)
		}
		a = next
		return alerts
	}
	down := problem{id: status.AlertMemberDown, about: "x", text: "x is down", hold: time.Second}
	require.Empty(t, note(down))
	require.Empty(t, told)
	began := now
	now = now.Add(time.Second)
	alerts := note(down)
	require.Equal(t, []status.Alert{{ID: status.AlertMemberDown, Text: "x is down", Since: began}}, alerts)
	require.Equal(t, []string{"alert-raised member-down x is down"}, told)

	seen := maps.Clone(a)
	a.next(now.Add(time.Hour), nil)
	require.Equal(t, seen, a, "next changes nothing")

	now = now.Add(time.Second)
	down.text = "x is still down"
	require.Equal(t, began, note(down)[0].Since)
	require.Empty(t, told)

	other := problem{id: status.AlertMemberDown, about: "y", text: "y is down", since: now.Add(-time.Hour)}
	require.Len(t, note(other), 1)
	require.Equal(t, []string{"alert-raised member-down y is down", "alert-cleared member-down over: x is still down"}, told)
	require.Empty(t, note(down), "it begins anew")
}

// A status and the refusals of peers can raise every alert.
func TestEveryAlert(t *testing.T) {
	now := time.Now()
	s := &status.Status{
		Open: true, Role: "voter", Missing: 1, Full: true, Damage: "it rots", SlowAt: now, Error: "it broke",
		Members: []status.MemberStatus{
			{Peer: "me", Self: true, Connected: true, Digest: codec.BlockDigest{Block: 3, Digest: codec.Digest{1}}},
			{Peer: "odd", Connected: true, Digest: codec.BlockDigest{Block: 3, Digest: codec.Digest{2}}},
			{Peer: "away"},
		},
	}
	all := slices.Concat(ownProblems(s, now), memberProblems(s, nil, now), ownProblems(&status.Status{NoQuorum: &status.NoQuorum{Since: now}}, now))
	all = append(all, syncProblems(&status.SyncStatus{Dispute: "two logs", Moved: now.Add(-stalledAfter), Needed: 5, Waiting: "peers"}, now)...)
	liar := status.SyncStatus{Finished: true, Started: now.Add(-time.Minute), Peers: []status.SyncPeer{{Peer: "liar", Error: "block 7 does not prove"}}}
	all = append(all, wrongBlockProblems([]status.SyncStatus{liar, liar}, nameless, now)...)
	all = append(all, refusalProblems([]p2p.Refusal{
		{Peer: "a", At: now, Err: &p2p.RefusedError{Field: "machine"}},
		{Peer: "b", At: now, Err: &p2p.RefusedError{Field: "version"}},
		{Peer: "c", At: now, Err: &p2p.RefusedError{Field: "log"}},
		{Peer: "d", At: now.Add(-time.Hour), Err: &p2p.RefusedError{Field: "log", OursEnded: 12}},
		{Peer: "e", At: now, Known: true, Err: p2p.ErrWrongKey},
		{Peer: "f", At: now, Err: &p2p.DuplicateError{}},
	}, nameless, now)...)
	all = append(all, backupProblems(&status.Backups{Every: time.Hour, Last: "file", Age: 2 * time.Hour})...)
	all = append(all, backupProblems(&status.Backups{Every: time.Hour, Last: "file", Age: 119 * time.Minute, Error: "once"})...)
	all = append(all, clockProblems(&status.Status{Phase: status.PhaseOnline, Leader: "me", ClockGap: 48 * time.Hour, ClockAhead: -48 * time.Hour})...)
	all = append(all, replicaProblems(&status.Status{Replica: &status.Replica{Loaded: true, Stale: true}})...)
	all = append(all, feedProblems(&status.Status{Feed: &status.Feed{Full: true, Replicas: 3, Stale: 3}})...)
	all = append(all, feedProblems(&status.Status{Feed: &status.Feed{Older: []codec.PeerID{"old"}}})...)
	var ids []string
	for _, a := range all {
		require.NotEmpty(t, a.text)
		require.NotContains(t, a.text, "\n")
		ids = append(ids, a.id)
	}
	require.ElementsMatch(t, status.Alerts(), ids)
}

func nameless(codec.PeerID) string { return "" }

// Each alert about a member has its name. A reader may be absent, but it must not run with a wrong key.
func TestAlertsHaveNames(t *testing.T) {
	now := time.Now()
	s := &status.Status{
		NoQuorum: &status.NoQuorum{Since: now, Missing: []codec.PeerID{"voter1"}}, Feed: &status.Feed{Older: []codec.PeerID{"voter1"}},
		Compared: &status.Comparison{Differences: []status.Difference{{Peer: "voter1"}}},
		Members: []status.MemberStatus{
			{Peer: "voter1", Name: "till-1", Right: codec.RightOperate},
			{Peer: "absent", Name: "laptop", Right: codec.RightRead},
			{Peer: "refuse", Name: "till-2", Right: codec.RightRead},
		},
	}
	syncs := []status.SyncStatus{{Peers: []status.SyncPeer{{Peer: "voter1", Error: "wrong"}}}}
	refusals := []p2p.Refusal{{Peer: "refuse", At: now, Known: true, Err: fmt.Errorf("peer refuse: %w", p2p.ErrWrongKey)}}
	seen, _ := Look(nil, s, syncs, refusals, now)
	_, alerts := Look(seen, s, syncs, refusals, now.Add(time.Minute))
	require.Len(t, alerts, 7)
	for _, a := range alerts {
		require.Regexp(t, `voter1 \(till-1\)|refuse \(till-2\)`, a.Text)
	}
}

// The screen of a node has room for the first alerts only. So what may cost data precedes
// its effects.
func TestImportantAlertsFirst(t *testing.T) {
	now := time.Now()
	s := &status.Status{
		NoQuorum: &status.NoQuorum{Since: now}, Members: []status.MemberStatus{{Peer: "a"}, {Peer: "b"}, {Peer: "c"}},
	}
	refusals := []p2p.Refusal{{Peer: "d", At: now, Err: &p2p.RefusedError{Field: "log", OursEnded: 12}}}
	seen, _ := Look(nil, s, nil, refusals, now)
	_, alerts := Look(seen, s, nil, refusals, now.Add(time.Minute))
	require.Len(t, alerts, 5)
	require.Equal(t, status.AlertLogEnded, alerts[0].ID)
	require.Equal(t, status.AlertNoQuorum, alerts[1].ID)
}

// The advice for a missing member is what works: a group without a quorum removes nobody, and
// to start or remove a member does not help while it refuses this node.
func TestMemberDownAdvice(t *testing.T) {
	now := time.Now()
	s := &status.Status{Members: []status.MemberStatus{{Peer: "a"}}}
	text := func(refusals ...p2p.Refusal) string { return memberProblems(s, refusals, now)[0].text }
	require.Contains(t, text(), "start it")
	require.Contains(t, text(), "members remove")
	s.NoQuorum = &status.NoQuorum{}
	require.Contains(t, text(), "start it")
	require.NotContains(t, text(), "members remove")
	refused := p2p.Refusal{Peer: "a", At: now, Err: &p2p.RefusedError{Field: "log", OursEnded: 12}}
	require.NotContains(t, text(refused), "start it")
	refused.At = now.Add(-time.Hour)
	require.Contains(t, text(refused), "start it", "it does not answer any more")
}

// No alert says to start a member that may run behind a router, or to announce an address of it.
func TestAdviceBehindRouters(t *testing.T) {
	const home, server = "/ip4/192.168.1.2/tcp/4001", "/ip4/192.0.2.1/tcp/4001"
	for says, named := range map[string][]string{"its relay server": {home, server + "/p2p/server/p2p-circuit"}, "reach a relay": {home}} {
		s := &status.Status{
			NoQuorum: &status.NoQuorum{Missing: []codec.PeerID{"home"}},
			Members:  []status.MemberStatus{{Peer: "server", Connected: true, Addrs: []string{server}}, {Peer: "home", Addrs: named}},
		}
		all := slices.Concat(memberProblems(s, nil, time.Now()), ownProblems(s, time.Now()))
		require.Len(t, all, 2)
		require.Contains(t, all[0].text, says)
		require.NotRegexp(t, "start|--announce", all[0].text+all[1].text)
	}
}

// A node that is the relay of a missing member is told to look at its own port.
func TestAdviceOnTheRelay(t *testing.T) {
	home := status.MemberStatus{Peer: "home", Addrs: []string{"/ip4/192.0.2.1/tcp/4001/p2p/server/p2p-circuit"}}
	text := Reconnect(&status.Status{Peer: "server"}, home)
	require.Contains(t, text, "reaches the group through this node")
	require.Contains(t, text, "this node's port is open")
	require.NotContains(t, text, "its relay")
}

// Problems of others, and old ones, are no alerts.
func TestNoAlert(t *testing.T) {
	now := time.Now()
	old := status.SyncStatus{Finished: true, Started: now.Add(-time.Hour), Peers: []status.SyncPeer{{Error: "wrong"}}}
	require.Empty(t, wrongBlockProblems([]status.SyncStatus{old}, nameless, now))
	require.Empty(t, refusalProblems([]p2p.Refusal{
		{At: now, Err: p2p.ErrWrongKey},
		{At: now, Err: &p2p.RefusedError{Field: "log", TheirsEnded: 5}},
		{At: now.Add(-time.Hour), Err: &p2p.RefusedError{Field: "machine"}},
	}, nameless, now))
	require.Empty(t, syncProblems(&status.SyncStatus{Finished: true, Moved: now.Add(-time.Hour), Needed: 5}, now))
	require.Empty(t, ownProblems(&status.Status{SlowAt: now.Add(-time.Hour)}, now))
}

// Every alert has a section in docs/alerts.md that is named by its id, and there is
// no other section.
func TestAlertsPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/alerts.md")
	require.NoError(t, err)
	var sections []string
	for _, m := range regexp.MustCompile(`(?m)^## (.*)$`).FindAllSubmatch(page, -1) {
		sections = append(sections, string(m[1]))
	}
	require.ElementsMatch(t, status.Alerts(), sections)
}

// A member without a whole block has no digest, and its block number is that of the first block.
func TestMemberThatIsBehindDoesNotDiffer(t *testing.T) {
	for _, behind := range []int{0, 1} {
		s := &status.Status{Members: []status.MemberStatus{{Peer: "me", Self: true, Connected: true}, {Peer: "other", Connected: true}}}
		s.Members[1-behind].Digest.Digest = codec.Digest{1}
		require.Empty(t, memberProblems(s, nil, time.Now()))
	}
}

package web_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/web/webtest"
	"github.com/logmesh/logmesh/status"
)

// testReplicas: a member shows the counts of all replicas and the slowest ones. A stale replica says so, and misses no member.
func testReplicas(t *testing.T, b *webtest.Browser) {
	f := newFake(t, group())
	f.fleet = logmesh.Replicas{
		Committed: 1_248_310, Connected: 9_958, Feeders: 25, Stale: 2, Absent: 42, Lag: 5 * time.Minute,
		Versions: map[string]int{"logmesh/v0.3.0": 9_900, "<b>logmesh/v0.3.1": 58},
	}
	for i := range 10 {
		f.fleet.List = append(f.fleet.List, logmesh.ReplicaStatus{
			Peer: logmesh.PeerID(fmt.Sprint("12D3KooWshop", i)), Parent: ids[i%3], Applied: logmesh.Index(1_248_000 + 30*i),
			Lag: 5 * time.Minute >> (2 * i), Stale: i < 2, Version: "logmesh/v0.3.0", Invitation: "shops",
			Name: fmt.Sprint("till-", i), ParentName: strings.Repeat("w", 64),
		})
	}
	p := b.Page(t, f.URL, light)
	p.Until("the slowest", `document.querySelectorAll('#replicas tr').length === 10`)
	require.Regexp(t, `Connected9,958.*Stale2.*Absent42.*5.min`, p.Text("#replicas-figures"))
	require.Contains(t, p.Text("#replicas-versions"), "58 × <b>logmesh/v0.3.1")
	require.Contains(t, p.Text("#replicas th"), "till-0")
	require.Equal(t, 2, p.Count(`#replicas [data-state="cut"]`))
	for _, look := range looks {
		p.Look(look.View)
		shoot(p, "replicas-"+look.name)
		require.LessOrEqual(t, webtest.Eval[int](p, "document.documentElement.scrollWidth"), int(look.Wide), look.name)
	}

	stale := group()
	s := &stale.Status
	s.Peer, s.Role, s.Phase, s.Detail, s.Lag = "12D3KooWshop1", status.RoleReplica, logmesh.PhaseCatchingUp, "the servers have no leader", 2*time.Minute
	s.Replica = &status.Replica{Loaded: true, Stale: true, MaxLag: 90 * time.Second, Parent: ids[1], ParentName: "hq", Heads: 7, Right: logmesh.RightRead}
	for i := range s.Members {
		m := &s.Members[i]
		m.Self, m.Connected, m.Distant, m.Trails = false, i == 1, i != 1, -1
	}
	stale.Peers = stale.Peers[1:2]
	f.set(stale)
	p.Look(light)
	p.Until("stale", said("stale")+` && document.querySelector('#replicas-card').hidden`)
	require.Regexp(t, `replicamay read.*Parent.*hqLag2.min`, p.Text("#figures"))
	require.Zero(t, p.Count(`#members [data-state="cut"]`))
	shoot(p, "replica")
	p.Clean()
}

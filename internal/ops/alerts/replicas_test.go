package alerts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

func TestReplicaAlerts(t *testing.T) {
	now := time.Now()
	replica := func(r status.Replica) status.Status {
		r.MaxLag = 90 * time.Second
		return status.Status{Role: status.RoleReplica, Open: true, ClockGap: 48 * time.Hour, Members: []status.MemberStatus{{Peer: "a"}, {Peer: "b"}}, Replica: &r}
	}
	fetching := replica(status.Replica{Stale: true})
	fetching.Sync = &status.SyncStatus{}
	staleFeeder := replica(status.Replica{Loaded: true, Stale: true, Heads: 1})
	staleFeeder.Feed = &status.Feed{Replicas: 20, Stale: 20}
	for _, c := range []struct {
		name  string
		s     status.Status
		after time.Duration
		want  string
	}{
		{"current", replica(status.Replica{Loaded: true, Heads: 1}), time.Hour, ""},
		{"just started", replica(status.Replica{Loaded: true, Stale: true}), time.Second, ""},
		{"started offline", replica(status.Replica{Loaded: true, Stale: true}), 5 * time.Second, status.AlertReplicaStale},
		{"above its lag", replica(status.Replica{Loaded: true, Stale: true, Heads: 1}), 0, status.AlertReplicaStale},
		{"new", replica(status.Replica{Stale: true}), time.Minute, ""},
		{"new for long", replica(status.Replica{Stale: true}), time.Hour, status.AlertReplicaStale},
		{"first catch-up", fetching, time.Hour, ""},
		{"stale feeder", staleFeeder, time.Hour, status.AlertReplicaStale},
		{"two of two", status.Status{Feed: &status.Feed{Replicas: 2, Stale: 2}}, time.Hour, ""},
		{"few of many", status.Status{Feed: &status.Feed{Replicas: 10_000, Stale: 999}}, time.Hour, ""},
		{"many for a moment", status.Status{Feed: &status.Feed{Replicas: 30, Stale: 30}}, time.Minute, ""},
		{"many", status.Status{Feed: &status.Feed{Replicas: 30, Stale: 3}}, time.Hour, status.AlertReplicasBehind},
		{"older server", status.Status{Feed: &status.Feed{Replicas: 30, Stale: 30, Older: []codec.PeerID{"a"}}}, time.Hour, status.AlertReplicasUnsigned},
		{"full", status.Status{Feed: &status.Feed{Full: true}}, 0, status.AlertReplicasFull},
	} {
		var refusals []p2p.Refusal
		if c.s.Replica != nil {
			refusals = []p2p.Refusal{{Peer: "a", At: now, Err: &p2p.RefusedError{Field: "log", OursEnded: 12}}}
		}
		seen, _ := Look(nil, &c.s, nil, refusals, now)
		_, alerts := Look(seen, &c.s, nil, refusals, now.Add(c.after))
		got := ""
		for _, a := range alerts {
			got += a.ID
		}
		require.Equal(t, c.want, got, c.name)
	}
}

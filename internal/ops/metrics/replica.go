package metrics

import (
	"strings"

	"github.com/logmesh/logmesh/status"
)

// replicaMetrics has the metrics that only a replica has.
var replicaMetrics = []metric[Group]{
	gaugeOf("replica_loaded", "1 while this replica serves local reads: it was current once, and has replayed its log.", func(g Group) any { return g.Replica.Loaded }, "group"),
	gaugeOf("replica_stale", "1 while its lag is unknown or above the limit.", func(g Group) any { return g.Replica.Stale }, "group"),
	gaugeOf("replica_lag_seconds", "Age of the newest head that it has applied. Absent before the first head since the start.", func(g Group) any {
		if g.Replica.Heads == 0 {
			return nil
		}
		return g.Lag
	}, "group"),
	gaugeOf("replica_max_lag_seconds", "Limit of the lag, from --max-lag.", func(g Group) any { return g.Replica.MaxLag }, "group"),
	gaugeOf("replica_parent_known", "1 while it follows a server or a feeder.", func(g Group) any { return g.Replica.Parent != "" }, "group"),
	gaugeOf("replica_excluded_parents", "Parents that sent wrong data, or withheld heads, within the last hour.", func(g Group) any { return len(g.Replica.Excluded) }, "group"),
	counterOf("replica_heads", "Signed heads that it has applied.", func(g Group) any { return g.Replica.Heads }, "group"),
	counterOf("replica_parent_changes", "Changes of its parent.", func(g Group) any { return g.Replica.Switches }, "group"),
}

// feedMetrics has the metrics of a server or a feeder that replicas have asked lately.
var feedMetrics = []metric[*status.Feed]{
	gaugeOf("feed_places", "How many replicas this node feeds at most, from --feed.", func(f *status.Feed) any { return f.Places }, "group"),
	gaugeOf("feed_children", "Replicas that follow this node.", func(f *status.Feed) any { return f.Children }, "group"),
	gaugeOf("feed_feeders", "Feeders among the children.", func(f *status.Feed) any { return f.Feeders }, "group"),
	gaugeOf("feed_replicas", "The children and the leaves of the feeders among them. The sum over the servers counts each replica once.",
		func(f *status.Feed) any { return f.Replicas }, "group"),
	gaugeOf("feed_stale_replicas", "Stale ones among these replicas.", func(f *status.Feed) any { return f.Stale }, "group"),
	gaugeOf("feed_lag_seconds", "Greatest lag that these replicas have reported.", func(f *status.Feed) any { return f.Lag }, "group"),
}

var feedVersions = newGauge("feed_version_replicas", "These replicas by their program: the 8 most frequent versions, and other.", "group", "version")

func (s scrape) replicas(g Group) {
	if g.Replica != nil {
		putAll(s, replicaMetrics, g, g.Group)
	}
	if g.Feed == nil {
		return
	}
	putAll(s, feedMetrics, g.Feed, g.Group)
	versions := map[string]int{}
	for version, n := range g.Feed.Versions {
		versions[strings.ToValidUTF8(version, "?")] += n // Prometheus refuses other labels
	}
	for version, n := range versions {
		s.put(feedVersions, n, g.Group, version)
	}
}

package doctor

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/internal/ops/names"
)

// replicas checks the parent of a replica, and what a server or a feeder needs for the replicas below it.
func replicas(f *findings, st logmesh.Status) {
	if r := st.Replica; r != nil {
		if r.Parent != "" && !r.Stale {
			f.ok("parent", "this replica follows …%s, with a lag of %v", names.In(&st).Short(r.Parent), st.Lag.Round(100*time.Millisecond))
		}
		if len(r.Excluded) > 0 {
			f.warn("parent", "look at their disks with `logmesh log verify`, and at who runs them", "these parents sent wrong data, or withheld heads: %s", short(r.Excluded))
		}
		if r.Right != 0 {
			f.ok("right", "this node may %v", r.Right)
		}
		elsewhere := func(a logmesh.OwnAddress) bool { return addrs.ScopeOf(a.Addr) != addrs.Machine }
		if len(st.Reach) > 0 && !slices.ContainsFunc(st.Reach, elsewhere) && len(st.Members) > 0 && addrs.Widest(st.Members) != addrs.Machine {
			f.warn("address", "a feeder needs an address that others reach: --listen /ip4/0.0.0.0/tcp/4001", "this replica listens on this machine only")
		}
	}
	if st.Feed == nil {
		return
	}
	const check = "replicas"
	if st.Replica == nil && st.Restricted && !st.Feed.Anchored {
		f.warn(check, "make one ticket with `logmesh ticket --right operate --nodes any --expires never`, give it to each server with --join-file, "+
			"and keep it with the backups; docs/replicas.md#recovery",
			"this server holds no operate invitation for any number of nodes: replicas that miss a recovery, or a change of all servers, need new tickets")
		return
	}
	f.ok(check, "%d below this node, %d of them stale; %d of %d places are taken", st.Feed.Replicas, st.Feed.Stale, st.Feed.Children, st.Feed.Places)
}

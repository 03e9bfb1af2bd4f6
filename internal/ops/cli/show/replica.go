package show

import (
	"fmt"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/status"
)

// Stale reports whether a node is a replica that serves old rows.
func Stale(st logmesh.Status) bool { return st.Replica != nil && st.Replica.Loaded && st.Replica.Stale }

// Following returns the parent and the lag of a replica, in parts.
func Following(st logmesh.Status) []string {
	r := st.Replica
	parts := []string{"no parent", "lag " + Unknown}
	if r.Parent != "" {
		parts[0] = "parent " + r.Parent.Short()
	}
	if r.Heads > 0 {
		parts[1] = "lag " + Took(st.Lag)
	}
	parts = append(parts, fmt.Sprintf("stale above %v", r.MaxLag))
	if len(r.Excluded) > 0 {
		parts = append(parts, Plural(len(r.Excluded), "parent")+" excluded")
	}
	return parts
}

// Feeding returns the replicas below a server or a feeder, in parts.
func Feeding(f *status.Feed) []string {
	return []string{
		Plural(f.Replicas, "replica"), Count(f.Stale) + " stale", "lag up to " + Took(f.Lag),
		fmt.Sprintf("%s of %s places", Count(f.Children), Count(f.Places)),
	}
}

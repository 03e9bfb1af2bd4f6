package show

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Stale reports whether a node is a replica that serves old rows.
func Stale(st logmesh.Status) bool { return st.Replica != nil && st.Replica.Loaded && st.Replica.Stale }

// Following returns the parent and the lag of a replica, in parts.
func Following(st logmesh.Status) []string {
	r := st.Replica
	parts := []string{"no parent", "lag " + Unknown}
	if r.Parent != "" {
		parts[0] = "parent " + Node(r.Parent, r.ParentName)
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

// shownVersions is how many versions a summary names.
const shownVersions = 3

// Fleet returns the summary of a group's replicas.
func Fleet(r logmesh.Replicas) []string {
	lines := []string{"no replica is connected"}
	if r.Connected > 0 {
		lines[0] = fmt.Sprintf("%s connected (%s), %s stale, lag up to %s", Plural(r.Connected, "replica"), Plural(r.Feeders, "feeder"), Count(r.Stale), Took(r.Lag))
	}
	if r.Absent > 0 {
		lines[0] += fmt.Sprintf("; %s absent", Count(r.Absent))
	}
	names := slices.SortedFunc(maps.Keys(r.Versions), func(a, b string) int { return cmp.Or(r.Versions[b]-r.Versions[a], cmp.Compare(a, b)) })
	others := r.Connected
	for _, name := range names[:min(len(names), shownVersions)] {
		lines = append(lines, fmt.Sprintf("%8s  %s", Count(r.Versions[name]), Clean(cmp.Or(name, Unknown))))
		others -= r.Versions[name]
	}
	if len(names) > shownVersions {
		lines = append(lines, fmt.Sprintf("%8s  %s", Count(others), Plural(len(names)-shownVersions, "other version")))
	}
	if len(r.Silent) > 0 {
		lines = append(lines, Clean("no answer from "+codec.ShortPeers(r.Silent)+": their replicas are missing, or count as absent"))
	}
	return lines
}

var replicaColumns = []Column{
	{Head: "REPLICA"},
	nameColumn,
	{Head: "STATE"},
	{Head: "LAG", Right: true},
	{Head: "APPLIED", Right: true, Drop: 5},
	{Head: "BEHIND", Right: true},
	{Head: "PARENT"},
	{Head: "FEED", Right: true, Drop: 3},
	{Head: "RIGHT", Drop: 4},
	{Head: "CAME BY", Drop: 1},
	{Head: "KEYS", Drop: 6},
	{Head: "VERSION", Drop: 2, Least: 16},
}

// Replicas returns the table of the replicas in a list.
func Replicas(all logmesh.Replicas) *Table {
	t := &Table{Columns: replicaColumns}
	for _, r := range all.List {
		right := Right(logmesh.MemberStatus{Right: r.Right, Ends: r.Ends})
		if r.Parent == "" {
			t.Add(r.Peer.Short(), Name(r.Name), "absent", None, None, None, None, "", right, r.Invitation)
			continue
		}
		state, feed := "current", ""
		if r.Stale {
			state = "stale"
		}
		if r.Feed > 0 {
			feed = Count(r.Feed)
		}
		t.Add(r.Peer.Short(), Name(r.Name), state, Took(r.Lag), Count(r.Applied), Count(all.Committed-min(r.Applied, all.Committed)), Node(r.Parent, r.ParentName),
			feed, right, r.Invitation, strings.Join(r.Keys, ","), r.Version)
	}
	return t
}

// FormerReplicas returns the table of replicas whose admission has ended.
func FormerReplicas(list []logmesh.ReplicaStatus) *Table {
	t := &Table{Columns: []Column{{Head: "REPLICA"}, nameColumn, {Head: "RIGHT"}, {Head: "ENDS", Drop: 1}, {Head: "CAME BY"}}}
	for _, r := range list {
		t.Add(string(r.Peer), Name(r.Name), r.Right.String(), moment(r.Ends), r.Invitation)
	}
	return t
}

// SomeReplicas returns the number of the replicas that have the same keys, and some of their ids.
func SomeReplicas(r status.ReplicaKeys) string {
	more := ""
	if r.Count > len(r.Examples) {
		more = ", …"
	}
	return fmt.Sprintf("%s (%s%s)", Plural(r.Count, "replica"), codec.ShortPeers(r.Examples), more)
}

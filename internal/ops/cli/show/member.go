package show

import (
	"fmt"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/addrs"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/status"
)

// nameColumn follows the column with the short ids. A narrow table drops it last.
var nameColumn = Column{Head: "NAME", Drop: 1}

// nameWidth limits a name in a table, so that one node cannot displace the columns of all.
const nameWidth = 32

// Name returns a node's name for a table or a line. A long one loses its middle, because names of hosts and pods differ at either end.
func Name(name string) string {
	name = Clean(name)
	if over := Width(name) - nameWidth; over > 0 {
		return Cut(name, nameWidth/2) + ansi.TruncateLeft(name, over+nameWidth/2, "")
	}
	return name
}

// Node returns the short id of a node with its name.
func Node(peer codec.PeerID, name string) string { return names.Beside(peer.Short(), Name(name)) }

var memberColumns = []Column{
	{Head: " "},
	{Head: "MEMBER"},
	nameColumn,
	{Head: "ROLE"},
	{Head: "PRIORITY", Drop: 1},
	{Head: "RIGHT", Drop: 1},
	{Head: "LINK"},
	{Head: "APPLIED", Right: true, Drop: 4},
	{Head: "LAG", Right: true},
	{Head: "RATE", Right: true},
	{Head: "RTT", Right: true},
	{Head: "LOG", Drop: 3},
	{Head: "ADDRESS", Drop: 2, Least: 24},
}

// Members returns the table of members. It shows how many entries each trails the
// commit index by, its recent rate, and its round trip.
func Members(members []logmesh.MemberStatus) *Table {
	t := &Table{Columns: memberColumns}
	for _, m := range members {
		right := ""
		if m.Right != 0 { // the group is restricted
			right = m.Right.String()
		}
		t.Add(mark(m), m.Peer.Short(), Name(m.Name), m.Role.String(), Priority(m), right, link(m), Applied(m), lag(m), entryRate(m), RTT(m.RTT), m.State, addr(m.Addrs))
	}
	return t
}

// Priority returns the priority of a member. It is empty if that is normal.
func Priority(m logmesh.MemberStatus) string {
	if m.Priority == logmesh.PriorityNormal {
		return ""
	}
	return m.Priority.String()
}

// Own returns this node as a member. It is zero before the node has joined. For a replica it has only the right.
func Own(st logmesh.Status) logmesh.MemberStatus {
	if r := st.Replica; r != nil {
		return logmesh.MemberStatus{Right: r.Right, Invitation: r.Invitation}
	}
	for _, m := range st.Members {
		if m.Self {
			return m
		}
	}
	return logmesh.MemberStatus{}
}

// Right returns what a member of a restricted group may do, and until when. It is empty in an open group.
func Right(m logmesh.MemberStatus) string {
	switch {
	case m.Right == 0:
		return ""
	case m.Ends.IsZero():
		return m.Right.String()
	}
	return m.Right.String() + " until " + moment(m.Ends)
}

// mark returns * for the leader.
func mark(m logmesh.MemberStatus) string {
	if m.Leader {
		return "*"
	}
	return ""
}

func link(m logmesh.MemberStatus) string {
	switch {
	case m.Self:
		return "this node"
	case m.Connected:
		return "up"
	case m.Distant:
		return Unknown
	}
	return "down"
}

func lag(m logmesh.MemberStatus) string {
	if m.Trails < 0 {
		return Unknown
	}
	return Count(m.Trails)
}

// Applied returns the applied index that a member reported.
func Applied(m logmesh.MemberStatus) string {
	if m.Trails < 0 {
		return Unknown
	}
	return Count(m.Applied)
}

// entryRate returns how fast a member's machine applied entries recently. A node does
// not report its own rate.
func entryRate(m logmesh.MemberStatus) string {
	switch {
	case m.Self:
		return None
	case m.Trails < 0:
		return Unknown
	}
	return Speed(m.PerSec)
}

// addr returns the best of a member's addresses, and the number of others. A member with only loopback addresses and
// relays is "behind NAT". Its relays do not say which path this node takes.
func addr(all []string) string {
	if len(all) == 0 {
		return Unknown
	}
	elsewhere := slices.IndexFunc(all, func(a string) bool { return addrs.ScopeOf(a) != addrs.Machine })
	best := all[max(elsewhere, 0)]
	if _, _, relayed := addrs.Relay(best); relayed {
		return "behind NAT"
	}
	best = Address(best)
	if len(all) > 1 {
		best += fmt.Sprintf(" +%d", len(all)-1)
	}
	return best
}

var peerColumns = []Column{
	{Head: "PEER"},
	nameColumn,
	{Head: "ROLE"},
	{Head: "BOND"},
	{Head: "VIA"},
	{Head: "PATH", Drop: 1},
	{Head: "OPENED", Drop: 3},
	{Head: "RTT", Right: true},
	{Head: "IN", Right: true},
	{Head: "OUT", Right: true},
	{Head: "VERSION", Drop: 1},
	{Head: "ADDRESS", Drop: 2, Least: 24},
}

// Peers returns the table of connected peers, including peers that are not members. It has the column PATH only if a
// path is relayed or punched.
func Peers(peers []logmesh.PeerStatus) *Table {
	t := &Table{Columns: peerColumns}
	routers := slices.ContainsFunc(peers, func(p logmesh.PeerStatus) bool { return p.Relay != "" || p.Punched })
	for _, p := range peers {
		path := ""
		if routers {
			path = Path(p)
		}
		t.Add(p.Peer.Short(), Name(p.Name), p.Role, bond(p), p.Transport, path, p.Direction, RTT(p.RTT), Rate(p.InPerSec), Rate(p.OutPerSec), p.Version, Address(p.Addr))
	}
	return t
}

// bond returns whether a peer proved the group key.
func bond(p logmesh.PeerStatus) string {
	if p.Bonded {
		return "yes"
	}
	return "no"
}

// Mesh returns the table of streams and functions.
func Mesh(services []status.MeshService) *Table {
	t := &Table{Columns: []Column{{Head: "KIND"}, {Head: "NAME"}, {Head: "GROUP", Drop: 1}, {Head: "NODES", Right: true}, {Head: "THIS NODE", Drop: 2}}}
	for _, s := range services {
		t.Add(s.Kind, s.Name, s.Group, Count(len(s.Peers)), use(s.MeshCounts))
	}
	return t
}

// use returns what this node did with a stream or function.
func use(c status.MeshCounts) string {
	var out []string
	add := func(n uint64, format string, args ...any) {
		if n > 0 {
			out = append(out, fmt.Sprintf(format, append([]any{Count(n)}, args...)...))
		}
	}
	add(c.Sent, "%s sent to %s", Plural(c.Consumers, "consumer"))
	add(c.Received, "%s received")
	add(c.Missed, "%s missed")
	add(c.Served, "%s calls served")
	add(c.Failed, "%s failed")
	add(c.Refused, "%s refused")
	add(c.Calls, "%s calls made")
	add(c.Errors, "%s without a result")
	return strings.Join(out, ", ")
}

// Plural returns a number and a noun.
func Plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%s %s", Count(max(n, 0)), noun)
}

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/status"
)

// Access returns the table of nodes, invitations and tokens with their rights.
func Access(a logmesh.Access) *Table {
	t := &Table{Columns: []Column{
		{Head: "KIND"},
		{Head: "NAME"},
		{Head: "RIGHT"},
		{Head: "ENDS", Drop: 1},
		{Head: "CAME BY", Drop: 2},
		{Head: "NODES", Drop: 3},
		{Head: "LINK", Drop: 4},
		{Head: "KEY", Drop: 5},
	}}
	if slices.ContainsFunc(a.Tokens, func(k status.Token) bool { return k.Scope != nil }) { // never dropped: the token would look like a full one
		t.Columns = append(t.Columns, Column{Head: "SCOPE"})
	}
	for _, m := range a.Members {
		if a.Restricted {
			t.Add(m.Role.String(), Node(m.Peer, m.Name), m.Right.String(), moment(m.Ends), m.Invitation, "", link(m))
		}
	}
	for _, r := range a.Removed {
		t.Add("removed", Node(r.Peer, r.Name), r.Right.String(), moment(r.Until), r.Invitation, "", "may return")
	}
	for _, i := range a.Invitations {
		of := Count(max(i.Nodes, 0))
		if i.Nodes == logmesh.AnyNodes {
			of = "any"
		}
		key := i.Key
		if i.OldKey {
			key += " (old)"
		}
		if i.Replica {
			of += " replicas"
		}
		t.Add("invitation", i.Name, i.Right.String(), moment(i.Until), "", fmt.Sprintf("%d of %s", i.Used, of), "", key)
	}
	for _, r := range a.Rules {
		of := "any"
		if r.Replica {
			of += " replicas"
		}
		t.Add("rule", r.Name, r.Right.String(), "", "", of)
	}
	for _, k := range a.Tokens {
		t.Add("token", k.Name, k.Right.String(), moment(k.Until))
		if k.Scope != nil {
			t.Rows[len(t.Rows)-1][len(t.Columns)-1] = Clean(k.Scope.String())
		}
	}
	return t
}

// AccessLog returns the table of changes of rights.
func AccessLog(changes []status.AccessChange) *Table {
	t := &Table{Columns: []Column{{Head: "TIME"}, {Head: "BY"}, {Head: "TOKEN", Drop: 1}, {Head: "WHAT"}}}
	for _, c := range changes {
		t.Add(moment(c.At), c.By.Short(), c.Token, c.What)
	}
	return t
}

func moment(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// Keys returns the table of members and replicas with the group keys that they accept.
func Keys(s logmesh.KeyStatus) *Table {
	t := &Table{Columns: []Column{{Head: "MEMBER"}, {Head: "ACCEPTS"}}}
	for _, m := range s.Members {
		switch {
		case !m.Connected:
			t.Add(Node(m.Peer, m.Name), "away: not known")
		case m.Older:
			t.Add(Node(m.Peer, m.Name), "one key, not known which")
		default:
			t.Add(Node(m.Peer, m.Name), strings.Join(m.Keys, ", "))
		}
	}
	for _, r := range s.Replicas {
		t.Add(SomeReplicas(r), cmp.Or(strings.Join(r.Keys, ", "), "away: not known"))
	}
	for _, server := range s.Silent {
		t.Add("replicas of "+server.Short(), "not known: that server does not answer")
	}
	return t
}

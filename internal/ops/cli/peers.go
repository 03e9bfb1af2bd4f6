package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/status"
)

const peerHelp = `PEER is a node's name, a peer id, a raft id, or the beginning or end of a peer id as shown in the table. A name
that several nodes have is refused.`

// find returns the member that a text means. An error lists the possible members.
func find(all logmesh.Membership, text string) (logmesh.MemberStatus, error) {
	m, err := all.Find(text)
	unknown, ok := errors.AsType[*logmesh.UnknownMemberError](err)
	if !ok {
		return m, err
	}
	var who []candidate
	for _, c := range unknown.Candidates {
		who = append(who, candidate{c, c.Role.String()})
	}
	if unknown.Ambiguous {
		return m, hinted(err, "did you mean %s", listCandidates(who))
	}
	return m, hinted(err, "members: %s", listCandidates(who))
}

// candidate is a node that PEER may mean. Only a member has a raft id.
type candidate struct {
	logmesh.MemberStatus
	kind string // a member's role, formerMember or status.RoleReplica
}

const formerMember = "former member"

// label returns the id of a node with its name.
func label(m logmesh.MemberStatus) string {
	return names.Beside(string(m.Peer), codec.Printable(m.Name))
}

func listCandidates(all []candidate) string {
	each := make([]string, len(all))
	for i, c := range all {
		each[i] = names.Beside(string(c.Peer), strings.TrimPrefix(codec.Printable(c.Name)+", "+c.kind, ", "))
	}
	return strings.Join(each, ", ")
}

// shownCandidates is how many replicas an error lists.
const shownCandidates = 8

// findNode returns the member, former member or replica that a text means. Unless the text is a member's id, it looks at
// all three kinds. So a member cannot draw a command to itself by taking the id or the name of another kind of node.
func findNode(ctx context.Context, c *api.Client, text string) (candidate, error) {
	all, err := c.Members(ctx)
	if err != nil {
		return candidate{}, err
	}
	m, unknown := find(all, text)
	if text == "" || unknown == nil && (names.IsID(m.Peer, text) || m.RaftID.String() == text) {
		return candidate{m, m.Role.String()}, unknown
	}
	var nodes []candidate
	for _, m := range all.Members {
		nodes = append(nodes, candidate{m, m.Role.String()})
	}
	others, silent, err := otherNodes(ctx, c, all, text)
	for _, o := range others {
		if !slices.ContainsFunc(nodes, func(n candidate) bool { return n.Peer == o.Peer }) { // a member may have been a replica
			nodes = append(nodes, o)
		}
	}
	found := names.Match(nodes, text, func(c candidate) (codec.PeerID, string) { return c.Peer, c.Name })
	switch {
	case len(found) == 1 && found[0].Name == text && !names.IsID(found[0].Peer, text):
		if silent = slices.DeleteFunc(silent, func(p codec.PeerID) bool { return p == found[0].Peer }); len(silent) > 0 {
			err = errors.Join(err, fmt.Errorf("%s did not list its replicas", codec.ShortPeers(silent)))
		}
		if err != nil {
			return candidate{}, hinted(fmt.Errorf("look for other nodes with the name %q: %w", text, err), "give the id of the node: %s", found[0].Peer)
		}
		return found[0], nil
	case len(found) == 1:
		return found[0], nil
	case unknown == nil && !slices.ContainsFunc(found, func(c candidate) bool { return c.Name == text }):
		return candidate{m, m.Role.String()}, nil // a few characters of an id mean a member first
	case unknown != nil && !slices.ContainsFunc(found, func(c candidate) bool { return c.RaftID == 0 }):
		return candidate{}, unknown
	}
	return candidate{}, ambiguous(text, found)
}

func ambiguous(text string, found []candidate) error {
	more := ""
	if len(found) > shownCandidates {
		found, more = found[:shownCandidates], " and others"
	}
	return hinted(fmt.Errorf("%q means several nodes", text), "give the id of one: %s%s", listCandidates(found), more)
}

// otherNodes returns the former members, and some replicas that a text may mean, and the servers that did not list theirs.
// After an error, it returns those that it has got.
func otherNodes(ctx context.Context, c *api.Client, all logmesh.Membership, text string) (nodes []candidate, silent []codec.PeerID, err error) {
	if slices.ContainsFunc(all.Members, func(m logmesh.MemberStatus) bool { return m.Right != 0 }) { // the group is restricted
		var access logmesh.Access
		access, err = c.Access(ctx)
		for _, r := range access.Removed {
			nodes = append(nodes, candidate{logmesh.MemberStatus{Peer: r.Peer, Name: r.Name, Invitation: r.Invitation}, formerMember})
		}
	}
	replicas, listErr := c.Replicas(ctx, text, shownCandidates+1) // an older node knows neither replicas nor names
	return append(nodes, replicaCandidates(replicas.List)...), replicas.Silent, errors.Join(err, listErr)
}

func replicaCandidates(list []logmesh.ReplicaStatus) (nodes []candidate) {
	for _, r := range list {
		nodes = append(nodes, candidate{logmesh.MemberStatus{Peer: r.Peer, Name: r.Name}, status.RoleReplica})
	}
	return nodes
}

// oneReplica returns the only replica in a list that a text means.
func oneReplica(list []logmesh.ReplicaStatus, text string) (codec.PeerID, error) {
	found := api.Named(list, text)
	switch {
	case len(found) == 0 || text == "":
		return "", fmt.Errorf("no replica is called %q", text)
	case len(found) > 1:
		return "", ambiguous(text, replicaCandidates(found))
	}
	return found[0].Peer, nil
}

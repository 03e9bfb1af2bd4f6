package api

import (
	"context"
	"errors"
	"net/http"
	"path"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
)

// Membership returns and changes the members of a group. It is implemented by
// *logmesh.Group.
type Membership interface {
	Members() logmesh.Membership
	Remove(ctx context.Context, id codec.RaftID) error
	RemoveOnly(ctx context.Context, id codec.RaftID) error
	Promote(ctx context.Context, id, instead codec.RaftID) error
	Transfer(ctx context.Context, id codec.RaftID) error
	SetVoters(ctx context.Context, voters int) error
	Leave(ctx context.Context) error
}

// MemberChange is the body of a POST to /v1/members/….
type MemberChange struct {
	RaftID  codec.RaftID `json:"raft_id,omitempty"` // remove, promote, transfer
	Instead codec.RaftID `json:"instead,omitempty"` // promote: the voter that becomes a standby
	Voters  int          `json:"voters,omitempty"`  // target

	KeepInvitation bool `json:"keep_invitation,omitempty"` // remove: the invitation by which the member came does not end
}

// changeFields has the fields of a MemberChange that each route takes.
var changeFields = map[string][]string{
	"remove": {"raft_id", "keep_invitation"}, "promote": {"raft_id", "instead"}, "transfer": {"raft_id"}, "target": {"voters"},
}

func (s *Server) members(_ *http.Request, _ []byte) (any, error) {
	return s.node.Members.Members(), nil
}

// change changes the membership, and answers with the new one.
func (s *Server) change(r *http.Request, body []byte) (any, error) {
	var c MemberChange
	if err := decode(body, `send {"raft_id":"0123456789abcdef"}, as GET /v1/members has it, or {"voters":5}`, &c); err != nil {
		return nil, err
	}
	what := path.Base(r.URL.Path)
	if target := what == "target"; target != (c.RaftID == 0) || target != (c.Voters != 0) {
		return nil, fail(CodeBadRequest, `target takes {"voters":5}, the others {"raft_id":"0123456789abcdef"}`, "a change with the wrong fields")
	}
	err := onlyFields(c, changeFields[what])
	if err != nil {
		return nil, err
	}
	switch m := s.node.Members; what {
	case "remove":
		if c.KeepInvitation {
			err = m.RemoveOnly(r.Context(), c.RaftID)
		} else {
			err = m.Remove(r.Context(), c.RaftID)
		}
	case "promote":
		err = m.Promote(r.Context(), c.RaftID, c.Instead)
	case "transfer":
		err = m.Transfer(r.Context(), c.RaftID)
	case "target":
		err = m.SetVoters(r.Context(), c.Voters)
	}
	if err != nil {
		return nil, membershipError(err)
	}
	return s.members(r, nil)
}

// leave removes this node from the group. The group is closed when it answers.
func (s *Server) leave(r *http.Request, _ []byte) (any, error) {
	if err := s.node.Members.Leave(r.Context()); err != nil {
		return nil, membershipError(err)
	}
	return struct{}{}, nil
}

// membershipError adds the hint for changes of the membership to an error.
func membershipError(err error) *Error {
	e := *asError(err)
	switch e.Code {
	case CodeRefused:
		e.Hint = "the members are the same: `logmesh members` shows them"
	case CodeUnknown, CodeTimeout:
		e.Hint = "see `logmesh members`, and ask again if it was not done: that is safe"
	case CodeStopped:
		if errors.Is(err, logmesh.ErrRemoved) {
			e.Hint = "this node is no member any more; ask another"
		}
	}
	return &e
}

// Members returns the members of the group.
func (c *Client) Members(ctx context.Context) (logmesh.Membership, error) {
	return call[logmesh.Membership](ctx, c, request{path: "/v1/members"})
}

// Remove removes a member from the group. keepInvitation: nodes can still come by the invitation by which the member came.
func (c *Client) Remove(ctx context.Context, id codec.RaftID, keepInvitation bool) (logmesh.Membership, error) {
	return c.change(ctx, "/remove", MemberChange{RaftID: id, KeepInvitation: keepInvitation})
}

// Promote makes a standby a voter. If instead is not 0, that voter becomes a standby.
func (c *Client) Promote(ctx context.Context, id, instead codec.RaftID) (logmesh.Membership, error) {
	return c.change(ctx, "/promote", MemberChange{RaftID: id, Instead: instead})
}

// Transfer transfers leadership to a voter.
func (c *Client) Transfer(ctx context.Context, id codec.RaftID) (logmesh.Membership, error) {
	return c.change(ctx, "/transfer", MemberChange{RaftID: id})
}

// SetVoters changes the number of voters that the group wants.
func (c *Client) SetVoters(ctx context.Context, voters int) (logmesh.Membership, error) {
	return c.change(ctx, "/target", MemberChange{Voters: voters})
}

// Leave removes the node that handles the request from the group.
func (c *Client) Leave(ctx context.Context) error {
	if _, err := call[struct{}](ctx, c, post("/v1/leave", struct{}{})); err != nil {
		return membershipError(err)
	}
	return nil
}

func (c *Client) change(ctx context.Context, what string, change MemberChange) (logmesh.Membership, error) {
	m, err := call[logmesh.Membership](ctx, c, post("/v1/members"+what, change))
	if err != nil {
		err = membershipError(err)
	}
	return m, err
}

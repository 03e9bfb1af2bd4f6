package api

import (
	"context"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/text"
)

// AccessControl manages the rights of a group's members and HTTP clients. It is implemented by *logmesh.Group.
type AccessControl interface {
	Access(ctx context.Context) (logmesh.Access, error)
	AccessLog(ctx context.Context, limit int) ([]logmesh.AccessChange, error)
	Restrict(ctx context.Context) error
	Invite(ctx context.Context, i logmesh.Invitation) (logmesh.Ticket, error)
	Trust(ctx context.Context, r logmesh.Rule) error
	SetRight(ctx context.Context, peer codec.PeerID, r logmesh.Right, lasts time.Duration) error
	Revoke(ctx context.Context, name string) error
	RevokeNodes(ctx context.Context, invitation string) error
	NewToken(ctx context.Context, name string, r logmesh.Right, lasts time.Duration) (string, error)
	NewScopedToken(ctx context.Context, name string, r logmesh.Right, scope logmesh.Scope, lasts time.Duration) (string, error)
	TokenRight(secret string) (name string, r logmesh.Right, ok bool)
	CheckScopedToken(ctx context.Context, secret string) (name string, r logmesh.Right, scope *logmesh.Scope, err error)
	KeyStatus(ctx context.Context) logmesh.KeyStatus
	ConfirmClock(ctx context.Context, passed bool) (changed bool, err error)
}

// AccessRequest is the body of a POST to /v1/access/….
type AccessRequest struct {
	Name        string        `json:"name,omitempty"`                // of an invitation or a token
	Right       logmesh.Right `json:"right,omitempty"`               // invite, set, token
	Peer        codec.PeerID  `json:"peer,omitempty"`                // set
	Nodes       int           `json:"nodes,omitempty" refuse:"zero"` // invite: how many nodes it admits; -1: any number
	Expires     Span          `json:"expires,omitempty"`             // invite: how long it admits nodes; -1: for ever
	For         Span          `json:"for,omitempty"`                 // invite, set, token: how long the right lasts
	Ephemeral   bool          `json:"ephemeral,omitempty"`           // invite
	Replica     bool          `json:"replica,omitempty"`             // invite: it admits only replicas
	RemoveNodes bool          `json:"remove_nodes,omitempty"`        // revoke: also remove the nodes that came by the invitation

	Scope *logmesh.Scope `json:"scope,omitempty" refuse:"null"` // token: the part of the data that it is for
}

// Span is a length of time as text, as in 12h or 7d.
type Span time.Duration

// MarshalText returns the text.
func (s Span) MarshalText() ([]byte, error) {
	if s == logmesh.Forever {
		return []byte("-1"), nil
	}
	return []byte(time.Duration(s).String()), nil
}

// UnmarshalText parses the text.
func (s *Span) UnmarshalText(data []byte) error {
	if string(data) == "-1" {
		*s = logmesh.Forever
		return nil
	}
	d, err := text.Span(string(data))
	*s = Span(d)
	return err
}

// Secret is the answer to a request for an invitation or a token.
type Secret struct {
	Ticket string `json:"ticket,omitempty"`
	Token  string `json:"token,omitempty"`
}

// AccessChanges is a part of the record of changes.
type AccessChanges struct {
	Changes []logmesh.AccessChange `json:"changes"` // oldest first
}

// accessFields has the fields of an AccessRequest that each route takes.
var accessFields = map[string][]string{
	"invite":   {"name", "right", "nodes", "expires", "for", "ephemeral", "replica"},
	"token":    {"name", "right", "for", "scope"},
	"set":      {"peer", "right", "for"},
	"revoke":   {"name", "remove_nodes"},
	"restrict": nil,
}

func accessRequestOf(r *http.Request, body []byte) (q AccessRequest, err error) {
	if err := decode(body, `send {"name":"web","right":"read"}`, &q); err != nil {
		return q, err
	}
	return q, onlyFields(q, accessFields[path.Base(r.URL.Path)])
}

func (s *Server) access(r *http.Request, _ []byte) (any, error) {
	return s.node.Access.Access(r.Context())
}

func (s *Server) keys(r *http.Request, _ []byte) (any, error) {
	return s.node.Access.KeyStatus(r.Context()), nil
}

const maxChanges = 10_000

func (s *Server) accessLog(r *http.Request, _ []byte) (any, error) {
	limit, err := numberOf(r, "limit", defaultItems, 1, maxChanges)
	if err != nil {
		return nil, err
	}
	changes, err := s.node.Access.AccessLog(r.Context(), limit)
	return AccessChanges{append([]logmesh.AccessChange{}, changes...)}, err
}

func (s *Server) invite(r *http.Request, body []byte) (any, error) {
	q, err := accessRequestOf(r, body)
	if err != nil {
		return nil, err
	}
	t, err := s.node.Access.Invite(r.Context(), logmesh.Invitation{
		Name: q.Name, Right: q.Right, Nodes: q.Nodes, Expires: time.Duration(q.Expires), For: time.Duration(q.For), Ephemeral: q.Ephemeral, Replica: q.Replica,
	})
	if err != nil {
		return nil, err
	}
	return Secret{Ticket: t.String()}, nil
}

func (s *Server) newToken(r *http.Request, body []byte) (any, error) {
	q, err := accessRequestOf(r, body)
	if err != nil {
		return nil, err
	}
	if q.Scope != nil {
		token, err := s.node.Access.NewScopedToken(r.Context(), q.Name, q.Right, *q.Scope, time.Duration(q.For))
		return Secret{Token: token}, err
	}
	token, err := s.node.Access.NewToken(r.Context(), q.Name, q.Right, time.Duration(q.For))
	return Secret{Token: token}, err
}

// changeAccess changes rights, and answers with all of them.
func (s *Server) changeAccess(r *http.Request, body []byte) (any, error) {
	q, err := accessRequestOf(r, body)
	if err != nil {
		return nil, err
	}
	switch a := s.node.Access; path.Base(r.URL.Path) {
	case "restrict":
		err = a.Restrict(r.Context())
	case "set":
		if q.Peer == "" || q.Right == 0 {
			return nil, fail(CodeBadRequest, `send {"peer":"12D3KooW…","right":"read"}`, "the peer or the right is missing")
		}
		err = a.SetRight(r.Context(), q.Peer, q.Right, time.Duration(q.For))
	case "revoke":
		if q.RemoveNodes {
			err = a.RevokeNodes(r.Context(), q.Name)
		} else {
			err = a.Revoke(r.Context(), q.Name)
		}
	}
	if err != nil {
		err := membershipError(err)
		if err.Code == CodeRefused && q.RemoveNodes {
			err.Hint = "nodes that were removed before stay out; `logmesh access` shows the others"
		}
		return nil, err
	}
	now, _ := s.node.Access.Access(r.Context()) // the change is made, also if this node is no member any more
	return now, nil
}

// Access returns the rights of members, invitations and tokens.
func (c *Client) Access(ctx context.Context) (logmesh.Access, error) {
	return call[logmesh.Access](ctx, c, request{path: "/v1/access"})
}

// KeyStatus returns the group keys that each member accepts.
func (c *Client) KeyStatus(ctx context.Context) (logmesh.KeyStatus, error) {
	return call[logmesh.KeyStatus](ctx, c, request{path: "/v1/access/keys"})
}

// AccessLog returns the newest changes of rights, at most limit.
func (c *Client) AccessLog(ctx context.Context, limit int) (AccessChanges, error) {
	return call[AccessChanges](ctx, c, request{path: "/v1/access/log", query: url.Values{"limit": {strconv.Itoa(limit)}}})
}

// ChangeAccess sends a request to restrict the group, to set a right, or to revoke: what is restrict, set or revoke.
func (c *Client) ChangeAccess(ctx context.Context, what string, q AccessRequest) (logmesh.Access, error) {
	return call[logmesh.Access](ctx, c, post("/v1/access/"+what, q))
}

// NewSecret makes an invitation or a token: what is invite or token.
func (c *Client) NewSecret(ctx context.Context, what string, q AccessRequest) (Secret, error) {
	return call[Secret](ctx, c, post("/v1/access/"+what, q))
}

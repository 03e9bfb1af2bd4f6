package api

import (
	"context"
	"net/http"

	"github.com/logmesh/logmesh"
)

// trust adds or replaces a rule, and answers with all rights.
func (s *Server) trust(r *http.Request, body []byte) (any, error) {
	var rule logmesh.Rule
	if err := decode(body, `send {"name":"pods","issuer":"https://issuer.example","audience":"shop","claims":{"sub":"till"}}`, &rule); err != nil {
		return nil, err
	}
	if err := s.node.Access.Trust(r.Context(), rule); err != nil {
		return nil, err
	}
	now, _ := s.node.Access.Access(r.Context()) // the change is made
	return now, nil
}

// Trust adds a rule for signed tokens, or replaces the one with its name.
func (c *Client) Trust(ctx context.Context, rule logmesh.Rule) (logmesh.Access, error) {
	return call[logmesh.Access](ctx, c, post("/v1/access/trust", rule))
}

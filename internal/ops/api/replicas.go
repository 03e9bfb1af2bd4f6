package api

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/names"
)

// Fleet lists and changes the replicas of a group. It is implemented by *logmesh.Group.
type Fleet interface {
	Replicas(ctx context.Context) (logmesh.Replicas, error)
	RemoveReplica(ctx context.Context, peer codec.PeerID) error
	FormerReplicas(ctx context.Context) ([]logmesh.ReplicaStatus, error)
	Readmit(ctx context.Context, except ...codec.PeerID) (int, error)
}

// MaxReplicas is the greatest limit of a list of replicas.
const MaxReplicas = 1_000_000

// ReplicaRemoval is the body of a POST to /v1/replicas/remove.
type ReplicaRemoval struct {
	Peer codec.PeerID `json:"peer"`
}

// FormerReplicas has the replicas whose admission has ended with a restore or a recovery.
type FormerReplicas struct {
	List []logmesh.ReplicaStatus `json:"list"`
}

// Readmission is the body of a POST to /v1/replicas/readmit.
type Readmission struct {
	Except []codec.PeerID `json:"except,omitempty"` // former replicas that stay out
}

// Readmitted is the answer to a Readmission.
type Readmitted struct {
	Count int `json:"count"`
}

// Named returns the replicas that a name, or the beginning or end of a peer id, means. An empty text means all.
func Named(list []logmesh.ReplicaStatus, text string) []logmesh.ReplicaStatus {
	return names.Match(list, text, func(r logmesh.ReplicaStatus) (codec.PeerID, string) { return r.Peer, r.Name })
}

// replicas answers with the counts of all replicas, and the beginning of their list.
func (s *Server) replicas(r *http.Request, _ []byte) (any, error) {
	limit, err := numberOf(r, "limit", defaultItems, 0, MaxReplicas)
	if err != nil {
		return nil, err
	}
	all, err := s.node.Fleet.Replicas(r.Context())
	all.List = Named(all.List, r.Form.Get("peer"))
	all.List = all.List[:min(limit, len(all.List))]
	return all, err
}

func (s *Server) removeReplica(r *http.Request, body []byte) (any, error) {
	const hint = `send {"peer":"12D3KooW…"}, as GET /v1/replicas has it`
	var q ReplicaRemoval
	if err := decode(body, hint, &q); err != nil {
		return nil, err
	}
	if q.Peer == "" {
		return nil, fail(CodeBadRequest, hint, "the peer is missing")
	}
	return struct{}{}, s.node.Fleet.RemoveReplica(r.Context(), q.Peer)
}

func (s *Server) formerReplicas(r *http.Request, _ []byte) (any, error) {
	list, err := s.node.Fleet.FormerReplicas(r.Context())
	return FormerReplicas{list}, err
}

func (s *Server) readmit(r *http.Request, body []byte) (any, error) {
	var q Readmission
	if err := decode(body, `send {}, or {"except":["12D3KooW…"]}`, &q); err != nil {
		return nil, err
	}
	count, err := s.node.Fleet.Readmit(r.Context(), q.Except...)
	return Readmitted{count}, err
}

// Replicas returns the counts of all replicas, and lists at most limit replicas that match name: see Named.
func (c *Client) Replicas(ctx context.Context, name string, limit int) (logmesh.Replicas, error) {
	query := url.Values{"limit": {strconv.Itoa(limit)}}
	if name != "" {
		query.Set("peer", name)
	}
	return call[logmesh.Replicas](ctx, c, request{path: "/v1/replicas", query: query})
}

// RemoveReplica takes the right of a replica in a restricted group.
func (c *Client) RemoveReplica(ctx context.Context, peer codec.PeerID) error {
	_, err := call[struct{}](ctx, c, post("/v1/replicas/remove", ReplicaRemoval{peer}))
	return err
}

// FormerReplicas returns the replicas that Readmit would admit.
func (c *Client) FormerReplicas(ctx context.Context) (FormerReplicas, error) {
	return call[FormerReplicas](ctx, c, request{path: "/v1/replicas/former"})
}

// Readmit admits the former replicas again, but for those in except, which it removes.
func (c *Client) Readmit(ctx context.Context, except []codec.PeerID) (Readmitted, error) {
	return call[Readmitted](ctx, c, post("/v1/replicas/readmit", Readmission{except}))
}

package api

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/status"
)

// Mesh has the nodes of the network, and the streams and functions that they offer.
type Mesh struct {
	Nodes    []MeshNode           `json:"nodes"` // this one first, then the nearest
	Services []status.MeshService `json:"services"`
}

// MeshNode is a node of the network.
type MeshNode struct {
	Peer codec.PeerID  `json:"peer"`
	Tags []string      `json:"tags,omitempty"`
	RTT  time.Duration `json:"rtt_ns"` // 0: unknown, or this node
}

// MeshItem is an item of a stream, or a result of a function.
type MeshItem struct {
	Peer   codec.PeerID `json:"peer,omitempty"`   // that sent the item
	Value  string       `json:"value"`            // in CBOR's diagnostic notation (RFC 8949, section 8)
	Missed uint64       `json:"missed,omitempty"` // items before this one
}

// MeshCall is a call of a function.
type MeshCall struct {
	Function string          `json:"function"`
	Members  bool            `json:"members,omitempty"`  // it is the group's function, not the network's
	Argument json.RawMessage `json:"argument,omitempty"` // becomes CBOR. Default: null
}

func (n *Node) services() []status.MeshService {
	if n.Services == nil {
		return []status.MeshService{}
	}
	return n.Services()
}

func (s *Server) mesh(_ *http.Request, _ []byte) (any, error) {
	out := Mesh{Nodes: []MeshNode{}, Services: s.node.services()}
	peers, _ := s.node.Network.Lookup("")
	for _, p := range peers {
		out.Nodes = append(out.Nodes, MeshNode{p.ID, p.Tags, p.RTT})
	}
	return out, nil
}

func (s *Server) meshHost(members bool) mesh.Host {
	if members {
		return s.node.Group
	}
	return s.node.Network
}

// valueText returns the readable form of a value. A value that is not CBOR was sent as bytes.
func valueText(b []byte) string {
	if text, err := cbor.Diagnose(b); err == nil && len(b) > 0 {
		return text
	}
	return strconv.Quote(string(b))
}

// meshTail sends the items of a stream until the client disconnects.
func (s *Server) meshTail(w http.ResponseWriter, r *http.Request, _ []byte) error {
	name := r.Form.Get("stream")
	if err := mesh.CheckName(name); err != nil {
		return fail(CodeBadRequest, "GET /v1/mesh lists the streams", "stream: %v", err)
	}
	members, err := boolOf(r, "members")
	if err != nil {
		return err
	}
	return s.serveStream(w, r, s.watchers, func(st *stream) {
		for item := range (mesh.Stream[[]byte]{Name: name}).Consume(st.ctx, s.meshHost(members)) {
			if st.eventJSON("", "item", MeshItem{item.From.ID, valueText(item.Value), item.Missed}) != nil {
				break
			}
		}
	})
}

// meshCall calls a function and sends its results. The last event is the error, or "end".
func (s *Server) meshCall(w http.ResponseWriter, r *http.Request, body []byte) error {
	c := MeshCall{Argument: []byte("null")}
	if err := decode(body, `send {"function": "NAME", "argument": …}`, &c); err != nil {
		return err
	}
	if err := mesh.CheckName(c.Function); err != nil {
		return fail(CodeBadRequest, "GET /v1/mesh lists the functions", "function: %v", err)
	}
	argument, err := value.PlainCBOR(c.Argument)
	if err != nil {
		return fail(CodeBadRequest, "", "the argument: %v", err)
	}
	timeout, err := durationOf(r, "timeout", defaultTimeout, time.Millisecond, maxTimeout)
	if err != nil {
		return err
	}
	return s.serveStream(w, r, s.watchers, func(st *stream) {
		ctx, cancel := context.WithTimeout(st.ctx, timeout)
		defer cancel()
		for b, err := range (mesh.Function[[]byte, []byte]{Name: c.Function}).CallSeq(ctx, s.meshHost(c.Members), argument) {
			if err != nil {
				e := fail(CodeRejected, "", "%v", err)
				if ctx.Err() != nil {
					e = fail(CodeTimeout, "`logmesh mesh list` shows who serves the function", "%v", err)
				}
				_ = st.eventJSON("", "error", e) // on an error the client has disconnected
				return
			}
			if st.eventJSON("", "result", MeshItem{Value: valueText(b)}) != nil {
				return
			}
		}
		_ = st.eventJSON("", "end", struct{}{}) // as above
	})
}

// Mesh returns the nodes of the network, and what they offer.
func (c *Client) Mesh(ctx context.Context) (Mesh, error) {
	return call[Mesh](ctx, c, request{path: "/v1/mesh"})
}

// MeshTail yields the items of a stream. With members it is the group's stream, not the
// network's. The sequence ends with an error, like Live.
func (c *Client) MeshTail(ctx context.Context, stream string, members bool) iter.Seq2[MeshItem, error] {
	return decodeEvents[MeshItem](ctx, c, request{path: "/v1/mesh/tail", query: url.Values{"stream": {stream}, "members": {fmt.Sprint(members)}}})
}

// MeshCall yields the results of a function. An error is the last element.
func (c *Client) MeshCall(ctx context.Context, m MeshCall) iter.Seq2[MeshItem, error] {
	return decodeEvents[MeshItem](ctx, c, post("/v1/mesh/call", m))
}

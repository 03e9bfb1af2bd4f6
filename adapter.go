package logmesh

import (
	"context"
	"errors"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/names"
	"github.com/logmesh/logmesh/p2p"
	"github.com/logmesh/logmesh/status"
)

// network and handler introduce p2p and actors to each other: the two packages
// state what they need in interfaces of their own, which differ only in the
// name of the stream's type.
type network struct{ *p2p.Group }

func (n network) OpenSync(ctx context.Context, to codec.PeerID) (actors.Stream, error) {
	return n.Group.OpenSync(ctx, to)
}

func (n network) Configured() (out []actors.ConfiguredPeer) {
	for _, c := range n.Group.Configured() {
		out = append(out, actors.ConfiguredPeer{Addr: c.Addr, Peer: c.Peer, Self: c.Self, Bonded: c.Bonded})
	}
	return out
}

type handler struct {
	*actors.Handler
	owner   *Group
	founded chan codec.LogID // a peer's log, if one has it while this node waits before it founds the group
}

func (h *handler) Bonded(peer codec.PeerID, log codec.LogID, bootstrap bool) {
	h.owner.events.add(Event{Type: status.EventPeerBonded, Peer: peer, Text: names.Labels(h.owner.names.Name).Short(peer) + " proved the group key"})
	h.owner.wakeMonitor()
	if h.owner.isFounding() && !log.IsZero() {
		select {
		case h.founded <- log:
		default:
		}
		return
	}
	known := !h.owner.member.Ledger.LogID().IsZero()
	h.Handler.Bonded(peer, log, bootstrap)
	if !known && !h.owner.member.Ledger.LogID().IsZero() {
		go h.owner.rebond()
	}
}

func (h *handler) Unbonded(peer codec.PeerID) {
	h.owner.events.add(Event{Type: status.EventPeerLost, Peer: peer, Text: names.Labels(h.owner.names.Name).Short(peer) + " is not connected any more"})
	h.Handler.Unbonded(peer)
	if _, member := h.owner.memberOf(peer); member {
		h.owner.names.Keep(peer, "")
	}
	h.owner.names.Part(peer)
	h.owner.wakeMonitor()
}

func (h *handler) Refused(peer codec.PeerID, err error) {
	h.Handler.Refused(peer, err)
	if duplicate, ok := errors.AsType[*p2p.DuplicateError](err); ok && duplicate.Proved {
		h.Duplicate(duplicate)
	}
	h.owner.wakeMonitor()
}

func (h *handler) ServeSync(from codec.PeerID, s p2p.Stream) { h.Handler.ServeSync(from, s) }

// feedHandler notes the names in the requests of the replicas that this node feeds.
type feedHandler struct {
	*actors.Handler
	owner *Group
}

func (h feedHandler) Followed(ctx context.Context, from codec.PeerID, m *codec.Follow) *codec.Feed {
	h.owner.keepReplica(from, m.Self.Name)
	feed := h.Handler.Followed(ctx, from, m)
	if feed != nil && feed.Status == codec.FeedOK && m.Ask <= codec.AskHeads && m.Self.Places > 0 { // a feeder with a place
		for _, leaf := range m.Leaves {
			h.owner.keepReplica(leaf.Peer, leaf.Name)
		}
	}
	return feed
}

var (
	_ actors.Network = network{}
	_ p2p.Handler    = (*handler)(nil)
)

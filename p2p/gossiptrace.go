package p2p

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"
)

// gossipTracer counts the events of pubsub, which has no metrics.
type gossipTracer struct {
	messages tally[GossipMessage]
	rpcs     tally[string]
	bytes    tally[string]

	mu      sync.Mutex
	mesh    map[meshPeer]bool // bounded by pubsub's mesh
	streams int

	grafts, prunes, unread atomic.Uint64
}

type meshPeer struct {
	topic string
	peer  peer.ID
}

var _ pubsub.RawTracer = (*gossipTracer)(nil)

func (t *gossipTracer) counts() GossipCounts {
	t.mu.Lock()
	defer t.mu.Unlock()
	mesh := map[string]int{}
	for p := range t.mesh {
		mesh[kindOf(p.topic)]++
	}
	return GossipCounts{
		Messages: t.messages.snapshot(), RPCs: t.rpcs.snapshot(), Bytes: t.bytes.snapshot(), MeshPeers: mesh,
		Grafts: t.grafts.Load(), Prunes: t.prunes.Load(), Unread: t.unread.Load(),
		TopicPeers: t.streams,
	}
}

// kindOf is the topic without the id in it.
func kindOf(topic string) string {
	switch {
	case strings.HasPrefix(topic, networkTopics):
		return "network"
	case strings.HasPrefix(topic, groupTopics):
		return "group"
	}
	return "other"
}

func (t *gossipTracer) message(m *pubsub.Message, outcome string) {
	t.messages.add(GossipMessage{kindOf(m.GetTopic()), outcome}, 1)
}

func (t *gossipTracer) rpc(r *pubsub.RPC, direction string) {
	t.rpcs.add(direction, 1)
	t.bytes.add(direction, uint64(proto.Size(&r.RPC)))
}

// OnNewOutboundStream implements pubsub.RawTracer, as all below.
func (t *gossipTracer) OnNewOutboundStream(peer.ID, protocol.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streams++
}

// OnClosedOutboundStream removes a disconnected peer, also from all meshes.
func (t *gossipTracer) OnClosedOutboundStream(p peer.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streams--
	maps.DeleteFunc(t.mesh, func(m meshPeer, _ bool) bool { return m.peer == p })
}

// Join does nothing: Graft follows.
func (t *gossipTracer) Join(string) {}

// Leave does nothing: Prune follows.
func (t *gossipTracer) Leave(string) {}

// Graft records a new peer of a mesh.
func (t *gossipTracer) Graft(p peer.ID, topic string) {
	t.grafts.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mesh[meshPeer{topic, p}] = true
}

// Prune removes a peer from a mesh.
func (t *gossipTracer) Prune(p peer.ID, topic string) {
	t.prunes.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mesh, meshPeer{topic, p})
}

// ValidateMessage does nothing: the outcome comes later.
func (t *gossipTracer) ValidateMessage(*pubsub.Message) {}

// DeliverMessage counts an accepted message.
func (t *gossipTracer) DeliverMessage(m *pubsub.Message) { t.message(m, "delivered") }

// DuplicateMessage counts a message that had arrived before.
func (t *gossipTracer) DuplicateMessage(m *pubsub.Message) { t.message(m, "duplicate") }

// RejectMessage counts a message that is not relayed.
func (t *gossipTracer) RejectMessage(m *pubsub.Message, reason string) {
	switch reason {
	case pubsub.RejectValidationIgnored, pubsub.RejectSelfOrigin:
		t.message(m, "ignored")
	case pubsub.RejectValidationQueueFull, pubsub.RejectValidationThrottled:
		t.message(m, "overload")
	default:
		t.message(m, "rejected")
	}
}

// ThrottlePeer does nothing: RejectMessage counts its messages.
func (t *gossipTracer) ThrottlePeer(peer.ID) {}

// RecvRPC counts a received RPC.
func (t *gossipTracer) RecvRPC(r *pubsub.RPC) { t.rpc(r, "received") }

// SendRPC counts a queued RPC.
func (t *gossipTracer) SendRPC(r *pubsub.RPC, _ peer.ID) { t.rpc(r, "sent") }

// SendRPCCompleted does nothing: SendRPC has counted the RPC.
func (t *gossipTracer) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}

// DropRPC counts an RPC that did not fit into a peer's queue.
func (t *gossipTracer) DropRPC(r *pubsub.RPC, _ peer.ID) { t.rpc(r, "dropped") }

// UndeliverableMessage counts a message that this node did not read in time.
func (t *gossipTracer) UndeliverableMessage(*pubsub.Message) { t.unread.Add(1) }

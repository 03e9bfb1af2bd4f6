package p2p

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
)

// Counts has a node's network totals since it was opened, and its current use of
// resources.
type Counts struct {
	Conns   map[string]int // now, by direction: inbound, outbound
	Stream  map[string]int // now, by direction
	In, Out uint64         // bytes of all streams, before encryption
	Memory  int64          // bytes that connections and streams have reserved, now

	Blocked map[string]uint64 // refusals by a resource limit, by kind: conn, stream, peer, protocol, service, memory
	Bonds   uint64            // made
	Unbonds uint64            // ended
	Refused map[string]uint64 // refused bonds, by reason: key, machine, log, version
	Gossip  GossipCounts
	Relay   RelayCounts
}

// RelayCounts has the totals of relaying and hole punching.
type RelayCounts struct {
	Bytes        uint64            // that this node relayed for others
	Circuits     int               // connections that this node relays for others, now
	Reservations int               // relays through which others can reach this node, now
	Peers        int               // peers that this node reaches only through a relay, now
	Punches      map[string]uint64 // attempts at a direct connection, by outcome: direct, failed
}

// GossipCounts has the totals of a node's gossip topics.
type GossipCounts struct {
	Messages   map[GossipMessage]uint64 // received
	RPCs       map[string]uint64        // by direction: received, sent, dropped (a peer's queue was full)
	Bytes      map[string]uint64        // of RPCs, by direction
	MeshPeers  map[string]int           // now, by topic: network, group
	Grafts     uint64
	Prunes     uint64
	Unread     uint64 // messages dropped because this node did not read them in time
	TopicPeers int    // peers with an open gossip stream, now
}

// GossipMessage is a topic and the outcome of a message on it.
type GossipMessage struct {
	Topic   string // network, group
	Outcome string // delivered, duplicate, ignored, rejected, overload
}

// tally counts by a small fixed set of keys.
type tally[K comparable] struct {
	mu sync.Mutex
	of map[K]uint64
}

func (t *tally[K]) add(key K, n uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil {
		t.of = map[K]uint64{}
	}
	t.of[key] += n
}

func (t *tally[K]) snapshot() map[K]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.of)
}

// bondCounts has the totals of bonds.
type bondCounts struct {
	made, ended atomic.Uint64
	refused     tally[string]
}

// refusedField returns the reason of a refused bond: one of four words.
func refusedField(err error) string {
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused.Field
	}
	if _, ok := errors.AsType[*DuplicateError](err); ok {
		return "identity"
	}
	return "key"
}

// Counts returns the current counts.
func (n *Net) Counts() Counts {
	c := Counts{
		Blocked: n.blocked.snapshot(),
		Bonds:   n.bonds.made.Load(), Unbonds: n.bonds.ended.Load(), Refused: n.bonds.refused.snapshot(),
	}
	if n.gossip != nil {
		c.Gossip = n.gossip.tracer.counts()
	}
	c.Relay = RelayCounts{
		Bytes: n.relay.bytes.Load(), Circuits: int(n.relay.circuits.Load()), Reservations: len(n.relays.held()), Punches: n.puncher.outcomes.snapshot(),
	}
	for _, p := range n.peers() {
		if conns := n.host.Network().ConnsToPeer(p); len(conns) > 0 && !slices.ContainsFunc(conns, directConn) {
			c.Relay.Peers++
		}
	}
	n.traffic.mu.Lock()
	c.In, c.Out = n.traffic.in, n.traffic.out
	n.traffic.mu.Unlock()
	c.Conns, c.Stream = map[string]int{}, map[string]int{}
	for _, manager := range []network.ResourceManager{n.base.resources, n.base.resources.ofReplicas} {
		_ = manager.ViewSystem(func(s network.ResourceScope) error { // it returns what the function does
			st := s.Stat()
			c.Conns["inbound"] += st.NumConnsInbound
			c.Conns["outbound"] += st.NumConnsOutbound
			c.Stream["inbound"] += st.NumStreamsInbound
			c.Stream["outbound"] += st.NumStreamsOutbound
			c.Memory += st.Memory
			return nil
		})
	}
	return c
}

// blockedCounts counts the refusals of the resource manager.
type blockedCounts struct{ tally[string] }

var _ rcmgr.MetricsReporter = (*blockedCounts)(nil)

// AllowConn implements rcmgr.MetricsReporter, as all below.
func (b *blockedCounts) AllowConn(network.Direction, bool)      {}
func (b *blockedCounts) BlockConn(network.Direction, bool)      { b.add("conn", 1) }
func (b *blockedCounts) AllowStream(peer.ID, network.Direction) {}
func (b *blockedCounts) BlockStream(peer.ID, network.Direction) { b.add("stream", 1) }
func (b *blockedCounts) AllowPeer(peer.ID)                      {}
func (b *blockedCounts) BlockPeer(peer.ID)                      { b.add("peer", 1) }
func (b *blockedCounts) AllowProtocol(protocol.ID)              {}
func (b *blockedCounts) BlockProtocol(protocol.ID)              { b.add("protocol", 1) }
func (b *blockedCounts) BlockProtocolPeer(protocol.ID, peer.ID) { b.add("protocol", 1) }
func (b *blockedCounts) AllowService(string)                    {}
func (b *blockedCounts) BlockService(string)                    { b.add("service", 1) }
func (b *blockedCounts) BlockServicePeer(string, peer.ID)       { b.add("service", 1) }
func (b *blockedCounts) AllowMemory(int)                        {}
func (b *blockedCounts) BlockMemory(int)                        { b.add("memory", 1) }

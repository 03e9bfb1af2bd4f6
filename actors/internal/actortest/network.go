package actortest

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors/internal/actor"
	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
)

// Network is a network in memory. Fields that are nil do nothing.
type Network struct {
	OnOpenSync  func(ctx context.Context, to codec.PeerID) (stream.Stream, error)
	OnBroadcast func(codec.AvailabilityRequest)
	OnCall      func(ctx context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error)
	OnSendRaft  func(id codec.RaftID, m codec.Message) bool // must not wait for the group
	OnKnow      func([]codec.Member)
	Speaks      uint64        // the version of all bonds; 0: the latest
	Trip        time.Duration // the round trip to all peers

	mu     sync.Mutex
	Bonded []codec.PeerID
	raft   []codec.Message
}

// ErrNoNetwork is the error of a function that is nil.
var ErrNoNetwork = errors.New("no network")

// Bonds implements actor.Network.
func (n *Network) Bonds() []codec.PeerID {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.Bonded)
}

// SetBonds replaces Bonded while actors run.
func (n *Network) SetBonds(peers ...codec.PeerID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Bonded = peers
}

// Broadcast implements actor.Network.
func (n *Network) Broadcast(req codec.AvailabilityRequest) error {
	if n.OnBroadcast != nil {
		n.OnBroadcast(req)
	}
	return nil
}

// Reply implements actor.Network.
func (n *Network) Reply(context.Context, codec.PeerID, codec.AvailabilityReply) error { return nil }

// OpenSync implements actor.Network.
func (n *Network) OpenSync(ctx context.Context, to codec.PeerID) (stream.Stream, error) {
	if n.OnOpenSync == nil {
		return nil, ErrNoNetwork
	}
	return n.OnOpenSync(ctx, to)
}

// Call implements actor.Network.
func (n *Network) Call(ctx context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error) {
	if n.OnCall == nil {
		return codec.Answer{}, ErrNoNetwork
	}
	return n.OnCall(ctx, to, m)
}

// SendRaft implements actor.Network.
func (n *Network) SendRaft(_ codec.PeerID, _, id codec.RaftID, m codec.Message, _ bool) bool {
	if n.OnSendRaft != nil {
		return n.OnSendRaft(id, m)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.raft = append(n.raft, m)
	return true
}

// Replaced implements actor.Network.
func (n *Network) Replaced() []codec.PeerID { return nil }

// Configured implements actor.Network.
func (n *Network) Configured() []actor.ConfiguredPeer { return nil }

// HearsLog implements actor.Network.
func (n *Network) HearsLog() bool { return false }

// Version implements actor.Network.
func (n *Network) Version(codec.PeerID) uint64 { return cmp.Or(n.Speaks, codec.LatestVersion()) }

// RoundTrip implements actor.Network.
func (n *Network) RoundTrip(codec.PeerID) time.Duration { return n.Trip }

// Distance implements actor.Network.
func (n *Network) Distance(codec.PeerID) (recent, least time.Duration) { return 0, 0 }

// Alive implements actor.Network.
func (n *Network) Alive(codec.PeerID) bool { return false }

// DropAppends implements actor.Network.
func (n *Network) DropAppends() {}

// Know implements actor.Network.
func (n *Network) Know(members []codec.Member) {
	if n.OnKnow != nil {
		n.OnKnow(members)
	}
}

// VotersAnswer returns an answer with the voters of a group.
func VotersAnswer(peers ...codec.PeerID) codec.Answer {
	c := codec.Configuration{Index: 1, Target: 3}
	for i, p := range peers {
		c.Members = append(c.Members, codec.Member{RaftID: codec.RaftID(i + 1), Peer: p, Role: codec.RoleVoter})
	}
	return codec.Answer{Status: codec.CallOK, Config: c}
}

package actor

import (
	"context"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Contacts has the part of a network for replicas that never waits. Its methods are safe for concurrent use.
type Contacts interface {
	// Sign signs a text with this node's identity key. Verify reports whether a peer has signed one.
	Sign(text []byte) []byte
	Verify(peer codec.PeerID, text, signature []byte) bool
	// IsReplica reports whether a peer has made a replica's bond with this node.
	IsReplica(codec.PeerID) bool
	// Keys returns the ids of the group keys that this node accepts.
	Keys() []codec.Hash
	// Offers returns the newest addresses and the services of members.
	Offers(members []codec.PeerID) []codec.Contact
	// SetServers and Introduce tell the network of a replica where servers and feeders are.
	SetServers([]codec.Contact)
	Introduce([]codec.Contact)
}

// Feeds is a network that carries the messages for replicas. A Network may implement it.
type Feeds interface {
	Contacts
	// Follow sends a request and waits for the answer. The error wraps os.ErrDeadlineExceeded or context.DeadlineExceeded
	// if no byte of it comes within patience.
	Follow(ctx context.Context, to codec.PeerID, m *codec.Follow, patience time.Duration) (*codec.Feed, error)
	// Search dials the addresses that this node was told to join, and more. found are the peers that answer. joined are those
	// among them that it was told to join.
	Search(ctx context.Context, addrs []string) (joined, found []codec.PeerID)
}

// FeedPort is Feeds with callbacks, as the actors use it. A Port may implement it. Without it, a node neither signs nor feeds.
type FeedPort interface {
	Contacts
	Follow(to codec.PeerID, m *codec.Follow, patience time.Duration, done func(*codec.Feed, error)) (cancel func())
	Search(addrs []string, done func(joined, found []codec.PeerID))
}

// asyncFeeds is the Port and the FeedPort on a network that has both parts.
type asyncFeeds struct {
	asyncNetwork
	Feeds
}

func (n asyncFeeds) Follow(to codec.PeerID, m *codec.Follow, patience time.Duration, done func(*codec.Feed, error)) func() {
	ctx, cancel := context.WithCancel(n.ctx)
	go func() {
		defer cancel()
		done(n.Feeds.Follow(ctx, to, m, patience))
	}()
	return cancel
}

func (n asyncFeeds) Search(addrs []string, done func(joined, found []codec.PeerID)) {
	go func() { done(n.Feeds.Search(n.ctx, addrs)) }()
}

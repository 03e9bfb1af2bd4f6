package actor

import (
	"context"
	"time"

	"github.com/logmesh/logmesh/actors/internal/stream"
	"github.com/logmesh/logmesh/codec"
)

// Network is the network of one group. Its methods are safe for concurrent use.
type Network interface {
	// Bonds lists the peers that proved the group key and are connected now.
	Bonds() []codec.PeerID
	// Broadcast gossips a request to all peers in the group. It may be lost.
	Broadcast(req codec.AvailabilityRequest) error
	// Reply sends an offer to a peer that asked by gossip.
	Reply(ctx context.Context, to codec.PeerID, m codec.AvailabilityReply) error
	// OpenSync opens a sync stream and writes its Open frame.
	OpenSync(ctx context.Context, to codec.PeerID) (stream.Stream, error)
	// Call sends a request and waits for the answer.
	Call(ctx context.Context, to codec.PeerID, m codec.Message) (codec.Answer, error)
	// SendRaft queues m for the Raft stream to a peer and its raft id. It never blocks.
	// It returns false if m was dropped.
	SendRaft(to codec.PeerID, from, id codec.RaftID, m codec.Message, droppable bool) bool
	// DropAppends drops the large messages that SendRaft has not sent yet.
	DropAppends()
	// Know sets the members. The network keeps dialling them.
	Know(members []codec.Member)
	// Replaced lists the members whose processes have ended, because other members answer
	// at their addresses.
	Replaced() []codec.PeerID
	// Configured lists the nodes that Config.FromList is about, in the order that all nodes have.
	Configured() []ConfiguredPeer
	// HearsLog reports whether a bonded peer has a log of the group.
	HearsLog() bool
	// Version returns the version of the protocol that a bonded peer speaks, or 0.
	Version(codec.PeerID) uint64
	// RoundTrip returns the smoothed round trip to a peer, or 0 if it is unknown. It falls at once and rises slowly.
	RoundTrip(codec.PeerID) time.Duration
	// Distance returns two round trips to a peer, or zeros if they are unknown. recent is the shortest of the last few.
	// least is no longer than recent, and ignores the delays that this node's own load may cause.
	Distance(codec.PeerID) (recent, least time.Duration)
	// Alive reports whether signs of life come from a bonded peer. A call to it is then not lost: the peer answers it, or resets it.
	Alive(codec.PeerID) bool
}

// ConfiguredPeer is a node in the list of addresses with which all nodes of a new group are started.
type ConfiguredPeer struct {
	Addr   string
	Peer   codec.PeerID // empty: nobody has answered there yet
	Self   bool         // this node answers there
	Bonded bool
}

// Async returns the Port on a Network. Its requests end with ctx.
func Async(ctx context.Context, n Network) Port {
	if feeds, ok := n.(Feeds); ok {
		return asyncFeeds{asyncNetwork{n, ctx}, feeds}
	}
	return asyncNetwork{n, ctx}
}

// asyncNetwork is the Port on a Network. Its goroutines wait in place of the actors.
type asyncNetwork struct {
	Network
	ctx context.Context // ends with the group
}

func (n asyncNetwork) Reply(to codec.PeerID, m codec.AvailabilityReply, timeout time.Duration, done func(error)) {
	go func() {
		ctx, cancel := context.WithTimeout(n.ctx, timeout)
		defer cancel()
		done(n.Network.Reply(ctx, to, m))
	}()
}

func (n asyncNetwork) Call(to codec.PeerID, m codec.Message, timeout time.Duration, done func(codec.Answer, error)) func() {
	ctx, cancel := n.callContext(to, m, timeout)
	go func() {
		defer cancel()
		done(n.Network.Call(ctx, to, m))
	}()
	return cancel
}

// longestCall limits a write or a strong read at a peer that is alive.
const longestCall = 10 * time.Minute

// callContext returns the context of a call. A write or a strong read outlasts its timeout while the peer is alive: it may
// be large, or wait on the link behind something large. The peer limits the time from the arrival to its answer.
func (n asyncNetwork) callContext(to codec.PeerID, m codec.Message, timeout time.Duration) (context.Context, context.CancelFunc) {
	if q, proposes := m.(*codec.Propose); (!proposes || len(q.Commands) == 0) && codec.TypeOf(m) != codec.TypeReadIndex && codec.TypeOf(m) != codec.TypeInvoke {
		return context.WithTimeout(n.ctx, timeout)
	}
	ctx, cancel := context.WithTimeout(n.ctx, longestCall)
	timer := time.AfterFunc(timeout, func() {
		defer cancel()
		for ctx.Err() == nil && n.Alive(to) {
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
	return ctx, func() { timer.Stop(); cancel() }
}

func (n asyncNetwork) OpenSync(to codec.PeerID, timeout time.Duration, done func(stream.Conn, error)) func() {
	ctx, cancel := context.WithCancel(n.ctx)
	go func() {
		opening, stop := context.WithTimeout(ctx, timeout)
		defer stop()
		s, err := n.Network.OpenSync(opening, to)
		if err != nil {
			done(nil, err)
			return
		}
		done(stream.Opened(ctx, s), nil)
	}()
	return cancel
}

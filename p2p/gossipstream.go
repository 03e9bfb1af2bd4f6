package p2p

import (
	"context"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio/pbio"
)

// gossipHost is the host as pubsub sees it. Its streams move to another connection when theirs closes.
//
// pubsub has one stream to each peer. When that ends, pubsub forgets the peer's topics, although the peer does not repeat them.
// After four ends in ten minutes it drops the peer. So a change of the path must not end the stream.
type gossipHost struct {
	host.Host
	net    *Net
	topics func() []string // to which this node subscribes
}

func (h *gossipHost) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	first, err := h.Host.NewStream(ctx, p, ids...)
	if err != nil {
		return nil, err
	}
	s := &gossipStream{Stream: first, host: h, moving: newSlowMutex()}
	s.current.Store(&first)
	return s, nil
}

// gossipStream is a stream of pubsub, which writes one message with each Write, and reads only to learn of the end.
type gossipStream struct {
	network.Stream // the first one; it names the peer and the protocol
	host           *gossipHost

	moving  slowMutex // held during move
	current atomic.Pointer[network.Stream]
	ended   atomic.Bool
}

func (s *gossipStream) stream() network.Stream { return *s.current.Load() }

func (s *gossipStream) Read(b []byte) (int, error)  { return s.use(network.Stream.Read, b) }
func (s *gossipStream) Write(b []byte) (int, error) { return s.use(network.Stream.Write, b) }

func (s *gossipStream) use(do func(network.Stream, []byte) (int, error), b []byte) (int, error) {
	for {
		current := s.stream()
		if n, err := do(current, b); err == nil || !s.move(current) {
			return n, err
		}
	}
}

// move replaces a stream that has failed with its connection, and reports whether there is a new one.
func (s *gossipStream) move(failed network.Stream) bool {
	s.moving.Lock()
	defer s.moving.Unlock()
	n, p := s.host.net, failed.Conn().RemotePeer()
	if s.stream() != failed {
		return true
	}
	if s.ended.Load() || !n.connected(p) {
		return false
	}
	if !failed.Conn().IsClosed() && (!sleep(n.ctx, checkEvery/4) || !failed.Conn().IsClosed()) { // QUIC ends its streams first
		return false
	}
	for range connsPeer { // the next connection may be dead, too
		next, err := s.host.Host.NewStream(network.WithNoDial(n.ctx, "gossip"), p, failed.Protocol())
		if err != nil {
			continue
		}
		_ = next.SetWriteDeadline(time.Now().Add(n.wait.write))
		_ = pbio.NewDelimitedWriter(next).WriteMsg(s.host.subscriptions()) // the next use meets the error
		if s.current.Store(&next); s.ended.Load() {
			_ = next.Reset()
			return false
		}
		return true
	}
	return false
}

// subscriptions returns the first message of a stream. The peer forgets this node's topics with each stream.
func (h *gossipHost) subscriptions() *pb.RPC {
	m := &pb.RPC{}
	for _, topic := range h.topics() {
		m.Subscriptions = append(m.Subscriptions, &pb.RPC_SubOpts{Topicid: &topic, Subscribe: new(true)})
	}
	return m
}

func (s *gossipStream) SetWriteDeadline(t time.Time) error {
	_ = s.stream().SetWriteDeadline(t) // Write meets the error
	return nil
}

func (s *gossipStream) Close() error {
	s.ended.Store(true)
	return s.stream().Close()
}

func (s *gossipStream) Reset() error {
	s.ended.Store(true)
	return s.stream().Reset()
}

package p2ptest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
)

// The protocols of streams that serve blocks, and of answers to gossip.
const (
	syncProtocol  protocol.ID = "/logmesh/1/sync"
	replyProtocol protocol.ID = "/logmesh/1/reply"
)

// Faults injects faults into the sync streams that a node serves, and into its
// answers to gossip. Its connections and all other traffic do not change. The zero
// value does nothing.
type Faults struct {
	// Rewrite may change each frame that the node sends on these streams. It
	// returns the new body, which may be the old one. It must be set before a
	// stream is opened.
	Rewrite func(codec.FrameType, []byte) []byte

	mute, deaf atomic.Bool
}

// Mute makes the node stop in the middle of a write on a sync stream.
func (f *Faults) Mute() { f.mute.Store(true) }

// Deafen makes the node stop reading sync streams. It still answers earlier requests.
func (f *Faults) Deafen() { f.deaf.Store(true) }

// Over wraps a host so that its streams have the faults: see p2p.Config.Over.
func (f *Faults) Over(h host.Host) host.Host {
	return &streamWrapper{h, func(s network.Stream, opened bool) network.Stream {
		switch {
		case s.Protocol() == syncProtocol && !opened:
			return &faultyStream{heldStream: newHeldStream(s), faults: f}
		case s.Protocol() == replyProtocol && opened:
			return &faultyStream{heldStream: newHeldStream(s), faults: &Faults{Rewrite: f.Rewrite}}
		}
		return s
	}}
}

// streamWrapper is a host whose streams go through wrap. opened says that the host opened the stream.
type streamWrapper struct {
	host.Host
	wrap func(s network.Stream, opened bool) network.Stream
}

func (h *streamWrapper) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { handle(h.wrap(s, false)) })
}

func (h *streamWrapper) SetStreamHandlerMatch(id protocol.ID, match func(protocol.ID) bool, handle network.StreamHandler) {
	h.Host.SetStreamHandlerMatch(id, match, func(s network.Stream) { handle(h.wrap(s, false)) })
}

func (h *streamWrapper) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, p, ids...)
	if err != nil {
		return nil, err
	}
	return h.wrap(s, true), nil
}

type faultyStream struct {
	*heldStream
	faults *Faults
	part   []byte // of a frame to rewrite
}

func (x *faultyStream) Write(p []byte) (int, error) {
	sent := 0
	if x.faults.mute.Load() {
		sent = len(p) / 2
		if n, err := x.pass(p[:sent]); err != nil {
			return n, err
		}
		if err := x.await(&x.write, x.faults.mute.Load); err != nil {
			return sent, err
		}
	}
	n, err := x.pass(p[sent:])
	return sent + n, err
}

// pass sends bytes, or the rewritten frames that they complete.
func (x *faultyStream) pass(p []byte) (int, error) {
	if x.faults.Rewrite == nil {
		return x.Stream.Write(p)
	}
	x.part = append(x.part, p...)
	for {
		kind, body, err := codec.ReadFrame(bytes.NewReader(x.part), nil,
			codec.TypeOpen, codec.TypeAvailabilityReply, codec.TypeLeaves, codec.TypeBlocks, codec.TypeEnd)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return len(p), nil
		}
		if err != nil {
			return 0, err
		}
		x.part = x.part[codec.FrameHead+len(body):]
		body = x.faults.Rewrite(kind, body)
		if _, err := x.Stream.Write(append(codec.AppendFrameHead(nil, kind, len(body)), body...)); err != nil {
			return 0, err
		}
	}
}

// Read returns no bytes while the node is deaf.
func (x *faultyStream) Read(p []byte) (int, error) {
	if err := x.await(&x.read, x.faults.deaf.Load); err != nil {
		return 0, err
	}
	return x.Stream.Read(p)
}

// heldStream is a stream whose reads and writes can be held back. They still end at
// their deadline, and with the stream.
type heldStream struct {
	network.Stream
	once        sync.Once
	ended       chan struct{}             // closed when the stream was closed or reset here
	read, write atomic.Pointer[time.Time] // deadlines
}

func newHeldStream(s network.Stream) *heldStream {
	return &heldStream{Stream: s, ended: make(chan struct{})}
}

// await waits as long as held returns true.
func (s *heldStream) await(deadline *atomic.Pointer[time.Time], held func() bool) error {
	for held() {
		if at := deadline.Load(); at != nil && !at.IsZero() && !time.Now().Before(*at) {
			return os.ErrDeadlineExceeded
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-s.ended:
			return network.ErrReset
		}
	}
	return nil
}

func (s *heldStream) SetDeadline(t time.Time) error {
	s.read.Store(&t)
	s.write.Store(&t)
	return s.Stream.SetDeadline(t)
}

func (s *heldStream) SetReadDeadline(t time.Time) error {
	s.read.Store(&t)
	return s.Stream.SetReadDeadline(t)
}

func (s *heldStream) SetWriteDeadline(t time.Time) error {
	s.write.Store(&t)
	return s.Stream.SetWriteDeadline(t)
}

func (s *heldStream) end() { s.once.Do(func() { close(s.ended) }) }

func (s *heldStream) Close() error {
	s.end()
	return s.Stream.Close()
}

func (s *heldStream) Reset() error { return s.ResetWithError(0) }

func (s *heldStream) ResetWithError(code network.StreamErrorCode) error {
	s.end()
	return s.Stream.ResetWithError(code)
}

// Cut separates a node from some of its peers. The zero value changes nothing. It works on
// any network.
type Cut struct {
	mu    sync.Mutex
	host  host.Host
	from  map[peer.ID]bool
	muted map[peer.ID]bool
}

// Over begins to watch the connections of a host: see p2p.Config.Over.
func (c *Cut) Over(h host.Host) host.Host {
	c.mu.Lock()
	c.host = h
	c.mu.Unlock()
	h.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, conn network.Conn) {
		if c.cuts(conn) {
			_ = conn.Close() // it closes what it can
		}
	}})
	return &streamWrapper{h, func(s network.Stream, _ bool) network.Stream { return &mutedStream{newHeldStream(s), c} }}
}

func (c *Cut) cuts(conn network.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.from[conn.RemotePeer()]
}

// From separates the node from exactly these peers: it closes their connections, old and
// new ones.
func (c *Cut) From(peers ...codec.PeerID) {
	from := ids(peers)
	c.mu.Lock()
	c.from = from
	h := c.host
	c.mu.Unlock()
	if h == nil {
		return
	}
	for id := range from {
		_ = h.Network().ClosePeer(id) // it closes what it can
	}
}

// Mute makes the links from exactly these peers one-way: the node reads nothing of what
// they send. The connections stay, and a stream continues when its peer is not muted any
// more.
func (c *Cut) Mute(peers ...codec.PeerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.muted = ids(peers)
}

func ids(peers []codec.PeerID) map[peer.ID]bool {
	out := map[peer.ID]bool{}
	for _, p := range peers {
		if id, err := peer.Decode(string(p)); err == nil {
			out[id] = true
		}
	}
	return out
}

type mutedStream struct {
	*heldStream
	cut *Cut
}

// Read holds back received bytes while the peer is muted. They are lost if the deadline
// passes meanwhile: a reader then resets the stream.
func (s *mutedStream) Read(p []byte) (int, error) {
	n, err := s.Stream.Read(p)
	if late := s.await(&s.read, s.muted); late != nil {
		return 0, late
	}
	if s.cut.cuts(s.Conn()) { // a new connection can be used for a moment before it is closed
		return 0, network.ErrReset
	}
	return n, err
}

func (s *mutedStream) muted() bool {
	s.cut.mu.Lock()
	defer s.cut.mu.Unlock()
	return s.cut.muted[s.Conn().RemotePeer()]
}

package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
)

const protoFeed protocol.ID = "/logmesh/1/feed"

// feedsOfPeer limits the feed streams that a node serves for one peer. One of them may be a stream that the peer has just reset.
const feedsOfPeer = 4

// FeedHandler receives the events and requests of replicas. The rules of Handler apply.
type FeedHandler interface {
	// ReplicaBonded says that a replica has proved the group key. It returns before any message of the peer arrives.
	// invitation may be nil. Nobody has checked it.
	ReplicaBonded(peer codec.PeerID, invitation *codec.Present)
	// ReplicaUnbonded says that the bond of a replica has ended. It never follows the ReplicaBonded of a newer bond.
	ReplicaUnbonded(peer codec.PeerID)
	// Followed answers a replica or a member. It may wait until ctx ends, which it does with the stream. nil resets the stream.
	// The Feed is not changed, so several answers may share it or its parts.
	Followed(ctx context.Context, from codec.PeerID, m *codec.Follow) *codec.Feed
}

// Follow sends a request to a server or a feeder, and returns its answer. It dials and bonds if it has to, and keeps the stream
// for the next call.
//
// patience limits the time from the request to the first byte of the answer. After that byte only progress counts. If
// patience runs out, the error wraps os.ErrDeadlineExceeded, and a replica closes the connection. The end of ctx resets only the stream.
func (g *Group) Follow(ctx context.Context, to codec.PeerID, m *codec.Follow, patience time.Duration) (*codec.Feed, error) {
	p, err := decodePeer(to)
	if err != nil {
		return nil, err
	}
	feed, outdated, err := g.follow(ctx, p, m, patience)
	if outdated && ctx.Err() == nil {
		feed, _, err = g.follow(ctx, p, m, patience)
	}
	switch {
	case err == nil:
		return feed, nil
	case ctx.Err() != nil:
		err = ctx.Err()
	case codeErrors[remoteCode(err)] != nil:
		err = codeErrors[remoteCode(err)]
	}
	return nil, fmt.Errorf("peer %s: %w", to.Short(), err)
}

// follow makes one attempt. outdated says that the peer had given up the stream or the bond.
func (g *Group) follow(ctx context.Context, p peer.ID, m *codec.Follow, patience time.Duration) (feed *codec.Feed, outdated bool, err error) {
	b, err := g.ensure(ctx, p)
	if err != nil {
		return nil, false, err
	}
	if b.version < codec.ReplicaVersion {
		return nil, false, errNoReplicas
	}
	if m = followFor(b, m); b.replica {
		defer g.net.idle.hold(p, parentIdle)()
	}
	s := b.idleFeed.Swap(nil)
	if s != nil && (isClosed(s.superseded) || s.Conn().IsClosed()) {
		_ = s.Reset()
		s = nil
	}
	if s == nil {
		s, err = g.openStream(ctx, b, protoFeed, g.newOpen(), m)
	} else {
		s, err = s.begin(ctx, m)
	}
	if err == nil {
		stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
		feed, err = s.awaitFeed(patience)
		s.in, s.out = nil, nil
		if !stop() || err != nil || !b.idleFeed.CompareAndSwap(nil, s) {
			_ = s.Reset()
		}
	}
	return feed, remoteCode(err) == codeNotBonded || remoteCode(err) == codeIdle, err
}

// awaitFeed reads the answer to a Follow.
func (s *stream) awaitFeed(patience time.Duration) (*codec.Feed, error) {
	conn := s.Conn()
	before := signsOf(conn)
	_ = s.SetReadDeadline(time.Now().Add(patience))
	_, err := s.r.Peek(1)
	_ = s.SetReadDeadline(time.Time{})
	s.checkReset(err)
	feed := &codec.Feed{}
	if err == nil {
		_, err = s.next(feed)
	}
	if err == nil {
		return feed, nil
	}
	if !isTimeout(err) {
		return nil, err
	}
	if catchesUp := signsOf(conn) > before && carriesSync(conn); s.bond.replica && !catchesUp {
		_ = conn.Close() // it may be dead
		s.group.unbond(s.bond.peer, s.bond)
	}
	return nil, fmt.Errorf("it does not answer: %w", os.ErrDeadlineExceeded)
}

func isTimeout(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}

// serveFeed answers the requests on a feed stream, one after the other.
func serveFeed(s *stream, _ codec.RaftOpen) network.StreamErrorCode {
	g, p := s.group, s.bond.peer
	gate := g.feeds
	if s.bond.replica {
		gate = g.children.feeds
	}
	if g.cfg.Feed == nil {
		return codeNoFeed
	}
	if !gate.enter(p) {
		return codeBusy
	}
	defer gate.leave(p)
	_ = s.SetReadDeadline(time.Now().Add(g.net.wait.open))
	_, err := s.r.Peek(1)
	for err == nil {
		_ = s.SetReadDeadline(time.Time{})
		m := &codec.Follow{}
		if _, err := s.next(m); err != nil {
			return codeProtocol
		}
		if s.in = nil; s.bond.ctx.Err() != nil { // the stream's reset may come a moment later
			return codeNotBonded
		}
		ctx, cancel := context.WithCancel(s.bond.ctx)
		var answered atomic.Bool
		done := make(chan struct{})
		go func() {
			defer close(done)
			s.answerFollow(ctx, m, &answered)
		}()
		_, err = s.r.Peek(1) // it returns for the next request, or when the stream ends
		early := !answered.Load()
		cancel()
		if early || err != nil {
			_ = s.ResetWithError(codeIdle) // this ends a write, too
			<-done
			return codeIdle
		}
		<-done
	}
	return codeIdle
}

// answerFollow writes what the FeedHandler answers. It sets answered before the peer may send its next request.
func (s *stream) answerFollow(ctx context.Context, m *codec.Follow, answered *atomic.Bool) {
	g, b := s.group, s.bond
	if b.replica {
		defer g.net.idle.hold(b.peer, childIdle)()
		g.children.entitled(b)
	}
	feed := g.cfg.Feed.Followed(ctx, b.name, m)
	if feed == nil {
		_ = s.ResetWithError(codeNoFeed)
		return
	}
	answered.Store(true)
	parts, err := feedFrame(feedFor(b, feed))
	for i := 0; err == nil && i < len(parts); i++ {
		err = s.writeFrames(parts[i])
	}
	if err != nil {
		g.net.log.Debug("answer not sent", "group", g.cfg.Name, "peer", b.name, "err", err)
		_ = s.ResetWithError(codeProtocol)
		return
	}
	_ = s.SetReadDeadline(time.Now().Add(childIdle))
}

// feedFrame returns the frame of a Feed in parts. Many entries are a part of their own, and are not copied: a thousand
// children may get the same megabyte, and take it slowly.
func feedFrame(m *codec.Feed) ([][]byte, error) {
	if len(m.Entries) < readStep {
		frame, err := codec.AppendFrame(nil, m)
		return [][]byte{frame}, err
	}
	// Two frames with one byte of entries differ only in that byte. It follows the head of its byte string.
	small := *m
	small.Entries = []byte{0}
	frame, err := codec.AppendFrame(nil, &small)
	if err != nil {
		return nil, err
	}
	small.Entries = []byte{1}
	other, err := codec.AppendFrame(nil, &small)
	if err != nil {
		return nil, err
	}
	at := 0
	for frame[at] == other[at] {
		at++
	}
	const cborBytes16, cborBytes32 = 0x59, 0x5a
	first := binary.BigEndian.AppendUint16(append(bytes.Clone(frame[:at-1]), cborBytes16), uint16(len(m.Entries)))
	if len(m.Entries) > 0xffff {
		first = binary.BigEndian.AppendUint32(append(first[:at-1], cborBytes32), uint32(len(m.Entries)))
	}
	last := frame[at+1:]
	size := len(first) + len(m.Entries) + len(last) - codec.FrameHead
	if size > codec.TypeFeed.Limit() {
		return nil, fmt.Errorf("%w: a Feed of %d bytes", codec.ErrFrame, size)
	}
	codec.AppendFrameHead(first[:0], codec.TypeFeed, size) // in place
	return [][]byte{first, m.Entries, last}, nil
}

// Sign signs a text with the node's identity key.
func (g *Group) Sign(text []byte) []byte {
	signature, _ := g.net.host.Peerstore().PrivKey(g.net.id).Sign(text) // Ed25519 never fails
	return signature
}

// Verify reports whether a signature of a text is that of a peer's identity key.
func (*Group) Verify(name codec.PeerID, text, signature []byte) bool {
	p, err := decodePeer(name)
	if err != nil {
		return false
	}
	key, err := p.ExtractPublicKey()
	if err != nil {
		return false
	}
	ok, err := key.Verify(text, signature)
	return ok && err == nil
}

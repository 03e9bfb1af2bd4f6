package p2p

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/transport"
	tls "github.com/libp2p/go-libp2p/p2p/security/tls"
	manet "github.com/multiformats/go-multiaddr/net"
	msmux "github.com/multiformats/go-multistream"
)

// libp2p waits for a round trip to choose the encryption, and for another one to learn the peer's protocols. A node knows what
// another node will answer. This file sends the next message without waiting, so that a bond over TCP takes three round trips.

// presuming begins the handshake of TLS before a peer has agreed to it.
type presuming struct {
	transport.Upgrader
	isNode  func(peer.ID) bool // nil: none is known
	refused sync.Map           // peer.ID → true: its next dial negotiates
}

func (u *presuming) Upgrade(ctx context.Context, t transport.Transport, c manet.Conn, dir network.Direction, p peer.ID,
	scope network.ConnManagementScope,
) (transport.CapableConn, error) {
	if dir == network.DirOutbound && u.isNode != nil && !isRelayed(c.RemoteMultiaddr()) && u.isNode(p) {
		if _, refused := u.refused.LoadAndDelete(p); !refused {
			c = &presumedConn{Conn: c, early: tlsAgreed(), owed: tlsAgreed(), refused: func() { u.refused.Store(p, true) }}
		}
	}
	return u.Upgrader.Upgrade(ctx, t, c, dir, p, scope)
}

// tlsAgreed returns the answer of multistream-select to a proposal of TLS.
func tlsAgreed() (answer []byte) {
	for _, line := range []string{msmux.ProtocolID + "\n", tls.ID + "\n"} {
		answer = append(append(answer, byte(len(line))), line...)
	}
	return answer
}

// presumedConn is a connection from which an expected answer can be read before it arrives. Later reads fail if the answer
// is another one.
type presumedConn struct {
	manet.Conn
	early   []byte // the part of the answer that has not been read
	owed    []byte // the answer, until it has arrived
	refused func()
}

var errNoTLS = errors.New("the peer does not agree to TLS")

func (c *presumedConn) Read(b []byte) (int, error) {
	if len(c.early) > 0 {
		n := copy(b, c.early)
		c.early = c.early[n:]
		return n, nil
	}
	for len(c.owed) > 0 {
		got := make([]byte, len(c.owed))
		n, err := c.Conn.Read(got)
		if !bytes.HasPrefix(c.owed, got[:n]) {
			err = errNoTLS
		}
		if err != nil {
			c.refused() // a reset may have overtaken the refusal
			return 0, err
		}
		c.owed = c.owed[n:]
	}
	return c.Conn.Read(b)
}

// dialPeer is the host's Connect without the wait for the peer's protocols.
func (n *Net) dialPeer(ctx context.Context, to peer.AddrInfo) error {
	n.host.Peerstore().AddAddrs(to.ID, to.Addrs, peerstore.TempAddrTTL)
	_, err := n.host.Network().DialPeer(ctx, to.ID)
	return err
}

// identified waits until the protocols of a connected peer are known, or it has failed to tell them.
func (n *Net) identified(ctx context.Context, p peer.ID) {
	if conns := n.host.Network().ConnsToPeer(p); len(conns) > 0 {
		select {
		case <-n.base.IDService().IdentifyWait(conns[len(conns)-1]):
		case <-ctx.Done():
		}
	}
}

// NewStream implements host.Host. A stream of protoQuickBond or protoReplica does not wait for the peer's protocols. Its first read fails if the
// peer lacks that protocol.
func (n *node) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	if len(ids) != 1 || ids[0] != protoQuickBond && ids[0] != protoReplica {
		return n.BasicHost.NewStream(ctx, p, ids...)
	}
	s, err := n.Network().NewStream(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := s.SetProtocol(ids[0]); err != nil {
		return nil, errors.Join(err, s.Reset())
	}
	return presumedStream{s, msmux.NewMSSelect(s, ids[0])}, nil
}

// presumedStream is a stream that proposes its protocol with its first write.
type presumedStream struct {
	network.Stream
	lazy io.ReadWriter
}

func (s presumedStream) Read(b []byte) (int, error)  { return s.lazy.Read(b) }
func (s presumedStream) Write(b []byte) (int, error) { return s.lazy.Write(b) }

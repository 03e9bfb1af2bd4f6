package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/pipe"
	"github.com/logmesh/logmesh/mesh"
)

const protoMesh protocol.ID = "/logmesh/1/mesh"

// Limits of the connections of package mesh: outgoing ones, incoming ones of members and
// bootstrap peers, and incoming ones of other peers.
const (
	meshOfPeer = 512
	meshInAll  = 2048
)

// rightFor returns the right that a peer needs to connect to a service of a restricted group. To offer one, it needs
// codec.RightWrite.
func rightFor(service string) codec.Right {
	if strings.HasPrefix(service, "stream/") {
		return codec.RightRead
	}
	return codec.RightWrite
}

// Dial implements mesh.Host.
func (m *Mesh) Dial(ctx context.Context, to codec.PeerID, service string) (io.ReadWriteCloser, error) {
	p, err := decodePeer(to)
	if err != nil {
		return nil, err
	}
	if p == m.net.id {
		return m.dialSelf(service)
	}
	open := &codec.Connect{Service: service}
	var b *bond
	if m.group == nil {
		err = m.net.reach(ctx, p)
	} else {
		open.Group = m.group.id
		if right, _ := m.group.rightOf(to); right < codec.RightWrite {
			return nil, fmt.Errorf("%w: it may not offer anything", mesh.ErrRefused)
		}
		b, err = m.group.ensure(ctx, p)
	}
	if err != nil {
		return nil, err
	}
	head, err := codec.AppendFrame(nil, open)
	if err != nil {
		return nil, err
	}
	if !m.net.meshOut.enter(p) {
		return nil, fmt.Errorf("there are %d connections to the peer", meshOfPeer)
	}
	leave := func() { m.net.meshOut.leave(p) }
	ctx, cancel := context.WithTimeout(ctx, m.net.wait.open)
	defer cancel()
	s, err := m.net.host.NewStream(network.WithNoDial(ctx, "mesh"), p, protoMesh)
	if err != nil {
		leave()
		return nil, err
	}
	c := &dialedConn{Stream: s, head: head, leave: leave, superseded: m.net.paths.superseded(s.Conn())}
	if b != nil {
		c.unbind = context.AfterFunc(b.ctx, func() { _ = s.Reset() })
	}
	return c, nil
}

// dialSelf connects the node with itself.
func (m *Mesh) dialSelf(service string) (io.ReadWriteCloser, error) {
	m.mu.Lock()
	accept := m.accept[service]
	m.mu.Unlock()
	if accept == nil || m.closed() {
		return nil, errors.New("this node does not offer it")
	}
	here, there := pipe.New(0)
	go func() {
		defer func() { _ = there.Close() }()
		accept(m.peer(m.net.id, nil), there)
	}()
	return here, nil
}

// A dialedConn is the dialing end of a connection.
type dialedConn struct {
	network.Stream
	head   []byte // a Connect, which is sent with the first data
	leave  func()
	unbind func() bool // may be nil
	over   atomic.Bool

	superseded <-chan struct{} // see paths.superseded
}

// Superseded returns a channel that is closed when a new connection would take a better path.
func (c *dialedConn) Superseded() <-chan struct{} { return c.superseded }

func (c *dialedConn) Write(b []byte) (int, error) {
	if c.head == nil {
		return c.Stream.Write(b)
	}
	n, err := c.Stream.Write(append(c.head, b...))
	n = max(0, n-len(c.head))
	c.head = nil
	return n, err
}

// Read returns an error that wraps mesh.ErrRefused if the peer has not accepted the connection.
func (c *dialedConn) Read(b []byte) (int, error) {
	n, err := c.Stream.Read(b)
	if reset, ok := errors.AsType[*network.StreamError](err); ok && reset.Remote {
		switch code := reset.ErrorCode; code {
		case codeNoGroup, codeNotBonded, codeBusy, codeClosed, codeNoRight:
			err = fmt.Errorf("%w: %w", mesh.ErrRefused, codeErrors[code])
		case network.StreamResourceLimitExceeded, network.StreamProtocolNegotiationFailed:
			err = fmt.Errorf("%w: %w", mesh.ErrRefused, err)
		}
	}
	return n, err
}

// Close resets the stream: the dialing side needs no more data, and pending writes of the peer
// must end.
func (c *dialedConn) Close() error {
	if c.over.Swap(true) {
		return nil
	}
	c.leave()
	if c.unbind != nil {
		c.unbind()
	}
	_ = c.SetWriteDeadline(time.Unix(1, 0)) // Reset does not end a Write that waits for a full TCP line
	return c.Reset()
}

// An acceptedConn is the other end.
type acceptedConn struct {
	network.Stream
	writes atomic.Int32 // in progress
}

func (c *acceptedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	defer c.writes.Add(-1)
	return c.Stream.Write(b)
}

// Close sends the data that were written. If a write is in progress, it fails.
func (c *acceptedConn) Close() error {
	if c.writes.Load() > 0 {
		return c.Reset()
	}
	return c.Stream.Close()
}

// serveMesh serves a connection to a service. Close does not wait for it, because it runs code
// of the program.
func (n *Net) serveMesh(s network.Stream) {
	if code := n.acceptMesh(s); code != 0 {
		_ = s.ResetWithError(code)
	}
}

func (n *Net) acceptMesh(s network.Stream) network.StreamErrorCode {
	p := s.Conn().RemotePeer()
	gate := n.gate(p, n.meshIn, n.meshStrangers)
	if !gate.enter(p) {
		return codeBusy
	}
	defer gate.leave(p)
	_ = s.SetReadDeadline(time.Now().Add(n.wait.open))
	var open codec.Connect
	if err := receive(s, &open); err != nil {
		return codeProtocol
	}
	_ = s.SetReadDeadline(time.Time{})
	m := n.mesh
	if !open.Group.IsZero() {
		g := n.group(open.Group)
		if g == nil {
			return codeNoGroup
		}
		b := g.awaitBond(p)
		if b == nil {
			return codeNotBonded
		}
		if right, _ := g.rightOf(b.name); right < rightFor(open.Service) {
			return codeNoRight
		}
		defer context.AfterFunc(b.ctx, func() { _ = s.Reset() })()
		m = g.mesh
	}
	m.mu.Lock()
	accept := m.accept[open.Service]
	m.mu.Unlock()
	if accept == nil {
		return codeNoGroup
	}
	c := &acceptedConn{Stream: s}
	e, _ := n.nodes.find(p)
	accept(m.peer(p, e), c)
	_ = c.Close()
	return 0
}

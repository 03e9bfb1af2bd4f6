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
	"github.com/libp2p/go-libp2p/core/peer"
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

// callerRight returns the present right of the dialing side of a connection in a group. Package mesh compares it with Function.Right.
type callerRight struct {
	group *Group // nil: the connection belongs to no group
	name  codec.PeerID
}

// Denied is described at mesh.Host.
func (c callerRight) Denied(reason string) error {
	if c.group != nil && c.group.cfg.WriteDenied != nil {
		if err := c.group.cfg.WriteDenied(); err != nil {
			return fmt.Errorf("%w: %s: %w", mesh.ErrDenied, reason, err)
		}
	}
	return fmt.Errorf("%w: %s", mesh.ErrDenied, reason)
}

// CallerRight is described at mesh.Host.
func (c callerRight) CallerRight() codec.Right {
	if c.group == nil {
		return codec.RightOperate
	}
	right, _ := c.group.rightOf(c.name)
	return right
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
	if m.group == nil && m.net.replica {
		err = errReplica
	} else if m.group == nil {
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
	caller := callerRight{m.group, m.net.self}
	if b != nil && b.version < codec.ReplicaVersion && strings.HasPrefix(service, "function/") && caller.CallerRight() == codec.RightRead {
		return nil, caller.Denied("the peer runs an older version, whose functions need the right write")
	}
	if b != nil && b.replica && b.version >= codec.NameVersion && len(m.net.Tags()) > 0 {
		open.Tags = new(m.net.Tags())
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
	c := &dialedConn{Stream: s, callerRight: caller, head: head, leave: leave, superseded: m.net.paths.superseded(s.Conn())}
	if b != nil {
		c.unbind = context.AfterFunc(b.ctx, func() { _ = s.Reset() })
	}
	if b != nil && b.replica {
		done := m.net.idle.use(b, s.Conn())
		c.leave, c.unbonded = func() { leave(); done() }, func() { m.group.unbond(p, b) }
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
	caller := callerRight{m.group, m.net.self}
	go func() {
		defer func() { _ = there.Close() }()
		accept(m.peer(m.net.id, nil), localConn{there, caller})
	}()
	return localConn{here, caller}, nil
}

// A localConn is an end of a connection of the node with itself.
type localConn struct {
	io.ReadWriteCloser
	callerRight
}

// A dialedConn is the dialing end of a connection.
type dialedConn struct {
	network.Stream
	callerRight
	head     []byte // a Connect, which is sent with the first data
	leave    func()
	unbind   func() bool // may be nil
	unbonded func()      // is called if the peer has no bond; may be nil
	over     atomic.Bool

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
		if c.unbonded != nil && reset.ErrorCode == codeNotBonded {
			c.unbonded()
		}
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
	callerRight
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

// meshGate returns the gate for the incoming connections of a peer.
func (n *Net) meshGate(p peer.ID) *gate {
	if !n.base.resources.isReplica(p) {
		return n.gate(p, n.meshIn, n.meshStrangers)
	}
	for _, g := range n.openGroups() {
		if b := g.children.bond(p); b != nil && g.children.entitled(b) {
			return n.meshChildren
		}
	}
	return n.meshGuests
}

func (n *Net) acceptMesh(s network.Stream) network.StreamErrorCode {
	p := s.Conn().RemotePeer()
	gate := n.meshGate(p)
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
	m, replica := n.mesh, false
	if !open.Group.IsZero() {
		g := n.group(open.Group)
		if g == nil {
			return codeNoGroup
		}
		b := g.awaitBond(p)
		if b == nil {
			return codeNotBonded
		}
		right, _ := g.rightOf(b.name)
		if right < codec.RightRead { // package mesh checks the right for each call of a function
			return codeNoRight
		}
		if replica = b.replica; replica {
			defer n.idle.use(b, s.Conn())()
			defer g.children.guard(b, s, right)()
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
	c := &acceptedConn{Stream: s, callerRight: callerRight{m.group, encodePeer(p)}}
	e, _ := n.nodes.find(p)
	from := m.peer(p, e)
	if replica && open.Tags != nil {
		from.Tags = *open.Tags
	}
	accept(from, c)
	_ = c.Close()
	return 0
}

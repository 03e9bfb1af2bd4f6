// Package meshtest provides a network in memory, for tests of programs that use package
// mesh. In a testing/synctest bubble, its delays take no real time.
//
//	synctest.Test(t, func(t *testing.T) {
//		var net meshtest.Network
//		ctx, cancel := context.WithCancel(t.Context())
//		var wg sync.WaitGroup
//		server := net.Node(mesh.Peer{ID: "server", RTT: 20 * time.Millisecond})
//		wg.Go(func() { quote.Serve(ctx, server, lookUp) })
//		price, err := quote.Call(ctx, net.Node(mesh.Peer{ID: "client"}), "TEA")
//		…
//		cancel()
//		wg.Wait() // a bubble must not end before its goroutines
//	})
package meshtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/pipe"
	"github.com/logmesh/logmesh/mesh"
)

// A Network connects nodes of one process. Its zero value is an empty network.
type Network struct {
	mu      sync.Mutex
	nodes   map[codec.PeerID]*Node
	changed chan struct{} // closed and replaced at each change
}

// A Node is a mesh.Host. Other nodes see its announcements immediately. On a real
// network, they take a few seconds to spread.
type Node struct {
	net       *Network
	self      mesh.Peer
	groups    map[string]bool
	listeners map[string]func(mesh.Peer, io.ReadWriteCloser)
	conns     map[io.Closer]bool
	closed    bool
	shared    mesh.Shared
}

// Node adds a node to the network. The round trip between two nodes takes the sum of
// their RTTs. It panics if the network has a node with that ID.
func (n *Network) Node(p mesh.Peer) *Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[p.ID] != nil {
		panic(fmt.Sprintf("meshtest: two nodes have the ID %q", p.ID))
	}
	if n.nodes == nil {
		n.nodes, n.changed = map[codec.PeerID]*Node{}, make(chan struct{})
	}
	x := &Node{net: n, self: p, groups: map[string]bool{}, listeners: map[string]func(mesh.Peer, io.ReadWriteCloser){}, conns: map[io.Closer]bool{}}
	n.nodes[p.ID] = x
	n.change()
	return x
}

// change wakes the callers of Lookup. The caller holds mu.
func (n *Network) change() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// SetTags replaces the node's tags.
func (x *Node) SetTags(tags ...string) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	x.self.Tags = tags
	x.net.change()
}

// SetSilent determines whether other nodes see this one as silent. It still answers.
func (x *Node) SetSilent(silent bool) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	x.self.Silent = silent
	x.net.change()
}

// SetRight replaces the node's right in its groups. Function.Right does not apply to a node whose right is 0.
func (x *Node) SetRight(right codec.Right) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	x.self.Right = right
	x.net.change()
}

// groupConn is an end of a connection in a group.
type groupConn struct {
	io.ReadWriteCloser
	caller *Node
}

// CallerRight is described at mesh.Host.
func (c groupConn) CallerRight() codec.Right {
	c.caller.net.mu.Lock()
	defer c.caller.net.mu.Unlock()
	return cmp.Or(c.caller.self.Right, codec.RightOperate)
}

// Disconnect breaks all connections of the node. New connections are possible at once.
func (x *Node) Disconnect() {
	x.net.mu.Lock()
	conns := x.conns
	x.conns = map[io.Closer]bool{}
	x.net.mu.Unlock()
	for c := range conns {
		_ = c.Close()
	}
}

// Close removes the node from the network and breaks its connections, as a crash does.
func (x *Node) Close() error {
	x.net.mu.Lock()
	if !x.closed {
		x.closed = true
		delete(x.net.nodes, x.self.ID)
		x.net.change()
	}
	x.net.mu.Unlock()
	x.Disconnect()
	return nil
}

// Group makes the node a member of a group, and returns a Host that reaches only the
// members.
func (x *Node) Group(name string) mesh.Host {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	x.groups[name] = true
	x.net.change()
	return &group{Node: x, name: name}
}

type group struct {
	*Node
	name   string
	shared mesh.Shared
}

func (g *group) Shared() *mesh.Shared { return &g.shared }

func (g *group) Listen(service string, accept func(mesh.Peer, io.ReadWriteCloser)) (io.Closer, error) {
	return g.Node.Listen(g.name+"/"+service, accept)
}

func (g *group) Dial(_ context.Context, peer codec.PeerID, service string) (io.ReadWriteCloser, error) {
	return g.dial(peer, g.name+"/"+service, g.name)
}

func (g *group) Lookup(service string) ([]mesh.Peer, <-chan struct{}) {
	if service != "" {
		service = g.name + "/" + service
	}
	return g.peers(service, g.name)
}

// Listen implements mesh.Host.
func (x *Node) Listen(service string, accept func(mesh.Peer, io.ReadWriteCloser)) (io.Closer, error) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	if x.closed || x.listeners[service] != nil {
		return nil, fmt.Errorf("node %s: %s is in use, or the node is closed", x.self.ID, service)
	}
	x.listeners[service] = accept
	x.net.change()
	return closer(func() {
		x.net.mu.Lock()
		defer x.net.mu.Unlock()
		delete(x.listeners, service)
		x.net.change()
	}), nil
}

type closer func()

func (f closer) Close() error { f(); return nil }

// Shared implements mesh.Host.
func (x *Node) Shared() *mesh.Shared { return &x.shared }

// Lookup implements mesh.Host.
func (x *Node) Lookup(service string) ([]mesh.Peer, <-chan struct{}) { return x.peers(service, "") }

func (x *Node) peers(service, group string) (peers []mesh.Peer, changed <-chan struct{}) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	if x.closed {
		return nil, nil
	}
	for _, y := range x.net.nodes {
		if (service == "" || y.listeners[service] != nil) && (group == "" || y.groups[group]) {
			peers = append(peers, x.see(y))
		}
	}
	slices.SortFunc(peers, func(a, b mesh.Peer) int {
		if a.Silent != b.Silent {
			return map[bool]int{false: -1, true: 1}[a.Silent]
		}
		return cmp.Or(cmp.Compare(a.RTT, b.RTT), cmp.Compare(a.ID, b.ID))
	})
	return peers, x.net.changed
}

// see returns y as seen from x. The caller holds mu.
func (x *Node) see(y *Node) mesh.Peer {
	p := y.self
	if p.RTT += x.self.RTT; x == y {
		p.RTT, p.Silent = 0, false
	}
	return p
}

// Dial implements mesh.Host. It takes no time.
func (x *Node) Dial(_ context.Context, peer codec.PeerID, service string) (io.ReadWriteCloser, error) {
	return x.dial(peer, service, "")
}

func (x *Node) dial(peer codec.PeerID, service, group string) (io.ReadWriteCloser, error) {
	x.net.mu.Lock()
	defer x.net.mu.Unlock()
	y := x.net.nodes[peer]
	if x.closed || y == nil || y.listeners[service] == nil || group != "" && !x.groups[group] {
		return nil, errors.New("the peer is gone, or does not serve " + service)
	}
	c, s := pipe.New(x.see(y).RTT / 2)
	if group != "" {
		c, s = groupConn{c, x}, groupConn{s, x}
	}
	x.conns[c], y.conns[s] = true, true
	accept, caller := y.listeners[service], y.see(x)
	go func() {
		accept(caller, s)
		_ = s.Close()
		x.net.mu.Lock()
		delete(x.conns, c)
		delete(y.conns, s)
		x.net.mu.Unlock()
	}()
	return c, nil
}

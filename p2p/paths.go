package p2p

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	manet "github.com/multiformats/go-multiaddr/net"
)

// paths keeps the node on the best connection to each peer.
//
//   - A router that forgets its table or gets a new address tells nobody, and neither does a relay that hangs. So a node dials
//     beside the connections to a silent peer, and closes a connection that is silent while another one answers: see deadpaths.go.
//   - While a peer is reached only through a relay, the node tries for a direct connection: see punch.go.
//   - libp2p opens new streams on a direct connection if there is one. A relayed connection beside it is superseded. Long
//     streams then move at a point that suits them, and the connection closes when the last one has left.
//
// Bonds outlast all this, because the peer stays connected.
type paths struct {
	net *Net

	mu    sync.Mutex
	conns map[string]*path // by the id of the connection

	tasks map[peer.ID]runningTask // owned by check
}

// path has the state of a connection. paths.mu guards it.
type path struct {
	punched    bool
	helped     bool          // a relay carries it, or may have helped to make it: two dials over QUIC can be a punch by accident
	superseded chan struct{} // of a relayed connection; closed when it is superseded

	signs   uint64    // at the last check
	heard   bool      // the last check has found a sign of life
	heardAt time.Time // of the last check that has found one
	missed  int       // checks since the first ping without an answer
	beside  int       // checks for which another connection has answered meanwhile

	source netip.Addr // see sourceTo
	moved  bool       // the source has changed, and nothing arrives
}

// A task improves the connections to one peer.
type task int

const (
	noTask     task = iota
	dialBeside      // the peer is silent, or this node has moved
	goDirect        // all connections are relayed
	leaveRelay      // there are relayed and direct connections
)

type runningTask struct {
	task
	cancel context.CancelFunc
}

func newPaths(n *Net) *paths {
	return &paths{net: n, conns: map[string]*path{}, tasks: map[peer.ID]runningTask{}}
}

// of returns the state of a connection. ps.mu is held.
func (ps *paths) of(c network.Conn) *path {
	x := ps.conns[c.ID()]
	if x == nil {
		x = &path{}
		if !c.IsClosed() {
			ps.conns[c.ID()] = x
		}
	}
	return x
}

func (ps *paths) connected(c network.Conn) {
	punched := ps.net.puncher.expects(c)
	if a := adoptedAs(c); a != nil {
		punched = a.punched
	}
	relayed := slices.ContainsFunc(ps.net.host.Network().ConnsToPeer(c.RemotePeer()), relayedConn)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	x := ps.of(c)
	x.punched, x.helped = punched, punched || relayedConn(c) || relayed && isQUIC(c.RemoteMultiaddr())
}

func (ps *paths) disconnected(c network.Conn) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.conns, c.ID())
}

// punched reports whether a connection was made by hole punching.
func (ps *paths) punched(c network.Conn) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.of(c).punched
}

// needsRelay reports whether this node has a connection that a relay carries, or has helped to make.
func (ps *paths) needsRelay() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, x := range ps.conns {
		if x.helped {
			return true
		}
	}
	return false
}

// superseded returns a channel that is closed when the streams of a connection should move to a better one. It is nil for a
// direct connection.
func (ps *paths) superseded(c network.Conn) <-chan struct{} {
	if directConn(c) {
		return nil
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	x := ps.of(c)
	if x.superseded == nil || isClosed(x.superseded) && !slices.ContainsFunc(ps.net.host.Network().ConnsToPeer(c.RemotePeer()), directConn) {
		x.superseded = make(chan struct{})
	}
	return x.superseded
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// check closes dead connections, and starts and ends the tasks. watchPeers calls it at each check.
func (ps *paths) check() {
	n := ps.net
	byPeer := map[peer.ID][]network.Conn{}
	for _, c := range n.conns() {
		byPeer[c.RemotePeer()] = append(byPeer[c.RemotePeer()], c)
	}
	// A WebSocket may come from a proxy on this machine. An older node sends no beats.
	remote := func(c network.Conn) bool {
		return !manet.IsIPLoopback(c.RemoteMultiaddr()) || overWebSocket(c.RemoteMultiaddr())
	}
	maps.DeleteFunc(byPeer, func(p peer.ID, conns []network.Conn) bool {
		return !slices.ContainsFunc(conns, remote) || !n.speaks(p, protoPunch)
	})
	for p, running := range ps.tasks {
		if running.task != ps.taskFor(p, byPeer[p]) {
			running.cancel()
			delete(ps.tasks, p)
		}
	}
	for p, conns := range byPeer {
		ps.closeDead(p, conns)
		if t := ps.taskFor(p, conns); t != noTask && ps.tasks[p].task == noTask {
			ctx, cancel := context.WithCancel(n.ctx)
			ps.tasks[p] = runningTask{t, cancel}
			run := map[task]func(context.Context, peer.ID){dialBeside: ps.dialBeside, goDirect: n.puncher.goDirect, leaveRelay: ps.leaveRelay}[t]
			n.wg.Go(func() { run(ctx, p) })
		}
	}
}

func (ps *paths) taskFor(p peer.ID, conns []network.Conn) task {
	switch {
	case len(conns) == 0:
		return noTask
	case ps.net.liveness.silent(p), ps.movedFrom(conns):
		return dialBeside
	case !slices.ContainsFunc(conns, directConn):
		return goDirect
	case slices.ContainsFunc(conns, relayedConn):
		return leaveRelay
	}
	return noTask
}

// leaveRelay supersedes the relayed connections to a peer while a direct one answers, and closes each when it is unused. It
// goes on until ctx ends.
func (ps *paths) leaveRelay(ctx context.Context, p peer.ID) {
	n := ps.net
	var verified network.Conn
	used := map[network.Conn]time.Time{} // when a stream was last seen; the peer may be opening one
	for sleep(ctx, checkEvery/2) {
		conns := n.host.Network().ConnsToPeer(p)
		i := slices.IndexFunc(conns, func(c network.Conn) bool { return directConn(c) && ps.answers(c) })
		if i < 0 {
			continue
		}
		if conns[i] != verified && slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return !g.leadsToBond(conns[i]) }) {
			sleep(ctx, maintainEvery)
			continue
		}
		verified = conns[i]
		for _, c := range slices.DeleteFunc(conns, directConn) {
			ps.supersede(c)
			if used[c].IsZero() || slices.ContainsFunc(c.GetStreams(), pinsConn) {
				used[c] = time.Now()
			} else if time.Since(used[c]) > checkEvery+n.liveness.roundTrip(p) {
				n.log.Debug("a relayed connection is no longer needed", "peer", p.String(), "addr", c.RemoteMultiaddr().String())
				_ = c.Close()
			}
		}
	}
}

// answers reports whether the last check has found a sign of life on a connection.
func (ps *paths) answers(c network.Conn) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.of(c).heard
}

func (ps *paths) supersede(c network.Conn) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	x := ps.of(c)
	if x.superseded == nil {
		x.superseded = make(chan struct{})
	}
	if !isClosed(x.superseded) {
		close(x.superseded)
	}
}

// pinsConn reports whether a stream would lose something with its connection. Gossip moves by itself.
func pinsConn(s network.Stream) bool {
	id := s.Protocol()
	return !strings.HasPrefix(string(id), "/meshsub/") && id != identify.ID && id != identify.IDPush
}

// leadsToBond reports whether a connection leads to the process with which the group has its bond, if it has one. The copy of
// a member must not push out the original by having the better path.
func (g *Group) leadsToBond(c network.Conn) bool {
	b := g.bond(c.RemotePeer())
	if b == nil {
		return true
	}
	who, err := g.askWho(g.ctx, c)
	return err == nil && who == b.theirs.process()
}

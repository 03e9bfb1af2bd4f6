package p2p

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Nobody pings the connections of replicas, which may be metered. Both ends close them when they carry no request.

const (
	parentIdle = 10 * time.Second // after which a replica closes an unused connection
	childIdle  = time.Minute      // after which the other end does
	// A replica pings a peer from which a request has got nothing for probeAfter. It closes the connection if nothing comes
	// within probeTime more.
	probeAfter = 20 * time.Second
	probeTime  = 15 * time.Second
)

// idleCloser closes the connections of replicas when they are unused or dead.
type idleCloser struct {
	net     *Net
	probing sync.Map // ids of the connections for which probe waits

	mu    sync.Mutex
	peers map[peer.ID]*usage
}

// usage counts the requests that need the connections to a peer. idleCloser.mu guards it.
type usage struct {
	running int
	until   time.Time // the connections stay at least so long
	timer   *time.Timer
}

// hold keeps the connections to a peer until release is called, and for linger after that.
func (ic *idleCloser) hold(p peer.ID, linger time.Duration) (release func()) {
	ic.mu.Lock()
	defer ic.mu.Unlock()
	u := ic.peers[p]
	if u == nil {
		u = &usage{}
		u.timer = time.AfterFunc(linger, func() { ic.expire(p, u) })
		ic.peers[p] = u
	}
	u.running++
	return sync.OnceFunc(func() {
		ic.mu.Lock()
		defer ic.mu.Unlock()
		if until := time.Now().Add(linger); until.After(u.until) {
			u.until = until
		}
		if u.running--; u.running == 0 && ic.net.ctx.Err() == nil {
			u.timer.Reset(time.Until(u.until))
		}
	})
}

func (ic *idleCloser) expire(p peer.ID, u *usage) {
	ic.mu.Lock()
	unused := ic.peers[p] == u && u.running == 0 && !time.Now().Before(u.until)
	if unused {
		delete(ic.peers, p)
	}
	ic.mu.Unlock()
	if unused && !ic.net.linked(p, (*link).bonded) { // the peer may have returned as a member
		_ = ic.net.host.Network().ClosePeer(p) // they are closed in any case
	}
}

// stop stops the timers, after the node's context has ended.
func (ic *idleCloser) stop() {
	ic.mu.Lock()
	defer ic.mu.Unlock()
	for _, u := range ic.peers {
		u.timer.Stop()
	}
}

// use holds the connection of a stream on a replica's bond until done is called or the bond ends. On the replica, it also notices if the
// connection is dead.
func (ic *idleCloser) use(b *bond, c network.Conn) (done func()) {
	ctx, cancel := context.WithCancel(b.ctx)
	if b.child != nil {
		context.AfterFunc(ctx, ic.hold(b.peer, childIdle))
		return cancel
	}
	context.AfterFunc(ctx, ic.hold(b.peer, parentIdle))
	first := progressOf(c)
	go func() {
		for last := first; sleep(ctx, probeAfter); last = progressOf(c) {
			if progressOf(c) == last {
				ic.probe(c)
			}
		}
		if progressOf(c) == first { // or a series of short requests would keep a dead connection for ever
			ic.probe(c)
		}
	}()
	return cancel
}

// probe closes a connection if a ping gets no answer.
func (ic *idleCloser) probe(c network.Conn) {
	if _, runs := ic.probing.LoadOrStore(c.ID(), true); runs {
		return
	}
	defer ic.probing.Delete(c.ID())
	before := progressOf(c)
	go ic.net.ping(c)
	if sleep(ic.net.ctx, probeTime) && progressOf(c) == before {
		_ = c.Close()
	}
}

// progressOf returns a number that grows while a connection receives anything, or sends much. A ping waits behind what is sent.
func progressOf(c network.Conn) uint64 {
	if overTCP := (*countingConn)(nil); c.As(&overTCP) {
		return signsOf(c) + overTCP.written.Load()/readStep
	}
	return signsOf(c)
}

// carriesSync reports whether a connection has a sync stream.
func carriesSync(c network.Conn) bool {
	return slices.ContainsFunc(c.GetStreams(), func(s network.Stream) bool { return s.Protocol() == protoSync })
}

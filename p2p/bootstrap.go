package p2p

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
)

// bootstrap has Config.Peers, in their order. An address without a peer id belongs to the node that answers there. That
// is another one after the node has lost its directory.
type bootstrap struct {
	mu   sync.Mutex
	list []bootstrapAddr
}

type bootstrapAddr struct {
	addr   ma.Multiaddr
	id     peer.ID // empty: nobody has answered there yet
	search bool    // Config.Peers does not name the id
	why    string  // why nobody has answered at the address of a WebSocket
}

// newBootstrap parses Config.Peers.
func newBootstrap(peers []string) (*bootstrap, error) {
	b := &bootstrap{}
	for _, s := range peers {
		addr, id, err := splitPeer(s)
		if err != nil {
			return nil, fmt.Errorf("peers: %w", err)
		}
		b.list = append(b.list, bootstrapAddr{addr: addr, id: id, search: id == ""})
	}
	return b, nil
}

// peers returns the addresses of each known peer but self.
func (b *bootstrap) peers(self peer.ID) map[peer.ID][]ma.Multiaddr {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := map[peer.ID][]ma.Multiaddr{}
	for _, a := range b.list {
		if a.id != "" && a.id != self {
			out[a.id] = append(out[a.id], a.addr)
		}
	}
	return out
}

// ids returns the peer at each address. An id is empty if nobody has answered there yet.
func (b *bootstrap) ids() (out []peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range b.list {
		out = append(out, a.id)
	}
	return out
}

// has reports whether a peer is at one of the addresses.
func (b *bootstrap) has(p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.list, func(a bootstrapAddr) bool { return a.id == p })
}

// record notes who answers at an address. It returns the id of the peer that is not at any address any more, or an
// empty one.
func (b *bootstrap) record(i int, id peer.ID) (gone peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.list[i].id
	b.list[i].id = id
	if slices.ContainsFunc(b.list, func(a bootstrapAddr) bool { return a.id == old }) {
		return ""
	}
	return old
}

// searchPeers finds out who answers at the addresses without a peer id, until the node closes.
func (n *Net) searchPeers() error {
	_, nobody, err := identity(randomSeed()) // the answer names the id that is there instead
	if err != nil {
		return err
	}
	for i, a := range n.bootstrap.list {
		if a.search {
			n.wg.Go(func() { n.searchPeer(i, a.addr, nobody) })
		}
	}
	return nil
}

func (n *Net) searchPeer(i int, addr ma.Multiaddr, nobody peer.ID) {
	waits, last := dialBackoff(), peer.ID("")
	for last != n.id {
		if last == "" || !n.connected(last) {
			id, err := n.identifyAt(n.ctx, addr, nobody)
			if err != nil && overWebSocket(addr) { // a proxy or a certificate may be at fault
				n.bootstrap.mu.Lock()
				n.bootstrap.list[i].why = failureAt(nil, err).about
				n.bootstrap.mu.Unlock()
			}
			if id != "" && id != last {
				last = id
				n.log.Debug("a configured peer answers", "addr", addr.String(), "peer", id.String())
				n.foundPeer(id, n.bootstrap.record(i, id))
			}
		}
		if !sleep(n.ctx, waits.wait()) {
			return
		}
	}
}

// foundPeer tells the groups that a bootstrap peer was found, and that another one is gone.
func (n *Net) foundPeer(id, gone peer.ID) {
	addrs := n.bootstrap.peers(n.id)[id]
	if id != n.id {
		n.keepAddrs(id, addrs)
	}
	for _, g := range n.openGroups() {
		if id != n.id {
			g.wantBootstrap(id, addrs)
		}
		g.mu.Lock()
		if l := g.links[gone]; l != nil {
			l.bootstrap, l.heard = false, time.Now()
		}
		g.mu.Unlock()
	}
}

// wantBootstrap bonds with a bootstrap peer.
func (g *Group) wantBootstrap(p peer.ID, addrs []ma.Multiaddr) {
	g.want(p, func(l *link) {
		if l.bond != nil && !l.bootstrap {
			g.endLocked(l) // the next one tells the Handler that this is a bootstrap peer
		}
		l.bootstrap, l.addrs = true, addrs
	})
}

// keepAddrs makes the host remember a bootstrap peer.
func (n *Net) keepAddrs(id peer.ID, addrs []ma.Multiaddr) {
	n.host.Peerstore().AddAddrs(id, addrs, peerstore.PermanentAddrTTL)
	n.host.ConnManager().Protect(id, "bootstrap")
}

// HearsLog reports whether a bonded peer has a log of the group.
func (g *Group) HearsLog() bool {
	return g.anyLink(func(l *link) bool { return l.bond != nil && !l.bond.log.IsZero() })
}

// ConfiguredPeer is what a group knows about an address in Config.Peers.
type ConfiguredPeer struct {
	Addr   string
	Peer   codec.PeerID // empty: nobody has answered there yet
	Self   bool         // this node answers there
	Bonded bool
	Why    string // nobody has answered; may be empty
}

// Configured returns what the group knows about Config.Peers, in their order. It omits keyless relays.
func (g *Group) Configured() (out []ConfiguredPeer) {
	b := g.net.bootstrap
	b.mu.Lock()
	list := slices.Clone(b.list)
	b.mu.Unlock()
	if g.net.replica {
		return g.parents.configured(list)
	}
	for _, a := range list {
		if g.net.passes.last(a.id) != nil || g.net.passes.isRelay(a.id) {
			continue
		}
		c := ConfiguredPeer{Addr: a.addr.String(), Why: a.why, Self: a.id == g.net.id, Bonded: g.linked(a.id, (*link).bonded)}
		if a.id != "" {
			c.Peer = encodePeer(a.id)
		}
		out = append(out, c)
	}
	return out
}

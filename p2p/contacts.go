package p2p

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/status"
)

// A replica hears no gossip. Servers list what they have heard (Offers), and the replica gets that list from its parent.

// Limits of the addresses that a replica keeps for the feeders that others name.
const (
	maxFeedersKnown = 8 * codec.MaxFeeders
	feederAddrs     = 4
)

// contacts has the addresses that a replica knows. Each source has a place of its own, and displaces no other.
type contacts struct {
	mu      sync.Mutex
	servers map[peer.ID]*entry         // SetServers
	members map[peer.ID][]ma.Multiaddr // Know
	feeders []peer.AddrInfo            // Introduce; the newest is last
	found   []searchResult             // Search
}

// Offers returns the direct addresses, the tags and the group's services of peers, as they have announced them last. The list is
// sorted by id, and fits into a codec.Feed.
func (g *Group) Offers(peers []codec.PeerID) (out []codec.Contact) {
	n, nodes := g.net, g.net.nodes.all()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(peers))) {
		p, err := decodePeer(name)
		if err != nil || len(out) == codec.MaxServers {
			continue
		}
		c := codec.Contact{Peer: name}
		var addrs []ma.Multiaddr
		if p == n.id {
			addrs, c.Services, c.Tags = dialable(p, n.Addrs()), g.mesh.offers(), n.Tags()
		} else if e := nodes[p]; e != nil {
			g.mesh.mu.Lock()
			addrs, c.Services, c.Tags = e.addrs, g.mesh.services(p, e), e.tags
			g.mesh.mu.Unlock()
		} else {
			g.linked(p, func(l *link) bool { addrs = l.addrs; return true })
		}
		c.Addrs = slices.Compact(slices.Sorted(slices.Values(fitting(texts(directAddrs(addrs)), codec.MaxAddrs, codec.MaxAddrBytes))))
		c.Services, c.Tags = fitting(c.Services, codec.MaxServices, codec.MaxServiceBytes), fitting(c.Tags, codec.MaxTags, codec.MaxTagBytes)
		out = append(out, c)
	}
	return out
}

// fitting returns the first count texts that are printable and have at most size bytes.
func fitting(all []string, count, size int) (out []string) {
	for _, s := range all {
		if len(out) < count && len(s) <= size && codec.Printable(s) == s {
			out = append(out, s)
		}
	}
	return out
}

// SetServers gives a replica the addresses of the servers, and the services that its Mesh finds. Each call replaces the last list.
func (g *Group) SetServers(servers []codec.Contact) {
	entries := map[peer.ID]*entry{}
	for _, c := range servers {
		if p, err := decodePeer(c.Peer); err == nil && p != g.net.id {
			entries[p] = &entry{name: c.Peer, addrs: dialable(p, c.Addrs), tags: c.Tags, services: c.Services}
		}
	}
	cs := &g.parents.contacts
	cs.mu.Lock()
	cs.servers = entries
	cs.mu.Unlock()
	g.mesh.refresh(time.Now())
}

// know is Group.Know for a replica.
func (ps *parents) know(members []codec.Member) {
	addrs := map[peer.ID][]ma.Multiaddr{}
	for _, m := range members {
		if p, err := decodePeer(m.Peer); err == nil {
			addrs[p] = dialable(p, m.Addrs)
		}
	}
	ps.contacts.mu.Lock()
	ps.contacts.members = addrs
	ps.contacts.mu.Unlock()
	ps.g.net.wakeMesh() // the rights decide whose streams and functions count
}

// Introduce gives a replica the addresses of feeders that a parent has named. It keeps a few of each, and forgets the oldest feeders.
func (g *Group) Introduce(feeders []codec.Contact) {
	cs := &g.parents.contacts
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range feeders {
		p, err := decodePeer(c.Peer)
		if addrs := directAddrs(dialable(p, c.Addrs)); err == nil && len(addrs) > 0 {
			cs.feeders = slices.DeleteFunc(cs.feeders, func(f peer.AddrInfo) bool { return f.ID == p })
			cs.feeders = append(cs.feeders, peer.AddrInfo{ID: p, Addrs: addrs[:min(len(addrs), feederAddrs)]})
		}
	}
	cs.feeders = slices.Delete(cs.feeders, 0, max(0, len(cs.feeders)-maxFeedersKnown))
}

// addrsOf returns the direct addresses of a peer from all sources.
func (ps *parents) addrsOf(p peer.ID) []ma.Multiaddr {
	n, cs := ps.g.net, &ps.contacts
	configured := n.bootstrap.peers(n.id)[p]
	cs.mu.Lock()
	defer cs.mu.Unlock()
	addrs := slices.Concat(configured, cs.members[p])
	if e := cs.servers[p]; e != nil {
		addrs = append(addrs, e.addrs...)
	}
	for _, r := range cs.found {
		if r.id == p {
			addrs = append(addrs, r.at)
		}
	}
	for _, f := range cs.feeders {
		if f.ID == p {
			addrs = append(addrs, f.Addrs...)
		}
	}
	return ma.Unique(directAddrs(addrs))
}

// knows reports whether a peer is a server or a member, or answers at one of Config.Peers.
func (cs *contacts) knows(p peer.ID) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	_, member := cs.members[p]
	return member || cs.servers[p] != nil || slices.ContainsFunc(cs.found, func(r searchResult) bool { return r.id == p && r.joined })
}

// allServers returns the entries of SetServers. The caller must not change the map.
func (cs *contacts) allServers() map[peer.ID]*entry {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.servers
}

// meshPeers returns the servers that offer a service, or all if it is empty.
func (ps *parents) meshPeers(service string) (out []mesh.Peer) {
	m, failures := ps.g.mesh, ps.lastFailures()
	for p, e := range ps.contacts.allServers() {
		if service == "" || slices.Contains(m.services(p, e), service) {
			server := m.peer(p, e)
			server.Silent = time.Since(failures[p].at) < failureLife
			out = append(out, server)
		}
	}
	return out
}

// configured is Group.Configured for a replica. An address is listed once for each peer that has answered there.
func (ps *parents) configured(list []bootstrapAddr) (out []ConfiguredPeer) {
	ps.contacts.mu.Lock()
	found := slices.Clone(ps.contacts.found)
	ps.contacts.mu.Unlock()
	for _, a := range list {
		ids := map[peer.ID]bool{a.id: true}
		for _, r := range found {
			if a.search && r.target.Equal(a.addr) {
				delete(ids, "")
				ids[r.id] = true
			}
		}
		for _, id := range slices.Sorted(maps.Keys(ids)) {
			c := ConfiguredPeer{Addr: a.addr.String(), Why: a.why, Self: id == ps.g.net.id, Bonded: ps.bond(id) != nil}
			if id != "" {
				c.Peer, c.Why = encodePeer(id), ""
			}
			out = append(out, c)
		}
	}
	return out
}

// refusals is Group.Refusals for a replica.
func (ps *parents) refusals() (out []Refusal) {
	for p, f := range ps.lastFailures() {
		if isRefusal(f.err) {
			out = append(out, Refusal{Peer: encodePeer(p), Known: ps.g.net.isKnown(p), Err: fmt.Errorf("peer %s: %w", p, f.err), At: f.at})
		}
	}
	slices.SortFunc(out, func(a, b Refusal) int { return cmp.Compare(a.Peer, b.Peer) })
	return out
}

// unreachable is Group.Unreachable for a replica. It does not dial a peer that it does not need, so old failures do not count.
func (ps *parents) unreachable() (out []status.UnreachablePeer) {
	for p, f := range ps.lastFailures() {
		if !isRefusal(f.err) && ps.g.net.isKnown(p) && time.Since(f.at) < forget {
			out = append(out, status.UnreachablePeer{Peer: encodePeer(p), Reason: codec.Printable(f.err.Error())})
		}
	}
	slices.SortFunc(out, func(a, b status.UnreachablePeer) int { return cmp.Compare(a.Peer, b.Peer) })
	return out
}

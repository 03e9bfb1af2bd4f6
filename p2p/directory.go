package p2p

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
)

const (
	// silence is the time after which a node that announces nothing more and is not connected
	// counts as gone. Nodes announce themselves every 10 s; for the exceptions, see crowd.go and rest.go.
	silence = 35 * time.Second
	// acquaintances is the number of connections below which a node connects to others that
	// announce themselves. So the network holds together when some nodes fail, and the nodes
	// of a small network soon know all round trips.
	acquaintances      = 16
	crowdAcquaintances = 6 // replaces it in a crowd
	// joinTime is how long a node waits for its admission to a group before it connects to acquaintances. It may be
	// one of a crowd without knowing that yet.
	joinTime = 2 * time.Minute
)

// directory has the nodes of the network that announce themselves.
type directory struct {
	mu      sync.Mutex
	nodes   map[peer.ID]*entry
	members map[codec.GroupID]int // see know
	older   bool                  // an entry is of an older program
	met     map[peer.ID]bool      // peers that were connected, so that their addresses are proved
	lost    map[peer.ID]bool      // nodes whose last connection has ended; they are not listed until a new one works
	lostAt  time.Time             // when a node was last lost
}

// An entry is a node's last announcement. It is immutable.
type entry struct {
	name     codec.PeerID
	seq      uint64
	addrs    []ma.Multiaddr
	tags     []string
	services []string
	groups   []codec.GroupTag
	heard    time.Time
	passive  bool // see isPassive
	rests    bool // its program knows that nodes rest
	older    bool // its program expects an announcement of each node every 10 s
}

func newDirectory() *directory {
	return &directory{nodes: map[peer.ID]*entry{}, met: map[peer.ID]bool{}, lost: map[peer.ID]bool{}, members: map[codec.GroupID]int{}}
}

// newEntry returns the entry for an announcement that arrives now.
func newEntry(p peer.ID, m *codec.Announcement, now time.Time) *entry {
	return &entry{
		name: m.Peer, seq: m.Seq, addrs: dialable(p, m.Addrs), tags: m.Tags, services: m.Services, groups: m.Groups, heard: now,
		passive: isPassive(m), older: m.Version < codec.RestrictedVersion, rests: m.Version >= codec.LinkVersion,
	}
}

// hear records an announcement. It reports whether the node offers or calls itself something
// else than before.
func (d *directory) hear(p peer.ID, e *entry) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.nodes[p]
	if last == nil && len(d.nodes) >= maxAuthors && !d.met[p] {
		return false
	}
	d.nodes[p], d.older = e, d.older || e.older
	return last == nil || !slices.Equal(last.tags, e.tags) || !slices.Equal(last.services, e.services) ||
		!slices.EqualFunc(last.groups, e.groups, func(a, b codec.GroupTag) bool {
			return a.Group == b.Group && string(a.Services) == string(b.Services)
		})
}

// connected records a connection, and reports whether the peer was lost. disconnected records
// the end of the last one.
func (d *directory) connected(p peer.ID) (lost bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.met) >= maxAuthors {
		clear(d.met)
	}
	d.met[p] = true
	lost = d.lost[p]
	delete(d.lost, p)
	return lost
}

func (d *directory) disconnected(p peer.ID, left func() int) {
	if e, _ := d.find(p); e == nil || left() >= connsHigh/2 { // the connection manager may have ended it
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.nodes[p] != nil {
		d.lost[p], d.lostAt = true, time.Now()
	}
}

// drop removes a node until it announces itself again.
func (d *directory) drop(p peer.ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.nodes, p)
	delete(d.lost, p)
}

// forget removes the nodes that are silent and not connected.
func (d *directory) forget(now time.Time, connected func(peer.ID) bool) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := len(d.nodes)
	passiveSilence := max(silence, passiveMissed*d.passiveEveryLocked())
	older := false
	maps.DeleteFunc(d.nodes, func(p peer.ID, e *entry) bool {
		older = older || e.older
		quiet := now.Sub(e.heard)
		return quiet > silence && (!e.passive || quiet > passiveSilence) && !connected(p)
	})
	d.older = older
	return len(d.nodes) < before
}

// know sets the number of the other members of a group.
func (d *directory) know(group codec.GroupID, members int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.members[group] = members; members == 0 {
		delete(d.members, group)
	}
}

// count returns the number of other nodes: those that were heard, or the members of the largest group.
func (d *directory) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.countLocked()
}

func (d *directory) countLocked() int {
	count := len(d.nodes)
	for _, members := range d.members {
		count = max(count, members)
	}
	return count
}

// all returns the entries of the nodes that are not lost.
func (d *directory) all() map[peer.ID]*entry {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := maps.Clone(d.nodes)
	for p := range d.lost {
		delete(out, p)
	}
	return out
}

// lostLately reports whether the last connection to a node has ended within the time silence.
func (d *directory) lostLately() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.lostAt) < silence
}

// find returns the entry of a peer, or nil, and whether the peer was connected before.
func (d *directory) find(p peer.ID) (e *entry, met bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.nodes[p], d.met[p]
}

// heardSince reports whether a peer that is not lost has announced itself after a time.
func (d *directory) heardSince(p peer.ID, t time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.nodes[p] != nil && d.nodes[p].heard.After(t) && !d.lost[p]
}

// empty reports whether no announcement has arrived lately.
func (d *directory) empty() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.nodes) == 0
}

func (d *directory) allLost() []peer.ID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.lost))
}

// reach connects to a node of the network. If that fails, the node is gone until it announces
// itself again.
func (n *Net) reach(ctx context.Context, p peer.ID) error {
	if n.connected(p) {
		if n.nodes.connected(p) {
			n.wakeMesh()
		}
		return nil
	}
	e, met := n.nodes.find(p)
	var err error
	switch known := n.isKnown(p); {
	case e == nil && !known:
		return errors.New("the node is not in the network")
	case known || met:
		addrs := n.bootstrap.peers(n.id)[p]
		if e != nil {
			addrs = slices.Concat(addrs, e.addrs)
		}
		err = n.connect(ctx, p, addrs)
	default:
		err = n.dialStranger(ctx, p, someAddrs(e.addrs, rand.IntN(len(e.addrs)+1)))
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, errNoDial) {
		n.nodes.drop(p)
		n.wakeMesh()
	}
	return err
}

// needsConnections reports whether the node needs more connections.
func (n *Net) needsConnections() bool {
	few := acquaintances
	if n.nodes.count() > crowd {
		if few = crowdAcquaintances; n.liveness.busy() {
			return false
		}
	}
	if slices.ContainsFunc(n.openGroups(), func(g *Group) bool { return g.cfg.Role() == 0 && time.Since(g.since) < joinTime }) {
		return false
	}
	return len(n.peers()) < few
}

// connectPeers connects to the bootstrap peers while no group does, to peers whose connection has
// ended, and to other nodes while this node has few connections.
func (n *Net) connectPeers() {
	const most = 32 // dials at a time
	var (
		wg      sync.WaitGroup
		mu      sync.Mutex
		running = map[peer.ID]bool{}
		waits   = map[peer.ID]*backoff{} // of bootstrap peers that did not answer
		next    = map[peer.ID]time.Time{}
	)
	defer wg.Wait()
	dial := func(p peer.ID) {
		mu.Lock()
		defer mu.Unlock()
		if running[p] || len(running) >= most || time.Now().Before(next[p]) {
			return
		}
		running[p] = true
		wg.Go(func() {
			err := n.reach(n.ctx, p)
			mu.Lock()
			defer mu.Unlock()
			delete(running, p)
			delete(next, p)
			if err == nil || !n.bootstrap.has(p) {
				delete(waits, p)
				return
			}
			if waits[p] == nil {
				w := dialBackoff()
				waits[p] = &w
			}
			next[p] = time.Now().Add(waits[p].wait())
		})
	}
	round := 0
	for range ticks(n.ctx, checkEvery) {
		if len(n.openGroups()) == 0 {
			for p := range n.bootstrap.peers(n.id) {
				if !n.connected(p) {
					dial(p)
				}
			}
		}
		for _, p := range n.nodes.allLost() {
			dial(p)
		}
		if round%3 == 0 && n.needsConnections() && len(n.dials) < strangerDials/2 {
			for p := range n.nodes.all() { // in random order
				// In a crowd, circuits to acquaintances would only load the relays.
				if !n.connected(p) && (n.nodes.count() <= crowd || !n.namesRelay(p)) {
					dial(p)
					break
				}
			}
		}
		round++
	}
}

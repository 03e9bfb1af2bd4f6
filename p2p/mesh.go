package p2p

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/mesh"
	"github.com/logmesh/logmesh/status"
)

const (
	viewAge  = time.Second      // after which the order of the peers is determined again
	viewLife = 10 * time.Minute // of a view that nobody uses
)

// Mesh connects the streams and functions of package mesh: those that a node offers to the
// network, or to the members of a group. It is a mesh.Host.
type Mesh struct {
	net    *Net
	group  *Group // nil: the network
	shared mesh.Shared

	mu     sync.Mutex
	accept map[string]func(mesh.Peer, io.ReadWriteCloser) // by service
	sealed [][]byte                                       // the names in accept, for the members of the group, with each key
	views  map[string]*view                               // by service
	opened map[peer.ID]openedList                         // what other members offer
}

// A view is the result of Lookup for a service.
type view struct {
	peers   []mesh.Peer
	changed chan struct{}
	at      time.Time // of the last update
	used    time.Time
}

func newMesh(n *Net, g *Group) *Mesh {
	m := &Mesh{net: n, group: g, accept: map[string]func(mesh.Peer, io.ReadWriteCloser){}, views: map[string]*view{}, opened: map[peer.ID]openedList{}}
	m.shared.Log = n.baseLog.With("subsystem", "mesh")
	if g != nil {
		m.shared.Log = m.shared.Log.With("group", g.cfg.Name)
	}
	return m
}

// Shared implements mesh.Host.
func (m *Mesh) Shared() *mesh.Shared { return &m.shared }

func (m *Mesh) closed() bool {
	return m.net.ctx.Err() != nil || m.group != nil && m.group.ctx.Err() != nil
}

// Listen implements mesh.Host.
func (m *Mesh) Listen(service string, accept func(mesh.Peer, io.ReadWriteCloser)) (io.Closer, error) {
	if m.closed() {
		return nil, ErrClosed
	}
	if m.net.replica {
		return nil, fmt.Errorf("offer %s: %w", service, errReplica)
	}
	if !m.offer(service, accept) {
		return nil, fmt.Errorf("this node offers %s already", service)
	}
	remove := func() { m.offer(service, nil) }
	if err := m.net.announcer.check(); err != nil {
		remove()
		return nil, fmt.Errorf("offer %s: %w", service, err)
	}
	m.net.announcer.announceNow()
	return closer(sync.OnceFunc(func() {
		remove()
		m.net.announcer.announceNow()
	})), nil
}

// offer adds a service, or removes it if accept is nil. It reports false if there is one.
func (m *Mesh) offer(service string, accept func(mesh.Peer, io.ReadWriteCloser)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case accept == nil:
		delete(m.accept, service)
	case m.accept[service] != nil:
		return false
	default:
		m.accept[service] = accept
	}
	m.seal()
	m.net.wakeMesh()
	return true
}

// seal seals the names of the services. m.mu is held.
func (m *Mesh) seal() {
	if m.group != nil {
		m.sealed = m.group.sealServices(slices.Sorted(maps.Keys(m.accept)))
	}
}

// reseal seals the names again, and forgets those that were opened, because the keys have changed.
func (m *Mesh) reseal() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seal()
	clear(m.opened)
	m.net.wakeMesh()
}

type closer func()

func (f closer) Close() error { f(); return nil }

// offers returns the names of the services.
func (m *Mesh) offers() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.accept))
}

// Lookup implements mesh.Host.
func (m *Mesh) Lookup(service string) ([]mesh.Peer, <-chan struct{}) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed() { // refresh runs after the end of the context
		return nil, nil
	}
	v := m.views[service]
	if v == nil {
		v = &view{changed: make(chan struct{})}
		m.views[service] = v
	}
	if v.used = now; now.Sub(v.at) > viewAge {
		m.update(service, v, now)
	}
	return v.peers, v.changed
}

// update finds the peers again. m.mu is held.
func (m *Mesh) update(service string, v *view, now time.Time) {
	peers := m.find(service)
	if !samePeers(v.peers, peers) {
		close(v.changed)
		v.changed = make(chan struct{})
	}
	v.peers, v.at = peers, now
}

// samePeers reports whether two lists have the same peers, in any order. The tags of a peer, and
// whether it is silent, must be the same, too.
func samePeers(a, b []mesh.Peer) bool {
	if len(a) != len(b) {
		return false
	}
	last := make(map[codec.PeerID]mesh.Peer, len(a))
	for _, p := range a {
		last[p.ID] = p
	}
	return !slices.ContainsFunc(b, func(p mesh.Peer) bool {
		before, ok := last[p.ID]
		return !ok || before.Silent != p.Silent || before.Right != p.Right || !slices.Equal(before.Tags, p.Tags)
	})
}

// refresh updates all views, and drops those that nobody uses.
func (m *Mesh) refresh(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for service, v := range m.views {
		if now.Sub(v.used) > viewLife || m.closed() {
			close(v.changed) // whoever still waits looks again
			delete(m.views, service)
		} else {
			m.update(service, v, now)
		}
	}
}

// find returns the peers that announce a service, the nearest first. m.mu is held.
func (m *Mesh) find(service string) []mesh.Peer {
	var peers []mesh.Peer
	if m.accept[service] != nil || service == "" {
		peers = append(peers, m.peer(m.net.id, nil))
	}
	if m.group != nil && m.net.replica {
		peers = append(peers, m.group.parents.meshPeers(service)...)
	}
	nodes := m.net.nodes.all()
	for p, e := range nodes {
		if p != m.net.id && (service == "" && m.group == nil || slices.Contains(m.services(p, e), service)) {
			peers = append(peers, m.peer(p, e))
		}
	}
	if service == "" && m.group == nil {
		for _, p := range m.net.peers() {
			if nodes[p] == nil {
				peers = append(peers, m.peer(p, nil))
			}
		}
	}
	if service == "" && m.group != nil {
		for _, l := range m.group.bondedLinks() {
			if right, _ := m.group.rightOf(l.name); right != 0 {
				peers = append(peers, m.peer(l.peer, nodes[l.peer]))
			}
		}
	}
	distance := func(p mesh.Peer) time.Duration {
		switch {
		case p.ID == m.net.self:
			return -1
		case p.Silent:
			return math.MaxInt64
		case p.RTT == 0:
			return math.MaxInt64 - 1 // unknown
		}
		return p.RTT
	}
	slices.SortFunc(peers, func(a, b mesh.Peer) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a.ID, b.ID))
	})
	return peers
}

// An openedList has the names in a sealed list of services.
type openedList struct {
	sealed string
	names  []string
}

// services returns the names that a node announced to those that use m. m.mu is held.
func (m *Mesh) services(p peer.ID, e *entry) []string {
	if m.group == nil {
		return e.services
	}
	if right, _ := m.group.rightOf(e.name); right < codec.RightWrite {
		return nil
	}
	if m.net.replica {
		return e.services // see SetServers
	}
	var all []byte // each tag of the group has the same names, sealed with another key
	for _, tag := range e.groups {
		if tag.Group == m.group.id {
			all = append(all, tag.Services...)
		}
	}
	if len(all) == 0 {
		delete(m.opened, p)
		return nil
	}
	if m.opened[p].sealed != string(all) {
		if len(m.opened) >= maxAuthors {
			clear(m.opened)
		}
		m.opened[p] = openedList{string(all), m.group.openServices(e)}
	}
	return m.opened[p].names
}

// peer describes a peer. e is its entry, or nil.
func (m *Mesh) peer(p peer.ID, e *entry) (out mesh.Peer) {
	switch {
	case p == m.net.id:
		out = mesh.Peer{ID: m.net.self, Tags: m.net.Tags()}
	case e == nil:
		out = mesh.Peer{ID: encodePeer(p), RTT: m.net.liveness.roundTrip(p), Silent: m.net.liveness.silent(p)}
	default:
		out = mesh.Peer{ID: e.name, Tags: e.tags, RTT: m.net.liveness.roundTrip(p), Silent: m.net.liveness.silent(p)}
	}
	if m.group != nil {
		out.Right, _ = m.group.rightOf(out.ID)
		if grant := m.group.cfg.Grant; grant != nil {
			out.Invitation = grant(out.ID).Invitation
		}
	}
	return out
}

// servicesLabel begins the additional data of sealed names.
const servicesLabel = "logmesh/1/services"

// sealServices seals the names of services for the members, with each key.
func (g *Group) sealServices(names []string) (sealed [][]byte) {
	if len(names) == 0 {
		return nil
	}
	for _, k := range *g.keys.Load() {
		sealed = append(sealed, k.gossip.close([]byte(strings.Join(names, "\n")), boundTo(servicesLabel, g.id, g.net.self)))
	}
	return sealed
}

// openServices returns the names that a node has sealed. It returns nil if the node has none of the keys.
func (g *Group) openServices(e *entry) []string {
	for _, tag := range e.groups {
		if tag.Group != g.id || len(tag.Services) == 0 {
			continue
		}
		if plaintext, err := g.openSealed(tag.Services, boundTo(servicesLabel, g.id, e.name)); err == nil {
			return strings.Split(string(plaintext), "\n")
		}
	}
	return nil
}

// Mesh returns the mesh.Host of the network.
func (n *Net) Mesh() *Mesh { return n.mesh }

// Mesh returns the mesh.Host of the group.
func (g *Group) Mesh() *Mesh { return g.mesh }

// wakeMesh makes watchMesh update the views.
func (n *Net) wakeMesh() { kick(n.meshWake) }

// watchMesh updates the views after changes. All changes within a short time cause one update.
func (n *Net) watchMesh() {
	for {
		select {
		case <-n.meshWake:
		case <-n.ctx.Done():
			n.mesh.refresh(time.Now())
			return
		}
		now := time.Now()
		n.mesh.refresh(now)
		for _, g := range n.openGroups() {
			g.mesh.refresh(now)
		}
		sleep(n.ctx, 50*time.Millisecond)
	}
}

// SetTags replaces the tags that the node announces.
func (n *Net) SetTags(tags []string) error {
	if err := checkTags(tags); err != nil {
		return err
	}
	n.mu.Lock()
	before := n.tags
	n.tags = slices.Clone(tags)
	n.mu.Unlock()
	if err := n.announcer.check(); err != nil {
		n.mu.Lock()
		n.tags = before
		n.mu.Unlock()
		return err
	}
	n.wakeMesh()
	n.announcer.announceNow()
	return nil
}

// Tags returns the tags that the node announces.
func (n *Net) Tags() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.tags
}

// Services lists the streams and functions that peers offer, and those that this node has used,
// sorted by kind and name.
func (m *Mesh) Services() []status.MeshService {
	byName := map[string]status.MeshService{}
	for _, s := range m.shared.Services() {
		byName[s.Kind+"/"+s.Name] = s
	}
	offer := func(p codec.PeerID, services []string) {
		for _, service := range services {
			s := byName[service]
			s.Kind, s.Name, _ = strings.Cut(service, "/")
			s.Peers = append(s.Peers, p)
			byName[service] = s
		}
	}
	offer(m.net.self, m.offers())
	m.mu.Lock()
	nodes := m.net.nodes.all()
	if m.group != nil && m.net.replica {
		nodes = m.group.parents.contacts.allServers()
	}
	for p, e := range nodes {
		if p != m.net.id {
			offer(e.name, m.services(p, e))
		}
	}
	m.mu.Unlock()
	out := slices.Collect(maps.Values(byName))
	for i := range out {
		slices.Sort(out[i].Peers)
	}
	slices.SortFunc(out, func(a, b status.MeshService) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return out
}

package p2p

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/logmesh/logmesh/codec"
)

// Limits of the dials after one search. A DHT keeps the old addresses of a node beside the new ones.
const (
	maxProbes      = 256 // addresses
	parallelProbes = 16
)

// lack says which members a node does not reach.
type lack struct {
	members int  // that it needs a bond with
	group   bool // it reaches no member, or no majority of the voters
}

func (l lack) any() bool { return l.group || l.members > 0 }

// backoff returns the waits between searches. A few absent members are usual. But they may also have moved, and have
// found only each other.
func (l lack) backoff() backoff {
	if l.group {
		return backoff{first: 2 * time.Second, most: 5 * time.Minute}
	}
	return backoff{first: 10 * time.Second, most: 30 * time.Minute}
}

// lack returns what the group lacks now. A node that knows no other member lacks the group until a bonded peer has the log.
func (g *Group) lack() (out lack) {
	voters, votersReached, reached, hearsLog := 0, 0, 0, false
	if g.cfg.Role() == codec.RoleVoter {
		voters, votersReached = 1, 1
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		live := l.bond != nil && !g.net.liveness.silent(l.peer)
		hearsLog = hearsLog || live && !l.bond.log.IsZero()
		switch {
		case l.member && live:
			reached++
		case l.member && !l.distant:
			out.members++
		}
		if l.voter {
			voters++
		}
		if l.voter && live {
			votersReached++
		}
	}
	if reached+out.members == 0 {
		return lack{group: !hearsLog}
	}
	out.group = reached == 0 || 2*votersReached <= voters
	return out
}

// searchPlan has the time of the next search.
type searchPlan struct {
	last  lack
	waits backoff
	next  time.Time
}

// due reports whether to search now. A new loss restarts the backoff. Its first wait gives the keepers time to redial.
func (p *searchPlan) due(l lack, now time.Time) bool {
	worse := l.group && !p.last.group || l.members > p.last.members
	if worse || l.group != p.last.group {
		p.waits = l.backoff()
		if at := now.Add(p.waits.wait()); !p.last.any() || at.Before(p.next) {
			p.next = at
		}
	}
	p.last = l
	return l.any() && !now.Before(p.next)
}

// searchLoop searches at the start, and then while the group lacks members.
func (f *finder) searchLoop() {
	plan := searchPlan{last: lack{group: true}}
	plan.waits = plan.last.backoff()
	var addrs []string
	for pause := time.Duration(0); sleep(f.g.ctx, pause); pause = lookInterval {
		l := f.g.lack()
		f.mu.Lock()
		if f.state.Searching = l.any(); !l.any() {
			f.searchErr = nil
		}
		f.mu.Unlock()
		if l.any() {
			before := addrs
			if addrs = f.addrs(); before != nil && !subset(addrs, before) {
				plan.last = lack{} // the backoff restarts, because the node may be back on the network
			}
		}
		if plan.due(l, time.Now()) {
			f.meetAll(f.search())
			plan.next = time.Now().Add(plan.waits.wait())
		}
		f.mu.Lock()
		f.searched = true
		f.mu.Unlock()
	}
}

// search returns the addresses of other nodes under all keys, one in each element.
func (f *finder) search() (found []peer.AddrInfo) {
	var failed error
	for _, secret := range f.secrets() {
		published := len(f.g.DHT().Published) > 0
		addrs, err := f.dht.Find(f.g.ctx, secret[:])
		if err != nil {
			failed = err
			continue
		}
		from := len(found)
		for _, s := range addrs {
			if a, err := parsePeer(s); err == nil {
				found = append(found, a)
			}
		}
		if published {
			f.checkOwn(found[from:])
		}
	}
	f.report(&f.searchErr, failed)
	found = slices.DeleteFunc(found, func(a peer.AddrInfo) bool { return a.ID == f.g.net.id })
	nodes := map[peer.ID]bool{}
	for _, a := range found {
		nodes[a.ID] = true
	}
	f.mu.Lock()
	f.state.Found = len(nodes)
	f.mu.Unlock()
	f.g.net.log.Debug("searched the DHT", "group", f.g.cfg.Name, "peers", len(nodes))
	return found
}

// meetAll bonds with the nodes that were found, until the group lacks nothing. Members come first, and direct addresses
// before relayed ones.
func (f *finder) meetAll(found []peer.AddrInfo) {
	g := f.g
	var ranked [4][]peer.AddrInfo
	for _, a := range found {
		rank := 0
		if !g.linked(a.ID, func(l *link) bool { return l.member }) {
			rank = 2
		}
		if isRelayed(a.Addrs[0]) {
			rank++
		}
		if !f.reaches(a.ID) {
			ranked[rank] = append(ranked[rank], a)
		}
	}
	found = slices.Concat(ranked[:]...)
	ctx, cancel := context.WithCancel(g.ctx)
	defer cancel()
	var wg sync.WaitGroup
	room := make(chan struct{}, parallelProbes)
	for _, a := range found[:min(len(found), maxProbes)] {
		if room <- struct{}{}; ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			if f.meet(ctx, a) && !g.lack().any() {
				cancel()
			}
			<-room
		})
	}
	wg.Wait()
}

// reaches reports whether a peer has a bond and answers.
func (f *finder) reaches(p peer.ID) bool { return f.g.bond(p) != nil && !f.g.net.liveness.silent(p) }

// meet bonds with a node at one address, and reports whether there is a new bond. It first asks who answers there. So
// old addresses do not enter the host's dials, where they would hold up the right one.
func (f *finder) meet(ctx context.Context, a peer.AddrInfo) bool {
	n := f.g.net
	_, nobody, err := identity(randomSeed())
	if err != nil || f.reaches(a.ID) {
		return false
	}
	relay, at := relayOf(a.Addrs[0])
	if relay == "" {
		return n.whoAnswers(ctx, a.Addrs[0], nobody) == a.ID && f.bond(ctx, a)
	}
	if len(at) == 0 || relay == n.id || !f.reaches(relay) && n.whoAnswers(ctx, at, nobody) != relay {
		return false
	}
	n.relays.vouch(route{relay: relay, at: at})
	// The relay may be a member that does not use the DHT. It relays only after a bond.
	member := f.bond(ctx, peer.AddrInfo{ID: relay, Addrs: []ma.Multiaddr{at}})
	return f.bond(ctx, a) || member
}

// bond bonds with a node, and waits until the Handler knows it. A node that is no member yet joins through the peer as
// through one of Config.Peers.
func (f *finder) bond(ctx context.Context, a peer.AddrInfo) bool {
	g := f.g
	if g.linked(a.ID, func(l *link) bool { return g.backoffLocked(l) > 0 }) {
		return false // it was refused a moment ago
	}
	if !f.reaches(a.ID) {
		g.heardOf(a.ID, a.Addrs) // its keeper goes on
		if f.connect(ctx, a) != nil {
			return false
		}
	}
	if _, err := g.ensure(g.ctx, a.ID); err != nil {
		return false
	}
	joining := g.cfg.Role() == 0
	g.mu.Lock()
	if l := g.links[a.ID]; joining && l != nil && l.bond != nil && !l.bond.log.IsZero() && !l.bootstrap && !l.guide {
		l.guide = true
		g.endLocked(l) // the next bond tells the Handler
	}
	g.mu.Unlock()
	_, err := g.ensure(g.ctx, a.ID)
	return err == nil && g.awaitBond(a.ID) != nil
}

// connect connects to a node, also beside a silent connection: one to an old address lasts half a minute.
func (f *finder) connect(ctx context.Context, a peer.AddrInfo) error {
	n := f.g.net
	if !n.connected(a.ID) || !n.liveness.silent(a.ID) {
		return n.connect(ctx, a.ID, a.Addrs)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	dials := n.addrDials(a.ID, directAddrs(a.Addrs), n.adoptDialled)
	return firstOf(ctx, relayDelay, append(dials, n.circuitDials(a.ID, n.routesTo(a.ID, a.Addrs), n.adoptDialled)...))
}

package replica

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

const (
	placeTime = 15 * time.Second // for which a child keeps its place after an answer
	fullTime  = 5 * time.Minute  // for which a parent counts as full after a refusal

	// ReportEvery is the interval at which a feeder begins to report its leaves.
	ReportEvery = 5 * time.Second
	// ShareEvery is the interval at which a server and the leader name feeders to each other.
	ShareEvery = time.Second

	maxLeaves   = 10 * codec.MaxPlaces // that a server knows of
	maxVersions = 8                    // in a summary
)

// Places has the children of a server or a feeder, and the leaves that these have reported.
type Places struct {
	self  codec.PeerID
	limit int
	dice  *rand.Rand

	children map[codec.PeerID]*place
	feeders  map[codec.PeerID]*place // among the children
	leaves   map[codec.PeerID]*place // of these feeders
	foreign  map[codec.PeerID]named  // by the server that has named them
	fullAt   time.Time
}

// named has feeders with room that follow other servers.
type named struct {
	feeders []codec.Contact
	until   time.Time
}

// place has the last report of a replica.
type place struct {
	codec.Replica
	until time.Time // when the place ends

	// Of a feeder.
	addrs []string
	free  uint32
}

// NewPlaces returns the places of a parent that feeds at most limit replicas.
func NewPlaces(self codec.PeerID, limit int, dice *rand.Rand) *Places {
	return &Places{
		self: self, limit: limit, dice: dice,
		children: map[codec.PeerID]*place{}, feeders: map[codec.PeerID]*place{}, leaves: map[codec.PeerID]*place{},
		foreign: map[codec.PeerID]named{},
	}
}

// Free returns the number of free places.
func (p *Places) Free() int { return p.limit - len(p.children) }

// IsFeeder reports whether a peer is a child that feeds others.
func (p *Places) IsFeeder(peer codec.PeerID) bool { return p.feeders[peer] != nil }

// Room reports whether Take would give a replica a place.
func (p *Places) Room(peer codec.PeerID, feeder bool) bool {
	return p.children[peer] != nil || p.Free() > 0 || feeder && len(p.feeders) < len(p.children)
}

// Take gives a replica a place for its request, or renews it. If there is none, a feeder displaces a leaf.
func (p *Places) Take(now time.Time, peer codec.PeerID, m *codec.Follow) (ok bool, displaced codec.PeerID) {
	feeder := m.Self.Places > 0
	if !p.Room(peer, feeder) {
		if len(p.Name(true)) == 0 {
			p.fullAt = now
		}
		return false, ""
	}
	if p.children[peer] == nil && p.Free() == 0 {
		for other := range p.children {
			if p.feeders[other] == nil {
				displaced = max(displaced, other)
			}
		}
		p.Release(displaced)
	}
	x := &place{Replica: m.Self, until: now.Add(Duration(m.Wait) + placeTime), addrs: m.Addrs, free: m.Free}
	x.Peer, x.Parent = peer, p.self
	p.children[peer] = x
	if delete(p.feeders, peer); feeder {
		p.feeders[peer] = x
		p.report(now, x, m.Leaves)
	}
	return true, displaced
}

// report records leaves of a feeder. It sends a part of them with each request.
func (p *Places) report(now time.Time, feeder *place, leaves []codec.Replica) {
	until := now.Add(3*ReportEvery + time.Duration(feeder.Places/codec.MaxReplicas)*feederWait)
	for _, r := range leaves {
		if r.Parent, r.Places = feeder.Peer, 0; p.leaves[r.Peer] != nil || len(p.leaves) < maxLeaves {
			p.leaves[r.Peer] = &place{Replica: r, until: until}
		}
	}
}

// Answered says that a child has its answer, and must ask again to keep its place.
func (p *Places) Answered(now time.Time, peer codec.PeerID) {
	if x := p.children[peer]; x != nil {
		x.until = now.Add(placeTime)
	}
}

// Release frees the place of a child.
func (p *Places) Release(peer codec.PeerID) {
	delete(p.children, peer)
	delete(p.feeders, peer)
}

// Expire frees the places of children that ask no more, and forgets leaves that nobody reports.
func (p *Places) Expire(now time.Time) {
	for peer, x := range p.children {
		if now.After(x.until) {
			p.Release(peer)
		}
	}
	maps.DeleteFunc(p.leaves, func(_ codec.PeerID, x *place) bool { return now.After(x.until) || p.feeders[x.Parent] == nil })
	maps.DeleteFunc(p.foreign, func(_ codec.PeerID, x named) bool { return now.After(x.until) })
}

// Learn takes the feeders that another server has named. Each feeder follows one server, and leaves of all should find it.
func (p *Places) Learn(now time.Time, server codec.PeerID, feeders []codec.Contact) {
	p.foreign[server] = named{feeders, now.Add(3 * ShareEvery)}
}

// Name returns some current feeders with room, in random order: children, and if foreign is set also those of other servers.
func (p *Places) Name(foreign bool) (list []codec.Contact) {
	for peer, x := range p.feeders {
		if x.free > 0 && !x.Stale && len(x.addrs) > 0 {
			list = append(list, codec.Contact{Peer: peer, Addrs: x.addrs})
		}
	}
	for _, server := range slices.Sorted(maps.Keys(p.foreign)) {
		for _, c := range p.foreign[server].feeders {
			if foreign && p.feeders[c.Peer] == nil {
				list = append(list, c)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b codec.Contact) int { return cmp.Compare(a.Peer, b.Peer) })
	list = slices.CompactFunc(list, func(a, b codec.Contact) bool { return a.Peer == b.Peer })
	p.dice.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:min(len(list), codec.MaxFeeders)]
}

// each calls f for each child, and for each leaf that is no child.
func (p *Places) each(f func(*place)) {
	for _, x := range p.children {
		f(x)
	}
	for peer, x := range p.leaves {
		if p.children[peer] == nil {
			f(x)
		}
	}
}

// List returns up to codec.MaxReplicas replicas whose ids follow one, sorted by id.
func (p *Places) List(after codec.PeerID) (list []codec.Replica) {
	p.each(func(x *place) {
		if x.Peer > after {
			list = append(list, x.Replica)
		}
	})
	slices.SortFunc(list, func(a, b codec.Replica) int { return cmp.Compare(a.Peer, b.Peer) })
	return list[:min(len(list), codec.MaxReplicas)]
}

// Summary returns the counts of the replicas below the parent.
func (p *Places) Summary(now time.Time) status.Feed {
	s := status.Feed{Places: p.limit, Children: len(p.children), Feeders: len(p.feeders), Versions: map[string]int{}}
	s.Full = !p.fullAt.IsZero() && now.Sub(p.fullAt) < fullTime
	p.each(func(x *place) {
		s.Replicas++
		s.Versions[x.Program]++
		if s.Lag = max(s.Lag, Duration(x.Lag)); x.Stale {
			s.Stale++
		}
	})
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(s.Versions[b], s.Versions[a]), cmp.Compare(a, b)) }
	other := 0
	for _, version := range slices.SortedFunc(maps.Keys(s.Versions), byCount)[min(len(s.Versions), maxVersions):] {
		other += s.Versions[version]
		delete(s.Versions, version)
	}
	if other > 0 {
		s.Versions["other"] += other
	}
	return s
}

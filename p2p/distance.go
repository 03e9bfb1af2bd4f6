package p2p

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/quic-go/quic-go"

	"github.com/logmesh/logmesh/codec"
)

const (
	// A peer is further away than before if all round trips of distanceWindow, and at least distanceSamples, say so.
	distanceWindow  = 12 * time.Second
	distanceSamples = 3
	distanceMemory  = 5 * time.Minute // after the last round trip

	noDistance = time.Microsecond // the round trip to a peer on this machine

	// Rates of this node's traffic in one direction, in bytes per second. Below lightTraffic it fills no link of 0.25 Mbit/s.
	// Up to heavyTraffic, only steady round trips count, because a queue grows and shrinks. Above it none count.
	lightTraffic = 20_000
	heavyTraffic = 100_000
)

// distances tells the distance of peers from the delays that this node causes. A leader with a full link or a busy processor
// has long round trips, but the next leader would have them too.
type distances struct {
	mu    sync.Mutex
	peers map[peer.ID]*distance
	open  byteCounts // of the open connections at the last check
	load  load
}

// byteCounts has a number of bytes for each direction.
type byteCounts struct{ in, out uint64 }

// load has counters of this node's work, which only rise.
type load struct {
	byteCounts
	late int // checks that ran too late
}

// distance has the round trips to one peer.
type distance struct {
	samples []tripSample // at most one a second, oldest first
	least   time.Duration
}

type tripSample struct {
	trip time.Duration
	at   time.Time
	load load
}

// add records a round trip.
func (d *distance) add(s tripSample) {
	if d.least == 0 || s.trip < d.least {
		d.least = s.trip
	}
	if n := len(d.samples); n > 0 && s.at.Sub(d.samples[n-1].at) < time.Second {
		d.samples[n-1].trip = min(d.samples[n-1].trip, s.trip)
		return
	}
	d.samples = append(d.samples, s)
	for len(d.samples) > distanceSamples && s.at.Sub(d.samples[1].at) >= distanceWindow {
		d.samples = slices.Delete(d.samples, 0, 1)
	}
	first := d.samples[0]
	span := s.at.Sub(first.at)
	if len(d.samples) < distanceSamples || span < distanceWindow || s.load.late != first.load.late {
		return
	}
	shortest, longest := slices.MinFunc(d.samples, byTrip).trip, slices.MaxFunc(d.samples, byTrip).trip
	rate := float64(max(s.load.in-first.load.in, s.load.out-first.load.out)) / span.Seconds()
	if rate < lightTraffic || rate < heavyTraffic && longest-shortest < shortest/10 {
		d.least = shortest
	}
}

func byTrip(a, b tripSample) int { return cmp.Compare(a.trip, b.trip) }

// recent returns the shortest of the last round trips.
func (d *distance) recent() time.Duration {
	return slices.MinFunc(d.samples[max(0, len(d.samples)-distanceSamples):], byTrip).trip
}

// measured records a round trip on a connection. A peer on this machine has no distance, however slowly it answers.
func (ds *distances) measured(c network.Conn, trip time.Duration) {
	if addr := c.RemoteMultiaddr(); manet.IsIPLoopback(addr) && !isRelayed(addr) {
		trip = noDistance
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.peers == nil {
		ds.peers = map[peer.ID]*distance{}
	}
	if ds.peers[c.RemotePeer()] == nil {
		ds.peers[c.RemotePeer()] = &distance{}
	}
	ds.peers[c.RemotePeer()].add(tripSample{trip, time.Now(), ds.load})
}

// check updates the load, and forgets old peers. late says that the processor has too much work.
func (ds *distances) check(conns []network.Conn, late bool) {
	var open byteCounts
	for _, c := range conns {
		var (
			overTCP  *countingConn
			overQUIC *quic.Conn
		)
		switch {
		case c.As(&overTCP):
			open.in, open.out = open.in+overTCP.read.Load(), open.out+overTCP.written.Load()
		case c.As(&overQUIC):
			stats := overQUIC.ConnectionStats()
			open.in, open.out = open.in+stats.BytesReceived, open.out+stats.BytesSent
		}
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.load.in += open.in - min(open.in, ds.open.in) // the sum falls when a connection closes
	ds.load.out += open.out - min(open.out, ds.open.out)
	if ds.open = open; late {
		ds.load.late++
	}
	maps.DeleteFunc(ds.peers, func(_ peer.ID, d *distance) bool { return time.Since(d.samples[len(d.samples)-1].at) > distanceMemory })
}

// Distance returns two round trips to a peer, or zeros if they are unknown. recent is the shortest of the last three.
// least is no longer than recent. It rises only while this node has little traffic, and its processor keeps up.
func (g *Group) Distance(name codec.PeerID) (recent, least time.Duration) {
	p, err := decodePeer(name)
	ds := &g.net.distances
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.peers[p]; err == nil && d != nil {
		return d.recent(), d.least
	}
	return 0, 0
}

package sim

import (
	"math/rand/v2"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const (
	redialMin = 50 * time.Millisecond // minimum delay of a new connection
	redialMax = 1500 * time.Millisecond
	noticeMin = time.Second // minimum time from a cut until both sides close the connection
	noticeMax = 6 * time.Second
	pingEvery = time.Second
)

// handshakes is the number of round trips that a new connection takes.
const handshakes = 4

// weather describes how the network treats datagrams.
type weather struct {
	loss, double       float64
	delayMin, delayMax time.Duration // each message has its own delay, so messages can be reordered
}

// arrivingEvery is as in package p2p. Each notice causes an empty append, which must not cause another notice at once.
const arrivingEvery = 100 * time.Millisecond

var fair = weather{delayMin: 500 * time.Microsecond, delayMax: 3 * time.Millisecond}

// link is one direction between two members. It has its own random source, so that its
// events depend little on other links.
type link struct {
	dice       *rand.Rand
	cuts       int // number of actions that cut it now; messages are then lost
	datagrams  flow
	heartbeats flow // they overtake the datagrams

	arrivingAt time.Duration // when the receiver was last told that a frame arrives
	appended   codec.Index   // end of the last append with entries in a rush
	appendedAt time.Duration // when that append was sent
}

// pair is the bond of two members: an authenticated connection.
type pair struct {
	a, b    *member
	up      bool
	gen     int // counts changes; events that were scheduled for an earlier state are dropped
	planned bool
	quiet   int // number of actions that cut it without being noticed
	streams []*stream
	follows []func()      // end the requests for heads
	queued  time.Duration // the smoothed time that a ping and its answer wait in queues
}

// network has all links and bonds.
type network struct {
	w       *World
	weather weather
	uplinks []uplink // by member
	links   [][]link
	pairs   [][]*pair
}

func newNetwork(w *World, n int) *network {
	net := &network{w: w, weather: fair, links: make([][]link, n), pairs: make([][]*pair, n)}
	for a := range n {
		net.uplinks = append(net.uplinks, uplink{Link: w.scenario.linkOf(a), w: w})
		net.links[a], net.pairs[a] = make([]link, n), make([]*pair, n)
		for b := range n {
			net.links[a][b].dice = rand.New(rand.NewPCG(w.scenario.Seed, uint64(1000+a*n+b)))
		}
	}
	return net
}

func (n *network) link(from, to *member) *link { return &n.links[from.number][to.number] }

func (n *network) pair(a, b *member) *pair {
	if a.number > b.number {
		a, b = b, a
	}
	p := n.pairs[a.number][b.number]
	if p == nil {
		p = &pair{a: a, b: b}
		n.pairs[a.number][b.number] = p
		if !p.dialled() {
			n.ping(p)
		}
	}
	return p
}

func (p *pair) other(m *member) *member {
	if m == p.a {
		return p.b
	}
	return p.a
}

func (n *network) cut(from, to *member) bool { return n.link(from, to).cuts > 0 }

// distance returns the time that a message travels between two members.
func (n *network) distance(a, b *member) time.Duration {
	return n.uplinks[a.number].Distance + n.uplinks[b.number].Distance
}

// delay returns a random delay for a message that has left its uplink.
func (n *network) delay(from, to *member) time.Duration {
	return n.distance(from, to) + n.w.hurried(spread(n.link(from, to).dice, n.weather.delayMin, n.weather.delayMax))
}

// ping measures the queues between two members, now and then each second. The result falls at once and rises slowly.
func (n *network) ping(p *pair) {
	sample := n.uplinks[p.a.number].backlog() + n.uplinks[p.b.number].backlog()
	p.queued = min(sample, p.queued+(sample-p.queued)/8)
	n.w.time.after(pingEvery, func() { n.ping(p) })
}

// datagram runs arrive at the receiver of size bytes: once, twice, or never.
func (n *network) datagram(from, to *member, size int, arrive func(*process)) {
	n.datagramIn(&n.link(from, to).datagrams, from, to, size, arrive)
}

// datagramIn is datagram in a flow of the link.
func (n *network) datagramIn(f *flow, from, to *member, size int, arrive func(*process)) {
	l := n.link(from, to)
	switch {
	case l.dice.Float64() < n.weather.loss || f.bytes > sendBuffer:
		return
	case l.dice.Float64() < n.weather.double:
		n.carry(f, from, to, size, arrive)
	}
	n.carry(f, from, to, size, arrive)
}

// carry sends size bytes in a flow, and runs arrive at the receiver, unless the link is cut.
func (n *network) carry(f *flow, from, to *member, size int, arrive func(*process)) {
	p := to.life
	if p == nil {
		return
	}
	n.uplinks[from.number].send(f, size, func(wait time.Duration) {
		if !n.cut(from, to) {
			n.w.time.after(wait+n.delay(from, to), func() { p.deliver(func() { arrive(p) }) })
		}
	})
}

// wish reports whether the two members could be connected.
func (p *pair) wish() bool {
	n := p.a.w.net
	apart := n.cut(p.a, p.b) || n.cut(p.b, p.a)
	return p.a.life != nil && p.b.life != nil && (!apart || p.up && p.quiet > 0)
}

// review schedules a change of a bond, if its state should change.
func (n *network) review(a, b *member) {
	p := n.pair(a, b)
	if p.dialled() {
		n.reviewDialled(p)
		return
	}
	if p.planned || p.wish() == p.up {
		return
	}
	p.planned = true
	l := n.link(p.a, p.b)
	d := spread(l.dice, redialMin, redialMax) + handshakes*2*n.distance(a, b)
	if p.up {
		d = spread(l.dice, noticeMin, noticeMax)
		if a.life == nil || b.life == nil {
			d = spread(l.dice, time.Millisecond, 300*time.Millisecond)
		}
	}
	gen := p.gen
	n.w.time.after(d, func() {
		if p.gen != gen {
			return
		}
		p.planned = false
		if p.wish() != p.up {
			p.set(!p.up)
		}
		n.review(a, b)
	})
}

func spread(dice *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(dice.Int64N(int64(most-least)+1))
}

// set changes a bond and notifies both sides.
func (p *pair) set(up bool) {
	p.up, p.planned = up, false
	p.gen++
	if !up {
		p.resetStreams()
	}
	for _, m := range []*member{p.a, p.b} {
		other := p.other(m)
		if life := m.life; life != nil {
			life.after(0, func() {
				if up {
					life.bonded(other)
				} else {
					life.unbonded(other)
				}
			})
		}
	}
	p.a.w.note('b', uint64(p.a.number), uint64(p.b.number), bit(up))
}

func (p *pair) resetStreams() {
	streams, follows := p.streams, p.follows
	p.streams, p.follows = nil, nil
	for _, s := range streams {
		s.reset()
	}
	for _, end := range follows {
		end()
	}
}

// sever ends the bonds of a member that stopped: its streams at once, the others a
// little later. Its data that is not yet in the queue is lost.
func (n *network) sever(m *member) {
	for _, f := range n.uplinks[m.number].turns {
		f.drop()
	}
	for _, other := range n.w.nodes {
		if other == m {
			continue
		}
		p := n.pair(m, other)
		if p.dialled() {
			p.hangUp()
			continue
		}
		p.resetStreams()
		p.gen++
		p.planned = false
		n.review(m, other)
	}
}

// welcome updates the bonds of a member that started. Other members may still have a
// connection to its previous process.
func (n *network) welcome(m *member) {
	for _, other := range n.w.members {
		if other == m || m.replica != nil {
			continue
		}
		if p := n.pair(m, other); p.up {
			p.set(false)
		}
		n.review(m, other)
	}
}

// block cuts a direction, or ends one cut. Quiet cuts are not noticed.
func (n *network) block(from, to *member, cut, quiet bool) {
	l, p := n.link(from, to), n.pair(from, to)
	step := -1
	if cut {
		step = 1
	}
	l.cuts += step
	if quiet {
		p.quiet += step
	}
	n.review(from, to)
	if l.cuts == 0 {
		for _, s := range p.streams {
			for _, e := range s.ends {
				e.p.deliver(e.flush)
			}
		}
	}
}

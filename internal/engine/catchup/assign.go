package catchup

import (
	"cmp"
	"math"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// assign gives the holes to peers until no peer can take more.
func (p *Plan) assign() {
	for _, x := range p.peers {
		p.shrink(x)
		x.idle = p.cannot(x)
	}
	p.assignFloor()
	for _, x := range p.candidates() {
		if !p.leafLease(x) {
			x.idle = p.feed(x)
		}
	}
	p.leastBad()
	p.refresh()
}

// cannot returns why a peer must not get work now, or ReasonNone.
func (p *Plan) cannot(x *peer) Reason {
	switch {
	case x.out != nil:
		return ReasonOut
	case !x.here:
		return ReasonGone
	case x.lease != nil && !x.lease.open():
		return ReasonNone // its End is on the way
	case x.lease == nil && p.now < x.backoffEnd:
		return ReasonBackoff
	case !p.aimed:
		return ReasonTarget
	case p.now < x.pace && p.spared(x):
		return ReasonSpared
	}
	return ReasonNone
}

// candidates returns the peers that need work, in the order in which they get it. Peers
// that failed lately come last. Before them come peers without a lease, and then peers
// that delivered little, so that they share a window that is almost full.
func (p *Plan) candidates() []*peer {
	var list []*peer
	for _, x := range p.peers {
		if x.idle == ReasonNone && p.wants(x) {
			list = append(list, x)
		}
	}
	slices.SortStableFunc(list, func(a, b *peer) int {
		switch {
		case (a.strikes == 0) != (b.strikes == 0):
			return cmp.Compare(a.strikes, b.strikes)
		case a.lease == nil && b.lease != nil:
			return -1
		case a.lease != nil && b.lease == nil:
			return 1
		}
		return cmp.Compare(p.delivered(a), p.delivered(b))
	})
	return list
}

// delivered returns the bytes that a peer delivered, for the order of candidates. The
// leader's bytes count more while two other peers can serve.
func (p *Plan) delivered(x *peer) uint64 {
	if !p.spares(x) || p.servers < 3 {
		return x.bytes
	}
	return x.bytes * sparing
}

// wants reports whether a peer has no work, or has almost finished it.
func (p *Plan) wants(x *peer) bool {
	switch {
	case !x.serves():
		return false
	case x.lease == nil:
		return true
	case !p.extends(x):
		return false
	}
	return x.owed(p.mean) <= p.nearEnd(x)
}

// extends reports whether a peer's open lease may grow.
func (p *Plan) extends(x *peer) bool {
	return x.lease != nil && x.lease.open() && !p.spared(x)
}

// nearEnd returns the open work, in bytes, below which a peer gets more. The Extend
// must arrive before the provider has sent its last block. That takes half a round
// trip, and the data in flight is another half. A lost packet delays the data behind it
// by one and a quarter more.
func (p *Plan) nearEnd(x *peer) float64 {
	return max(p.portion(x)*nearTrips/leaseTrips, p.mean/2)
}

// portion returns how many bytes of open work a peer should have.
func (p *Plan) portion(x *peer) float64 {
	most := float64(p.cfg.Window) / float64(2*max(p.servers, 1))
	size := float64(leaseCold)
	if rate := x.rate.rate(); rate > 0 {
		size = max(rate*leaseTime.Seconds(), rate*leaseTrips*x.trip.Seconds())
		least := 0.0 // otherwise leases that are too small to measure would stay small
		if x.rate.guess() {
			least = leaseCold
		} else if x.drained > 0 {
			least = p.mean
		}
		size = max(size, least*float64(uint64(1)<<min(x.drained, 6)))
	}
	if x.strikes > 0 {
		size = min(size, leaseStruck) // until it has served for a while
	}
	return max(min(size, most), p.mean)
}

// share returns the part of the missing bytes that x delivers if all peers end at the same time. Open work cannot be taken
// back from a far peer, because most of it is in flight.
func (p *Plan) share(x *peer) float64 {
	sum := x.speed()
	for _, y := range p.peers {
		if y != x && y.serves() && len(y.fit) > 0 && y.strikes == 0 && !p.silent(y) && !p.spares(y) {
			sum += y.speed()
		}
	}
	return math.Ceil(float64(p.target-min(p.target, p.progress()))*x.speed()/sum) * p.mean
}

// feed gives a peer its next work. If there is none, it returns the reason.
func (p *Plan) feed(x *peer) Reason {
	start, ok := p.pick(x)
	if !ok {
		return p.noHole(x)
	}
	size := p.portion(x) - x.owed(p.mean)
	if x.far > 0 {
		left := p.share(x) - x.owed(p.mean)
		if left <= 0 && x.lease != nil {
			return ReasonNone
		}
		size = min(size, left)
	}
	return p.give(x, start, uint64(max(1, min(size/p.mean, leaseBlocks))), asLast)
}

// give requests up to the given number of holes from a peer, from start on, as far as
// the window has room.
func (p *Plan) give(x *peer, start, blocks uint64, as rank) Reason {
	end := p.reach()
	if start >= end {
		return p.full()
	}
	if room := p.room(); room < blocks {
		if room == 0 && !p.floorFree(x) {
			return p.full()
		}
		blocks = max(room, 1)
	}
	p.grant(x, p.collect(x, start, end, blocks), as)
	return ReasonNone
}

// room returns how many more blocks fit the window.
func (p *Plan) room() uint64 { return uint64(max(0, p.left()/p.large())) }

// large returns the block size that the window reserves for a requested block. Sizes
// come in runs: after a run of small blocks, the requested ones may be large.
func (p *Plan) large() float64 { return max(p.mean, p.usual) }

// left returns how many bytes of the window are neither used nor leased. It is negative
// if blocks were larger than estimated. The more the sizes vary, the more of the window
// is kept free.
func (p *Plan) left() float64 {
	spare := min(float64(p.cfg.Window)/16, spareBlocks*max(0, float64(p.largest)-p.usual))
	return float64(p.cfg.Window-p.queue.held) - spare - float64(p.leased)*p.large()
}

// floorFree reports whether the floor block is a hole that x can fill. A full window
// admits it once. If no other block can leave the window without it, the window always
// admits it.
func (p *Plan) floorFree(x *peer) bool {
	if !p.free.has(p.queue.floor) || !holds(x.fit, p.queue.floor) {
		return false
	}
	return p.left() > -p.large() || p.queue.unstored+p.queue.ready == 0
}

// full returns why the window is full: the disk is slow, or an earlier block is
// missing.
func (p *Plan) full() Reason {
	if p.queue.unstored+p.queue.ready >= p.cfg.Window/2 {
		return ReasonDisk
	}
	return ReasonWindow
}

// collect returns holes in [start, end) that x can fill, with at most the given number
// of blocks.
func (p *Plan) collect(x *peer, start, end, blocks uint64) []codec.BlockRange {
	var list []codec.BlockRange
	for blocks > 0 && len(list) < codec.MaxRanges {
		r, ok := p.free.first(start, x.fit)
		if !ok || r.From >= end {
			break
		}
		r.To = min(r.To, r.From+blocks, end)
		list = append(list, r)
		blocks -= r.Len()
		start = r.To
	}
	return list
}

// open starts a lease without any blocks.
func (p *Plan) open(x *peer, root codec.SizedRoot) {
	x.numbers++
	x.lease = &lease{number: x.numbers, root: root, opened: p.now, heard: p.now}
	x.rate.start(p.now)
	p.fit(x)
}

// rank is the place of new blocks in a lease's list.
type rank uint8

const (
	asLast   rank = iota // after the others
	asFirst              // before the others, if the peer supports that
	asHedged             // like asFirst, for blocks that another peer owes too
)

// grant requests ranges from x. It returns the number of blocks requested, which may be
// fewer: a message has a limit.
func (p *Plan) grant(x *peer, ranges []codec.BlockRange, as rank) (blocks uint64) {
	fresh := x.lease == nil
	first := !fresh && as >= asFirst
	if fresh {
		p.open(x, p.proofs.rootFor(x.head))
	} else {
		x.lease.seq++
	}
	wants := p.marked(ranges)
	for _, w := range wants {
		r := codec.BlockRange{From: w.From, To: w.To}
		x.lease.ask(r, first, as == asHedged)
		x.lease.needed += r.Len()
		p.lend(r)
		blocks += r.Len()
	}
	if p.spared(x) && x.rate.rate() > 0 {
		x.pace = p.now + take(float64(blocks)*p.mean*sparing, x.rate.rate())
	}
	if fresh {
		p.do(Send{x.id, codec.Fetch{Lease: x.lease.number, Tree: x.lease.root.Blocks, Ranges: wants, Checkpoint: p.cfg.Checkpoint.Index}})
	} else {
		p.do(Send{x.id, codec.Extend{Lease: x.lease.number, Seq: x.lease.seq, Ranges: wants, First: first}})
	}
	return blocks
}

// lend counts one more lease for each block of a range. The blocks must be missing.
func (p *Plan) lend(r codec.BlockRange) {
	for n := r.From; n < r.To; n++ {
		s := p.queue.at(n)
		if s.owed == 0 {
			p.leased++
		}
		s.owed++
	}
	p.free.remove(r.From, r.To)
}

// leastBad gives work to a peer in backoff when nothing is in flight and all peers with
// missing blocks are in backoff.
func (p *Plan) leastBad() {
	x := p.leastBadPeer()
	if x == nil || p.now < x.retry {
		return
	}
	x.idle = p.feed(x)
}

func (p *Plan) leastBadPeer() (best *peer) {
	if !p.aimed || p.free.empty() || p.flying() {
		return nil
	}
	for _, x := range p.peers {
		if x.idle != ReasonBackoff {
			continue
		}
		if r, ok := p.free.first(0, x.fit); !ok || r.From >= p.reach() {
			continue
		}
		if best == nil || x.retry < best.retry || x.retry == best.retry && x.strikes < best.strikes {
			best = x
		}
	}
	return best
}

// flying reports whether any requested block is in flight.
func (p *Plan) flying() bool {
	return slices.ContainsFunc(p.peers, (*peer).flying)
}

// shrink trims a lease that takes far too long, because blocks became larger or the
// peer is slower than estimated.
func (p *Plan) shrink(x *peer) {
	if x.lease == nil || !x.lease.open() || x.lease.owed < 4 {
		return
	}
	if x.far > 0 && x.rate.young() {
		return // TCP's slow start hides its rate
	}
	if take(x.owed(p.mean), x.speed()) <= shrinkTime+2*leaseTrips*x.far {
		return
	}
	if size := p.portion(x); x.owed(p.mean) > 3*size {
		p.trim(x, uint64(max(1, max(size, p.onItsWay(x))/p.mean)))
	}
}

// onItsWay returns how many bytes a peer sends before a Trim takes effect.
func (p *Plan) onItsWay(x *peer) float64 {
	return x.speed()*(3*x.trip/2).Seconds() + max(p.mean, x.speed()*unsentTime.Seconds())
}

// noHole returns why there is no hole for x.
func (p *Plan) noHole(x *peer) Reason {
	if _, ok := p.free.first(0, x.held); ok {
		return ReasonProof
	}
	if p.free.empty() && p.flying() && len(x.fit) > 0 {
		return ReasonAsked
	}
	return ReasonNothing
}

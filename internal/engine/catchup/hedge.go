package catchup

import (
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// hedge handles a silent peer x. It requests the blocks that x owes from the best other
// peer too, if the session would otherwise wait for them. This costs budget. Without
// budget it does so only when no other block is in flight, and cancels the lease of a
// peer that delays the floor for twice the limit.
func (p *Plan) hedge(x *peer, silent time.Duration) {
	n, ok := p.overdue(x)
	if !ok {
		return
	}
	y := p.hedgePeer(x, n)
	if y == nil {
		return
	}
	if float64(p.hedging) < p.mean && (n != p.queue.floor || p.moving()) {
		if n == p.queue.floor && silent >= x.giveUpAfter(p.mean) {
			p.giveUp(x)
		}
		return
	}
	p.sendHedge(y, p.hedgeRanges(x, y, n, p.hedgeRoom(y)))
}

// hedgeRoom returns how many blocks may be requested from y as a hedge.
func (p *Plan) hedgeRoom(y *peer) uint64 {
	return uint64(max(1, min(float64(p.hedging), y.speed()*hedgeTime.Seconds(), p.portion(y))/p.mean))
}

// sendHedge requests blocks from y that another peer owes too.
func (p *Plan) sendHedge(y *peer, ranges []codec.BlockRange) {
	blocks := p.grant(y, ranges, asHedged)
	p.hedging -= int64(float64(blocks) * p.mean)
	p.counts.Hedges++
	p.counts.HedgedBlocks += blocks
}

// moving reports whether any peer that owes blocks is not silent.
func (p *Plan) moving() bool {
	return slices.ContainsFunc(p.peers, func(x *peer) bool { return x.flying() && !p.silent(x) })
}

// overdue returns the lowest missing block that the silent peer x owes. It returns
// false if another peer, which is not silent, owes that block too.
func (p *Plan) overdue(x *peer) (lowest uint64, ok bool) {
	for _, s := range x.lease.todo {
		for n := s.from; n < s.to && (!ok || n < lowest); n++ {
			if p.queue.missing(n) {
				lowest, ok = n, true
			}
		}
	}
	return lowest, ok && !p.activelyOwed(lowest)
}

// activelyOwed reports whether a peer that is not silent owes block n.
func (p *Plan) activelyOwed(n uint64) bool {
	return slices.ContainsFunc(p.peers, func(y *peer) bool {
		return y.flying() && !p.silent(y) && y.lease.owes(n)
	})
}

// hedgeRanges returns up to limit blocks that x owes and y can deliver, from block n on
// in the order of x's list. It skips blocks that another active peer owes.
func (p *Plan) hedgeRanges(x, y *peer, n, limit uint64) (list []codec.BlockRange) {
	from := false
	for _, s := range x.lease.todo {
		for b := s.from; b < s.to && limit > 0; b++ {
			from = from || b == n
			if !from || !p.queue.missing(b) || !holds(y.fit, b) || p.activelyOwed(b) || y.lease != nil && y.lease.owes(b) {
				continue
			}
			limit--
			if k := len(list); k > 0 && list[k-1].To == b {
				list[k-1].To++
			} else if k < codec.MaxRanges {
				list = append(list, codec.BlockRange{From: b, To: b + 1})
			}
		}
	}
	return list
}

// hedgePeer returns the peer, other than x, that would deliver block n first. It returns the
// leader only if there is no other.
func (p *Plan) hedgePeer(x *peer, n uint64) (best *peer) {
	for _, y := range p.peers {
		switch {
		case y == x || !y.serves() || !holds(y.fit, n):
		case y.lease != nil && !y.lease.open(), y.lease == nil && p.now < y.backoffEnd:
		case p.silent(y), y.flying() && y.cold(): // no better than x
		case best == nil || best.id == p.leader || y.id != p.leader && y.readyFirst(p.mean) < best.readyFirst(p.mean):
			best = y
		}
	}
	return best
}

// earn raises the budget for hedges by a part of the bytes that arrived.
func (p *Plan) earn(bytes int64) {
	p.earned += bytes
	p.hedging = min(p.hedging+p.earned/hedgeEarn, p.maxHedging())
	p.earned %= hedgeEarn
}

func (p *Plan) maxHedging() int64 {
	return max(p.cfg.Window/8, hedgeFirst, int64(p.mean))
}

// refund returns the estimated cost of hedged blocks that were cancelled.
func (p *Plan) refund(blocks uint64) {
	p.hedging = min(p.hedging+int64(float64(blocks)*p.mean), p.maxHedging())
}

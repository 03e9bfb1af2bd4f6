package catchup

import (
	"cmp"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// offered records which blocks a peer has.
func (p *Plan) offered(e PeerOffered) {
	if e.Reply.Nonce != p.cfg.Session {
		p.drop(DropSession)
		return
	}
	if e.Peer == p.cfg.Self {
		p.drop(DropPeer)
		return
	}
	x := p.findOrAdd(e.Peer)
	if x.out != nil {
		return
	}
	if !x.here {
		x.here, x.backoffEnd, x.retry = true, 0, 0
		p.askPause = askMin
	}
	held, head := e.Reply.Held, e.Reply.Head.Blocks
	if of := p.cfg.Checkpoint; of.Index != 0 {
		x.hasPages = x.hasPages || e.Reply.Checkpoint == of // it keeps them while they are read, although it may state a newer checkpoint
		if held, head = nil, 0; x.hasPages {
			held, head = []codec.BlockRange{{To: of.Pages}}, of.Pages
		}
	}
	p.heldBy(x, held, head)
	if x.far = min(e.Trip, time.Second); x.far < FarTrip {
		x.far = 0
	}
	p.guessMean(e.Reply)
	switch {
	case e.Reply.Leader:
		p.leader = x.id
		p.writes.offered(p.now, e.Reply.Committed.Index)
	case p.leader == x.id:
		p.leader = ""
	}
}

// guessMean lowers the assumed size of a block to that in an offer, so that a first lease of small blocks is not too short.
func (p *Plan) guessMean(r codec.AvailabilityReply) {
	blocks := uint64(0)
	for _, held := range r.Held {
		blocks += held.Len()
	}
	if !p.sized && p.cfg.Checkpoint.Index == 0 && r.Bytes > 0 && blocks > 0 {
		p.mean = min(max(float64(r.Bytes/blocks), leastMean), firstMean)
	}
}

func (p *Plan) heldBy(x *peer, held []codec.BlockRange, head uint64) {
	x.held, x.head, x.asOf = sealed(held, head), head, p.target
	p.fit(x)
	p.findUnserved()
}

func (p *Plan) lost(e PeerLost) {
	x := p.find(e.Peer)
	if x == nil || !x.here {
		return
	}
	p.close(x)
	x.here, x.held, x.fit = false, nil, nil
	if p.leader == x.id {
		p.leader = ""
	}
	p.findUnserved()
}

// blockArrived processes a block. Only its first copy fills the hole.
func (p *Plan) blockArrived(e BlockArrived) {
	x := p.find(e.Peer)
	if x == nil || !x.serves() {
		p.drop(DropPeer)
		return
	}
	l := x.lease
	if l == nil || l.number != e.Lease {
		p.drop(DropLease)
		return
	}
	owed := l.deliver(e.Number)
	if !owed && !l.deliverLate(e.Number) {
		p.notOwed(x, e)
		return
	}
	p.heard(x, len(e.Data), cmp.Or(e.Compressed, len(e.Data)))
	missing := p.queue.missing(e.Number)
	p.measure(e.Number, len(e.Data))
	leased := p.discharge(x, e.Number, owed)
	if !missing {
		p.duplicate(x, e.sent())
		return
	}
	p.fill(x, e, leased)
}

// notOwed handles a block that is not in the lease's list. It is a duplicate, or was
// never requested.
func (p *Plan) notOwed(x *peer, e BlockArrived) {
	if e.Number >= p.cfg.From && e.Number < p.target && !p.queue.missing(e.Number) {
		p.duplicate(x, e.sent())
		return
	}
	p.drop(DropUnasked)
}

func (p *Plan) duplicate(x *peer, size uint64) {
	p.counts.Blocks[BlockDoubled]++
	p.doubled += size
	x.doubled += size
}

// heard records that a lease delivered a block of size bytes, for which the link has carried sent bytes.
func (p *Plan) heard(x *peer, size, sent int) {
	l := x.lease
	work := x.gain.add(size, sent)
	p.answered(x, work)
	if rate := x.rate.rate(); l.heard > l.opened && rate > 0 {
		p.stall.add(p.now, p.now-l.heard-take(float64(work), rate))
	}
	l.heard = p.now
	if x.strikes > 0 && l.got > 1 && p.now-l.opened >= backoffMin<<min(x.strikes, 7) {
		x.strikes = 0 // it has served for as long as its backoff lasted
	}
	x.rate.add(p.now, work)
	x.trip = x.trips.lowest(x.rate.rate())
}

// measure updates the mean size of a block. The first page of a checkpoint may be tiny, and says nothing of the others.
func (p *Plan) measure(number uint64, size int) {
	if number == 0 && p.cfg.Checkpoint.Index != 0 {
		return
	}
	if p.sized {
		p.mean += (float64(size) - p.mean) / 16
		p.usual += (float64(size) - p.usual) / 256
	} else {
		p.mean, p.usual, p.sized = float64(size), float64(size), true
	}
}

// answered takes a sample of the round trip from the first answer to a lease.
func (p *Plan) answered(x *peer, size int) {
	if l := x.lease; l.heard == l.opened { // the first answer, and the clock was not restarted
		x.trips.add(p.now-l.opened, size)
	}
	x.trip = x.trips.lowest(x.rate.rate())
}

// discharge removes the block from what the lease owes. It reports whether any lease owed
// it.
func (p *Plan) discharge(x *peer, n uint64, owed bool) bool {
	if owed && p.queue.missing(n) {
		x.lease.needed--
	}
	if n < p.queue.base {
		return false
	}
	s := p.queue.at(n)
	if owed {
		s.owed--
	}
	return owed || s.owed > 0
}

// fill accepts a missing block if it is correct and the window has room. leased says
// that a lease owed it.
func (p *Plan) fill(x *peer, e BlockArrived, leased bool) {
	owed := p.queue.at(e.Number).owed > 0 // another lease still owes it
	if leased && !owed {
		p.leased--
		p.free.add(e.Number, e.Number+1)
	}
	size := int64(len(e.Data))
	p.largest = max(p.largest, min(size, codec.MaxBlock))
	most := p.cfg.Window + p.largest
	if e.Number == p.queue.floor {
		most += p.largest
	}
	if p.queue.held+size > most {
		p.drop(DropWindow)
		return
	}
	if err := p.check(e); err != nil {
		p.drop(DropBad)
		p.distrust(x, err)
		return
	}
	p.queue.put(e.Number, e.Data, e.Leaf)
	p.grid.arrived(e.Number, x)
	if owed {
		p.leased--
		p.unneeded(e.Number)
	} else {
		p.free.remove(e.Number, e.Number+1)
	}
	p.counts.Blocks[BlockNew]++
	if x.id == p.leader {
		p.counts.LeaderBytes += e.sent()
	} else {
		p.counts.OtherBytes += e.sent()
	}
	x.blocks++
	x.bytes += e.sent()
	p.reused += uint64(e.Reused)
	p.rate.add(p.now, len(e.Data))
	p.earn(size)
}

func (p *Plan) check(e BlockArrived) error {
	if len(e.Data) == 0 || len(e.Data) > codec.MaxBlock {
		return fmt.Errorf("block %d has %d bytes", e.Number, len(e.Data))
	}
	if p.cfg.Prove {
		return p.proved(e)
	}
	if p.cfg.Check == nil {
		return nil
	}
	return p.cfg.Check(e.Number, e.Data)
}

func (p *Plan) distrust(x *peer, err error) {
	p.counts.FailedProofs++
	x.failed++
	x.out = err
	if !x.lease.cancelled {
		p.cancel(x)
	}
	p.do(Distrust{Peer: x.id, Err: err})
	p.findUnserved()
}

// unneeded tells the leases that still owe block n that another peer has delivered it.
// A lease with no other missing block is cancelled. So is the lease of a silent peer:
// its other blocks become holes. That peer fails only if the End of its lease does not
// arrive either.
func (p *Plan) unneeded(n uint64) {
	for _, x := range p.peers {
		l := x.lease
		if l == nil || l.cancelled || !l.owes(n) {
			continue
		}
		silent := p.silent(x)
		l.needed--
		if silent || l.needed == 0 {
			l.outrun = silent
			p.cancel(x)
		}
		if silent {
			p.counts.GivenUp++
		}
	}
}

// leaseEnded closes a lease and decides how soon the peer gets another one.
func (p *Plan) leaseEnded(e LeaseEnded) {
	x := p.find(e.Peer)
	if x == nil || !x.here {
		p.drop(DropPeer)
		return
	}
	l := x.lease
	if l == nil || l.number != e.End.Lease {
		p.drop(DropLease)
		return
	}
	short := false
	for _, s := range l.todo {
		short = short || s.seq <= e.End.Seq // otherwise the End and the Extend crossed
	}
	p.close(x)
	switch {
	case p.cfg.Checkpoint.Index != 0 && e.End.Reason == codec.EndUnavailable: // the peer has deleted its checkpoint, and may state it again later
		x.hasPages = false
		p.heldBy(x, nil, 0)
	case e.End.Head.Blocks > 0 || len(e.End.Held) > 0:
		p.heldBy(x, e.End.Held, e.End.Head.Blocks)
	default:
		p.findUnserved()
	}
	p.judge(x, l, e.End, short)
}

// judge decides how soon the peer gets another lease. short says that the peer did not
// deliver all blocks.
func (p *Plan) judge(x *peer, l *lease, end codec.End, short bool) {
	switch {
	case end.Reason == codec.EndBusy:
		wait := time.Duration(min(end.RetryAfter, uint64(backoffMax/time.Millisecond))) * time.Millisecond
		x.backoffEnd = p.now + max(wait, backoffMin)
		x.retry = x.backoffEnd
	case l.cancelled: // cancel's caller has decided
	case end.Reason == codec.EndRefused, short && l.got == 0:
		p.strike(x)
	case short:
		x.backoffEnd = p.now + p.jitter.spread(backoffMin)
		x.retry = x.backoffEnd
	case l.got > 0:
		x.strikes = 0
		x.drained++
		if x.rate.sampled && !x.rate.guess() {
			x.drained = 0
		}
	}
}

func (p *Plan) streamReset(e StreamReset) {
	x := p.find(e.Peer)
	if x == nil || x.lease == nil || x.lease.number != e.Lease {
		p.drop(DropLease)
		return
	}
	judged := x.lease.cancelled && !x.lease.outrun
	p.close(x)
	if !judged {
		p.strike(x)
	}
	p.findUnserved()
}

// strike records a failure. The peer then gets no lease for a while, which doubles with
// each failure.
func (p *Plan) strike(x *peer) {
	backoff := min(backoffMin<<min(x.strikes, 7), backoffMax)
	x.strikes++
	x.backoffs++
	p.counts.Rests++
	x.retry = p.now + p.jitter.spread(backoffMin)
	x.backoffEnd = max(p.now+p.jitter.spread(backoff), x.retry)
}

// close removes a peer's lease. The blocks that it did not deliver become holes.
func (p *Plan) close(x *peer) {
	if x.lease == nil {
		return
	}
	gone, _ := x.lease.tail(0)
	x.lease.needed = 0
	p.giveBack(gone)
	x.lease = nil
	x.rate.stop(p.now)
	p.fit(x)
}

// cancel cancels a lease. It stays open until its End.
func (p *Plan) cancel(x *peer) {
	gone, _ := x.lease.tail(0)
	x.lease.needed = 0
	x.lease.cancelled = true
	p.giveBack(gone)
	p.do(Send{x.id, codec.Cancel{Lease: x.lease.number}})
}

// trim removes all but the first keep blocks from a lease.
func (p *Plan) trim(x *peer, keep uint64) {
	l := x.lease
	if keep = max(keep, l.ahead()); keep >= l.owed {
		return
	}
	gone, place := l.tail(keep)
	l.needed -= p.giveBack(gone)
	l.trimmed = true
	l.seq++
	p.do(Send{x.id, codec.Trim{Lease: l.number, Seq: l.seq, Place: place}})
}

// giveBack turns removed blocks that no other lease owes into holes. It returns how
// many of the removed blocks are missing.
func (p *Plan) giveBack(gone []segment) (missing uint64) {
	for _, s := range gone {
		if s.hedge {
			p.refund(s.len())
		}
		run := s.from // the beginning of a run of new holes
		for n := s.from; n < s.to; n++ {
			hole := false
			if p.queue.missing(n) {
				missing++
			}
			if n >= p.queue.base {
				slot := p.queue.at(n)
				slot.owed--
				hole = slot.owed == 0 && slot.data == nil
			}
			if hole {
				p.leased--
				continue
			}
			p.free.add(run, n)
			run = n + 1
		}
		p.free.add(run, s.to)
	}
	return missing
}

package catchup

import "time"

// watch checks the clocks of all leases. It hedges the blocks of silent peers,
// and cancels the lease of a peer that is silent for long.
func (p *Plan) watch() {
	for _, x := range p.peers {
		l := x.lease
		if l == nil || l.cancelled {
			continue
		}
		switch silent := p.now - l.heard; {
		case silent >= x.silentAfter(p.mean):
			p.giveUp(x)
		case p.silent(x):
			p.hedge(x, silent)
		}
	}
}

// giveUp cancels the lease of a silent peer and counts a failure.
func (p *Plan) giveUp(x *peer) {
	p.counts.GivenUp++
	p.strike(x)
	p.cancel(x)
}

// silent reports whether a peer owes missing blocks and has been silent for so long
// that another peer may be asked.
func (p *Plan) silent(x *peer) bool {
	return x.flying() && p.now-x.lease.heard >= x.hedgeAfter(p.mean)
}

// setWake requests a Ticked at the next deadline. It keeps an earlier pending Wake: an
// early Ticked costs less than a new timer with each block.
func (p *Plan) setWake() {
	next := p.next()
	if next == 0 || p.wake > p.now && p.wake <= next {
		return
	}
	p.wake = next
	p.do(Wake{At: next})
}

// next returns the next deadline after now, or 0 if there is none.
func (p *Plan) next() time.Duration {
	var next time.Duration
	due := func(t time.Duration) {
		if t > p.now && (next == 0 || t < next) {
			next = t
		}
	}
	if !p.aimed || p.queue.floor < p.target {
		due(p.nextAsk)
	}
	if p.unserved.is {
		due(p.unserved.since + p.cfg.UnservedTimeout)
	}
	for _, x := range p.peers {
		p.deadlines(x, due)
	}
	return next
}

// deadlines calls due with the deadlines of one peer.
func (p *Plan) deadlines(x *peer, due func(time.Duration)) {
	if l := x.lease; l != nil {
		if l.cancelled {
			return
		}
		due(l.heard + x.silentAfter(p.mean))
		due(l.heard + x.hedgeAfter(p.mean))
		due(l.heard + x.giveUpAfter(p.mean))
		return
	}
	if x.serves() && !p.free.empty() {
		due(x.backoffEnd)
		due(x.retry)
		due(x.pace)
	}
}

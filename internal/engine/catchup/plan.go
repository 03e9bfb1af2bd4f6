package catchup

import (
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/status"
)

// Plan is one sync session. It is not safe for concurrent use: one actor owns it and
// carries out its effects in order.
type Plan struct {
	cfg     Config
	now     time.Duration
	begun   bool
	began   time.Duration
	effects []Effect

	target uint64
	aimed  bool // the target is known
	ended  bool
	err    error
	leader codec.PeerID
	writes writes

	byID    map[codec.PeerID]*peer
	peers   []*peer // by id
	servers int     // peers that can serve, as of the last event

	free   blockSet // holes below the target
	queue  queue
	grid   grid
	proofs proofs
	leased uint64  // missing blocks that are in a lease's list
	mean   float64 // mean size of the last blocks, in bytes
	usual  float64 // mean size of a block over a longer time
	sized  bool    // mean was measured

	largest int64 // size of the largest block so far, in bytes

	leafAgain time.Duration // the earliest time of the next lease for leaves alone

	hedging  int64         // the budget for hedges, in bytes
	earned   int64         // bytes that arrived and have not yet raised the budget
	lastBusy time.Duration // when something was last in flight, or nothing was missing
	unserved unserved
	lastAsk  time.Duration // time of the last broadcast
	nextAsk  time.Duration // time of the next broadcast
	askPause time.Duration // pause after the next broadcast
	wake     time.Duration // time of the pending Wake; 0: none
	jitter   jitter

	doneBytes uint64
	doubled   uint64 // bytes
	reused    uint64 // bytes
	rate      meter
	stall     stall
	growth    growth
	limitedBy stopwatch
	counts    status.SyncCounts
}

// unserved is the lowest hole without a holder.
type unserved struct {
	is    bool
	block uint64
	since time.Duration
}

// New starts a session. The first Step returns the first effects.
func New(cfg Config) *Plan {
	cfg = cfg.withDefaults()
	p := &Plan{
		cfg:      cfg,
		byID:     map[codec.PeerID]*peer{},
		queue:    queue{base: cfg.From, floor: cfg.From, stored: cfg.From},
		grid:     newGrid(cfg.cells),
		target:   cfg.From,
		mean:     firstMean,
		hedging:  hedgeFirst,
		askPause: askMin,
		jitter:   jitter{state: cfg.Seed},
		counts: status.SyncCounts{
			Blocks: map[string]uint64{BlockNew: 0, BlockDoubled: 0}, Idle: map[string]time.Duration{}, Waited: map[string]time.Duration{},
		},
	}
	p.grid.stretch(cfg.From)
	if cfg.Target > 0 {
		p.aim(cfg.Target)
	}
	return p
}

// Step processes an event and returns what to do, in order. now is the time since any
// fixed point. It never decreases. The caller may keep the slice.
func (p *Plan) Step(now time.Duration, e Event) []Effect {
	if p.ended {
		return nil
	}
	p.now = max(p.now, now)
	if !p.begun {
		p.begun, p.began, p.nextAsk, p.lastBusy = true, p.now, p.now, p.now
		p.rate.start(p.now)
	}
	if p.wake > 0 && p.now-p.wake > lateTime {
		p.wake = 0
		p.restartClocks() // this process was suspended or overloaded, and events are still queued
	}
	p.handle(e)
	p.release()
	p.count()
	if !p.finish() {
		p.serve()
	}
	p.account()
	effects := p.effects
	p.effects = nil
	return effects
}

func (p *Plan) handle(e Event) {
	switch e := e.(type) {
	case PeerOffered:
		p.offered(e)
	case PeerLost:
		p.lost(e)
	case BlockArrived:
		p.blockArrived(e)
	case LeavesArrived:
		p.leavesArrived(e)
	case RootAgreed:
		p.rootAgreed(codec.SizedRoot{Blocks: e.Blocks, Root: e.Root})
	case LeaseEnded:
		p.leaseEnded(e)
	case StreamReset:
		p.streamReset(e)
	case Stored:
		p.doneBytes += uint64(p.queue.store(e.Through))
	case LeaderChanged:
		p.leader = e.Peer
	case Ticked:
		p.wake = 0
		p.findUnserved()
	}
}

// count updates servers.
func (p *Plan) count() {
	p.servers = 0
	for _, x := range p.peers {
		if x.serves() {
			p.servers++
		}
	}
}

// serve checks the leases' clocks and assigns work.
func (p *Plan) serve() {
	p.watch()
	p.assign()
	p.broadcast()
	if p.fail() {
		return
	}
	if p.flying() || p.free.empty() {
		p.lastBusy = p.now
	}
	p.setWake()
}

func (p *Plan) do(e Effect) { p.effects = append(p.effects, e) }

func (p *Plan) drop(why string) { p.counts.Blocks[why]++ }

// aim raises the target to n blocks.
func (p *Plan) aim(n uint64) {
	p.aimed = true
	defer func() { p.growth.add(p.now, p.target) }()
	if n <= p.target {
		return
	}
	p.free.add(p.target, n)
	p.target = n
	p.grid.stretch(n)
	p.findUnserved()
}

// restartClocks restarts the clocks of all leases. It is called after a pause of this process,
// for which no peer is to blame.
func (p *Plan) restartClocks() {
	for _, x := range p.peers {
		if x.lease != nil {
			x.lease.heard = p.now
			x.rate.start(p.now)
		}
	}
}

// release hands the next blocks to the storer, unless it is still busy. So the slower
// the disk syncs, the more blocks share a sync.
func (p *Plan) release() {
	q := &p.queue
	if q.ready > 0 && q.unstored == 0 {
		r := q.release(max(p.cfg.Window/releaseShare, 1))
		r.More = q.base < p.target && (q.ready > 0 || p.rate.exceeds(p.now, fastRate))
		p.do(r)
	}
	p.proofs.forget(q.floor)
}

// finish ends the session when all blocks are stored.
func (p *Plan) finish() bool {
	if !p.aimed || p.queue.stored < p.target {
		return false
	}
	p.end(nil)
	p.do(Finish{})
	return true
}

// fail ends the session when a block had no holder for too long.
func (p *Plan) fail() bool {
	due := func() bool { return p.unserved.is && p.now-p.unserved.since >= p.cfg.UnservedTimeout }
	if !due() {
		return false
	}
	if p.findUnserved(); !due() { // a late block may have filled it
		return false
	}
	u := p.unserved
	err := &UnservedError{Block: u.block, Waited: p.now - u.since, Peers: p.servers}
	p.end(err)
	p.do(Fail{Err: err})
	return true
}

func (p *Plan) end(err error) {
	p.ended, p.err = true, err
	for _, x := range p.peers {
		if x.lease != nil && !x.lease.cancelled {
			x.lease.cancelled = true
			p.do(Send{x.id, codec.Cancel{Lease: x.lease.number}})
		}
	}
}

// findUnserved updates unserved.
func (p *Plan) findUnserved() {
	block, is := p.lowestUnheld()
	switch {
	case !is:
		p.unserved = unserved{}
	case p.unserved.is:
		p.unserved.block = block
	default:
		p.unserved = unserved{is: true, block: block, since: p.now}
		p.nextAsk, p.askPause = min(p.nextAsk, p.now), askMin
	}
}

// lowestUnheld returns the lowest hole without a holder. Before the target is known, it
// returns the first block while there is no peer.
func (p *Plan) lowestUnheld() (uint64, bool) {
	var union blockSet
	none := true
	for _, x := range p.peers {
		if !x.serves() {
			continue
		}
		none = false
		for _, r := range p.servable(x) {
			union.add(r.From, r.To)
		}
	}
	if !p.aimed {
		return p.cfg.From, none
	}
	for _, r := range p.free.ranges {
		for _, h := range union.ranges {
			if h.From <= r.From && r.From < h.To {
				r.From = min(h.To, r.To)
			}
		}
		if r.From < r.To {
			return r.From, true
		}
	}
	return 0, false
}

// broadcast asks all peers for their blocks again while some are missing, at growing
// intervals.
func (p *Plan) broadcast() {
	if p.now < p.nextAsk || p.aimed && p.queue.floor >= p.target {
		return
	}
	p.do(Broadcast{})
	p.lastAsk = p.now
	p.nextAsk = p.now + p.jitter.spread(p.askPause)
	p.askPause = min(2*p.askPause, askMax)
}

// refresh brings the next broadcast forward when an idle peer may have more blocks than
// it stated: its offer is older than the target.
func (p *Plan) refresh() {
	if p.free.empty() {
		return
	}
	for _, x := range p.peers {
		waits := x.idle == ReasonNothing || x.idle == ReasonAsked
		if waits && x.head < p.target && x.asOf < p.target {
			p.nextAsk = min(p.nextAsk, max(p.now, p.lastAsk+askIdle))
			return
		}
	}
}

// find returns a peer, connected or not, or nil if it never made an offer.
func (p *Plan) find(id codec.PeerID) *peer { return p.byID[id] }

// findOrAdd returns a peer, and adds it if it is new.
func (p *Plan) findOrAdd(id codec.PeerID) *peer {
	if x := p.byID[id]; x != nil {
		return x
	}
	x := &peer{id: id, ordinal: len(p.peers) + 1, numbers: p.cfg.Lease, stall: &p.stall}
	i, _ := slices.BinarySearchFunc(p.peers, id, func(x *peer, id codec.PeerID) int {
		return strings.Compare(string(x.id), string(id))
	})
	p.peers = slices.Insert(p.peers, i, x)
	p.byID[id] = x
	return x
}

package catchup

import (
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/logmesh/logmesh/codec"
)

const session = 7

// world runs a Plan with simulated peers and a simulated disk, in virtual time. It
// checks the invariants.
type world struct {
	t      tester
	plan   *Plan
	cfg    Config
	now    time.Duration
	queue  timeline
	seq    int
	rng    *rand.Rand
	size   func(n uint64) int
	peers  map[codec.PeerID]*simPeer
	ids    []codec.PeerID
	disk   float64 // bytes/s; 0: unlimited
	diskAt time.Duration
	asleep time.Duration // the plan gets no events before
	ours   []span        // times in which this process was the bottleneck

	steps    int
	told     uint64 // number of BlockArrived events
	wakes    int
	ticks    int    // consecutive Ticked events without another event
	released uint64 // next block expected
	finished bool
	failed   error
	doneAt   time.Duration
	asked    int // number of broadcasts
	out      map[codec.PeerID]error
	onAsk    func()
	onStep   func(Event) // called after each event
	tree     forest

	idleAt time.Duration // since when replay has nothing to apply; < 0: it has
	gaps   []time.Duration
	first  time.Duration

	leafLeases int // leases for leaves alone
	groupsSent int // proof groups that were sent
}

// tester is *testing.T, *testing.B or *rapid.T.
type tester interface {
	Helper()
	Log(args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

type moment struct {
	at  time.Duration
	seq int
	do  func()
}

type timeline []moment

func (q timeline) Len() int { return len(q) }
func (q timeline) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].seq < q[j].seq
}
func (q timeline) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *timeline) Push(x any)   { *q = append(*q, x.(moment)) }
func (q *timeline) Pop() any {
	old := *q
	m := old[len(old)-1]
	*q = old[:len(old)-1]
	return m
}

// simPeer is a provider and the fetcher that talks to it.
type simPeer struct {
	id     codec.PeerID
	rate   float64       // bytes/s
	trip   time.Duration // delay in one direction
	held   []codec.BlockRange
	head   uint64
	leader bool
	wobble float64 // part by which its rate varies, each second

	// faults
	stalls []span        // times in which its line carries nothing
	deaf   []span        // times in which it reads nothing
	deep   bool          // its stream takes any amount of data
	lose   float64       // part of the blocks and Ends that are lost
	double float64       // part of the blocks that are sent twice
	forge  bool          // it sends leaves that do not prove
	lie    float64       // part of the blocks that are replaced by one outside the list
	junk   float64       // part of the blocks that fail their check
	short  float64       // probability of an End after each block
	jitter time.Duration // more delay, in any order

	joins  time.Duration      // when it sends its first offer
	has    []codec.BlockRange // the blocks that it has; nil: held
	gone   bool               // not connected
	pruned float64            // part of its blocks, the oldest, that is pruned

	lease  *simLease
	life   int // number of its stream
	last   uint64
	seq    uint64
	opened map[uint64]bool
	sentAt time.Duration // when its line is free
	open   uint64        // the plan's open lease, 0: none
}

// span is a time interval. It does not include to.
type span struct{ from, to time.Duration }

const never = 1000 * time.Hour

// transmit sends bytes after the data that is already on the line.
func (x *simPeer) transmit(now time.Duration, size int) {
	t := max(x.sentAt, now)
	left := take(float64(size), x.rateAt(t))
	for _, s := range x.stalls {
		switch {
		case t >= s.to:
		case t+left <= s.from:
			x.sentAt = t + left
			return
		default:
			left -= max(0, s.from-t)
			t = s.to
		}
	}
	x.sentAt = t + left
}

// rateAt returns the rate of the peer's line at a time.
func (x *simPeer) rateAt(t time.Duration) float64 {
	if x.wobble == 0 {
		return x.rate
	}
	jitter := jitter{state: uint64(t/time.Second) + 1e6*uint64(len(x.id)+int(x.id[0])*31+int(x.id[len(x.id)-1]))}
	return x.rate * (1 + x.wobble*(4*(jitter.spread(time.Second).Seconds()-1)-1))
}

// unsent returns how long the data takes that the provider keeps in its stream.
func (x *simPeer) unsent() time.Duration {
	if x.deep {
		return never
	}
	return unsentTime
}

// covers reports whether t lies in one of spans.
func covers(spans []span, t time.Duration) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.from <= t && t < s.to })
}

type simLease struct {
	number, seq uint64
	tree        uint64
	leaves      bool              // the lease is for leaves alone
	proved      map[uint64]bool   // groups
	first       []codec.WantRange // single blocks, sent before the list
	list        []codec.WantRange
	sent, upTo  uint64
	lastBlock   uint64
	ended       bool
}

// testWindow is the window of the scripts and scenarios that name none.
const testWindow = 64 << 20

func newWorld(t tester, cfg Config, seed uint64) *world {
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), peers: map[codec.PeerID]*simPeer{},
		tree: forest{}, size: func(uint64) int { return 256 << 10 }, out: map[codec.PeerID]error{}, idleAt: -1,
	}
	cfg.Session, cfg.Seed = session, seed
	if cfg.Window == 0 {
		cfg.Window = testWindow
	}
	if cfg.Check == nil {
		cfg.Check = w.check
	}
	w.cfg, w.released = cfg, cfg.From
	w.plan = New(cfg)
	return w
}

// marks holds the data of all blocks: eight bytes for each number modulo marksMod. So
// blocks need no memory of their own.
var marks = func() []byte {
	b := make([]byte, 0, 8*marksMod+codec.MaxBlock)
	for n := range cap(b) / 8 {
		b = binary.BigEndian.AppendUint64(b, uint64(n%marksMod))
	}
	return b[:cap(b)]
}()

const marksMod = 4096

// data returns block n, which is read-only.
func (w *world) data(n uint64) []byte {
	from := n % marksMod * 8
	return marks[from : from+uint64(max(w.size(n), 8))]
}

var errJunk = errors.New("junk")

func (w *world) check(n uint64, data []byte) error {
	if binary.BigEndian.Uint64(data) != n%marksMod {
		return errJunk
	}
	return nil
}

func (w *world) at(d time.Duration, do func()) {
	w.seq++
	heap.Push(&w.queue, moment{w.now + d, w.seq, do})
}

// peer adds a peer with blocks [from, to).
func (w *world) peer(id codec.PeerID, rate float64, trip time.Duration, from, to uint64) *simPeer {
	x := &simPeer{id: id, rate: rate, trip: trip, head: to, opened: map[uint64]bool{}}
	if from < to {
		x.held = []codec.BlockRange{{From: from, To: to}}
	}
	w.peers[id] = x
	w.ids = append(w.ids, id)
	slices.Sort(w.ids)
	return x
}

func (w *world) offer(x *simPeer) {
	w.step(PeerOffered{Peer: x.id, Reply: codec.AvailabilityReply{
		Nonce: session, Held: x.held, Head: codec.Head{Blocks: x.head}, Leader: x.leader,
	}})
}

func (w *world) offerAll() {
	for _, id := range w.ids {
		w.offer(w.peers[id])
	}
}

func (w *world) step(e Event) {
	if w.now < w.asleep {
		w.at(w.asleep-w.now, func() { w.step(e) })
		return
	}
	w.steps++
	if _, ok := e.(BlockArrived); ok {
		w.told++
	}
	if w.steps > 2_000_000 {
		w.t.Fatalf("at %v: no end", w.now)
	}
	if _, ok := e.(Ticked); !ok {
		w.ticks = 0
	} else if w.ticks > 200 {
		w.t.Fatalf("at %v: the plan polls", w.now)
	}
	if _, ok := e.(PeerLost); ok {
		w.hangUp(w.peers[e.(PeerLost).Peer])
	}
	for _, f := range w.plan.Step(w.now, e) {
		w.do(f)
	}
	w.gauge()
	if w.onStep != nil {
		w.onStep(e)
	}
	if err := w.plan.Stuck(w.now); err != nil {
		w.t.Fatalf("at %v, after %T: %v", w.now, e, err)
	}
	if w.plan.target-w.cfg.From < 1000 {
		w.audit()
	}
	if held := w.plan.queue.held; held > w.plan.cfg.Window+2*codec.MaxBlock {
		w.t.Fatalf("%d bytes held in a window of %d", held, w.plan.cfg.Window)
	}
}

func (w *world) hangUp(x *simPeer) {
	x.life++
	x.lease, x.open = nil, 0
	x.sentAt = min(x.sentAt, w.now)
}

// run continues until the session ends, or until limit.
func (w *world) run(limit time.Duration) {
	w.t.Helper()
	for len(w.queue) > 0 && w.queue[0].at <= limit && !w.finished && w.failed == nil {
		m := heap.Pop(&w.queue).(moment)
		w.now = max(w.now, m.at)
		m.do()
	}
	if w.finished && w.released != w.plan.target {
		w.t.Fatalf("finished with block %d released of %d", w.released, w.plan.target)
	}
}

func (w *world) do(f Effect) {
	switch f := f.(type) {
	case Send:
		w.sent(w.peers[f.Peer], f.Message)
	case Release:
		w.release(f)
	case Broadcast:
		w.asked++
		if w.onAsk != nil {
			w.at(0, w.onAsk)
		}
	case Wake:
		if f.At <= w.now {
			w.t.Fatalf("at %v: Wake at %v", w.now, f.At)
		}
		w.wakes++
		wake := w.wakes
		w.at(f.At-w.now, func() {
			if w.wakes == wake { // no later one has replaced it
				w.ticks++
				w.step(Ticked{})
			}
		})
	case Distrust:
		w.out[f.Peer] = f.Err
	case Finish:
		w.finished, w.doneAt = true, w.now
	case Fail:
		w.failed, w.doneAt = f.Err, w.now
	}
}

// sent handles a message to a peer.
func (w *world) sent(x *simPeer, m any) {
	switch f := m.(type) {
	case codec.Fetch:
		if x.open != 0 || x.opened[f.Lease] || f.Lease <= x.last || !sound(f.Ranges) {
			w.t.Fatalf("at %v: %+v, while %d is open, last %d", w.now, f, x.open, x.last)
		}
		x.open, x.last, x.seq = f.Lease, f.Lease, 0
		if f.Leaves {
			w.leafLeases++
		}
		w.toPeer(x, func() {
			x.lease = &simLease{number: f.Lease, tree: f.Tree, leaves: f.Leaves, proved: map[uint64]bool{}, list: f.Ranges, upTo: 1 << 60}
			w.send(x, x.lease)
		})
	case codec.Extend:
		w.sequence(x, f.Lease, f.Seq)
		if !sound(f.Ranges) {
			w.t.Fatalf("at %v: %+v", w.now, f)
		}
		w.toPeer(x, func() {
			if l := x.lease; l != nil && l.number == f.Lease && !l.ended {
				l.seq = f.Seq
				if !f.First {
					l.list = append(l.list, f.Ranges...)
					return
				}
				for _, r := range f.Ranges {
					for n := r.From; n < r.To; n++ {
						l.first = append(l.first, codec.WantRange{From: n, To: n + 1, Proved: r.Proved})
					}
				}
			}
		})
	case codec.Trim:
		w.sequence(x, f.Lease, f.Seq)
		w.toPeer(x, func() {
			if l := x.lease; l != nil && l.number == f.Lease && !l.ended {
				l.upTo, l.seq = f.Place, f.Seq
			}
		})
	case codec.Cancel:
		w.cancel(x, f.Lease)
	}
}

func (w *world) sequence(x *simPeer, lease, seq uint64) {
	if x.open == 0 && lease == x.last && w.asleep > 0 {
		return // the fetcher has seen an End that waits for the plan
	}
	if x.open != lease || seq != x.seq+1 {
		w.t.Fatalf("at %v: lease %d seq %d, while %d seq %d is open", w.now, lease, seq, x.open, x.seq)
	}
	x.seq = seq
}

func sound(ranges []codec.WantRange) bool {
	empty := func(r codec.WantRange) bool { return r.From >= r.To }
	return len(ranges) > 0 && len(ranges) <= codec.MaxRanges && !slices.ContainsFunc(ranges, empty)
}

func list(ranges []codec.WantRange) (out []codec.BlockRange) {
	for _, r := range ranges {
		out = append(out, codec.BlockRange{From: r.From, To: r.To})
	}
	return out
}

func (w *world) toPeer(x *simPeer, do func()) {
	life := x.life
	at := w.now + x.trip
	for _, s := range x.deaf {
		if s.from <= at && at < s.to {
			at = s.to
		}
	}
	w.at(at-w.now, func() {
		if x.life == life {
			do()
		}
	})
}

// cancel is the fetcher's part. It resets the stream if no End arrives.
func (w *world) cancel(x *simPeer, lease uint64) {
	if x.open == 0 && lease == x.last && w.asleep > 0 {
		return // its End waits for the plan
	}
	if x.open != lease {
		w.t.Fatalf("at %v: cancel %d, while %d is open", w.now, lease, x.open)
	}
	w.toPeer(x, func() {
		if x.lease != nil && x.lease.number == lease && !x.lease.ended {
			w.sendEnd(x, x.lease, codec.EndCancelled)
		}
	})
	life := x.life
	w.at(max(time.Second, 8*x.trip), func() {
		if x.life == life && x.open == lease {
			w.hangUp(x)
			w.step(StreamReset{x.id, lease})
		}
	})
}

func (w *world) release(f Release) {
	if f.First != w.released || len(f.Blocks) == 0 {
		w.t.Fatalf("at %v: released block %d, want %d", w.now, f.First, w.released)
	}
	if w.first == 0 {
		w.first = w.now
	}
	var size int64
	for i, data := range f.Blocks {
		if err := w.check(f.First+uint64(i), data); err != nil {
			w.t.Fatalf("released block %d: %v", f.First+uint64(i), err)
		}
		size += int64(len(data))
	}
	w.released += uint64(len(f.Blocks))
	if f.More && w.released == w.plan.target {
		w.t.Fatalf("at %v: the last blocks would wait for further ones", w.now)
	}
	if w.disk > 0 {
		w.diskAt = max(w.diskAt, w.now) + take(float64(size), w.disk)
	}
	through := w.released
	w.at(max(0, w.diskAt-w.now), func() { w.step(Stored{Through: through}) })
}

// next returns the next block of the lease.
func (l *simLease) next() (n uint64, proved, ok bool) {
	if len(l.first) > 0 {
		return l.first[0].From, l.first[0].Proved, true
	}
	place := l.sent
	if place >= l.upTo {
		return 0, false, false
	}
	for _, r := range l.list {
		if place < r.To-r.From {
			return r.From + place, r.Proved, true
		}
		place -= r.To - r.From
	}
	return 0, false, false
}

// send is the provider's part. It sends a block, and the next one when the line is
// free.
func (w *world) send(x *simPeer, l *simLease) {
	if x.lease != l || l.ended {
		return
	}
	n, proved, ok := l.next()
	keep := x.unsent()
	if !ok && !x.deep {
		keep = 0 // an Extend may arrive until the last byte is sent
	}
	if wait := x.sentAt - w.now - keep; wait > 0 {
		w.again(x, l, wait)
		return
	}
	switch {
	case !ok && l.sent >= l.upTo:
		w.sendEnd(x, l, codec.EndTrimmed)
		return
	case !ok:
		w.sendEnd(x, l, codec.EndDone)
		return
	case l.leaves:
		w.prove(x, l, n)
		l.sent++
		w.again(x, l, 0)
		return
	case !holds(x.held, n), len(x.has) > 0 && !holds(x.has, n), w.rng.Float64() < x.short, l.tree > x.head:
		w.sendEnd(x, l, codec.EndUnavailable)
		return
	}
	if l.tree > 0 && !proved {
		w.prove(x, l, n)
	}
	if len(l.first) > 0 {
		l.first = l.first[1:]
	} else {
		l.sent++
	}
	l.lastBlock = n
	data := w.data(n)
	x.transmit(w.now, len(data))
	w.arrive(x, l.number, n, data)
	w.again(x, l, 0)
}

func (w *world) again(x *simPeer, l *simLease, d time.Duration) {
	life := x.life
	w.at(d, func() {
		if x.life == life {
			w.send(x, l)
		}
	})
}

func (w *world) arrive(x *simPeer, lease, n uint64, data []byte) {
	if w.rng.Float64() < x.lie {
		n += 1 + w.rng.Uint64N(100)
	}
	if w.rng.Float64() < x.junk {
		data = marks[(n+1)%marksMod*8:][:len(data)]
	}
	leaf := codec.Hash{1}
	if w.check(n, data) == nil {
		leaf = w.leaf(n)
	}
	times := 1
	if w.rng.Float64() < x.lose {
		times = 0
	} else if w.rng.Float64() < x.double {
		times = 2
	}
	for range times {
		w.fromPeer(x, func() { w.step(BlockArrived{Peer: x.id, Lease: lease, Number: n, Data: data, Leaf: leaf}) })
	}
}

func (w *world) leaf(n uint64) codec.Hash { return w.tree.node(0, n) }

func (w *world) root(n uint64) RootAgreed {
	root, err := codec.RootOf(n, w.tree.between(0, n))
	if err != nil {
		w.t.Fatalf("%v", err)
	}
	return RootAgreed{Blocks: n, Root: root}
}

// prove sends the leaves of n's group, once for each lease.
func (w *world) prove(x *simPeer, l *simLease, n uint64) {
	group := n / codec.ProofGroup
	if l.proved[group] || n >= l.tree {
		return
	}
	l.proved[group] = true
	w.groupsSent++
	from := group * codec.ProofGroup
	to := min(from+codec.ProofGroup, l.tree)
	m := codec.Leaves{Lease: l.number, Group: group, Tree: l.tree, Left: w.tree.between(0, from), Right: w.tree.between(to, l.tree)}
	for b := from; b < to; b++ {
		m.Leaves = append(m.Leaves, w.leaf(b))
	}
	if x.forge {
		m.Leaves[0] = codec.Hash{1}
	}
	x.transmit(w.now, 48*int(to-from))
	w.fromPeer(x, func() { w.step(LeavesArrived{x.id, m}) })
}

// forest returns the nodes of the block tree over simulated blocks.
type forest map[codec.TreeNode]codec.Hash

func (f forest) node(level uint, number uint64) codec.Hash {
	id := codec.TreeNode{Level: level, Number: number}
	if h, ok := f[id]; ok {
		return h
	}
	h := codec.Leaf(binary.BigEndian.AppendUint64(nil, number))
	if level > 0 {
		h = codec.Node(f.node(level-1, 2*number), f.node(level-1, 2*number+1))
	}
	f[id] = h
	return h
}

// between returns the compact range of the blocks [from, to).
func (f forest) between(from, to uint64) (out []codec.Hash) {
	for _, id := range codec.RangeNodes(from, to) {
		out = append(out, f.node(id.Level, id.Number))
	}
	return out
}

// fromPeer delivers data from the peer, in order unless the peer has jitter.
func (w *world) fromPeer(x *simPeer, do func()) {
	d := max(0, x.sentAt-w.now) + x.trip
	if x.jitter > 0 {
		d += time.Duration(w.rng.Int64N(int64(x.jitter)))
	}
	life := x.life
	w.at(d, func() {
		if x.life == life || x.jitter > 0 { // a closed stream delivers nothing
			do()
		}
	})
}

func (w *world) sendEnd(x *simPeer, l *simLease, why codec.EndReason) {
	l.ended = true
	end := codec.End{
		Lease: l.number, Seq: l.seq, Sent: l.sent, Last: l.lastBlock, Reason: why,
		Held: x.held, Head: codec.Head{Blocks: x.head},
	}
	if w.rng.Float64() < x.lose {
		return
	}
	w.fromPeer(x, func() {
		if x.open == l.number {
			x.open = 0
		}
		w.step(LeaseEnded{x.id, end})
	})
}

// report formats the part of each peer.
func (w *world) report() string {
	s := w.plan.Status()
	out := fmt.Sprintf("%.2f s, %.1f MB/s, %d steps, %d wakes, %d hedges, doubled %.2f %%", w.doneAt.Seconds(),
		float64(s.Bytes)/w.doneAt.Seconds()/1e6, w.steps, w.wakes, s.Counts.Hedges, 100*float64(s.Doubled)/float64(max(s.Bytes, 1)))
	for _, x := range s.Peers {
		out += fmt.Sprintf("; %s %.1f %%", x.Peer, 100*float64(x.Blocks)/float64(max(s.Done, 1)))
	}
	return out
}

// audit checks the plan's counters against its leases and blocks.
func (w *world) audit() {
	p := w.plan
	for _, x := range p.peers {
		if x.lease == nil {
			continue
		}
		owed, needed := uint64(0), uint64(0)
		for _, s := range x.lease.todo {
			for n := s.from; n < s.to; n++ {
				owed++
				if p.queue.missing(n) {
					needed++
				}
			}
		}
		if owed != x.lease.owed || needed != x.lease.needed {
			w.t.Fatalf("lease of %s: owed %d needed %d, counted %d %d", x.id, x.lease.owed, x.lease.needed, owed, needed)
		}
	}
	leased := uint64(0)
	for i, s := range p.queue.slots {
		n := p.queue.base + uint64(i)
		if s.owed > 0 && s.data == nil {
			leased++
		}
		hole := s.owed == 0 && s.data == nil && n < p.target
		if hole != p.free.has(n) {
			w.t.Fatalf("block %d: owed %d, here %v, hole %v", n, s.owed, s.data != nil, p.free.has(n))
		}
	}
	if leased != p.leased {
		w.t.Fatalf("leased %d, counted %d", p.leased, leased)
	}
}

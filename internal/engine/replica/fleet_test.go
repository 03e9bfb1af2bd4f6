package replica

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

const maxLag = 90 * time.Second

var epoch = time.Unix(1_800_000_000, 0)

// fleet runs Children and Places on a timeline. Heads have no signatures and no entries. A message takes half of the longer
// round trip of its two nodes.
type fleet struct {
	dice   *rand.Rand
	now    time.Time
	events events
	count  int

	nodes                    map[codec.PeerID]*node
	servers, feeders, leaves []*node

	commit     codec.Index
	committed  map[codec.Index]time.Time
	noQuorum   bool
	signing    bool
	proposedAt time.Time
	delays     []time.Duration // from commit to applied, on leaves
}

type event struct {
	at    time.Time
	count int
	do    func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at.Before(e[j].at) || e[i].at.Equal(e[j].at) && e[i].count < e[j].count
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

type node struct {
	f    *fleet
	id   codec.PeerID
	trip time.Duration

	head   codec.Claim
	headAt time.Time

	places  *Places // nil on a leaf
	limit   int
	waiting []*exchange

	child  *Child // nil on a server
	asking *exchange
	wakeAt time.Time

	crashed, silent bool
	hidden          bool // leaves cannot dial it
	withholds, lies bool
	probes          int // that it has got
}

// exchange is a request on its way.
type exchange struct {
	Request
	from     *node
	follow   codec.Follow
	answered bool // by the parent
	over     bool // for the child
}

func newFleet(seed uint64, servers, feeders, leaves int) *fleet {
	f := &fleet{dice: rand.New(rand.NewPCG(seed, 0)), now: epoch, nodes: map[codec.PeerID]*node{}, commit: 1, committed: map[codec.Index]time.Time{}}
	var ids []codec.PeerID
	for i := range servers {
		f.servers = append(f.servers, f.add(fmt.Sprint("server", i), 1000))
		ids = append(ids, f.servers[i].id)
	}
	for i := range feeders {
		f.feeders = append(f.feeders, f.add(fmt.Sprint("feeder", i), 500))
	}
	for i := range leaves {
		f.leaves = append(f.leaves, f.add(fmt.Sprint("leaf", i), 0))
	}
	for _, n := range slices.Concat(f.feeders, f.leaves) {
		n.child = NewChild(f.now, maxLag, n.limit > 0, f.dice)
		n.child.SetPeers(ids, ids)
		f.after(0, n.step)
	}
	f.every(HeadEvery, f.propose)
	f.every(ShareEvery, func() {
		leader := f.servers[servers-1]
		for _, s := range f.servers[:servers-1] {
			if !s.crashed && !s.silent {
				leader.places.Learn(f.now, s.id, s.places.Name(false))
				s.places.Learn(f.now, leader.id, leader.places.Name(true))
			}
		}
	})
	return f
}

func (f *fleet) add(id string, limit int) *node {
	n := &node{f: f, id: codec.PeerID(id), limit: limit, trip: time.Duration(10+f.dice.IntN(91)) * time.Millisecond}
	if f.nodes[n.id] = n; limit > 0 {
		n.places = NewPlaces(n.id, limit, f.dice)
		f.every(time.Second, func() { n.places.Expire(f.now) })
	}
	return n
}

func (f *fleet) after(d time.Duration, do func()) {
	f.count++
	heap.Push(&f.events, event{f.now.Add(d), f.count, do})
}

func (f *fleet) every(d time.Duration, do func()) { f.after(d, func() { do(); f.every(d, do) }) }

func (f *fleet) run(d time.Duration) {
	end := f.now.Add(d)
	for !f.events[0].at.After(end) {
		e := heap.Pop(&f.events).(event)
		f.now = e.at
		e.do()
	}
	f.now = end
}

func way(a, b *node) time.Duration { return max(a.trip, b.trip) / 2 }

// write commits an entry.
func (f *fleet) write() {
	f.commit++
	f.committed[f.commit] = f.now
	f.propose()
}

// propose is the leader, which is the last server.
func (f *fleet) propose() {
	if f.noQuorum || f.signing {
		return
	}
	leader := f.servers[len(f.servers)-1]
	f.signing = true
	f.after(max(0, HeadGap-f.now.Sub(f.proposedAt)), func() {
		head, at := codec.Claim{Index: f.commit, Time: f.now.UnixNano(), Leader: leader.id}, f.now
		f.proposedAt = at
		f.after(2*way(leader, f.servers[0]), func() {
			for _, s := range f.servers {
				f.after(way(leader, s), func() { s.got(head, at) })
			}
			if f.signing = false; f.commit > head.Index {
				f.propose()
			}
		})
	})
}

// got applies a head.
func (n *node) got(head codec.Claim, at time.Time) {
	if !head.After(n.head) || n.withholds && n.head.Index > 0 {
		return
	}
	for i := n.head.Index + 1; i <= head.Index && n.limit == 0 && n.head.Index > 0; i++ {
		n.f.delays = append(n.f.delays, n.f.now.Sub(n.f.committed[i]))
	}
	n.head, n.headAt = head, at
	n.waiting = slices.DeleteFunc(n.waiting, n.answerDue)
}

func (n *node) current() bool { return n.head.Index == n.f.commit && n.f.now.Sub(n.headAt) <= maxLag }

func (n *node) step() {
	f := n.f
	if n.crashed {
		return
	}
	due, wake := n.child.Next(f.now)
	for _, r := range due {
		n.send(r)
	}
	if !wake.IsZero() && (!n.wakeAt.After(f.now) || wake.Before(n.wakeAt)) {
		n.wakeAt = wake
		f.after(wake.Sub(f.now), n.step)
	}
}

func (n *node) send(r Request) {
	f, to := n.f, n.f.nodes[r.To]
	x := &exchange{Request: r, from: n, follow: codec.Follow{Index: n.head.Index, Wait: Millis(r.Wait), Self: codec.Replica{Places: uint32(n.limit)}}}
	if r.Eager {
		x.follow.Time = max(n.head.Time, 1)
	}
	if n.places != nil {
		x.follow.Addrs, x.follow.Free, x.follow.Self.Stale = []string{"there"}, uint32(n.places.Free()), n.head.Index == 0
	}
	way, dial := way(n, to), time.Duration(0)
	if r.To != n.child.Parent() {
		dial = 8 * way // TCP, TLS, the protocol and the bond
	}
	if !r.Probe {
		if old := n.asking; old != nil && !old.over {
			old.over, old.answered = true, true
			f.nodes[old.To].places.Release(n.id)
		}
		n.asking = x
	}
	f.after(dial+r.Patience, func() { x.end(Result{Outcome: Silent}) })
	f.after(dial+way, func() { to.asked(x) })
}

func (x *exchange) end(r Result) {
	n := x.from
	if x.over || n.crashed {
		return
	}
	if x.over = true; !x.Probe && r.Outcome == Fed {
		n.got(r.Head, n.f.now.Add(-r.Age))
	}
	n.child.Answered(n.f.now, x.Request, r)
	n.step()
}

func (n *node) reply(x *exchange, r Result) {
	if x.answered = true; !n.silent {
		n.f.after(way(n, x.from), func() { x.end(r) })
	}
}

func (n *node) named() (ids []codec.PeerID) {
	for _, c := range n.places.Name(true) {
		ids = append(ids, c.Peer)
	}
	return ids
}

func (n *node) asked(x *exchange) {
	if n.crashed || n.hidden || n.head.Index == 0 && n.child != nil {
		n.reply(x, Result{Outcome: Refused})
		return
	}
	if x.Probe {
		n.probes++
	} else {
		ok, displaced := n.places.Take(n.f.now, x.from.id, &x.follow)
		if !ok {
			n.reply(x, Result{Outcome: Refused, Feeders: n.named()})
			return
		}
		if displaced != "" {
			if y := n.f.nodes[displaced].asking; !y.answered && y.To == n.id {
				n.reply(y, Result{Outcome: Refused, Feeders: n.named()})
			}
		}
	}
	if !n.answerDue(x) {
		n.waiting = append(n.waiting, x)
		n.f.after(x.Wait, func() { n.answer(x) })
	}
}

// answerDue answers a request if there is news for it. It reports whether the request has its answer.
func (n *node) answerDue(x *exchange) bool {
	m := &x.follow
	if x.Probe && n.head.Index > 0 || n.head.Index > m.Index || m.Time != 0 && n.head.After(codec.Claim{Index: m.Index, Time: m.Time}) {
		n.answer(x)
	}
	return x.answered
}

func (n *node) answer(x *exchange) {
	if x.answered {
		return
	}
	r := Result{Head: n.head, Age: n.f.now.Sub(n.headAt), Orphan: n.child != nil && n.child.Orphan(n.f.now)}
	switch {
	case n.lies:
		r = Result{Outcome: Lied}
	case n.withholds:
		r.Age = 0
	}
	if !x.Probe {
		n.places.Answered(n.f.now, x.from.id)
	} else if !n.places.Room(x.from.id, x.from.limit > 0) {
		r.Outcome = Refused
	}
	if x.Move {
		r.Feeders = n.named()
	}
	n.reply(x, r)
}

// crash ends a node's process, which resets its connections.
func (n *node) crash() {
	for _, x := range n.waiting {
		if !x.answered {
			n.reply(x, Result{Outcome: Refused})
		}
	}
	n.crashed = true
}

func childrenOf(parent *node, all []*node) []*node {
	return slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return n.child.Parent() != parent.id })
}

// share returns the part of some nodes that is current.
func share(nodes []*node) float64 {
	return float64(len(slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !n.current() }))) / float64(len(nodes))
}

// until runs the fleet until a share of some nodes is current, and returns the time that this takes.
func (f *fleet) until(t *testing.T, nodes []*node, least float64, limit time.Duration) time.Duration {
	t.Helper()
	require.NotEmpty(t, nodes)
	began := f.now
	for share(nodes) < least {
		require.Less(t, f.now.Sub(began), limit, "%.3f of %d are current", share(nodes), len(nodes))
		f.run(time.Second / 2)
	}
	return f.now.Sub(began)
}

func (f *fleet) switches() (sum uint64) {
	for _, n := range slices.Concat(f.feeders, f.leaves) {
		sum += n.child.Switches()
	}
	return sum
}

func TestTenThousandLeaves(t *testing.T) {
	f := newFleet(1, 3, 25, 10_000)
	took := f.until(t, f.leaves, 1, 120*time.Second)
	t.Logf("all are current after %v", took)

	f.run(10*time.Minute - took)
	atServers := 0
	for _, s := range f.servers {
		atServers += len(childrenOf(s, f.leaves))
	}
	t.Logf("the servers feed %d leaves", atServers)
	require.LessOrEqual(t, atServers, 100)

	for range 40 { // some come alone, and some in bursts
		f.write()
		f.run(time.Duration(f.dice.ExpFloat64() * float64(200*time.Millisecond)))
	}
	f.until(t, f.leaves, 1, 2*time.Second)
	slices.Sort(f.delays)
	require.Len(t, f.delays, 40*len(f.leaves))
	t.Logf("from commit to applied: median %v, p99 %v", f.delays[len(f.delays)/2], f.delays[len(f.delays)*99/100])
	require.LessOrEqual(t, f.delays[len(f.delays)*99/100], 600*time.Millisecond)

	before := f.switches()
	f.noQuorum = true
	f.run(10 * time.Minute)
	require.Zero(t, share(f.leaves), "they know that they are stale")
	f.noQuorum = false
	f.until(t, f.leaves, 1, 35*time.Second)
	t.Logf("%d replicas have moved without a quorum", f.switches()-before)
	require.Equal(t, before, f.switches())

	for _, c := range []struct {
		name   string
		parent *node
		fail   func(*node)
		limit  time.Duration
	}{
		{"a feeder crashes", f.feeders[0], (*node).crash, 15 * time.Second},
		{"a feeder falls silent", f.feeders[1], func(n *node) { n.silent = true }, time.Minute},
		{"a server crashes", f.servers[0], (*node).crash, 15 * time.Second},
		{"a server falls silent", f.servers[1], func(n *node) { n.silent = true }, time.Minute},
	} {
		below := childrenOf(c.parent, f.leaves)
		for _, feeder := range childrenOf(c.parent, f.feeders[2:]) {
			below = append(below, childrenOf(feeder, f.leaves)...)
		}
		c.fail(c.parent)
		f.write()
		t.Logf("%s: 99 %% of %d leaves are current after %v", c.name, len(below), f.until(t, below, 0.99, c.limit))
		f.until(t, f.leaves, 1, 2*time.Minute)
		f.run(2 * time.Minute)
	}
}

// settled returns a fleet in which the leaves follow feeders.
func settled(t *testing.T, seed uint64, feeders int) *fleet {
	f := newFleet(seed, 3, feeders, 20)
	f.run(2 * time.Minute)
	for _, n := range f.leaves {
		require.NotNil(t, f.nodes[n.child.Parent()].child, "%s follows a server", n.id)
	}
	return f
}

func TestLeavesLeaveABadFeeder(t *testing.T) {
	for name, c := range map[string]struct {
		turn    func(*node)
		limit   time.Duration
		exclude bool
	}{
		"withholds heads and understates their age": {func(n *node) { n.withholds = true }, maxLag, true},
		"sends wrong entries":                       {func(n *node) { n.lies = true }, 35 * time.Second, true},
		"has no server": {func(n *node) {
			n.child.SetPeers(nil, nil)
			n.child.lose(n.f.now, Result{})
			n.child.last, n.asking.over = "", true
		}, 40 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				f := settled(t, seed, 1)
				c.turn(f.feeders[0])
				f.write()
				f.until(t, f.leaves, 1, c.limit)
				f.run(30 * time.Minute)
				for _, n := range f.leaves {
					require.True(t, n.current())
					require.Equal(t, c.exclude, slices.Contains(n.child.Excluded(f.now), f.feeders[0].id))
				}
				require.Empty(t, childrenOf(f.feeders[0], f.leaves))
			}
		})
	}
}

func TestExclusionEnds(t *testing.T) {
	f := settled(t, 1, 1)
	f.feeders[0].lies = true
	f.run(time.Minute)
	f.feeders[0].lies = false
	f.run(55 * time.Minute)
	require.Empty(t, childrenOf(f.feeders[0], f.leaves))
	f.run(70 * time.Minute)
	require.Len(t, childrenOf(f.feeders[0], f.leaves), len(f.leaves))
}

// A feeder can keep its leaves from turning stale by passing heads on ever more slowly, each as a new one.
func TestHourlyComparison(t *testing.T) {
	f := settled(t, 1, 1)
	feeder := f.feeders[0]
	feeder.withholds = true
	f.every(10*time.Second, func() { feeder.head.Time++ })
	f.write()
	f.run(30 * time.Minute)
	require.Zero(t, share(f.leaves))
	f.until(t, f.leaves, 1, 31*time.Minute)
}

func TestChildrenLeaveAServerThatIsCutOff(t *testing.T) {
	f := newFleet(1, 3, 0, 30)
	f.run(time.Minute)
	below := childrenOf(f.servers[0], f.leaves)
	f.servers[0].withholds = true
	f.write()
	f.until(t, below, 1, maxLag)
}

func TestHiddenFeederCostsFewDials(t *testing.T) {
	f := newFleet(1, 3, 1, 1)
	f.feeders[0].hidden = true
	dials := 0
	for range 10 * 60 * 60 * 10 {
		was := f.leaves[0].child.probes.to
		if f.run(time.Second / 10); was == "" && f.leaves[0].child.probes.to != "" {
			dials++
		}
	}
	require.True(t, f.leaves[0].current())
	require.Zero(t, f.switches())
	require.Less(t, dials, 25)
	require.Greater(t, dials, 5)
}

func TestAllServersAway(t *testing.T) {
	f := settled(t, 1, 2)
	before := f.switches()
	for _, s := range f.servers {
		s.crash()
	}
	f.run(time.Hour)
	require.Equal(t, before, f.switches(), "leaves stay at their feeders")
	for _, s := range f.servers {
		s.crashed = false
	}
	f.write()
	f.until(t, f.leaves, 1, 35*time.Second)
}

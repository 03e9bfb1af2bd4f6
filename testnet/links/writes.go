package links

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/testnet/network"
)

const (
	smallValue = 100 // bytes
	largeValue = 1 << 20
	// tcpShare is the share of data in a full packet of TCP.
	tcpShare = 1448.0 / 1500
)

// write is an attempt to write a value.
type write struct {
	ended time.Time
	took  time.Duration
	err   error
}

// put writes size bytes that cannot be compressed.
func put(ctx context.Context, n *network.Node, key string, size int) write {
	value := random(size)
	began := time.Now()
	_, err := n.API().Put(ctx, key, value)
	return write{time.Now(), time.Since(began), err}
}

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.Read(data) // it never fails
	return data
}

// writer is a client that writes one value after the other.
type writer struct {
	node  *network.Node
	size  int
	pause time.Duration // longest wait before a write; each wait is random
}

// runWriters lets all writers begin writes for a time. It returns the writes of each when all have ended.
func runWriters(ctx context.Context, d time.Duration, writers ...writer) [][]write {
	end, writes := time.Now().Add(d), make([][]write, len(writers))
	var all sync.WaitGroup
	for i, w := range writers {
		all.Go(func() {
			for ctx.Err() == nil {
				if pause(ctx, mathrand.N(w.pause+1)); len(writes[i]) > 0 && time.Now().After(end) {
					return
				}
				last := put(ctx, w.node, fmt.Sprint("writer", i), w.size)
				if writes[i] = append(writes[i], last); last.err != nil {
					pause(ctx, 100*ms)
				}
			}
		})
	}
	all.Wait()
	return writes
}

// times returns the milliseconds of the writes that succeeded, and ended after since.
func times(writes []write, since time.Time) (all []float64) {
	for _, w := range writes {
		if w.err == nil && w.ended.After(since) {
			all = append(all, milliseconds(w.took))
		}
	}
	return all
}

func failed(writes []write) figure {
	return figure{name: "failed writes", value: float64(len(writes) - len(times(writes, time.Time{})))}
}

// largeValues compares the large writes with their limit: the leader's uplink carries each value to two followers.
// Without a rate, the client pauses between its writes.
func largeValues(ctx context.Context, l *lab) ([]figure, error) {
	if err := l.found(ctx, alike(l.path)); err != nil {
		return nil, err
	}
	leader, _, term, err := l.roles(ctx)
	if err != nil {
		return nil, err
	}
	large := writer{node: leader, size: largeValue}
	rate := l.path.rate(1, 2)
	if math.IsInf(rate, 0) {
		large.pause = 4 * time.Second
	}
	stop, began := l.watchLeaders(ctx), time.Now()
	writes := runWriters(ctx, l.Duration, large, writer{leader, smallValue, 500 * ms})
	leaders, err := stop()
	if err != nil || ctx.Err() != nil {
		return nil, err
	}
	perSecond := float64(len(times(writes[0], began))) / writes[0][len(writes[0])-1].ended.Sub(began).Seconds()
	slowest := slices.MaxFunc(writes[1], func(a, b write) int { return cmp.Compare(a.took, b.took) })
	return []figure{
		l.elections(term),
		{name: "times a node lost its leader", value: float64(leaders.losses(began))},
		{name: "large writes a minute", value: 60 * perSecond, decimals: 1},
		{name: "large writes ÷ limit", value: ratio(perSecond, rate*tcpShare/(2*largeValue)), decimals: 2},
		{name: "slowest small write, s", value: slowest.took.Seconds(), decimals: 2},
		failed(slices.Concat(writes...)),
	}, nil
}

// farLeader lets the far voter found the group, so it leads without an operator's choice. The figures of the writes are
// those of the last tenth of the time. In the control all voters are near, and one of the two with clients leads.
func farLeader(ctx context.Context, l *lab) ([]figure, error) {
	near, far := l.path, l.path
	near.RoundTrip = 5 * ms
	far.RoundTrip = max(near.RoundTrip, 2*far.RoundTrip-near.RoundTrip) // the two hosts of a path share its round trip
	if err := l.found(ctx, [3]Path{far, near, near}); err != nil {
		return nil, err
	}
	a, b := l.nodes[1], l.nodes[2]
	if l.path == (Path{}) {
		b = l.nodes[0]
	}
	_, _, term, err := l.roles(ctx)
	if err != nil {
		return nil, err
	}
	stop, began := l.watchLeaders(ctx), time.Now()
	writes := runWriters(ctx, l.Duration, writer{a, smallValue, 200 * ms}, writer{b, smallValue, 200 * ms})
	leaders, err := stop()
	if err != nil {
		return nil, err
	}
	late := began.Add(l.Duration * 9 / 10)
	mean := (median(times(writes[0], late)) + median(times(writes[1], late))) / 2
	replaced := math.NaN()
	if at, ok := leaders.replaced(l.nodes[0].Ready().ID); ok {
		replaced = max(0, at.Sub(began).Seconds())
	}
	return []figure{
		{name: "near write at the end, ms", value: mean, decimals: 1},
		{name: "near write ÷ control", value: mean, decimals: 2, relative: true},
		{name: "a near voter leads after, s", value: replaced},
		l.elections(term),
		failed(slices.Concat(writes...)),
	}, nil
}

// manyWriters lets its clients pause for up to two round trips, so that they do not write in step.
func manyWriters(ctx context.Context, l *lab) ([]figure, error) {
	if err := l.found(ctx, alike(l.path)); err != nil {
		return nil, err
	}
	_, follower, _, err := l.roles(ctx)
	if err != nil {
		return nil, err
	}
	put(ctx, follower, "first", smallValue) // it opens the session
	writers := slices.Repeat([]writer{{follower, smallValue, max(2*l.path.RoundTrip, 300*ms)}}, 16)
	writes := slices.Concat(runWriters(ctx, l.Duration/3, writers...)...)
	usual := median(times(writes, time.Time{}))
	return []figure{
		{name: "median write, ms", value: usual},
		{name: "median write, round trips", value: ratio(usual, milliseconds(l.path.RoundTrip)), decimals: 2},
		failed(writes),
	}, nil
}

// newAddress changes the address on the follower's own device. No router translates it.
func newAddress(ctx context.Context, l *lab) ([]figure, error) {
	if err := l.found(ctx, alike(l.path)); err != nil {
		return nil, err
	}
	_, follower, _, err := l.roles(ctx)
	if err != nil {
		return nil, err
	}
	runWriters(ctx, 3*time.Second, writer{follower, smallValue, time.Second})
	if err := follower.Host.Renumber(); err != nil {
		return nil, err
	}
	began := time.Now()
	for put(ctx, follower, "moved", smallValue).err != nil && ctx.Err() == nil {
		pause(ctx, 100*ms)
	}
	return []figure{{name: "first write, s", value: time.Since(began).Seconds(), decimals: 1}}, nil
}

// idleObserver begins to count a quarter of the duration after the last write. Then the observer must still be able to write.
func idleObserver(ctx context.Context, l *lab) ([]figure, error) {
	if err := l.found(ctx, alike(l.path)); err != nil {
		return nil, err
	}
	observer, err := l.add(l.path, "--role", "observer")
	if err != nil {
		return nil, err
	}
	if _, err := l.start(ctx, observer); err != nil {
		return nil, err
	}
	leader, follower, _, err := l.roles(ctx)
	if err := errors.Join(err, put(ctx, observer, "before", smallValue).err); err != nil {
		return nil, err
	}
	pause(ctx, l.Duration/4)
	began := time.Now()
	perDay := func(n *network.Node) func() float64 {
		before := n.Host.Traffic()
		return func() float64 {
			now := n.Host.Traffic()
			return float64(now.Sent+now.Received-before.Sent-before.Received) / 1e6 / time.Since(began).Hours() * 24
		}
	}
	ofObserver, ofFollower, ofLeader := perDay(observer), perDay(follower), perDay(leader)
	pause(ctx, l.Duration*3/4)
	figures := []figure{
		{name: "observer, MB a day", value: ofObserver()},
		{name: "follower, MB a day", value: ofFollower()},
		{name: "leader, MB a day", value: ofLeader()},
	}
	return figures, put(ctx, observer, "after", smallValue).err
}

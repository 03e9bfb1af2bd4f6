package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// Link connects a member to the network. The zero value is a link in a local network.
type Link struct {
	Distance time.Duration // one way; a message takes the sum of the distances of its sender and its receiver
	Rate     int           // of the uplink, in bytes per second; 0: no limit
	Queue    time.Duration // the uplink takes a packet only if it has sent the earlier ones within this time
}

// String formats the link for a trace.
func (l Link) String() string {
	return fmt.Sprintf("%v away, %d bytes/s, a queue of %v", l.Distance, l.Rate, l.Queue)
}

// The messages of a simulation are small, so its packets and buffers are small too. Sizes are in bytes.
const (
	packetSize = 512
	headSize   = 20       // of each message
	sendBuffer = 64 << 10 // a datagram is lost if more than this waits for the same receiver
)

// uplink sends the data of one member. Its flows take turns to put a packet into the queue, like TCP connections.
// So a message waits for the queue and for the earlier messages of its own flow.
type uplink struct {
	Link
	w       *World
	free    time.Duration // when the queue is empty
	turns   []*flow       // the flows that have data, the next one first
	planned bool          // a call of pump is scheduled
}

// flow is a sequence of messages that leave in order: a stream, a call, or the datagrams for one receiver.
type flow struct {
	parcels []parcel
	bytes   int // of the parcels
}

// parcel is the part of a message that is not yet in the queue.
type parcel struct {
	size int
	sent func(wait time.Duration)
}

// drop discards the data that is not yet in the queue.
func (f *flow) drop() {
	for i := range f.parcels {
		f.parcels[i] = parcel{sent: func(time.Duration) {}}
	}
	f.bytes = 0
}

// send calls sent when the last byte of a message is in the queue. That byte leaves after wait.
func (u *uplink) send(f *flow, size int, sent func(wait time.Duration)) {
	if u.Rate == 0 && len(u.turns) == 0 {
		sent(u.backlog())
		return
	}
	if len(f.parcels) == 0 {
		u.turns = append(u.turns, f)
	}
	f.parcels = append(f.parcels, parcel{headSize + size, sent})
	f.bytes += headSize + size
	if !u.planned {
		u.pump()
	}
}

// pump fills the queue, and goes on when there is room again.
func (u *uplink) pump() {
	u.planned = false
	for len(u.turns) > 0 {
		if over := u.backlog() - u.Queue; over > 0 {
			u.w.reached["full queue"]++
			u.planned = true
			u.w.time.after(over, u.pump)
			return
		}
		f := u.turns[0]
		u.turns = u.turns[1:]
		for room := packetSize; room > 0 && len(f.parcels) > 0; {
			p := &f.parcels[0]
			n := min(room, p.size)
			room, p.size, f.bytes = room-n, p.size-n, f.bytes-n
			if u.Rate > 0 {
				u.free = u.w.time.now + u.backlog() + time.Duration(n)*time.Second/time.Duration(u.Rate)
			}
			if p.size == 0 {
				f.parcels = f.parcels[1:]
				p.sent(u.backlog())
			}
		}
		if len(f.parcels) > 0 {
			u.turns = append(u.turns, f)
		}
	}
}

// backlog returns the time until the queue is empty.
func (u *uplink) backlog() time.Duration { return max(0, u.free-u.w.time.now) }

// linkOf returns the link that a member has while no action changes it.
func (s *Scenario) linkOf(number int) Link {
	if number < len(s.Links) {
		return s.Links[number]
	}
	return Link{}
}

// links gives the members of some scenarios distances and slow uplinks, and changes these for a while.
func (d drawer) links(s *Scenario) {
	const ms = time.Millisecond
	dice := drawer{rand.New(rand.NewPCG(s.Seed, 6)), d.style}
	if dice.IntN(4) != 0 {
		return
	}
	draw := func(rates ...int) Link {
		return Link{
			Distance: []time.Duration{0, 2 * ms, 10 * ms, 40 * ms, 150 * ms}[dice.IntN(5)],
			Rate:     rates[dice.IntN(len(rates))], Queue: dice.between(20*ms, 300*ms),
		}
	}
	for range s.Members {
		s.Links = append(s.Links, draw(0, 20_000, 50_000, 200_000))
	}
	for range dice.IntN(4) {
		s.Actions = append(s.Actions, Action{
			At: dice.between(2*time.Second, s.Length), Kind: doLink, A: dice.IntN(len(s.Members)), Leader: dice.IntN(2) == 0,
			For: dice.between(time.Second, 2*d.style.stay), Link: draw(0, 2_000, 5_000, 10_000),
		})
	}
}

// A small message waits for the queue, but not for a large message of another flow. Together they take as long as the rate says.
func TestUplink(t *testing.T) {
	const ms = time.Millisecond
	w := newWorld(Scenario{Members: make([]codec.Role, 1), Links: []Link{{Rate: 10_000, Queue: 200 * ms}}}, Faults{})
	var large, behind, beside, dropped time.Duration
	send := func(f *flow, size int, left *time.Duration) {
		w.net.uplinks[0].send(f, size-headSize, func(wait time.Duration) { *left = w.time.now + wait })
	}
	first, cancelled := &flow{}, &flow{}
	send(first, 19_800, &large)
	send(first, 100, &behind)
	send(&flow{}, 100, &beside)
	send(cancelled, 10_000, &dropped)
	cancelled.drop()
	w.until(time.Minute, func() bool { return false })
	require.Equal(t, 1990*ms, large)
	require.Equal(t, 2000*ms, behind)
	require.Greater(t, beside, 200*ms)
	require.Less(t, beside, 320*ms)
	require.Zero(t, dropped)
}

// The round trips of a member follow its link, and the group works on while the leader's uplink is full.
func TestGivenLinks(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	cryptotest.SetGlobalRandom(t, 1)
	w := newWorld(Scenario{
		Seed: 1, Voters: 3, Members: []codec.Role{codec.RoleStandby, codec.RoleStandby, codec.RoleStandby},
		Horizon: 2, Window: 1 << 16, KeepLog: -1, Heartbeat: 1, ReplaceDead: 30 * s, LinkRate: 1e6, Length: 20 * s,
		Links: []Link{{Distance: 2 * ms}, {Distance: 3 * ms}, {Distance: 70 * ms, Rate: 50_000, Queue: 100 * ms}},
		Actions: []Action{
			{Kind: doStart},
			{Kind: doStart, A: 1},
			{Kind: doStart, A: 2},
			{At: 10 * s, Kind: doLink, Leader: true, Link: Link{Distance: 2 * ms, Rate: 5_000, Queue: 300 * ms}, For: 10 * s},
			{At: 10 * s, Kind: doFill, Count: 1000},
		},
	}, Faults{})
	trip := func(to int) time.Duration { return w.members[0].life.RoundTrip(w.members[to].peer) }
	w.time.after(9*s, func() {
		require.InDelta(t, 11*ms, trip(1), float64(ms))
		require.InDelta(t, 145*ms, trip(2), float64(5*ms))
	})
	w.time.after(19*s, func() { require.Greater(t, trip(1), 50*ms) })
	w.run()
	require.Nil(t, w.failure)
	require.Positive(t, w.reached["full queue"])
}

package catchup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

// A far leader is spared only while the group writes. A near one is always spared.
func TestFarLeaderOfAnIdleGroupIsNotSpared(t *testing.T) {
	p := New(Config{Session: session})
	spared := func(now, trip time.Duration, committed codec.Index) bool {
		p.Step(now, PeerOffered{Peer: "L", Trip: trip, Reply: codec.AvailabilityReply{Nonce: session, Leader: true, Committed: codec.Cursor{Index: committed}}})
		return p.spares(p.find("L"))
	}
	require.False(t, spared(0, FarTrip, 10))
	require.True(t, spared(0, time.Millisecond, 10))
	require.False(t, spared(time.Second, FarTrip, 10))
	require.True(t, spared(2*time.Second, FarTrip, 11))
	require.True(t, spared(3*time.Second, FarTrip, 11))
	require.False(t, spared(2*time.Second+quietTime, FarTrip, 11))
}

// Far peers share a short log, whose small blocks their offers show.
func TestFarPeersShareAShortLog(t *testing.T) {
	p := New(Config{Session: session})
	for _, id := range []codec.PeerID{"A", "B", "C"} {
		p.Step(0, PeerOffered{Peer: id, Trip: 600 * time.Millisecond, Reply: codec.AvailabilityReply{
			Nonce: session, Held: []codec.BlockRange{{To: 21}}, Head: codec.Head{Blocks: 21}, Bytes: 21 * 20_000,
		}})
	}
	p.Step(0, RootAgreed{Blocks: 21})
	for _, x := range p.peers {
		require.EqualValues(t, 7, x.lease.owed)
	}
	for now := time.Duration(0); now < 4*time.Second; now += 50 * time.Millisecond {
		p.Step(now, Ticked{})
	}
	require.False(t, p.silent(p.peers[0]), "TCP is still in its slow start")
}

// Blocks that shrink by different factors do not change a link's rate. The deadlines allow for a block that does not shrink.
func TestRateIsThatOfTheLink(t *testing.T) {
	const size, link = 1 << 20, 1e6
	w := &world{size: func(uint64) int { return size }}
	p := New(Config{Session: session, Target: 200, Window: 1 << 30})
	p.Step(0, PeerOffered{Peer: "A", Reply: codec.AvailabilityReply{Nonce: session, Held: []codec.BlockRange{{To: 200}}, Head: codec.Head{Blocks: 200}}})
	x, now := p.peers[0], time.Duration(0)
	for n := range uint64(100) {
		sent := []int{size / 2, size / 6, size / 6, size / 6}[n%4]
		now += take(float64(sent), link)
		p.wake = 0 // no tick is late
		p.Step(now, BlockArrived{Peer: "A", Lease: x.lease.number, Number: n, Data: w.data(n), Compressed: sent})
		if !x.lease.open() {
			p.Step(now, LeaseEnded{Peer: "A", End: codec.End{Lease: x.lease.number, Seq: x.lease.seq, Reason: codec.EndDone}})
		}
	}
	require.InEpsilon(t, 4*link, x.rate.rate(), 0.15)
	require.Greater(t, x.hedgeAfter(size), take(0.9*size, link))
}

// The first block of a far peer is large and late. The others are in flight by then, and would come twice after a Trim.
func TestSlowStartIsNotTrimmed(t *testing.T) {
	w := &world{size: func(uint64) int { return 1 << 20 }}
	p := New(Config{Session: session, Target: 200})
	p.Step(0, PeerOffered{Peer: "A", Trip: FarTrip, Reply: codec.AvailabilityReply{
		Nonce: session, Held: []codec.BlockRange{{To: 200}}, Head: codec.Head{Blocks: 200}, Bytes: 200 * 32 << 10,
	}})
	x := p.peers[0]
	p.Step(time.Second, BlockArrived{Peer: "A", Lease: x.lease.number, Data: w.data(0)})
	require.False(t, x.lease.trimmed)
}

// A block that shrinks to almost nothing does not make its peer look slow, which would stretch its deadlines.
func TestTinyBlockKeepsTheDeadlinesShort(t *testing.T) {
	const size = 1 << 20
	w := &world{size: func(uint64) int { return size }}
	p := New(Config{Session: session, Target: 200})
	p.Step(0, PeerOffered{Peer: "A", Reply: codec.AvailabilityReply{Nonce: session, Held: []codec.BlockRange{{To: 200}}, Head: codec.Head{Blocks: 200}}})
	x := p.peers[0]
	p.Step(400*time.Millisecond, BlockArrived{Peer: "A", Lease: x.lease.number, Data: w.data(0), Compressed: 1000})
	require.Less(t, x.hedgeAfter(size), 5*time.Second)
}

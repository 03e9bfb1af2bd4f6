package catchup

import (
	"testing"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// The budget gets the cost of a hedge back if the hedge is not sent.
func TestHedgeIsRefunded(t *testing.T) {
	w := &world{}
	w.size = func(uint64) int { return 64 << 10 }
	p := New(Config{Session: session, Target: 200})
	at := time.Duration(0)
	arrive := func(id codec.PeerID, n uint64) {
		at += 10 * time.Millisecond
		p.Step(at, BlockArrived{Peer: id, Lease: 1, Number: n, Data: w.data(n)})
	}
	for _, id := range []codec.PeerID{"A", "B"} {
		p.Step(at, PeerOffered{Peer: id, Reply: codec.AvailabilityReply{
			Nonce: session, Held: []codec.BlockRange{{To: 200}}, Head: codec.Head{Blocks: 200},
		}})
	}
	arrive("A", 0)
	arrive("A", 1)
	at += 200 * time.Millisecond
	for n := range uint64(4) {
		arrive("B", 4+n)
	}
	before := p.hedging
	at += 10 * time.Millisecond
	p.Step(at, Ticked{})
	if p.hedging >= before {
		t.Fatalf("a hedge is due at %v: %+v", at, p.Status())
	}
	p.Step(at, PeerLost{"B"})
	if p.hedging != before {
		t.Errorf("%d bytes are left for hedges, before it were %d", p.hedging, before)
	}
}

// An idle peer whose offer is older than the target is soon asked again, even when
// broadcasts have become rare.
func TestIdlePeerIsAskedAgain(t *testing.T) {
	p := New(Config{Session: session, Target: 4})
	offer := func(id codec.PeerID, to uint64) {
		p.Step(p.now, PeerOffered{Peer: id, Reply: codec.AvailabilityReply{
			Nonce: session, Held: []codec.BlockRange{{To: to}}, Head: codec.Head{Blocks: to},
		}})
	}
	offer("A", 1000)
	offer("B", 4)
	p.nextAsk = p.now + time.Minute
	p.Step(p.now, Ticked{})
	if p.nextAsk != p.now+time.Minute {
		t.Error("asked although nobody can have more that is wanted")
	}
	p.Step(p.now, RootAgreed{Blocks: 1000})
	if p.nextAsk > p.now+askIdle {
		t.Errorf("B idles, and is asked in %v", p.nextAsk-p.now)
	}
}

// A peer that failed is trusted again after it has served for as long as it had to
// rest, even within one lease.
func TestServingMakesUpForAFailure(t *testing.T) {
	w := &world{size: func(uint64) int { return 64 << 10 }}
	p := New(Config{Session: session, Target: 200})
	p.Step(0, PeerOffered{Peer: "A", Reply: codec.AvailabilityReply{
		Nonce: session, Held: []codec.BlockRange{{To: 200}}, Head: codec.Head{Blocks: 200},
	}})
	x := p.find("A")
	x.strikes = 2
	for n, want := range []int{2, 2, 2, 0} {
		at := time.Duration(n+1) * 300 * time.Millisecond // it had a backoff of a second
		p.Step(at, BlockArrived{Peer: "A", Lease: 1, Number: uint64(n), Data: w.data(uint64(n))})
		if x.strikes != want {
			t.Errorf("%d strikes after %v of service, want %d", x.strikes, at, want)
		}
	}
}

// A peer that failed lately gets its blocks after the others, and its lease is
// cancelled sooner at the floor. A new peer gets the time for its first block.
func TestWhoFailedComesLast(t *testing.T) {
	p := New(Config{Session: session})
	for _, id := range []codec.PeerID{"A", "B"} {
		p.Step(0, PeerOffered{Peer: id, Reply: codec.AvailabilityReply{
			Nonce: session, Held: []codec.BlockRange{{To: 200}}, Head: codec.Head{Blocks: 200},
		}})
	}
	a, b := p.find("A"), p.find("B")
	a.strikes, b.bytes = 1, 1000
	a.idle, b.idle = ReasonNone, ReasonNone
	if first := p.candidates()[0]; first != b {
		t.Errorf("%s is served first", first.id)
	}
	known := &peer{rate: meter{best: 10 * mb}}
	if got, want := known.giveUpAfter(p.mean), 2*known.hedgeAfter(p.mean); got != want {
		t.Errorf("a peer is given up after %v, want %v", got, want)
	}
	known.strikes = 1
	if got, want := known.giveUpAfter(p.mean), known.hedgeAfter(p.mean); got != want {
		t.Errorf("one that failed is given up after %v, want %v", got, want)
	}
	if got := (&peer{}).giveUpAfter(p.mean); got != silentCold {
		t.Errorf("a stranger is given up after %v, want %v", got, silentCold)
	}
}

// When all peers are in backoff, a peer whose blocks all lie beyond the window does not keep
// another from being tried.
func TestLeastBadIsOneThatHelps(t *testing.T) {
	p := New(Config{Session: session, Target: 100, Window: 1 << 20})
	for id, held := range map[codec.PeerID]codec.BlockRange{"near": {To: 1}, "far": {From: 50, To: 100}} {
		p.Step(0, PeerOffered{Peer: id, Reply: codec.AvailabilityReply{Nonce: session, Held: []codec.BlockRange{held}, Head: codec.Head{Blocks: 100}}})
	}
	near, far := p.find("near"), p.find("far")
	p.close(near)
	near.backoffEnd, near.retry = time.Hour, time.Second
	far.backoffEnd = time.Hour
	p.Step(2*time.Second, Ticked{})
	if near.lease == nil {
		t.Errorf("the floor is not asked for: %+v", p.Status())
	}
}

// Leases of a single block tell no rate. They grow until they do.
func TestSingleBlocksGrow(t *testing.T) {
	p := New(Config{Session: session, Target: 2000})
	offer := codec.AvailabilityReply{Nonce: session, Held: []codec.BlockRange{{To: 2000}}, Head: codec.Head{Blocks: 2000}}
	x := p.findOrAdd("A")
	x.rate.best, x.rate.n = 1000, 4
	p.Step(0, PeerOffered{Peer: "A", Reply: offer})
	first := x.lease.owed
	p.Step(100*time.Millisecond, BlockArrived{Peer: "A", Lease: 1, Number: 0, Data: make([]byte, 4000)})
	p.Step(110*time.Millisecond, LeaseEnded{"A", codec.End{Lease: 1, Reason: codec.EndDone}})
	if x.lease == nil || first != 1 || x.lease.owed != 2 {
		t.Errorf("%d blocks were asked for, then %+v", first, x.lease)
	}
}

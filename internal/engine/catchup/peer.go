package catchup

import (
	"time"

	"github.com/logmesh/logmesh/codec"
)

// peer is the state of one peer. It is kept when the peer disconnects, so that its
// lease numbers never repeat.
type peer struct {
	id       codec.PeerID
	ordinal  int // its number, from 1 on, in the order of their first offers
	here     bool
	far      time.Duration // the round trip that the network has measured, up to a second; 0: less than FarTrip
	out      error         // why it is excluded: a block or proof was wrong
	held     []codec.BlockRange
	fit      []codec.BlockRange // the part of held that it can be asked for
	head     uint64
	hasPages bool   // it has stated Config.Checkpoint
	asOf     uint64 // the target at the time of its last offer
	lease    *lease
	numbers  uint64 // number of its last lease

	rate    meter
	gain    gain
	stall   *stall // the session's
	trips   trips
	trip    time.Duration // the lowest recent round trip, within bounds; 0: unknown
	strikes int
	drained int // consecutive leases that ended without telling a rate

	backoffEnd time.Duration // it gets no lease before, because it failed
	retry      time.Duration // if all peers are in backoff, it may be tried from then on
	pace       time.Duration // a spared leader gets no lease before

	blocks, bytes, doubled uint64
	backoffs, failed       uint64 // failures, and wrong blocks or proofs, in the whole session
	idleFor                stopwatch
	idle                   Reason
}

// serves reports whether the peer is connected and not excluded.
func (x *peer) serves() bool { return x.here && x.out == nil }

// flying reports whether blocks from the peer are in flight.
func (x *peer) flying() bool { return x.lease != nil && !x.lease.cancelled && x.lease.needed > 0 }

// speed returns the peer's rate in bytes/s, or a default while it is unknown.
func (x *peer) speed() float64 {
	if r := x.rate.rate(); r > 0 {
		return r
	}
	return coldRate
}

// owed returns the estimated bytes that the peer still has to deliver.
func (x *peer) owed(mean float64) float64 {
	if x.lease == nil {
		return 0
	}
	return float64(x.lease.owed) * mean
}

// ready returns how long the peer takes to deliver its open work and then a block. An
// addition to an open list costs no round trip, unless the list is about to end.
func (x *peer) ready(mean float64) time.Duration {
	return max(take(x.owed(mean), x.speed()), x.trip) + take(mean, x.speed())
}

// readyFirst is like ready for a block at the front of the list. It waits only for the
// data that the peer has already written to its stream.
func (x *peer) readyFirst(mean float64) time.Duration {
	queue := take(x.owed(mean), x.speed())
	if x.lease != nil {
		sent := max(unsentTime, take(mean, x.speed()))
		queue = min(queue, x.trip+sent+take(float64(x.lease.ahead())*mean, x.speed()))
	}
	return max(queue, x.trip) + take(mean, x.speed())
}

// hedgeAfter returns the silence after which another peer is asked too. It is longer
// than the transfer of a block, during which a peer shows no sign of life.
func (x *peer) hedgeAfter(mean float64) time.Duration {
	if x.cold() {
		return max(coldTime, coldTrips*x.far)
	}
	return max(x.pause(), hedgeBlocks*take(mean, x.rate.rate()), x.slowestBlock(mean)+x.stall.tolerance())
}

// slowestBlock returns how long a block takes that does not shrink. The peer's rate is known.
func (x *peer) slowestBlock(mean float64) time.Duration {
	return take(mean*min(x.gain.factor(), maxGain), x.rate.rate())
}

// pause returns how long a working line may be silent. Lost packets cost several round
// trips.
func (x *peer) pause() time.Duration {
	trips := hedgeTrips * x.trip
	if x.lease != nil && x.lease.got > 0 {
		trips = trips * 5 / 8 // the stream has started
	}
	return max(hedgeTime, trips)
}

// giveUpAfter returns the silence at the floor after which a lease is cancelled if
// there is no budget for a hedge. It is shorter for a peer that has failed.
func (x *peer) giveUpAfter(mean float64) time.Duration {
	switch {
	case x.strikes > 0:
		return x.hedgeAfter(mean)
	case x.cold():
		return max(silentCold, 2*coldTrips*x.far)
	}
	return 2 * x.hedgeAfter(mean)
}

// cold reports whether the peer's rate is unknown.
func (x *peer) cold() bool { return x.rate.rate() == 0 }

// silentAfter returns the silence after which the lease is cancelled. It grows with the
// time that a block takes, and with each failure.
func (x *peer) silentAfter(mean float64) time.Duration {
	d := max(silentTime, silentTrips*x.trip)
	if r := x.rate.rate(); r > 0 {
		d = max(d, take(4*mean, r), 2*x.slowestBlock(mean))
	} else {
		d = max(d, silentCold, 2*coldTrips*x.far)
	}
	return min(d<<min(x.strikes, 5), silentMax)
}

// jitter is a random source with a seed: splitmix64 (Steele, Lea, Flood 2014).
type jitter struct{ state uint64 }

// spread returns a random duration in [d, 1.5 d).
func (r *jitter) spread(d time.Duration) time.Duration {
	r.state += 0x9e3779b97f4a7c15
	z := r.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	z ^= z >> 31
	return d + time.Duration(float64(d)/2*float64(z>>11)/(1<<53))
}

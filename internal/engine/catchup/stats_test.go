package catchup

import (
	"strings"
	"testing"
	"time"
)

// Each block that arrives is counted once. The peers' counts add up to those of the
// session.
func TestStats(t *testing.T) {
	s := scenario{name: "stall", peers: fleet(8, mbit20, 50*ms)}
	s.peers[0].leader = true
	s.peers[3].stalls = []span{{5 * time.Second, 7 * time.Second}, {12 * time.Second, 12300 * ms}}
	o := s.run(t, 1)
	st := o.status
	var blocks, bytes, doubled, rests uint64
	for _, x := range st.Peers {
		blocks += x.Blocks
		bytes += x.Bytes
		doubled += x.Doubled
		rests += x.Rests
		if !x.Leader && (x.RTT < 40*ms || x.RTT > 60*ms) { // a leader's single blocks do not tell it
			t.Errorf("round trip of %s: %v", x.Peer, x.RTT)
		}
	}
	if st.Counts.Blocks[BlockNew] != st.Done || blocks != st.Done || bytes != st.Bytes || st.Counts.LeaderBytes+st.Counts.OtherBytes != bytes || st.Counts.LeaderBytes == 0 {
		t.Errorf("%d blocks done, %d arrived, peers gave %d; %d bytes: leader %d, others %d", st.Done, st.Counts.Blocks[BlockNew],
			blocks, bytes, st.Counts.LeaderBytes, st.Counts.OtherBytes)
	}
	if doubled != st.Doubled || rests != st.Counts.Rests || st.Counts.Rests == 0 || st.Counts.Hedges == 0 || st.Counts.HedgedBlocks < st.Counts.Hedges || st.Counts.GivenUp == 0 {
		t.Errorf("%+v", st.Counts)
	}
	told := uint64(0)
	for _, n := range st.Counts.Blocks {
		told += n
	}
	if told != o.blocksTold {
		t.Errorf("%d blocks came, %d are counted: %+v", o.blocksTold, told, st.Counts)
	}
}

// Stats tell how long a peer was in backoff, and how long the peers and the session waited for
// the disk.
func TestStatsOfTime(t *testing.T) {
	s := scenario{name: "disk", peers: fleet(4, mbit20, 50*ms), play: func(w *world) { w.at(8*time.Second, func() { w.diskAt = w.now + 20*time.Second }) }}
	o := s.run(t, 1)
	full := 20*time.Second - take(float64(o.window), 4*mbit20)
	if got := o.status.Counts.Idle[ReasonDisk]; got < 4*full*9/10 || got > 4*full*11/10 {
		t.Errorf("peers waited for the disk for %v, want about 4 times %v: %v", got, full, o.status.Counts.Idle)
	}
	if got := o.status.Counts.Waited[ReasonDisk]; got < full*9/10 || got > full*11/10 {
		t.Errorf("the session waited for the disk for %v, want about %v: %v", got, full, o.status.Counts.Waited)
	}
	sum := time.Duration(0)
	for _, d := range o.status.Counts.Waited {
		sum += d
	}
	if d := o.status.Elapsed - sum; d < 0 || d > time.Millisecond {
		t.Errorf("the session took %v, of which %v are told: %v", o.status.Elapsed, sum, o.status.Counts.Waited)
	}
}

// Grows is the rate of a moving target, and 0 for a fixed one.
func TestStatsOfGrowth(t *testing.T) {
	s := scenario{name: "grows", peers: fleet(4, mbit20, 50*ms), play: func(w *world) {
		moveTarget(w)
		w.at(20*time.Second, func() {
			s := w.plan.Status()
			if got := s.GroupPerSec; got < 4.5*mb || got > 5.5*mb {
				t.Errorf("the target moves at %.1f MB/s, told are %.1f", 2*mbit20/mb, got/mb)
			}
			if limits := strings.HasPrefix(s.Waiting, "the group writes"); limits != (s.GroupPerSec > s.PerSec) {
				t.Errorf("the group writes %.1f MB/s, %.1f MB/s arrive, but the session waits for: %s", s.GroupPerSec/mb, s.PerSec/mb, s.Waiting)
			}
		})
	}}
	s.run(t, 1)
	s = scenario{name: "stands", peers: fleet(4, mbit20, 50*ms), play: func(w *world) {
		w.at(20*time.Second, func() {
			if got := w.plan.Status().GroupPerSec; got != 0 {
				t.Errorf("the target stands, told are %.1f MB/s", got/mb)
			}
		})
	}}
	s.run(t, 1)
}

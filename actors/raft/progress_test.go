package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/actors/replay"
	"github.com/logmesh/logmesh/codec"
)

// A member's rate is the number of entries that its machine applied between two
// reports. The first Report, and one with a lower index (the machine was restarted),
// tell no rate.
func TestRateOfMember(t *testing.T) {
	begun := time.Now()
	s := Report{Progress: codec.Progress{MachineApplied: 100}, at: begun}
	rate := func(s Report, applied codec.Index, after time.Duration) float64 {
		return s.next(codec.Progress{MachineApplied: applied}, 0, begun.Add(after)).PerSec
	}
	require.InDelta(t, 50, rate(s, 200, 2*time.Second), 0.001)
	require.Zero(t, rate(s, 50, 2*time.Second))
	require.Zero(t, rate(s, 200, 0))
	require.Zero(t, rate(Report{}, 200, 0))
}

// A healthy member is up to date even if entries were committed since its last report.
// A late or silent member trails.
func TestTrailsOfMember(t *testing.T) {
	now := time.Now()
	var s Report
	reports := func(applied, committed codec.Index) {
		now = now.Add(progressEvery)
		s = s.next(codec.Progress{MachineApplied: applied}, committed, now)
	}
	reports(0, 1000)
	require.EqualValues(t, 1000, s.Trails(1000, now), "it has just joined")
	reports(990, 2000)
	require.EqualValues(t, 1010, s.Trails(2000, now), "it lacks what was committed a second ago")
	reports(2990, 3000)
	require.Zero(t, s.Trails(3000, now), "the rest is on its way")
	require.Zero(t, s.Trails(3900, now.Add(progressEvery*9/10)))
	require.EqualValues(t, 7010, s.Trails(10_000, now.Add(reportFresh)), "it has not reported for long")
	now = now.Add(time.Minute)
	reports(3500, 60_000)
	require.EqualValues(t, 56_500, s.Trails(60_000, now), "it was away")
}

// The rate covers the last seconds, and falls to 0 without commits.
func TestCommitRate(t *testing.T) {
	var c commitRate
	now := time.Now()
	see := func(seconds int, perSec codec.Index) {
		for range 10 * seconds {
			now = now.Add(100 * time.Millisecond)
			last := codec.Index(0)
			if n := len(c.marks); n > 0 {
				last = c.marks[n-1].index
			}
			c.add(now, last+perSec)
		}
	}
	require.Zero(t, c.perSec())
	see(1, 100)
	require.Zero(t, c.perSec(), "one mark tells nothing")
	see(8, 100)
	require.InDelta(t, 100, c.perSec(), 10)
	see(2, 0)
	require.Positive(t, c.perSec())
	see(8, 0)
	require.Zero(t, c.perSec())
}

// A report counts only from the member that it names. Views keep the reports that they have.
func TestProgressIsReceived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := progress{base: newFollower(t, nil), state: actortest.NewState(t).State}
		p.received("stranger", 8, codec.Progress{Blocks: 1}, false)
		p.received("stranger", 7, codec.Progress{Blocks: 1}, false)
		require.Empty(t, p.reports)
		p.received("founder", 7, codec.Progress{Blocks: 1}, false)
		shared := p.reports
		p.received("founder", 7, codec.Progress{Blocks: 2}, false)
		require.EqualValues(t, 1, shared[7].Blocks)
		require.EqualValues(t, 2, p.reports[7].Blocks)
	})
}

// A member reports once a second, or at once if that is urgent. A node that is no member does not report.
func TestProgressIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		net := &actortest.Network{OnSendRaft: func(codec.RaftID, codec.Message) bool { sent++; return true }}
		p := progress{base: newFollower(t, net), state: actortest.NewState(t).State, replay: &replay.Actor{}, resting: resting{}}
		p.describe = func(*codec.Progress, bool) {}
		config := p.core.Configuration()
		p.send(config, false)
		require.Zero(t, sent)
		config = config.With(codec.Member{RaftID: p.Ledger.RaftID(), Peer: p.Self, Role: codec.RoleObserver})
		p.send(config, false)
		time.Sleep(progressEvery - 1)
		p.send(config, false)
		require.Equal(t, 1, sent)
		time.Sleep(time.Nanosecond)
		p.send(config, false)
		p.hurry()
		p.send(config, false)
		require.Equal(t, 3, sent)
	})
}

package sim

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// In a rush the network and the disks are quick, and clients of the leader write without a pause. Only then do commits follow
// each other so closely that the leader has spare voters.
const (
	rushSpeedup = 5 // divides the usual times of messages and syncs
	rushWriters = 2
)

// rushes lets half of the seeds with near voters have rushes. Most of them begin shortly before a fault.
func (d drawer) rushes(s *Scenario) {
	dice := drawer{rand.New(rand.NewPCG(s.Seed, 9)), d.style}
	if s.Voters < 3 || s.Links != nil || dice.IntN(2) != 0 {
		return
	}
	faults := slices.DeleteFunc(slices.Clone(s.Actions), func(a Action) bool {
		return !slices.Contains([]actionKind{doCrash, doCrashAll, doPause, doCut, doPart, doBridge, doWeather, doSlowDisk, doLeave, doHandOver}, a.Kind)
	})
	for range 3 {
		at := dice.between(3*time.Second, s.Length)
		if len(faults) > 0 {
			i := dice.IntN(len(faults))
			at, faults = faults[i].At, slices.Delete(faults, i, i+1)
		}
		before := dice.between(20*time.Millisecond, 60*time.Millisecond)
		s.Actions = append(s.Actions, Action{At: at - before, Kind: doRush, Leader: true, For: before + 30*time.Millisecond})
	}
}

func (w *World) rushing() bool { return w.time.now < w.rushUntil }

// hurried returns the time that a message or a sync takes now, if it usually takes d.
func (w *World) hurried(d time.Duration) time.Duration {
	if w.rushing() {
		return d / rushSpeedup
	}
	return d
}

// rush writes through a member for a while, if enough voters run for one to be spare.
func (w *World) rush(m *member, length time.Duration) {
	if len(w.decided.entries) == 0 || len(w.voting()) < 3 {
		return
	}
	w.rushUntil = max(w.rushUntil, w.time.now+length)
	var write func()
	write = func() {
		if w.rushing() && !w.closing && w.serving(m.number) == m {
			m.life.write(call("put", fillKey, valueOf(w.history.number())), 0, func(o state.Outcome) {
				if o.Err == nil {
					write()
				}
			})
		}
	}
	for range rushWriters {
		write()
	}
}

// countSpare counts the appends of a rush that have waited for a spare voter. Such an append continues a recent one, and
// has more committed entries than one round has.
func (w *World) countSpare(l *link, m codec.Message) {
	batch, ok := m.(*codec.RaftBatch)
	if !ok || !w.rushing() {
		return
	}
	after, last, commit := consensus.Span(batch.Messages[0])
	if last == after {
		return
	}
	if after == l.appended && w.time.now-l.appendedAt < 6*consensus.ReviewEvery && commit > after+2*rushWriters {
		w.reached["spare voter"]++
	}
	l.appended, l.appendedAt = last, w.time.now
}

// About one seed in seven has spare voters.
func TestRushesReachSpareVoters(t *testing.T) {
	for seed, reached := uint64(1), 0; reached < 3; seed++ {
		require.Less(t, seed, uint64(100), "only %d seeds had spare voters", reached)
		if s := Draw(seed); slices.ContainsFunc(s.Actions, func(a Action) bool { return a.Kind == doRush }) {
			r := simulate(t, s, Faults{}, false)
			require.Nil(t, r.Violation, "seed %d", seed)
			reached += min(r.Reached["spare voter"], 1)
		}
	}
}

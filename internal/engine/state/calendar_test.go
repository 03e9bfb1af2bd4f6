package state_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// lone is a leader. Its own clock is monotonic while it runs: wall clocks reach it as those of the voters.
type lone struct {
	t     *testing.T
	store *state.Memory
	state *state.State
	x     *state.Executor
	seq   uint64

	asker   time.Duration // the clock of the node that confirms is ahead by that
	refused error         // of its last step

	now    time.Time       // the true time
	booted time.Duration   // its own clock was ahead by that at the start
	ahead  []time.Duration // of each voter's wall clock, its own first
}

func newLone(t *testing.T, ahead ...time.Duration) *lone {
	l := &lone{t: t, store: state.NewMemory(), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	l.restart(0, ahead...)
	nonce := state.Nonce(self, [codec.OpenNonce / 2]byte{})
	l.apply(codec.AppendCommand(nil, codec.Command{Payload: nonce[:]}))
	return l
}

func (l *lone) local() time.Time { return l.now.Add(l.booted) }

// restart starts the group again after it was down.
func (l *lone) restart(down time.Duration, ahead ...time.Duration) {
	var err error
	l.state, err = state.Open(l.store)
	require.NoError(l.t, err)
	l.now, l.ahead, l.booted = l.now.Add(down), ahead, ahead[0]
	require.NoError(l.t, l.state.Apply(l.local(), []codec.Entry{{Index: l.state.At().Index + 1, Term: 1}}, nil))
	l.x = state.NewExecutor(l.state, nil)
	l.tell()
	l.x.Lead(1, l.state.At().Index)
	l.run()
}

func (l *lone) tell() {
	var clocks []int64
	for _, d := range l.ahead {
		clocks = append(clocks, state.Wall(l.now.Add(d)))
	}
	l.x.Clocks(state.VotersOf(clocks, len(clocks)/2+1, l.local()))
}

func (l *lone) apply(command []byte) {
	require.NoError(l.t, l.state.Apply(l.local(), []codec.Entry{{Index: l.state.At().Index + 1, Term: 1, Kind: codec.KindCommand, Data: command}}, nil))
	l.x.Applied()
}

func (l *lone) run(commands ...[]byte) {
	for more := true; more; commands = nil {
		b, err := l.x.Begin(l.local())
		require.NoError(l.t, err)
		require.True(l.t, l.x.Add(b, self, commands))
		b.Run(nil)
		entries, _ := l.x.End(b)
		for _, command := range entries {
			l.apply(command)
		}
		wait, due := l.x.Due(l.local())
		more = due && wait == 0
	}
}

// pass lets the group run.
func (l *lone) pass(d time.Duration) {
	for ; d > 0; d -= 10 * time.Minute {
		l.now = l.now.Add(min(d, 10*time.Minute))
		l.tell()
		l.run()
	}
}

func (l *lone) update(f func(*state.Tx)) {
	request, err := l.state.Request(l.local(), f)
	require.NoError(l.t, err)
	l.seq++
	l.run(codec.AppendCommand(nil, codec.Command{Session: 2, Seq: l.seq, Low: l.seq, Payload: request}))
}

func (l *lone) set(name string, d time.Duration) {
	l.update(func(tx *state.Tx) { tx.Set(key+name, []byte(name), d) })
}

func (l *lone) view(f func(*state.Tx)) {
	_, err := l.state.Request(l.local(), f)
	require.NoError(l.t, err)
}

// left checks the lifetime of a row; 0: it is gone.
func (l *lone) left(name string, want time.Duration) {
	l.t.Helper()
	l.view(func(tx *state.Tx) {
		require.InDelta(l.t, want, tx.Left(key+name), float64(min(want, 2*time.Minute)), "%s has %v left, not %v", name, tx.Left(key+name), want)
	})
}

// dated checks by how much the date is ahead of the true time.
func (l *lone) dated(ahead time.Duration) {
	l.t.Helper()
	l.view(func(tx *state.Tx) { require.WithinDuration(l.t, l.now.Add(ahead), tx.Date(), time.Minute) })
}

func (l *lone) asks() bool {
	gap, _ := l.state.Doubts(l.local())
	return gap != 0
}

// confirm takes some steps of a confirmation, and reports whether it is done.
func (l *lone) confirm(passed bool, steps int) bool {
	s := state.Confirmation{Passed: passed}
	for ; !s.Done && steps > 0; steps-- {
		l.update(func(tx *state.Tx) { s, l.refused = s.Step(tx, l.now.Add(l.asker)) })
		l.pass(time.Second)
	}
	return s.Done
}

func TestStartWithAWrongClock(t *testing.T) {
	for _, wrong := range []time.Duration{2 * day, 40 * day, 2 * year, 250 * year, -2 * day, -80 * year} {
		t.Run(wrong.String(), func(t *testing.T) {
			l := newLone(t, 0)
			l.set("key", day)
			l.set("token", 45*day)
			for range 3 {
				l.restart(0, wrong)
				l.pass(15 * time.Second)
				require.Equal(t, wrong > 0, l.asks())
				l.set("meanwhile", time.Hour)
				l.ahead[0] = 0
				l.pass(15 * time.Second)
				require.False(t, l.asks())
				l.dated(0)
			}
			l.restart(0, wrong)
			l.restart(20*time.Second, 0)
			l.pass(time.Second)
			l.dated(0)
			require.False(t, l.asks())
			l.left("key", day-2*time.Minute)
			l.left("token", 45*day-2*time.Minute)
			l.left("meanwhile", time.Hour-time.Minute)
		})
	}
}

// A machine without a battery founds a group, and then its clock is set.
func TestFoundedInThePast(t *testing.T) {
	l := newLone(t, -2*year)
	l.set("before", day)
	l.ahead[0] = 0
	l.pass(2 * time.Second)
	l.dated(0)
	l.set("after", day)
	l.restart(time.Hour, 0)
	l.pass(time.Minute)
	require.True(t, l.asks())
	require.True(t, l.confirm(false, 1))
	require.False(t, l.asks())
	l.dated(0)
	l.left("before", 23*time.Hour)
	l.left("after", 23*time.Hour)
}

func TestFoundedInTheFuture(t *testing.T) {
	l := newLone(t, 2*year)
	l.set("key", day)
	l.restart(0, 0)
	_, ahead := l.state.Doubts(l.local())
	require.InDelta(t, -2*year, ahead, float64(time.Minute))
	require.True(t, l.confirm(false, 3))
	l.dated(0)
	l.restart(time.Hour, 0)
	l.dated(0)
	l.left("key", 23*time.Hour)
}

func TestOutage(t *testing.T) {
	for name, c := range map[string]struct {
		down    time.Duration
		ahead   []time.Duration
		counted time.Duration
	}{
		"hours":                      {20 * time.Hour, []time.Duration{0}, 20 * time.Hour},
		"days, and one clock":        {3 * day, []time.Duration{0}, 0},
		"days, and three clocks":     {3 * day, []time.Duration{0, time.Second, -time.Second}, 3 * day},
		"days, and a wrong leader":   {3 * day, []time.Duration{year, 0, 0}, 3 * day},
		"none, and a wrong leader":   {0, []time.Duration{20 * time.Hour, 0, 0}, 0},
		"none, and two wrong clocks": {0, []time.Duration{year, 2 * year, 0}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLone(t, 0)
			l.set("token", 30*day)
			l.restart(c.down, c.ahead...)
			l.left("token", 30*day-c.counted)
		})
	}
}

// An idle group is not taken for one that was down.
func TestIdleBeforeARestart(t *testing.T) {
	l := newLone(t, 0)
	l.set("token", 30*day)
	before := l.state.At().Index
	l.pass(10 * day)
	require.EqualValues(t, 240, l.state.At().Index-before, "one entry each hour")
	l.restart(time.Second, 0)
	l.left("token", 20*day)
}

// The operator confirms an outage a day later. Only the rows from before it lose its time, and only once.
func TestConfirmedOutage(t *testing.T) {
	l := newLone(t, 0)
	l.set("short", 3*day)
	l.set("long", 30*day)
	l.set("replaced", day)
	l.set("replaced", 0)
	for i := range 3 {
		l.update(func(tx *state.Tx) { tx.Set(fmt.Sprint(key, "large", i), bytes.Repeat([]byte{1}, 1<<20), 20*day) })
	}
	l.update(func(tx *state.Tx) {
		for i := range 12_000 {
			tx.Set(fmt.Sprint(key, i), nil, 10*day)
		}
	})
	l.restart(7*day, 0)
	l.dated(0)
	l.set("new", 2*day)
	l.pass(day)
	l.left("short", 2*day)
	require.True(t, l.asks())
	require.False(t, l.confirm(true, 2), "it is interrupted")
	l.restart(0, 0)
	require.True(t, l.confirm(true, 20))
	require.True(t, l.confirm(true, 1))
	require.False(t, l.asks())
	l.dated(0)
	for name, left := range map[string]time.Duration{"short": 0, "long": 22 * day, "new": day, "0": 2 * day, "11999": 2 * day, "large2": 12 * day} {
		l.left(name, left)
	}
	l.view(func(tx *state.Tx) {
		data, _ := tx.Get(key + "replaced")
		require.Equal(t, "replaced", string(data))
		data, _ = tx.Get(key + "large0")
		require.Len(t, data, 1<<20)
	})
}

// The alert comes when a row is kept beyond its time, and ends when that has lived out its lifetime.
func TestGapAsksWhenItMatters(t *testing.T) {
	l := newLone(t, 0)
	l.set("token", 5*day)
	l.restart(3*day, 0)
	l.set("new", time.Hour)
	require.False(t, l.asks())
	l.pass(2*day + time.Hour)
	require.True(t, l.asks())
	l.pass(3 * day)
	l.left("token", 0)
	require.False(t, l.asks())
}

// A node that has heard no leader since its start accepts no right that may have ended.
func TestLatest(t *testing.T) {
	l := newLone(t, 0)
	l.set("key", day)
	s, err := state.Open(l.store)
	require.NoError(t, err)
	later := l.now.Add(3 * day)
	require.WithinDuration(t, l.now, s.Now(later), time.Second)
	require.WithinDuration(t, later, s.Latest(later), time.Second)
}

// A machine starts hours behind, and its clock is set. The next start does not take that for an outage.
func TestSmallStepAndRestart(t *testing.T) {
	l := newLone(t, -20*time.Hour)
	l.set("before", 12*time.Hour)
	l.ahead[0] = 0
	l.pass(2 * time.Second)
	l.set("after", 12*time.Hour)
	for range 2 {
		l.restart(time.Hour, 0)
		l.pass(2 * time.Second)
		l.dated(0)
	}
	l.left("before", 10*time.Hour)
	l.left("after", 10*time.Hour)
	require.False(t, l.asks())
}

// A clock that was days ahead is set back by hours too many, and is right again at the next start. That is no outage.
func TestClockSetBackTooFar(t *testing.T) {
	for _, jumps := range [][]time.Duration{{9 * day}, {3 * day, 9 * day}} {
		l := newLone(t, 0)
		l.set("a", 3*time.Hour)
		for _, ahead := range append(jumps, -4*time.Hour) {
			l.ahead[0] = ahead
			l.pass(5 * time.Second)
		}
		l.restart(time.Second, 0)
		l.left("a", 3*time.Hour)
		l.dated(0)
	}
}

// Each row loses the outages after its write, also if a wrong clock came between them.
func TestSeveralGaps(t *testing.T) {
	l := newLone(t, 0)
	l.set("ended", 7*day)
	l.set("first", 30*day)
	l.restart(10*day, 0)
	l.set("second", 30*day)
	l.restart(0, year)
	l.set("third", 30*day)
	l.restart(0, 0)
	l.restart(2*day, 0)
	l.set("fourth", 30*day)
	require.True(t, l.asks())
	require.True(t, l.confirm(true, 5))
	for name, left := range map[string]time.Duration{"ended": 0, "first": 18 * day, "second": 28 * day, "third": 28 * day, "fourth": 30 * day} {
		l.left(name, left)
	}
}

// A node with a wrong clock confirms nothing. If it is the only voter, the date follows it, and no gap comes of that.
func TestConfirmationByAWrongClock(t *testing.T) {
	l := newLone(t, 0)
	l.set("key", day)
	l.asker = -2 * year
	require.False(t, l.confirm(true, 3))
	require.ErrorIs(t, l.refused, state.ErrWrongClock)
	l.dated(0)

	l.restart(0, -2*year)
	require.True(t, l.confirm(true, 3))
	l.ahead[0], l.asker = 0, 0
	l.pass(2 * time.Second)
	l.dated(0)
	require.False(t, l.asks())
	require.True(t, l.confirm(true, 1))
	l.left("key", day)
}

// A node whose clock is behind takes the leader's time, but not that of another voter.
func TestHeardWithAClockBehind(t *testing.T) {
	l := newLone(t, 0)
	l.set("key", day)
	s, err := state.Open(l.store)
	require.NoError(t, err)
	group, local := l.now.Add(time.Hour), l.now.Add(-year)
	s.Relayed(group.UnixNano(), s.At().Index, local)
	require.WithinDuration(t, l.now, s.Now(local), 0)
	s.Heard(group.UnixNano(), s.At().Index, local)
	require.WithinDuration(t, group, s.Now(local), 0)
}

// A row that keeps its expiry is still from before the outage.
func TestExpiryKeptAfterAnOutage(t *testing.T) {
	l := newLone(t, 0)
	l.set("row", 10*day)
	l.restart(7*day, 0)
	l.update(func(tx *state.Tx) {
		tx.SetLike(key+"row", nil, key+"row")
		tx.SetLike(key+"entry", nil, key+"row")
	})
	require.True(t, l.confirm(true, 5))
	l.left("row", 3*day)
	l.left("entry", 3*day)
}

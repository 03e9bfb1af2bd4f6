package collections

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

const day = 24 * time.Hour

func TestCronTimes(t *testing.T) {
	for _, c := range []struct{ name, line, zone, after, want string }{
		{"a skipped time", "30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "03-28 03:30 +02, 03-29 02:30 +02"},
		{"a repeated time", "30 2 * * *", "Europe/Berlin", "2027-10-30T12:00:00Z", "10-31 02:30 +02, 11-01 02:30 +01"},
		{"a start in the repeated hour", "30 2 * * *", "Europe/Berlin", "2027-10-31T01:10:00Z", "11-01 02:30 +01"},
		{"all hours in autumn", "30 * * * *", "Europe/Berlin", "2027-10-31T00:00:00Z", "10-31 02:30 +02, 10-31 02:30 +01, 10-31 03:30 +01"},
		{"all hours in spring", "30 * * * *", "Europe/Berlin", "2027-03-28T00:00:00Z", "03-28 01:30 +01, 03-28 03:30 +02, 03-28 04:30 +02"},
		{"a skipped time and the next", "30 2,3 * * *", "Europe/Berlin", "2027-03-28T00:00:00Z", "03-28 03:30 +02, 03-29 02:30 +02"},
		{"a day without midnight", "0 1 4 11 *", "America/Sao_Paulo", "2018-11-03T12:00:00Z", "11-04 01:00 -02"},
		{"a change by half an hour", "45 1 * * *", "Australia/Lord_Howe", "2027-04-03T00:00:00Z", "04-04 01:45 +11, 04-05 01:45 +10"},
		{"the date or the day of the week", "0 0 13 * fri", "", "2027-01-09T00:00:00Z", "01-13 00:00 +00, 01-15 00:00 +00"},
		{"Sunday as 7", "0 0 * * 7", "", "2027-01-01T00:00:00Z", "01-03 00:00 +00"},
		{"eight years without a leap day", "0 0 29 2 *", "", "2096-03-01T00:00:00Z", "02-29 00:00 +00"},
		{"a word", "@daily", "Asia/Tokyo", "2027-01-01T00:00:00Z", "01-02 00:00 +09"},
	} {
		next, err := cronTimes(c.line, c.zone)
		require.NoError(t, err, c.name)
		at, err := time.Parse(time.RFC3339, c.after)
		require.NoError(t, err)
		var got []string
		for range strings.SplitSeq(c.want, ",") {
			at = next(at)
			got = append(got, at.Format("01-02 15:04 -07"))
		}
		assert.Equal(t, c.want, strings.Join(got, ", "), c.name)
	}
}

func TestWrongSchedules(t *testing.T) {
	m := machine.New("m")
	q := NewQueue[[]byte](m, "jobs")
	g := machinetest.New(m)
	for want, s := range map[string]Schedule{
		"needs a Name":         {Interval: time.Hour},
		"either Interval or":   {Name: "a", Interval: time.Hour, Cron: "@daily"},
		"set either":           {Name: "a"},
		"at least 1s":          {Name: "a", Interval: -time.Hour},
		"has no Zone":          {Name: "a", Interval: time.Hour, Zone: "UTC"},
		"use 0 to 3":           {Name: "a", Interval: time.Hour, Priority: 4},
		"is not minute (0-59)": {Name: "a", Cron: "0 0 3 * * *"},
		"in Zone, not in Cron": {Name: "a", Cron: "TZ=0"},
		`"Berlin" is unknown`:  {Name: "a", Cron: "@daily", Zone: "Berlin"},
		"another local zone":   {Name: "a", Cron: "@daily", Zone: "Local"},
		"use Interval":         {Name: "a", Cron: "@every 1h"},
		`"0 0 30 2 *"`:         {Name: "a", Cron: "0 0 30 2 *"},
	} {
		require.ErrorContains(t, q.Every(t.Context(), g, s, nil), want)
	}
	synctest.Test(t, func(t *testing.T) {
		err := q.Every(t.Context(), machinetest.New(m), Schedule{Name: "a", Interval: time.Hour}, func(time.Time) []byte { return make([]byte, 600_000) })
		require.ErrorIs(t, err, machine.ErrTooLarge)
	})
}

// recurring is a group with a queue whose jobs are their times.
type recurring struct {
	*testing.T
	machine.Host
	queue  *Queue[time.Time]
	began  time.Time
	offset time.Duration // of the date
}

func newRecurring(t *testing.T) *recurring {
	m := machine.New("m")
	return &recurring{T: t, queue: NewQueue[time.Time](m, "jobs"), Host: machinetest.New(m), began: time.Now()}
}

func (r *recurring) Update(ctx context.Context, f func(*machine.Tx) error) error {
	return r.Host.Update(ctx, func(tx *machine.Tx) error { machine.StateTx(tx).Offset = r.offset; return f(tx) })
}

func (r *recurring) ViewLocal(ctx context.Context, f func(machine.View) error) error {
	return r.Host.ViewLocal(ctx, func(v machine.View) error { machine.StateTx(v).Offset = r.offset; return f(v) })
}

// run runs Every for each schedule for some time. It takes the jobs off the queue, and returns their times since the beginning.
func (r *recurring) run(d time.Duration, schedules ...Schedule) []time.Duration {
	ctx, cancel := context.WithTimeout(r.Context(), d)
	defer cancel()
	var members sync.WaitGroup
	for _, s := range schedules {
		members.Go(func() {
			assert.ErrorIs(r, r.queue.Every(ctx, r, s, func(at time.Time) time.Time { return at }), context.DeadlineExceeded)
		})
	}
	members.Wait()
	var times []time.Duration
	workFor(r.T, r, r.queue, 1, func(j Job[time.Time]) error { times = append(times, j.Value.Sub(r.began)); return nil })
	return times
}

func hours(list ...int) (times []time.Duration) {
	for _, n := range list {
		times = append(times, time.Duration(n)*time.Hour)
	}
	return times
}

var hourly = Schedule{Name: "report", Interval: time.Hour}

// Each time gets one job: with several members, after restarts, and after a pause. A schedule that nobody runs leaves nothing.
func TestEvery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecurring(t)
		require.Empty(t, r.run(40*time.Minute, hourly), "a start adds no job")
		require.Equal(t, hours(1), r.run(40*time.Minute, hourly), "a restart does not put the time off")
		require.Equal(t, hours(2, 3), r.run(2*time.Hour, hourly, hourly, hourly))
		time.Sleep(3 * time.Hour) // in a bubble
		require.Equal(t, hours(4, 5, 6), r.run(time.Second, hourly, hourly))
		require.Empty(t, r.run(time.Second, hourly))
		other := Schedule{Name: "other", Cron: "0 * * * *"}
		require.Equal(t, hours(7, 7), r.run(time.Hour, hourly, other))
		time.Sleep(keepSchedule + time.Hour) // in a bubble
		require.Empty(t, rowsLeft(t, r))
		require.Empty(t, r.run(time.Second, hourly))
	})
}

func TestEveryAfterLongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := newRecurring(t), Schedule{Name: "tick", Interval: time.Second}
		r.run(1, s)
		time.Sleep(20 * day) // in a bubble
		times := r.run(1, s)
		require.Len(t, times, maxMissed)
		require.Equal(t, 20*day, times[maxMissed-1])
	})
}

// New times begin with the first program that has them. Beside the old program, no time gets two jobs.
func TestEveryWithOtherTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, daily := newRecurring(t), Schedule{Name: hourly.Name, Cron: "@daily"}
		require.Empty(t, r.run(22*time.Hour+time.Minute, daily))
		require.Equal(t, hours(23, 24, 25), r.run(3*time.Hour, daily, hourly))
	})
}

func TestEveryUnique(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := newRecurring(t), Schedule{Name: "sync", Interval: time.Hour, Unique: true, Priority: 1}
		commit(t, r, func(tx *machine.Tx) { r.queue.Add(tx, r.began) })
		require.Equal(t, hours(1, 0), r.run(3*time.Hour+time.Minute, s), "the first job is unfinished, and overtakes another")
		time.Sleep(3 * time.Hour) // in a bubble
		require.Equal(t, hours(6), r.run(time.Minute, s))
	})
}

// A date that is years ahead causes no flood of jobs, and its correction no years without jobs.
func TestEveryWithAWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecurring(t)
		require.Equal(t, hours(1), r.run(90*time.Minute, hourly))
		r.offset = 1000 * day
		require.Equal(t, hours(24_001, 24_002), r.run(time.Hour, hourly))
		r.offset = 0
		require.Equal(t, hours(3), r.run(time.Hour, hourly))
	})
}

func TestEveryOutlastsRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecurring(t)
		r.run(time.Minute, hourly)
		r.Host = &refusingHost{Host: r.Host, until: r.began.Add(150 * time.Minute), err: state.ErrTemporary}
		require.Equal(t, hours(1, 2, 3), r.run(3*time.Hour, hourly))
	})
}

package collections

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/logmesh/logmesh/machine"
)

// A Schedule names the times of a recurring job. It has an Interval or a Cron line.
type Schedule struct {
	// Name tells the schedules of a queue apart. It is required. Calls with the same name and other times all add
	// jobs, but only one for a time that they share. So the times can change during an upgrade.
	Name string
	// Interval is the time between two jobs. The times are its multiples, as time.Time.Truncate has them: an hour means each
	// full hour of UTC. Minimum: 1 s.
	Interval time.Duration
	// Cron has the five fields of a crontab: minute, hour, day of the month, month, and day of the week. "30 3 * * mon-fri"
	// means 3:30 on working days. @hourly, @daily, @weekly, @monthly and @yearly work, too.
	//
	// If the zone's clocks skip 2:30, its job comes at 3:30. Several skipped times get one job together. If the clocks show
	// 2:30 twice, the job comes the first time. A line for all hours goes on through both changes.
	Cron string
	// Zone is the time zone of Cron, such as "Europe/Berlin". On a system without a database of zones, import time/tzdata.
	// Default: UTC.
	Zone string
	// Priority is that of the jobs; see JobOptions.
	Priority int
	// Unique keeps the jobs from piling up: a time gets no job while an earlier job of the schedule is unfinished. Of several
	// missed times, only the last one gets a job.
	Unique bool
}

const (
	// maxMissed limits the missed times of a schedule that get a job.
	maxMissed = 1000
	// keepSchedule is how long the group remembers a schedule whose time has come, if no member runs Every.
	keepSchedule = 30 * 24 * time.Hour
	// dateStep is the change of the date from which the group doubts its clocks; see docs/guarantees.md.
	dateStep = 24 * time.Hour
	// maxSleep is the longest time for which Every does not look at the clock, which may jump.
	maxSleep = time.Minute
)

// scheduleRow is what the group knows about a schedule.
type scheduleRow struct {
	Times  string        // Interval, or Cron and Zone
	Last   time.Time     // the times up to this one have their jobs
	Offset time.Duration `cbor:",omitzero"` // of the date from the group's time, when the row was written
}

// Every adds a job at each time of a schedule, until ctx ends or the Host fails. f returns the value of the job for a
// time, and may be called several times for it. Workers get these jobs like all others.
//
// Run Every on several members. Each time gets one job in the whole group, whichever of them fail or pause. The first time
// is the one after the group's first call with this name and these times.
//
// Times at which no member could add a job get theirs later, in order: up to the newest thousand, and only if the pause ends
// within 30 days. If the date jumps by days that lifetimes do not count, only the last missed time gets a job.
//
// Every returns at once if the schedule is wrong, and when the queue refuses a value. Each time costs one transaction, and a
// conflict for each further member that runs Every.
func (q *Queue[T]) Every(ctx context.Context, h machine.Host, s Schedule, f func(at time.Time) T) error {
	times, err := s.times()
	if err != nil {
		return fmt.Errorf("%s: schedule %q: %w", q.q.name, s.Name, err)
	}
	ctx, done := untilClose(ctx, h)
	defer done()
	r := &recurrence[T]{s, times, q, mapAt[string, scheduleRow](q.q.table, schedulePart), f}
	for step := r.begin; ; step = r.advance {
		if err = retry(ctx, h, q.q.name, func() error { return h.Update(ctx, step) }); err == nil {
			err = r.wait(ctx, h)
		}
		if err != nil {
			return closedError(ctx, err)
		}
	}
}

// times checks a schedule, and returns its times.
func (s Schedule) times() (times, error) {
	switch {
	case s.Name == "":
		return nil, errors.New("a schedule needs a Name")
	case s.Priority < 0 || s.Priority > MaxPriority:
		return nil, fmt.Errorf("the priority is %d: use 0 to %d", s.Priority, MaxPriority)
	case (s.Interval == 0) == (s.Cron == ""):
		return nil, errors.New("set either Interval or Cron")
	case s.Cron != "":
		return cronTimes(s.Cron, s.Zone)
	case s.Zone != "":
		return nil, errors.New("an Interval has no Zone: use Cron for times of the day")
	case s.Interval < time.Second:
		return nil, fmt.Errorf("the Interval is %v, and must be at least 1s", s.Interval)
	}
	return func(t time.Time) time.Time { return t.Truncate(s.Interval).Add(s.Interval).UTC() }, nil
}

func (s Schedule) text() string {
	if s.Cron == "" {
		return s.Interval.String()
	}
	return s.Cron + " " + cmp.Or(s.Zone, "UTC")
}

// recurrence is a running Every.
type recurrence[T any] struct {
	Schedule
	next  times
	queue *Queue[T]
	rows  *Map[string, scheduleRow]
	value func(time.Time) T
}

// begin starts the schedule, unless the group has it.
func (r *recurrence[T]) begin(tx *machine.Tx) error {
	row, ok := r.rows.Get(tx, r.Name)
	if ok && row.Times == r.text() {
		return nil
	}
	if now := tx.Now(); row.Last.Before(now) {
		row.Last = now
	}
	r.store(tx, row.Last)
	return nil
}

// advance adds the job of the next time, if that has come.
func (r *recurrence[T]) advance(tx *machine.Tx) error {
	row, ok := r.rows.Get(tx, r.Name)
	if !ok || row.Last.Sub(tx.Now()) > dateStep { // a wrong clock was corrected
		r.store(tx, tx.Now())
		return nil
	}
	most := maxMissed
	if r.Unique || machine.StateTx(tx).Offset-row.Offset > dateStep {
		most = 1
	}
	due := r.next.newest(most, row.Last, tx.Now())
	if len(due) == 0 {
		return nil
	}
	if !r.Unique && !due[0].Equal(r.next(row.Last)) {
		machine.StateTx(tx).Logger().Warn("the oldest times that a schedule has missed get no jobs", "queue", r.queue.q.name, "schedule", r.Name)
	}
	o := JobOptions{Priority: r.Priority}
	if r.Unique {
		o.Key = "\x00schedule " + r.Name
	}
	r.queue.SubmitWith(tx, r.value(due[0]), o)
	r.store(tx, due[0])
	return nil
}

func (r *recurrence[T]) store(tx *machine.Tx, last time.Time) {
	row := scheduleRow{r.text(), last, machine.StateTx(tx).Offset}
	r.rows.SetFor(tx, r.Name, row, addDurations(max(r.next(last).Sub(tx.Now()), 0), keepSchedule))
}

// wait returns when advance has something to do. It uses no network.
func (r *recurrence[T]) wait(ctx context.Context, h machine.Host) error {
	for {
		var left time.Duration
		err := h.ViewLocal(ctx, func(v machine.View) error {
			if machine.StateTx(v).Guessed() { // the wall clock may be wrong
				left = time.Second
			} else if row, ok := r.rows.Get(v, r.Name); ok && row.Last.Sub(v.Now()) <= dateStep {
				left = r.next(row.Last).Sub(v.Now())
			}
			return nil
		})
		if err != nil || left <= 0 {
			return err
		}
		if err := sleep(ctx, min(left, maxSleep)); err != nil {
			return err
		}
	}
}

// times returns the first time of a schedule after t.
type times func(t time.Time) time.Time

// newest returns the last n times after from, up to and with to, in order. Its cost does not grow with the times before.
func (next times) newest(n int, from, to time.Time) (list []time.Time) {
	for window := time.Minute; ; window = addDurations(window, window) {
		start := from
		if to.Sub(from) > window {
			start = to.Add(-window)
		}
		list = list[:0]
		for t := next(start); !t.After(to); t = next(t) {
			list = append(list, t)
		}
		if len(list) >= n || start.Equal(from) {
			return slices.Clip(list[max(len(list)-n, 0):])
		}
	}
}

package collections_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// submit adds a job and returns its id.
func submit[T any](t *testing.T, g machine.Host, jobs *collections.Queue[T], x T, at time.Time) (id string) {
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { id = jobs.Submit(tx, x, at); return nil }))
	return id
}

// status returns the status of a job, or a zero one.
func status[T any](t *testing.T, g machine.Host, jobs *collections.Queue[T], id string) (s collections.JobStatus[T]) {
	require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error { s, _ = jobs.Get(v, id); return nil }))
	return s
}

// A Watch sees each state of a job, until the queue forgets it.
func TestJobStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[string](m, "jobs").With(collections.QueueOptions{Retention: time.Hour})
		g := machinetest.New(m)
		began := time.Now().UTC()
		id := submit(t, g, jobs, "a", began.Add(time.Minute))
		var seen []collections.JobStatus[string]
		go func() {
			_ = g.Watch(t.Context(), func(v machine.View) error {
				s, _ := jobs.Get(v, id)
				retried := s.State == collections.JobWaiting && s.Tries > 0 // only for a moment
				if !retried && (len(seen) == 0 || s != seen[len(seen)-1]) {
					seen = append(seen, s)
				}
				return nil
			})
		}()
		time.Sleep(2 * time.Minute) // in a bubble
		go func() {
			_ = jobs.Work(t.Context(), g, func(ctx context.Context, j collections.Job[string]) error {
				time.Sleep(time.Minute) // in a bubble
				require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error { return jobs.Report(tx, j, "half") }))
				synctest.Wait()
				if j.Tries == 1 {
					return errors.New("no")
				}
				return g.Update(ctx, func(tx *machine.Tx) error { return jobs.Finish(tx, j, 7) })
			})
		}()
		time.Sleep(2 * time.Hour) // in a bubble
		synctest.Wait()
		at := func(d time.Duration) time.Time { return began.Add(d) }
		require.Equal(t, []collections.JobStatus[string]{
			{ID: id, Value: "a", State: "scheduled", Time: at(time.Minute)},
			{ID: id, Value: "a", State: "waiting"},
			{ID: id, Value: "a", State: "running", Tries: 1},
			{ID: id, Value: "a", State: "running", Tries: 1, Progress: "half"},
			{ID: id, Value: "a", State: "scheduled", Tries: 1, Progress: "half", Error: "no", Time: at(3*time.Minute + time.Second)},
			{ID: id, Value: "a", State: "running", Tries: 2, Progress: "half", Error: "no"},
			{ID: id, Value: "a", State: "done", Tries: 2, Progress: "half", Result: int64(7), Time: at(4*time.Minute + time.Second)},
			{},
		}, seen)
		require.Zero(t, rowsOf(t, g, "jobs"))
	})
}

// A job that fails each time becomes a dead letter, however it fails, and can be tried again.
func TestDeadLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[string](m, "jobs").With(collections.QueueOptions{MaxTries: 3})
		g := machinetest.New(m)
		var repaired atomic.Bool
		tries := map[string]int{}
		go func() {
			_ = jobs.Work(t.Context(), g, func(_ context.Context, j collections.Job[string]) error {
				tries[j.Value]++
				switch {
				case repaired.Load():
					return nil
				case j.Value == "panics":
					panic("a bug")
				}
				return errors.New(strings.Repeat("ä", 1<<20))
			})
		}()
		long, bug := submit(t, g, jobs, "long error", time.Time{}), submit(t, g, jobs, "panics", time.Time{})
		dead := func() (all []string) {
			time.Sleep(time.Minute) // in a bubble
			synctest.Wait()
			require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
				for s := range jobs.DeadLetters(v) {
					require.Equal(t, collections.JobFailed, s.State)
					require.Equal(t, 3, s.Tries)
					all = append(all, s.ID)
				}
				return nil
			}))
			return slices.Sorted(slices.Values(all))
		}
		require.Equal(t, []string{long, bug}, dead())
		require.Equal(t, "the function panicked: a bug", status(t, g, jobs, bug).Error)
		require.Contains(t, status(t, g, jobs, long).Error, "äää")

		retry := func(id string) {
			require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
				require.True(t, jobs.Retry(tx, id))
				require.False(t, jobs.Retry(tx, id), "the request comes again")
				return nil
			}))
		}
		retry(long)
		require.Equal(t, []string{long, bug}, dead(), "it has failed three more times")
		require.Equal(t, map[string]int{"long error": 6, "panics": 3}, tries)
		repaired.Store(true)
		retry(long)
		require.Equal(t, []string{bug}, dead())
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { require.True(t, jobs.Cancel(tx, bug)); return nil }))
		require.Empty(t, dead())
		time.Sleep(time.Minute) // in a bubble
		require.Zero(t, rowsOf(t, g, "jobs"))
	})
}

// A running job can be cancelled: its worker stops, and writes nothing more.
func TestCancelRunningJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[int](m, "jobs")
		g := machinetest.New(m)
		id := submit(t, g, jobs, 1, time.Time{})
		stopped := make(chan struct{})
		go func() {
			_ = jobs.Work(t.Context(), g, func(ctx context.Context, j collections.Job[int]) error {
				<-ctx.Done()
				require.ErrorIs(t, context.Cause(ctx), collections.ErrCancelled)
				for _, write := range []func(*machine.Tx) error{
					func(tx *machine.Tx) error { return jobs.Check(tx, j) },
					func(tx *machine.Tx) error { return jobs.Report(tx, j, 50) },
					func(tx *machine.Tx) error { return jobs.Done(tx, j) },
				} {
					require.ErrorIs(t, g.Update(t.Context(), write), collections.ErrLost)
				}
				close(stopped)
				return ctx.Err()
			})
		}()
		synctest.Wait()
		began := time.Now()
		for _, cancelled := range []bool{true, false} {
			require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { require.Equal(t, cancelled, jobs.Cancel(tx, id)); return nil }))
		}
		<-stopped
		require.Zero(t, time.Since(began))
		synctest.Wait()
		require.Equal(t, collections.JobCancelled, status(t, g, jobs, id).State)
	})
}

// cutHost reaches the group only while it is not cut off.
type cutHost struct {
	machine.Host
	cut atomic.Bool
}

func (h *cutHost) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	if h.cut.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return h.Host.Call(ctx, procedure, argument)
}

func (h *cutHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	if h.cut.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return h.Host.Update(ctx, f)
}

// A worker that was cut off loses its job after the lease of the queue. It writes nothing more, and its try does not count.
func TestLeaseOfQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[int](m, "jobs").With(collections.QueueOptions{Lease: time.Hour, MaxTries: 2})
		g := machinetest.New(m)
		submit(t, g, jobs, 1, time.Time{})
		began := time.Now()
		cut := &cutHost{Host: g}
		done := make(chan struct{})
		var tries atomic.Int64
		work := func(ctx context.Context, j collections.Job[int]) error {
			switch tries.Add(1) {
			case 1:
				cut.cut.Store(true)
				<-ctx.Done()
				require.ErrorIs(t, context.Cause(ctx), collections.ErrLost)
				require.Equal(t, 54*time.Minute, time.Since(began))
				time.Sleep(10 * time.Minute) // in a bubble
				cut.cut.Store(false)
				require.ErrorIs(t, g.Update(t.Context(), func(tx *machine.Tx) error { return jobs.Report(tx, j, 50) }), collections.ErrLost)
			case 2:
				require.Equal(t, time.Hour, time.Since(began))
				time.Sleep(30 * time.Minute) // in a bubble
			default:
				close(done)
				return nil
			}
			return errors.New("no")
		}
		go jobs.Work(t.Context(), cut, work) //nolint:errcheck // it ends with the test
		synctest.Wait()
		go jobs.Work(t.Context(), g, work) //nolint:errcheck // it ends with the test
		<-done
		synctest.Wait()
		require.Zero(t, rowsOf(t, g, "jobs"))
	})
}

// A job that ends the process of each worker becomes a dead letter, too.
func TestWorkerDisappears(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[int](m, "jobs").With(collections.QueueOptions{MaxTries: 2})
		g := machinetest.New(m)
		id := submit(t, g, jobs, 1, time.Time{})
		for range 3 {
			process := &cutHost{Host: g}
			go jobs.Work(t.Context(), process, func(context.Context, collections.Job[int]) error { //nolint:errcheck // it ends with the test
				process.cut.Store(true)
				return nil
			})
			time.Sleep(time.Minute) // in a bubble
		}
		got := status(t, g, jobs, id)
		require.Equal(t, []any{collections.JobFailed, "the process of the worker has ended"}, []any{got.State, got.Error})
	})
}

// A job without a time does not overtake those that wait. A lease that is far too short becomes longer.
func TestSubmitInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[int](m, "jobs").With(collections.QueueOptions{Lease: 1})
		g := machinetest.New(m)
		for i, at := range []time.Time{time.Now(), time.Now(), {}} {
			submit(t, g, jobs, i, at)
		}
		for i := range 3 {
			require.Equal(t, i, workOnce(t, g, jobs).Value)
		}
	})
}

// The type of a queue cannot change while it has dead letters, because they could not be read.
func TestTypeOfDeadLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, after := machine.New("m"), machine.New("m")
		texts, numbers := collections.NewQueue[string](before, "jobs").With(collections.QueueOptions{MaxTries: 1}), collections.NewQueue[int](after, "jobs")
		g := machinetest.New(after)
		id := submit(t, g, texts, "a", time.Time{})
		go texts.Work(t.Context(), g, func(context.Context, collections.Job[string]) error { return errors.New("no") }) //nolint:errcheck // it ends with the test
		synctest.Wait()
		add := func(tx *machine.Tx) error { numbers.Add(tx, 1); return nil }
		require.ErrorContains(t, g.Update(t.Context(), add), "the value is stored as text, and is int")
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { numbers.Cancel(tx, id); return nil }))
		require.NoError(t, g.Update(t.Context(), add))
	})
}

// A job that was added while the date was years ahead does not wait behind one for next month.
func TestJobAddedWithAWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := collections.NewQueue[string](m, "jobs")
		g := machinetest.New(m)
		submit(t, g, jobs, "next month", time.Now().AddDate(0, 1, 0))
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			machine.StateTx(tx).Offset = 2 * 365 * 24 * time.Hour
			jobs.Add(tx, "now")
			return nil
		}))
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var got []string
		_ = jobs.Work(ctx, g, func(_ context.Context, j collections.Job[string]) error {
			got = append(got, j.Value)
			return nil
		})
		require.Equal(t, []string{"now"}, got)
	})
}

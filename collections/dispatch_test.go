package collections

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func commit(t *testing.T, h machine.Host, f func(*machine.Tx)) {
	t.Helper()
	require.NoError(t, h.Update(t.Context(), func(tx *machine.Tx) error { f(tx); return nil }))
}

// workFor runs a worker for some time, which nothing else may end.
func workFor[T any](t *testing.T, h machine.Host, q *Queue[T], d time.Duration, f func(Job[T]) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	require.ErrorIs(t, q.Work(ctx, h, func(_ context.Context, j Job[T]) error { return f(j) }), context.DeadlineExceeded)
}

// The largest job that a queue accepts can report the largest progress, fail, be retried and be done, also with long keys.
func TestLargestJob(t *testing.T) {
	for _, key := range []string{"", strings.Repeat("k", 60<<10)} {
		synctest.Test(t, func(t *testing.T) {
			m := machine.New("m")
			q := NewQueue[[]byte](m, "jobs", key).With(QueueOptions{MaxTries: 2, Retention: time.Hour})
			g := machinetest.New(m)
			const head = 5 // of bytes in CBOR
			most, id := q.q.maxValue()-head, ""
			require.True(t, key != "" || most >= 540<<10, "Add promises that")
			require.ErrorIs(t, g.Update(t.Context(), func(tx *machine.Tx) error { q.Add(tx, make([]byte, most+1)); return nil }), machine.ErrTooLarge)
			commit(t, g, func(tx *machine.Tx) {
				id, _ = q.SubmitWith(tx, make([]byte, most), JobOptions{Key: key + "k", Priority: 1})
			})
			_, err := takeJob.Call(t.Context(), g, queueArgument{Queue: q.q.place()})
			require.NoError(t, err, "workers of the releases have no other way")
			workFor(t, g, q, time.Minute, func(j Job[[]byte]) error {
				room := q.q.room(job{Value: j.taken.Value}) - head
				require.ErrorIs(t, g.Update(t.Context(), func(tx *machine.Tx) error { return q.Report(tx, j, make([]byte, room+1)) }), machine.ErrTooLarge)
				require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { return q.Report(tx, j, make([]byte, room)) }))
				return errors.New(strings.Repeat("x", 1<<20))
			})
			commit(t, g, func(tx *machine.Tx) {
				s, _ := q.Get(tx, id)
				require.Equal(t, []any{JobFailed, true}, []any{s.State, s.Progress != nil})
				require.True(t, q.Retry(tx, id))
			})
			workFor(t, g, q, time.Minute, func(Job[[]byte]) error { return nil })
			commit(t, g, func(tx *machine.Tx) { s, _ := q.Get(tx, id); require.Equal(t, JobDone, s.State) })
		})
	}
}

// The releases accept larger jobs. Workers do those that a transaction can write again, and pass the others.
func TestLargeJobsOfReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		q := NewQueue[[]byte](m, "jobs").With(QueueOptions{MaxTries: 2})
		g := machinetest.New(m)
		for i, size := range []int{state.MaxWrites - 200, 1 << 20, 600_000, 1} {
			data, err := value.Encode(make([]byte, size))
			require.NoError(t, err)
			commit(t, g, func(tx *machine.Tx) { q.q.add(tx, fmt.Sprint(i), job{At: tx.Now(), Value: data}) })
		}
		commit(t, g, func(tx *machine.Tx) { q.q.details.Set(tx, "2", details{Progress: make([]byte, 600_000)}) })
		var sizes []int
		workFor(t, g, q, time.Minute, func(j Job[[]byte]) error { sizes = append(sizes, len(j.Value)); return errors.New("no") })
		require.Equal(t, []int{1 << 20, 600_000, 1, 1 << 20, 600_000, 1}, sizes)
		for i, want := range []JobState{JobWaiting, JobFailed, JobFailed, JobFailed} {
			commit(t, g, func(tx *machine.Tx) {
				s, _ := q.Get(tx, fmt.Sprint(i))
				require.Equal(t, []any{want, want == JobFailed}, []any{s.State, s.Error == "no"})
				require.True(t, q.Cancel(tx, s.ID))
			})
		}
		time.Sleep(2 * time.Minute) // in a bubble
		require.Empty(t, rowsLeft(t, g))
	})
}

// refusingHost refuses all writes until a time.
type refusingHost struct {
	machine.Host
	until time.Time
	err   error
	asked int
}

func (h *refusingHost) refuse() error {
	if h.asked++; time.Now().Before(h.until) {
		return h.err
	}
	return nil
}

func (h *refusingHost) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	if err := h.refuse(); err != nil {
		return nil, err
	}
	return h.Host.Call(ctx, procedure, argument)
}

func (h *refusingHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	if err := h.refuse(); err != nil {
		return err
	}
	return h.Host.Update(ctx, f)
}

// A worker outlasts refusals, and asks at a low rate meanwhile. Other failures of the Host end it.
func TestWorkOutlastsRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		q := NewQueue[int](m, "jobs")
		g := machinetest.New(m)
		for _, err := range []error{state.ErrTemporary, value.DecodeError(value.EncodeError(errors.New("the procedure ran longer than 2s")), "")} {
			commit(t, g, func(tx *machine.Tx) { q.Add(tx, 1) })
			h, done := &refusingHost{Host: g, until: time.Now().Add(time.Minute), err: err}, 0
			workFor(t, h, q, 70*time.Second, func(Job[int]) error { done++; return nil })
			require.Equal(t, 1, done)
			require.Less(t, h.asked, 50)
		}
		for _, err := range []error{errors.New("denied"), errors.Join(state.ErrTemporary, state.ErrClosed)} {
			require.ErrorIs(t, q.Work(t.Context(), &refusingHost{Host: g, until: time.Now().Add(time.Hour), err: err}, nil), err)
		}
	})
}

// Renewals and reports do not write the job's row, with short and long leases.
func TestRunningJobIsNotWritten(t *testing.T) {
	for _, lease := range []time.Duration{time.Second, defaultLease, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			m := machine.New("m")
			q := NewQueue[int](m, "jobs").With(QueueOptions{Lease: lease})
			g := machinetest.New(m)
			commit(t, g, func(tx *machine.Tx) { q.Add(tx, 1) })
			runs := 0
			workFor(t, g, q, 20*lease, func(j Job[int]) error {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				go g.Watch(ctx, func(v machine.View) error { runs++; return q.Check(v, j) }) //nolint:errcheck // it ends with ctx
				for i := range 10 {
					time.Sleep(lease) // in a bubble
					require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error { return q.Report(tx, j, i) }))
				}
				synctest.Wait()
				require.Equal(t, 1, runs)
				return nil
			})
			require.NotZero(t, runs)
		})
	}
}

// A failure that a worker of 0.1.0 reports moves the job to the time of its next try. A renewal that comes after
// a failure does not shorten the backoff.
func TestRenewalsAndFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		q := NewQueue[int](m, "jobs").With(QueueOptions{Backoff: time.Hour})
		g := machinetest.New(m)
		commit(t, g, func(tx *machine.Tx) { q.Add(tx, 1) })
		got, err := takeJob.Call(t.Context(), g, queueArgument{Queue: q.q.place()})
		require.NoError(t, err)
		_, err = renewJob.Call(t.Context(), g, queueArgument{Queue: q.q.place(), ID: got.ID, Tries: 1, After: time.Second})
		require.NoError(t, err)
		commit(t, g, func(tx *machine.Tx) {
			j, _ := q.q.jobs.Get(tx, got.ID)
			require.Equal(t, time.Second, j.At.Sub(tx.Now()))
		})
		q.fail(t.Context(), g, got, "no")
		_, err = renewJob.Call(t.Context(), g, renewal(q.q.place(), got, defaultLease))
		require.ErrorIs(t, err, ErrLost)
	})
}

// Programs of the releases move and end jobs without their rows for priorities and keys. Workers mend these rows, and a key
// is free at once.
func TestPrioritiesAndKeysBesideReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		q := NewQueue[string](m, "jobs")
		g := machinetest.New(m)
		release := *q.q // its rows for priorities are elsewhere
		release.urgent = mapAt[urgentKey, struct{}](q.q.table, 99)
		commit(t, g, func(tx *machine.Tx) {
			q.Add(tx, "usual")
			for range 3 * maxStale {
				id, added := q.SubmitWith(tx, "ended", JobOptions{Key: "k", Priority: 1})
				require.True(t, added)
				_, err := release.take(tx, id, 0)
				require.NoError(t, err)
			}
			id, _ := q.SubmitWith(tx, "moved", JobOptions{Key: "k", Priority: 2})
			j, err := release.take(tx, id, 0)
			require.NoError(t, err)
			j.At = j.At.Add(time.Minute)
			release.add(tx, id, j)
			release.urgent.Clear(tx)
			_, added := q.SubmitWith(tx, "again", JobOptions{Key: "k"})
			require.False(t, added)
			q.Add(tx, "second")
			q.Add(tx, "third")
		})
		var order []string
		workFor(t, g, q, time.Hour, func(j Job[string]) error {
			order = append(order, j.Value)
			time.Sleep(2 * time.Minute) // in a bubble
			return nil
		})
		require.Equal(t, []string{"usual", "moved", "second", "third"}, order)
		require.Empty(t, rowsLeft(t, g))
	})
}

// A job that is due behind a long job's old time begins on time, and so does one from a node whose clock is ahead.
func TestJobsBehindOthersBeginOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		q := NewQueue[string](m, "jobs").With(QueueOptions{Lease: time.Hour})
		g := machinetest.New(m)
		began := time.Now()
		commit(t, g, func(tx *machine.Tx) {
			q.Add(tx, "long")
			q.AddAt(tx, "due", began.Add(time.Hour+2*time.Minute))
			for range 1000 {
				q.AddAt(tx, "retry", began.Add(20*time.Second))
			}
			machine.StateTx(tx).Now = began.Add(30 * time.Second)
			q.Add(tx, "ahead")
		})
		at := map[string]time.Duration{}
		work := func(j Job[string]) error {
			if at[j.Value] = time.Since(began); j.Value == "long" {
				time.Sleep(2 * time.Hour) // in a bubble
			}
			return nil
		}
		go workFor(t, g, q, 150*time.Minute, work)
		synctest.Wait()
		workFor(t, g, q, 3*time.Hour, work)
		require.Equal(t, map[string]time.Duration{"long": 0, "ahead": 0, "retry": 20 * time.Second, "due": time.Hour + 2*time.Minute}, at)
	})
}

func TestBackoff(t *testing.T) {
	for _, c := range []struct {
		QueueOptions
		failures int
		want     time.Duration
	}{
		{QueueOptions{}, 1, time.Second},
		{QueueOptions{}, 12, 2048 * time.Second},
		{QueueOptions{}, 13, time.Hour},
		{QueueOptions{}, math.MaxInt, time.Hour},
		{QueueOptions{Backoff: 24 * time.Hour}, 3, 24 * time.Hour},
		{QueueOptions{Backoff: time.Minute, MaxBackoff: time.Minute}, 5, time.Minute},
		{QueueOptions{MaxBackoff: time.Second / 10}, 1, time.Second / 10},
		{QueueOptions{Backoff: -1}, 2, 2 * time.Millisecond},
		{QueueOptions{MaxBackoff: math.MaxInt64}, 40, math.MaxInt64},
	} {
		require.Equal(t, c.want, c.complete().backoff(c.failures), "%+v", c)
	}
}

func TestWrongPriority(t *testing.T) {
	m := machine.New("m")
	q := NewQueue[int](m, "jobs")
	for _, p := range []int{-1, MaxPriority + 1} {
		err := machinetest.New(m).Update(t.Context(), func(tx *machine.Tx) error { q.SubmitWith(tx, 1, JobOptions{Priority: p}); return nil })
		require.ErrorContains(t, err, "use 0 to 3")
	}
}

// A refusal of the last step neither repeats a job nor changes its end. A lock is released when the group takes that.
func TestLastStepIsRepeated(t *testing.T) {
	for _, failure := range []error{nil, errors.New("no")} {
		for _, retention := range []time.Duration{0, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				m := machine.New("m")
				q := NewQueue[int](m, "jobs").With(QueueOptions{MaxTries: 1, Retention: retention})
				lock := NewLock(m, "lock").With(LockOptions{Lease: time.Hour})
				g := machinetest.New(m)
				h, id := &refusingHost{Host: g, err: state.ErrTemporary}, ""
				commit(t, g, func(tx *machine.Tx) { id = q.Submit(tx, 1, time.Time{}) })
				workFor(t, h, q, time.Minute, func(Job[int]) error { h.until = time.Now().Add(time.Second / 2); return failure })
				require.NoError(t, lock.Do(t.Context(), h, "a", func(context.Context, uint64) error { h.until = time.Now().Add(time.Second / 2); return nil }))
				commit(t, g, func(tx *machine.Tx) {
					s, _ := q.Get(tx, id)
					require.Equal(t, []any{failure != nil, failure != nil}, []any{s.State == JobFailed, s.Error == "no"})
					_, held := lock.Holder(tx)
					require.False(t, held)
				})
			})
		}
	}
}

// The tries before a Retry do not count, however long the backoffs after it are.
func TestRetryWithLongBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		q := NewQueue[int](m, "jobs").With(QueueOptions{MaxTries: 3, Backoff: 20 * day})
		g := machinetest.New(m)
		id, tries := "", []int(nil)
		commit(t, g, func(tx *machine.Tx) { id = q.Submit(tx, 1, time.Time{}) })
		for range 2 {
			workFor(t, g, q, 100*day, func(j Job[int]) error { tries = append(tries, j.Tries); return errors.New("no") })
			commit(t, g, func(tx *machine.Tx) { require.True(t, q.Retry(tx, id)) })
		}
		require.Equal(t, []int{1, 2, 3, 1, 2, 3}, tries)
	})
}

package collections

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

var seed = flag.Uint64("seed", 0, "the seed of the only random case to run; 0: run many")

// queueModel is what users should see of a Queue.
type queueModel struct {
	jobs    []*jobModel
	workers int // that have got a job
	options QueueOptions
}

type jobModel struct {
	id       string
	number   int
	state    JobState
	until    time.Time // end of the state
	turn     time.Time // by which it waits. A renewal leaves it
	priority int
	key      string
	worker   int // the newest one
	retries  int // by users
	tries    int
	progress any
	error    string
}

// shown returns the state that users see. It is empty if the queue has forgotten the job.
func (j *jobModel) shown(now time.Time) JobState {
	switch {
	case now.Before(j.until) || j.state == JobFailed:
		return j.state
	case j.state.Ended():
		return ""
	}
	return JobWaiting
}

func (j *jobModel) set(s JobState, until time.Time) { j.state, j.until, j.turn = s, until, until }

// holder returns the unfinished job with a key, or nil.
func (m *queueModel) holder(key string) *jobModel {
	for _, j := range m.jobs {
		if key != "" && j.key == key && !j.state.Ended() {
			return j
		}
	}
	return nil
}

func (m *queueModel) take(now time.Time) *jobModel {
	var first *jobModel
	for _, j := range m.jobs {
		if j.shown(now) == JobWaiting && (first == nil || cmp.Or(first.priority-j.priority, j.turn.Compare(first.turn), cmp.Compare(j.id, first.id)) < 0) {
			first = j
		}
	}
	if first != nil {
		m.workers++
		first.worker = m.workers
		first.tries++
		first.set(JobRunning, now.Add(m.options.Lease))
	}
	return first
}

func (m *queueModel) fail(j *jobModel, now time.Time, failure string) {
	j.error = failure
	if j.tries >= m.options.MaxTries {
		j.set(JobFailed, now)
	} else {
		j.set(JobScheduled, now.Add(min(m.options.Backoff<<(j.tries-1), m.options.MaxBackoff)))
	}
}

// try is a worker's try of a job. The worker may have lost the job.
type try struct {
	job             *jobModel
	worker, retries int
	returned        bool // by the worker
	real            Job[int]
}

func (w *try) holds() bool {
	return w.worker == w.job.worker && w.retries == w.job.retries && !w.job.state.Ended()
}

// queueTest changes a queue and its model in the same ways, and compares them.
type queueTest struct {
	*testing.T
	*rand.Rand
	machine.Host
	queue *Queue[int]
	model *queueModel
	tries []*try
	log   []string
}

// TestQueueModel compares a queue with a model after random sequences of what users and workers do. Some workers are slow, and
// some belong to programs of 0.1.0.
func TestQueueModel(t *testing.T) {
	from, n := uint64(1), uint64(300)
	if *seed != 0 {
		from, n = *seed, 1
	}
	for s := from; s < from+n; s++ {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(s, 0))
			m := machine.New("m")
			o := QueueOptions{MaxTries: 1 + r.IntN(4), Retention: time.Duration(1+r.IntN(20)) * time.Minute, Lease: time.Duration(5+r.IntN(20)) * time.Second}
			o.Backoff, o.MaxBackoff = time.Duration(1+r.IntN(9))*time.Second, time.Duration(1+r.IntN(30))*time.Second
			c := &queueTest{t, r, machinetest.New(m), NewQueue[int](m, "jobs").With(o), &queueModel{options: o}, nil, []string{fmt.Sprint("-seed ", s)}}
			for range 60 {
				c.step(time.Now())
				require.NoError(t, c.ViewLocal(t.Context(), func(v machine.View) error { c.compare(v); return nil }))
			}
			c.empty()
		})
	}
}

// empty cancels all jobs, and checks that they leave no rows.
func (c *queueTest) empty() {
	require.NoError(c, c.Update(c.Context(), func(tx *machine.Tx) error {
		for _, j := range c.model.jobs {
			c.queue.Cancel(tx, j.id)
		}
		return nil
	}))
	time.Sleep(c.model.options.Retention + time.Minute) // in a bubble
	synctest.Wait()
	require.Empty(c, rowsLeft(c.T, c), "%q", c.log)
}

// rowsLeft returns the keys of all rows of the tables but the schemas, and of the rows that say when they expire.
func rowsLeft(t *testing.T, h machine.Host) (keys []string) {
	require.NoError(t, h.ViewLocal(t.Context(), func(v machine.View) error {
		tx := machine.StateTx(v)
		from, _ := state.AllRows()
		tx.Scan(from, "y", false, func(key string, _ []byte) bool {
			if !strings.HasPrefix(key, state.SchemaTable) {
				keys = append(keys, key)
			}
			return true
		})
		return nil
	}))
	return keys
}

// step does something.
func (c *queueTest) step(now time.Time) {
	job, w := &jobModel{}, &try{job: &jobModel{}, returned: true}
	if n := len(c.model.jobs); n > 0 {
		job = c.model.jobs[c.IntN(n)]
	}
	if n := len(c.tries); n > 0 {
		w = c.tries[c.IntN(n)]
	}
	switch n := c.IntN(15); {
	case n == 0 || job.id == "":
		c.submit(now)
	case n <= 3:
		c.take(now)
	case n == 4:
		state := job.shown(now)
		can := state == JobFailed || state != "" && !state.Ended()
		c.change("cancel", job, can, func(tx *machine.Tx) bool { return c.queue.Cancel(tx, job.id) })
		if can {
			job.set(JobCancelled, now.Add(c.model.options.Retention))
		}
	case n == 5:
		can := job.shown(now).Ended() && c.model.holder(job.key) == nil
		c.change("retry", job, can, func(tx *machine.Tx) bool { return c.queue.Retry(tx, job.id) })
		if can {
			*job = jobModel{id: job.id, number: job.number, priority: job.priority, key: job.key, retries: job.retries + 1}
			job.set(JobScheduled, now)
		}
	case n <= 7:
		d := time.Duration(c.IntN(60_000)) * time.Millisecond
		c.log = append(c.log, fmt.Sprint("sleep ", d))
		time.Sleep(d) // in a bubble
		synctest.Wait()
	case w.worker > 0:
		c.work(n, w, now)
	}
}

func (c *queueTest) submit(now time.Time) {
	j := &jobModel{number: len(c.model.jobs), priority: max(0, c.IntN(2*MaxPriority+1)-MaxPriority), key: []string{"", "", "a", "b-p1"}[c.IntN(4)]}
	j.set(JobScheduled, now.Add(time.Duration(max(0, c.IntN(120)-60))*time.Second))
	holder := c.model.holder(j.key)
	c.change("submit", j, holder == nil, func(tx *machine.Tx) (added bool) {
		j.id, added = c.queue.SubmitWith(tx, j.number, JobOptions{At: j.until, Key: j.key, Priority: j.priority})
		return added
	})
	if holder == nil {
		c.model.jobs = append(c.model.jobs, j)
	} else {
		require.Equal(c, holder.id, j.id, "%q", c.log)
	}
}

// change runs what a user does with a job.
func (c *queueTest) change(what string, j *jobModel, can bool, f func(*machine.Tx) bool) {
	c.log = append(c.log, fmt.Sprint(what, " ", j.number))
	require.NoError(c, c.Update(c.Context(), func(tx *machine.Tx) error { require.Equal(c, can, f(tx), "%q", c.log); return nil }))
}

func (c *queueTest) take(now time.Time) {
	c.log = append(c.log, "take")
	ctx, cancel := context.WithTimeout(c.Context(), 1)
	defer cancel()
	got, err := takeJob.Call(ctx, c, queueArgument{Queue: c.queue.q.place(), After: c.model.options.Lease})
	j := c.model.take(now)
	if j == nil {
		require.ErrorIs(c, err, context.DeadlineExceeded, "%q", c.log)
		return
	}
	require.NoError(c, err, "%q", c.log)
	require.Equal(c, j.id, got.ID, "%q", c.log)
	w := &try{job: j, worker: j.worker, retries: j.retries, real: Job[int]{ID: got.ID, taken: got}}
	c.tries = append(c.tries, w)
	if j.tries > c.model.options.MaxTries { // as Work does
		w.returned = true
		c.queue.fail(c.Context(), c, got, gone)
		c.model.fail(j, now, gone)
	}
}

// work does what a worker can do at any time. Only Work itself returns jobs: once, and then it renews them no more.
func (c *queueTest) work(n int, w *try, now time.Time) {
	var err error
	holds, call := w.holds(), queueArgument{Queue: c.queue.q.place(), ID: w.real.ID, Tries: w.real.taken.Tries}
	done := func(what string) { c.log = append(c.log, fmt.Sprintf("%s %d, try %d", what, w.job.number, call.Tries)) }
	switch {
	case n == 8:
		done("report")
		progress := c.Int64()
		err = c.Update(c.Context(), func(tx *machine.Tx) error { return c.queue.Report(tx, w.real, progress) })
		if holds {
			w.job.progress = progress
		}
	case n == 9:
		done("finish")
		err = c.Update(c.Context(), func(tx *machine.Tx) error { return c.queue.Finish(tx, w.real, "result") })
		if holds {
			w.job.set(JobDone, now.Add(c.model.options.Retention))
			w.job.error = ""
		}
	case w.returned:
		return
	case n == 10:
		done("end, by an older program,")
		_, err = endJob.Call(c.Context(), c, call)
		if holds {
			w.job.set(JobDone, now)
		}
	case n == 11:
		done("renew")
		call = renewal(call.Queue, w.real.taken, time.Duration(1+c.IntN(60))*time.Second)
		_, err = renewJob.Call(c.Context(), c, call)
		if holds {
			w.job.until = now.Add(call.After)
		}
	case n <= 13:
		done("fail")
		w.returned = true
		c.queue.fail(c.Context(), c, w.real.taken, "no")
		if holds {
			c.model.fail(w.job, now, "no")
		}
		return
	default:
		done("hand back")
		w.returned = true
		c.queue.handBack(c.Context(), c, w.real.taken, 0)
		if w.retries == w.job.retries && !w.job.state.Ended() {
			w.job.tries--
		}
		if holds {
			w.job.set(JobScheduled, now)
		}
		return
	}
	if holds {
		require.NoError(c, err, "%q", c.log)
	} else {
		require.ErrorIs(c, err, ErrLost, "%q", c.log)
	}
}

func (c *queueTest) compare(v machine.View) {
	var unfinished, dead []int
	for _, j := range c.model.jobs {
		got, ok := c.queue.Get(v, j.id)
		state := j.shown(v.Now())
		require.Equal(c, state != "", ok, "job %d: %q", j.number, c.log)
		if ok {
			require.Equal(c, []any{j.number, state, j.tries, j.progress, j.error}, []any{got.Value, got.State, got.Tries, got.Progress, got.Error}, "%q", c.log)
		}
		if state == JobFailed {
			dead = append(dead, j.number)
		} else if ok && !state.Ended() {
			unfinished = append(unfinished, j.number)
		}
	}
	numbers := func(all []JobStatus[int]) (n []int) {
		for _, s := range all {
			n = append(n, s.Value)
		}
		slices.Sort(n)
		return n
	}
	require.Equal(c, unfinished, numbers(slices.Collect(c.queue.Unfinished(v))), "%q", c.log)
	require.Equal(c, dead, numbers(slices.Collect(c.queue.DeadLetters(v))), "%q", c.log)
}

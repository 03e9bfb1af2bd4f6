package collections

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

const (
	// keepFree is how long the group remembers the tries that do not count, and the details of a job. Usually the job
	// ends earlier.
	keepFree = 30 * 24 * time.Hour
	// maxError limits the text of a failure, in bytes.
	maxError = 4096
)

// unread has the delays of a job that a worker could not read.
var unread = QueueOptions{Backoff: time.Second, MaxBackoff: time.Minute}

// ErrCancelled is the cause with which the context of a worker's function ends if its job is cancelled.
var ErrCancelled = errors.New("the job was cancelled")

// gone is the failure of a job that has been tried MaxTries times, without a word from the last worker.
const gone = "the process of the worker has ended"

// Work runs a worker: it waits for jobs and runs f for each, one at a time, until ctx ends or
// the Host fails: the group has closed on this node, or the node may not write. Call it n times for n workers.
// No job ends Work. If the group refuses a step, for example because its disks are full, Work logs that and asks again.
//
// A job is done when f returns nil. If f returns an error or panics, the job is retried after
// QueueOptions.Backoff: by default after 1 s, and twice as long after each further failure. After QueueOptions.MaxTries,
// the job is a dead letter. If f calls runtime.Goexit, the job has failed, too, and Work ends.
//
// When ctx ends, or the group closes on this node, the context of f ends, too. If f then returns
// an error, another worker gets the job at once, and the try does not count. Work returns after
// that, but waits at most 1 s for the group.
//
// A worker holds its job with a lease of 10 s, or QueueOptions.Lease, which Work renews. If it cannot be renewed,
// the context of f is cancelled with the cause ErrLost, and another worker gets the job. f may therefore run more
// than once for a job, but writes in the transaction that calls Done are committed only once. Writes before the
// end are refused to a former worker if their transactions call Check or Report. If somebody cancels the job, the
// context of f ends with the cause ErrCancelled.
//
// If a job's value does not fit T, because another version of the program has added it, the job
// goes back to the queue for a moment, and the try does not count. Fields that T lacks are ignored.
//
// If workers wait on several nodes, a job goes to the node that has waited longest.
// A job costs two transactions, and a small one in each quarter of the time of its lease.
func (q *Queue[T]) Work(ctx context.Context, h machine.Host, f func(ctx context.Context, j Job[T]) error) error {
	ctx, done := untilClose(ctx, h)
	defer done()
	q = &Queue[T]{queueAt(q.q.place().table()), q.schema, q.options} // the group need not run the queue's machine
	for {
		var (
			next  taken
			asked time.Time
		)
		if err := retry(ctx, h, q.q.name, func() (err error) { next, asked, err = q.next(ctx, h); return err }); err != nil {
			return closedError(ctx, err)
		}
		if cmp.Or(next.Lease, defaultLease) != q.options.Lease {
			asked = time.Time{} // the job is renewed at once
		}
		free := 0
		if err := h.ViewLocal(ctx, func(v machine.View) error { free, _ = q.q.free.Get(v, next.ID); return nil }); err != nil {
			return err
		}
		j := Job[T]{ID: next.ID, Tries: next.Tries - free, taken: next}
		if q.options.MaxTries > 0 && j.Tries > q.options.MaxTries {
			finish(ctx, releaseTimeout, func(ctx context.Context) { q.fail(ctx, h, next, gone) })
			continue
		}
		if err := value.DecodeKnown(next.Value, &j.Value); err != nil {
			logger(ctx, h).Warn("this program cannot read a job, and leaves it to others", "queue", q.q.name, "job", next.ID, "err", err)
			finish(ctx, releaseTimeout, func(ctx context.Context) {
				q.handBack(ctx, h, next, unread.backoff(free+1))
			})
			continue
		}
		q.try(ctx, h, j, asked, f)
	}
}

// next waits for a job, and takes it. asked is when the successful request was sent.
func (q *Queue[T]) next(ctx context.Context, h machine.Host) (t taken, asked time.Time, err error) {
	a := queueArgument{Queue: q.q.place(), After: q.options.Lease}
	return take(ctx, func(ctx context.Context) (t taken, err error) {
		if t, err = takeJob.Call(ctx, h, a); !errors.As(err, new(*machine.RejectedError)) {
			return t, err
		}
		// A program of a release may have added a job that does not fit into an entry twice. An Update needs no answer.
		refusal := fmt.Errorf("%w: %w", state.ErrTemporary, err)
		err = h.Update(ctx, func(tx *machine.Tx) (err error) {
			if t, err = dispatch(tx, a); err != nil {
				return refusal
			}
			return nil
		})
		if err != nil {
			err = cmp.Or(ctx.Err(), refusal)
		}
		return t, err
	}, releaseTimeout, func(ctx context.Context, t taken) { q.handBack(ctx, h, t, 0) })
}

// try runs f for a job. Then it ends the job, or returns it to the queue.
func (q *Queue[T]) try(ctx context.Context, h machine.Host, j Job[T], asked time.Time, f func(context.Context, Job[T]) error) {
	a := renewal(q.q.place(), j.taken, q.options.Lease)
	handBack := func(ctx context.Context) { q.handBack(ctx, h, j.taken, 0) }
	done := func(ctx context.Context) {
		_ = retry(ctx, h, q.q.name, func() error {
			if q.options.Retention == 0 {
				_, err := endJob.Call(ctx, h, a)
				return err
			}
			return h.Update(ctx, func(tx *machine.Tx) error { return q.Done(tx, j) }) // the leader's program may not know Retention
		})
	}

	end := handBack
	mine := lease{
		length: q.options.Lease, asked: asked,
		renew: func(ctx context.Context) error { _, err := renewJob.Call(ctx, h, a); return err },
		release: func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, q.options.Lease)
			defer cancel()
			if !q.q.ended(ctx, h, j.ID) { // by Done or Cancel
				end(ctx) // if it fails, a worker gets the job after the lease
			}
		},
	}
	_ = mine.during(ctx, func(mine context.Context) error {
		failure := "the function has ended its goroutine"
		end = func(ctx context.Context) { q.fail(ctx, h, j.taken, failure) }
		defer func() {
			if v := recover(); v != nil {
				failure = fmt.Sprintf("the function panicked: %v", v)
				logger(ctx, h).Error("the function for a job panicked", "queue", q.q.name, "err", v, "stack", string(debug.Stack()))
			}
		}()
		mine, stop := q.q.untilCancelled(mine, h, j.ID)
		defer stop()
		err := f(mine, j)
		switch {
		case err == nil:
			end = done
		case ctx.Err() != nil || errors.Is(context.Cause(mine), ErrLost):
			end = handBack
		default:
			failure = err.Error()
		}
		return err
	})
}

// untilCancelled returns a context that also ends when a job is cancelled, with the cause ErrCancelled.
func (q *queue) untilCancelled(ctx context.Context, h machine.Host, id string) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := h.ViewLocal(ctx, func(v machine.View) error {
			if d, _ := q.details.Get(v, id); d.State != JobCancelled {
				return machine.NotYet
			}
			return nil
		})
		if err == nil {
			cancel(ErrCancelled)
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-done
	}
}

// handBack returns a job to the queue without a try. Workers get it after some time. If another worker has got the job
// meanwhile, only the try is taken back.
func (q *Queue[T]) handBack(ctx context.Context, h machine.Host, t taken, after time.Duration) {
	q.giveBack(ctx, h, t, func(tx *machine.Tx, j job, err error) error {
		d, _ := q.q.details.Get(tx, t.ID)
		if j.Tries < t.Tries || t.Tries <= d.Retried {
			return err // the job has ended, and may have begun anew
		}
		free, _ := q.q.free.Get(tx, t.ID)
		q.q.free.SetFor(tx, t.ID, free+1, keepFree)
		if err == nil {
			q.q.again(tx, t.ID, j, d, after)
		}
		return nil
	})
}

// fail returns a job to the queue after a failure. After the last try, the job is a dead letter.
func (q *Queue[T]) fail(ctx context.Context, h machine.Host, t taken, failure string) {
	q.giveBack(ctx, h, t, func(tx *machine.Tx, j job, err error) error {
		if err != nil {
			return err
		}
		d, _ := q.q.details.Get(tx, t.ID)
		d.Error = failure[:min(len(failure), maxError)]
		free, _ := q.q.free.Get(tx, t.ID)
		tries := j.Tries - free
		if q.options.MaxTries > 0 && tries >= q.options.MaxTries {
			d.State, d.Last = JobFailed, j
			q.q.end(tx, t.ID, d, 0)
			return nil
		}
		q.q.again(tx, t.ID, j, d, q.options.backoff(tries))
		return nil
	})
}

// giveBack calls change with what take returns for a job.
func (q *Queue[T]) giveBack(ctx context.Context, h machine.Host, t taken, change func(*machine.Tx, job, error) error) {
	ctx, cancel := context.WithTimeout(ctx, q.options.Lease)
	defer cancel()
	// It is an Update, so that the leader's program need not know it. If it fails, the lease expires.
	_ = retry(ctx, h, q.q.name, func() error {
		return h.Update(ctx, func(tx *machine.Tx) error {
			if d, _ := q.q.details.Get(tx, t.ID); d.Returned == t.Tries {
				return nil // a request with an unknown outcome has done it
			}
			j, err := q.q.take(tx, t.ID, t.Tries)
			return change(tx, j, err)
		})
	})
}

// again returns a job that take has removed to the queue.
func (q *queue) again(tx *machine.Tx, id string, j job, d details, after time.Duration) {
	d.Returned = j.Tries
	keep := addDurations(after, keepFree)
	q.details.SetFor(tx, id, q.fitted(d, j), keep)
	if free, ok := q.free.Get(tx, id); ok {
		q.free.SetFor(tx, id, free, keep)
	}
	j.At = groupTime(tx).Add(after)
	q.add(tx, id, j)
}

// ended reports whether this node knows that a job has ended.
func (q *queue) ended(ctx context.Context, h machine.Host, id string) (ended bool) {
	err := h.ViewLocal(ctx, func(v machine.View) error {
		_, ok := q.jobs.Get(v, id)
		ended = !ok
		return nil
	})
	return err == nil && ended
}

// Done completes a job in the same transaction as the worker's own writes. It returns ErrLost
// if another worker has the job now, or if the job was cancelled; return that error from the transaction. It reads three
// rows and writes up to five.
func (q *Queue[T]) Done(tx *machine.Tx, j Job[T]) error { return q.Finish(tx, j, nil) }

// Finish is like Done, and keeps a result for QueueOptions.Retention.
func (q *Queue[T]) Finish(tx *machine.Tx, j Job[T], result any) error {
	last, err := q.q.take(tx, j.taken.ID, j.taken.Tries)
	if err != nil {
		return err
	}
	d, _ := q.q.details.Get(tx, j.taken.ID)
	d.State, d.Last, d.Result, d.Error = JobDone, last, result, ""
	q.q.end(tx, j.taken.ID, d, q.options.Retention)
	return nil
}

// Check returns ErrLost if another worker has the job now, or if the job was cancelled. Return its error from a transaction
// to make sure that only the present worker writes. It reads one row.
func (q *Queue[T]) Check(v machine.View, j Job[T]) error {
	if now, ok := q.q.jobs.Get(v, j.taken.ID); !ok || now.Tries != j.taken.Tries {
		return ErrLost
	}
	return nil
}

// Report is like Check, and sets the progress in the job's status, for example to a percentage. It returns
// machine.ErrTooLarge if the progress and the job's value have more than 1 MiB together. It reads two rows and writes one.
func (q *Queue[T]) Report(tx *machine.Tx, j Job[T], progress any) error {
	if err := q.Check(tx, j); err != nil {
		return err
	}
	if size, room := sizeOf(progress), q.q.room(job{Value: j.taken.Value}); size > room {
		return fmt.Errorf("%s: %w: the progress has %d bytes, and this job has room for %d", q.q.name, machine.ErrTooLarge, size, room)
	}
	d, _ := q.q.details.Get(tx, j.taken.ID)
	d.Progress = progress
	q.q.details.SetFor(tx, j.taken.ID, d, keepFree)
	return nil
}

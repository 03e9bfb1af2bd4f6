package collections

import (
	"iter"
	"time"

	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// A JobState tells what becomes of a job.
type JobState string

// The states of a job.
const (
	JobWaiting   JobState = "waiting"   // for a worker
	JobScheduled JobState = "scheduled" // for its time, or for the next try
	JobRunning   JobState = "running"
	JobDone      JobState = "done"
	JobFailed    JobState = "failed" // it is a dead letter
	JobCancelled JobState = "cancelled"
)

// Ended reports whether a job is done, failed or cancelled.
func (s JobState) Ended() bool { return s == JobDone || s == JobFailed || s == JobCancelled }

// A JobStatus is what a queue knows about a job. Progress and Result come back as every any does: integers as int64, and
// structs as map[string]any.
type JobStatus[T any] struct {
	ID       string    `json:"id"`
	Value    T         `json:"value"`
	State    JobState  `json:"state"`
	Tries    int       `json:"tries"`              // that a worker has begun
	Time     time.Time `json:"time,omitzero"`      // from which a scheduled job can run, or at which a job has ended
	Progress any       `json:"progress,omitempty"` // as the worker has reported it
	Result   any       `json:"result,omitempty"`   // of a job that is done
	Error    string    `json:"error,omitempty"`    // of the last try, if it has failed
}

// details are what the group knows about a job besides the rows that programs of 0.1.0 write, too. So they may be
// missing, or stay when the job has ended. Those of unfinished jobs therefore expire.
type details struct {
	Returned int    `cbor:",omitzero"` // the last try after which the job was returned to the queue
	Retried  int    `cbor:",omitzero"` // the last try before Retry
	Progress any    `cbor:",omitzero"`
	Error    string `cbor:",omitzero"`

	// Of a job that has ended:
	State  JobState `cbor:",omitzero"`
	Result any      `cbor:",omitzero"`
	Last   job      `cbor:",omitzero"` // its row at the end, with the time of the end
	Free   int      `cbor:",omitzero"` // tries that do not count
}

// minRetention is how long the group remembers a cancelled job, so that its worker learns of that.
const minRetention = time.Minute

// status returns the details of a job, with its state, row and free tries also if it has not ended.
func (q *queue) status(v machine.View, id string) (d details, ok bool) {
	d, ok = q.details.Get(v, id)
	j, exists := q.jobs.Get(v, id)
	if !exists {
		if ok && d.State == "" { // a program of 0.1.0 has ended the job
			d.State = JobDone
		}
		return d, ok
	}
	d.Last = j
	d.Free, _ = q.free.Get(v, id)
	_, waits := q.alarms.Get(v, turnKey{j.At, id})
	switch {
	case !waits:
		d.State = JobWaiting
	case j.Tries > d.Returned:
		d.State = JobRunning
	default:
		d.State = JobScheduled
	}
	return d, true
}

// end writes the state of a job that take has removed. It keeps that of a failed job for ever.
func (q *queue) end(tx *machine.Tx, id string, d details, retention time.Duration) {
	if free, ok := q.free.Get(tx, id); ok {
		d.Free = free
		q.free.Delete(tx, id)
	}
	q.freeKey(tx, id)
	d = q.fitted(d, d.Last)
	d.Last.At = groupTime(tx)
	if d.State == JobFailed {
		q.details.Set(tx, id, d)
		q.dead.Set(tx, turnKey{d.Last.At, id}, struct{}{})
	} else if retention > 0 && q.room(d.Last) >= 0 {
		q.details.SetFor(tx, id, d, retention)
	} else if _, ok := q.details.Get(tx, id); ok {
		q.details.Delete(tx, id)
	}
}

// fitted returns details without a progress that cannot be written together with their job. Only Report of a release
// accepts one.
func (q *queue) fitted(d details, j job) details {
	if d.Progress != nil && sizeOf(d.Progress) > q.room(j) {
		d.Progress = nil
	}
	return d
}

// sizeOf returns the size of a value in CBOR, or 0 if it has none.
func sizeOf(x any) int { data, _ := value.Encode(x); return len(data) }

// Get returns the status of a job, and whether the queue knows it: see QueueOptions.Retention. A Watch that calls Get also
// runs again each time that the worker renews its lease. Get reads up to four rows.
func (q *Queue[T]) Get(v machine.View, id string) (s JobStatus[T], ok bool) {
	d, ok := q.q.status(v, id)
	if !ok {
		return s, false
	}
	s = JobStatus[T]{ID: id, State: d.State, Tries: d.Last.Tries - d.Free, Progress: d.Progress, Result: d.Result, Error: d.Error}
	if d.State == JobScheduled || d.State.Ended() {
		s.Time = d.Last.At.Add(machine.StateTx(v).Offset)
	}
	if len(d.Last.Value) > 0 {
		if err := value.DecodeKnown(d.Last.Value, &s.Value); err != nil {
			fail(q.q.tx(v), "%s: job %s cannot be read as %T: %w", q.q.name, id, s.Value, err)
		}
	}
	return s, true
}

// Unfinished iterates over the jobs that have not ended, in the order of their times. It reads up to five rows for each.
func (q *Queue[T]) Unfinished(v machine.View) iter.Seq[JobStatus[T]] { return q.each(v, q.q.order) }

// DeadLetters iterates over the jobs that have failed, the oldest failure first. Retry returns them to the queue, and Cancel
// discards them. It reads up to three rows for each.
func (q *Queue[T]) DeadLetters(v machine.View) iter.Seq[JobStatus[T]] { return q.each(v, q.q.dead) }

func (q *Queue[T]) each(v machine.View, rows *Map[turnKey, struct{}]) iter.Seq[JobStatus[T]] {
	return func(yield func(JobStatus[T]) bool) {
		for k := range rows.All(v) {
			if s, ok := q.Get(v, k.Key); ok && !yield(s) {
				return
			}
		}
	}
}

// Cancel ends a job unless it is done or already cancelled, and reports whether it did. The context of a worker that has
// the job ends with the cause ErrCancelled, and Done returns ErrLost to it. The queue remembers the job for at least a
// minute. Cancel reads up to seven rows and writes up to seven.
func (q *Queue[T]) Cancel(tx *machine.Tx, id string) bool {
	d, _ := q.q.status(tx, id)
	switch d.State {
	case JobFailed:
		q.q.dead.Delete(tx, turnKey{d.Last.At, id})
	case JobWaiting, JobScheduled, JobRunning:
		q.q.remove(tx, id, d.Last)
	default:
		return false
	}
	d.State = JobCancelled
	q.q.end(tx, id, d, max(q.options.Retention, minRetention))
	return true
}

// Retry returns a job that has ended to the queue, as if it had never been tried, and reports whether it did. It does not
// while an unfinished job has the same key. It reads up to three rows and writes up to seven.
func (q *Queue[T]) Retry(tx *machine.Tx, id string) bool {
	d, _ := q.q.details.Get(tx, id)
	if _, taken := q.q.keyHolder(tx, id); taken || !d.State.Ended() {
		return false
	}
	if d.State == JobFailed {
		q.q.dead.Delete(tx, turnKey{d.Last.At, id})
	}
	j := job{At: groupTime(tx), Tries: d.Last.Tries + 1, Value: d.Last.Value} // a worker of the last try has lost it
	q.q.details.SetFor(tx, id, details{Retried: j.Tries}, keepFree)
	q.q.free.SetFor(tx, id, j.Tries, keepFree)
	q.q.add(tx, id, j)
	q.q.takeKey(tx, id)
	return true
}

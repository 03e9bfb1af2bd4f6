package collections

import (
	"cmp"
	"reflect"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

// A Queue distributes jobs to workers on all members. If a worker fails or disappears,
// another worker gets the job.
type Queue[T any] struct {
	q       *queue
	schema  *rowSchema // of the jobs' values
	options QueueOptions
}

// QueueOptions say how this program handles the jobs of a Queue. Give the same to all members. A duration below its
// minimum counts as the minimum.
type QueueOptions struct {
	// MaxTries is the number of tries after which a job has failed. Then it is a dead letter. Default: no limit.
	MaxTries int
	// Retention is how long the group keeps the state and the result of a job that is done or cancelled. Dead letters stay
	// until Retry or Cancel. Default: not at all.
	Retention time.Duration
	// Lease is the time after which another worker gets the job of a worker that has disappeared. Workers renew their leases
	// after a quarter of that time. Default: 10 s. Minimum: 1 s.
	Lease time.Duration
	// Backoff is the delay after the first failure of a job. It doubles after each further failure. Default: 1 s.
	// Minimum: 1 ms.
	Backoff time.Duration
	// MaxBackoff is the longest delay. Set it to Backoff for delays that do not grow. Default: an hour, or Backoff if that
	// is longer. Minimum: 1 ms.
	MaxBackoff time.Duration
}

// complete returns the options with their defaults and minimums.
func (o QueueOptions) complete() QueueOptions {
	o.Lease = leaseOf(o.Lease)
	o.Backoff = max(cmp.Or(o.Backoff, time.Second), time.Millisecond)
	o.MaxBackoff = max(cmp.Or(o.MaxBackoff, max(o.Backoff, time.Hour)), time.Millisecond)
	return o
}

// backoff returns the delay after a number of failures. The options are complete.
func (o QueueOptions) backoff(failures int) time.Duration {
	doublings := max(failures-1, 0)
	if o.Backoff > o.MaxBackoff>>doublings {
		return o.MaxBackoff
	}
	return o.Backoff << doublings
}

// JobOptions say how SubmitWith adds one job. Key and Priority hold once the programs of all members have them.
type JobOptions struct {
	// At is the time before which no worker gets the job. A time that has passed means now, and so does the zero time.
	At time.Time
	// Key makes the job unique: the queue has at most one unfinished job with this key. The key is free again when the job
	// is done, cancelled or a dead letter. Default: none.
	Key string
	// Priority is 0 to MaxPriority. A worker gets the oldest of the waiting jobs with the highest priority.
	// So jobs wait for as long as others with a higher priority do. A job keeps its priority for all tries.
	Priority int
}

// MaxPriority is the highest priority of a job.
const MaxPriority = 3

// A Job is a job as its worker receives it.
type Job[T any] struct {
	ID    string
	Value T
	Tries int // attempts so far, including this one

	taken taken
}

// NewQueue returns the queue with that name and keys.
func NewQueue[T any](m *machine.Machine, name string, of ...any) *Queue[T] {
	t := newTable(m, name, of)
	checkValue[T](t.name)
	return &Queue[T]{
		q:       queueAt(t),
		schema:  &rowSchema{in: t, part: mainPart, own: of, keys: []reflect.Type{reflect.TypeFor[string]()}, of: reflect.TypeFor[T]()},
		options: QueueOptions{}.complete(),
	}
}

// With returns the same queue with other options:
//
//	var mails = collections.NewQueue[Mail](post, "mails").With(collections.QueueOptions{MaxTries: 5})
func (q *Queue[T]) With(o QueueOptions) *Queue[T] { return &Queue[T]{q.q, q.schema, o.complete()} }

// Add adds a job. It writes two rows and reads none. A job's value can have up to 540 KiB in CBOR, or less if the queue has
// long keys. With a larger one, the transaction fails with machine.ErrTooLarge. Times in x lose their zone, as in a Map.
func (q *Queue[T]) Add(tx *machine.Tx, x T) { q.AddAt(tx, x, tx.Now()) }

// AddAt adds a job that no worker gets before that time. It writes three rows and reads
// none.
func (q *Queue[T]) AddAt(tx *machine.Tx, x T, at time.Time) { q.enqueue(tx, newJobID(0, ""), x, at) }

// Submit adds a job that no worker gets before a time, and returns its id for Get, Cancel and Retry. A time that has
// passed means now, and so does the zero time. Submit costs the same as AddAt.
func (q *Queue[T]) Submit(tx *machine.Tx, x T, at time.Time) (id string) {
	id, _ = q.SubmitWith(tx, x, JobOptions{At: at})
	return id
}

// SubmitWith is like Submit, for a job with a key or a priority. If an unfinished job has the key, SubmitWith changes
// nothing, and returns the id of that job and false. A key costs two reads and a write more, and a priority one write.
func (q *Queue[T]) SubmitWith(tx *machine.Tx, x T, o JobOptions) (id string, added bool) {
	if o.Priority < 0 || o.Priority > MaxPriority {
		fail(q.q.tx(tx), "%s: a job has the priority %d: use 0 to %d", q.q.name, o.Priority, MaxPriority)
	}
	id = newJobID(o.Priority, o.Key)
	if other, taken := q.q.keyHolder(tx, id); taken {
		return other, false
	}
	if now := tx.Now(); o.At.Before(now) {
		o.At = now
	}
	q.enqueue(tx, id, x, o.At)
	return id, true
}

func (q *Queue[T]) enqueue(tx *machine.Tx, id string, x T, at time.Time) {
	t := q.q.tx(tx)
	data, err := value.Encode(x)
	if err != nil {
		fail(t, "%s: %w", q.q.name, err)
	}
	if most := q.q.maxValue(); len(data) > most {
		fail(t, "%s: %w: a job has %d bytes, and at most %d are allowed: keep its data in a Map, and their key in the job",
			q.q.name, state.ErrTooLarge, len(data), most)
	}
	q.schema.reconcile(t, func() bool { return q.q.jobs.empty(t) && q.q.dead.empty(t) })
	q.q.add(tx, id, job{At: at.Add(-t.Offset), Value: data})
	q.q.takeKey(tx, id)
}

// Len returns the number of unfinished jobs. It reads one row for each.
func (q *Queue[T]) Len(v machine.View) (n int) {
	for range q.q.order.All(v) {
		n++
	}
	return n
}

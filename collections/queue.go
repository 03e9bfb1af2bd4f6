package collections

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"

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

// QueueOptions say how this program handles the jobs of a Queue. Give the same to all members.
type QueueOptions struct {
	// MaxTries is the number of tries after which a job has failed. Then it is a dead letter. Default: no limit.
	MaxTries int
	// Retention is how long the group keeps the state and the result of a job that is done or cancelled. Dead letters stay
	// until Retry or Cancel. Default: not at all.
	Retention time.Duration
	// Lease is the time after which another worker gets the job of a worker that has disappeared. Workers renew their leases
	// after a quarter of that time. Default: 10 s. Minimum: 1 s.
	Lease time.Duration
}

// queue is a Queue without its type parameter, for use in procedures.
type queue struct {
	table
	jobs   *Map[string, job]
	order  *Map[turnKey, struct{}] // by the time from which a job can be taken
	alarms *Map[turnKey, struct{}] // a row expires at its job's time, which wakes the workers
	free   *Map[string, int]       // how many tries of a job do not count; no row: 0

	// Programs of commit a8dd3db do not know these parts, but take, renew and end jobs.
	details *Map[string, details]
	dead    *Map[turnKey, struct{}] // the dead letters, by the time of their last failure
}

const (
	freePart    = 3
	detailsPart = 4
	deadPart    = 5
)

type turnKey = indexKey[time.Time, string]

type job struct {
	At    time.Time
	Tries int // rises each time that a worker gets the job, so that a former worker cannot end it
	Value cbor.RawMessage
}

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
		options: QueueOptions{Lease: hold},
	}
}

// With returns the same queue with other options:
//
//	var mails = collections.NewQueue[Mail](post, "mails").With(collections.QueueOptions{MaxTries: 5})
func (q *Queue[T]) With(o QueueOptions) *Queue[T] {
	o.Lease = max(cmp.Or(o.Lease, hold), time.Second)
	return &Queue[T]{q.q, q.schema, o}
}

func queueAt(t table) *queue {
	return &queue{
		t, mapAt[string, job](t, mainPart), mapAt[turnKey, struct{}](t, secondPart), mapAt[turnKey, struct{}](t, thirdPart),
		mapAt[string, int](t, freePart), mapAt[string, details](t, detailsPart), mapAt[turnKey, struct{}](t, deadPart),
	}
}

// groupTime returns the time by which jobs are stored and ordered. Unlike the date, it does not follow a wrong wall clock.
func groupTime(v machine.View) time.Time { return machine.StateTx(v).Now }

// add writes a job that has no rows yet.
func (q *queue) add(tx *machine.Tx, id string, j job) {
	q.jobs.Set(tx, id, j)
	k := turnKey{j.At, id}
	q.order.Set(tx, k, struct{}{})
	if d := j.At.Sub(groupTime(tx)); d > 0 {
		q.alarms.SetFor(tx, k, struct{}{}, d)
	}
}

// take removes the rows of a job. It returns ErrLost if another worker has the job.
func (q *queue) take(tx *machine.Tx, id string, tries int) (job, error) {
	j, ok := q.jobs.Get(tx, id)
	if !ok || j.Tries != tries {
		return j, ErrLost
	}
	k := turnKey{j.At, id}
	q.jobs.Delete(tx, id)
	q.order.Delete(tx, k)
	q.alarms.Delete(tx, k)
	return j, nil
}

type queueArgument struct {
	Queue place
	ID    string
	Tries int
	After time.Duration
}

// taken is a job for a worker. An empty ID means that there was none.
type taken struct {
	ID    string
	Tries int
	Value cbor.RawMessage
	Lease time.Duration `cbor:",omitzero"` // 0: the caller has asked for none, or the leader runs commit a8dd3db; then it is hold
}

// maxClockSkew is by how much the clocks of members may differ without a delay of jobs.
const maxClockSkew = time.Minute

// jobPatience is how long a job waits for the node whose workers have waited longest.
const jobPatience = 100 * time.Millisecond

var (
	takeJob = machine.Define(builtin, "queue.take", func(tx *machine.Tx, a queueArgument) (taken, error) {
		q := queueAt(a.Queue.table())
		ready, first := 0, turnKey{}
		for k := range q.order.All(tx) {
			// Only the expiry of the alarm counts, because clocks of members differ. So a job
			// behind one that waits may be ready.
			if _, waits := q.alarms.Get(tx, k); waits {
				if k.By.After(groupTime(tx).Add(maxClockSkew)) {
					break
				}
				continue
			}
			if ready++; ready == 1 {
				first = k
			}
			if !machine.StateTx(tx).Turn(q.jobs.from, ready, jobPatience) {
				continue // more jobs may be ready than nodes wait
			}
			stored, _ := q.jobs.Get(tx, first.Key)
			j, err := q.take(tx, first.Key, stored.Tries)
			if err != nil {
				return taken{}, err
			}
			j.Tries++
			j.At = groupTime(tx).Add(cmp.Or(a.After, hold))
			q.add(tx, first.Key, j)
			return taken{first.Key, j.Tries, j.Value, a.After}, nil
		}
		if ready == 0 {
			machine.StateTx(tx).Turn(q.jobs.from, 0, jobPatience)
		}
		return taken{}, machine.NotYet
	})
	// renewJob sets the time from which another worker can take the job.
	renewJob = machine.Define(builtin, "queue.renew", func(tx *machine.Tx, a queueArgument) (bool, error) {
		q := queueAt(a.Queue.table())
		j, err := q.take(tx, a.ID, a.Tries)
		if err != nil {
			return false, err
		}
		j.At = groupTime(tx).Add(a.After)
		q.add(tx, a.ID, j)
		return true, nil
	})
	endJob = machine.Define(builtin, "queue.end", func(tx *machine.Tx, a queueArgument) (bool, error) {
		q := queueAt(a.Queue.table())
		j, err := q.take(tx, a.ID, a.Tries)
		if err != nil {
			return false, err
		}
		q.end(tx, a.ID, details{State: JobDone, Last: j}, 0)
		return true, nil
	})
)

var jobCounter atomic.Uint64

// Add adds a job. It writes two rows and reads none.
func (q *Queue[T]) Add(tx *machine.Tx, x T) { q.AddAt(tx, x, tx.Now()) }

// AddAt adds a job that no worker gets before that time. It writes three rows and reads
// none.
func (q *Queue[T]) AddAt(tx *machine.Tx, x T, at time.Time) { q.enqueue(tx, x, at) }

// Submit adds a job that no worker gets before a time, and returns its id for Get, Cancel and Retry. A time that has
// passed means now, and so does the zero time. Submit costs the same as AddAt.
func (q *Queue[T]) Submit(tx *machine.Tx, x T, at time.Time) (id string) {
	if now := tx.Now(); at.Before(now) {
		at = now
	}
	return q.enqueue(tx, x, at)
}

func (q *Queue[T]) enqueue(tx *machine.Tx, x T, at time.Time) (id string) {
	t := q.q.tx(tx)
	data, err := value.Encode(x)
	if err != nil {
		fail(t, "%s: %w", q.q.name, err)
	}
	q.schema.reconcile(t, func() bool { return q.q.jobs.empty(t) && q.q.dead.empty(t) })
	id = fmt.Sprintf("%012x%s", jobCounter.Add(1), rand.Text()[:13]) // keeps the order within a transaction
	q.q.add(tx, id, job{At: at.Add(-t.Offset), Value: data})
	return id
}

// Len returns the number of unfinished jobs. It reads one row for each.
func (q *Queue[T]) Len(v machine.View) (n int) {
	for range q.q.order.All(v) {
		n++
	}
	return n
}

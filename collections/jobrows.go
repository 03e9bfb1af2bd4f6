package collections

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// queue has the rows of a Queue. It lacks the type parameter, so that procedures can use it.
//
// An unfinished job has a row in jobs and one in order. It has an alarm while it is scheduled or running. Programs of the
// releases find the other two rows by the time in the first, and their workers end at a row of order without a job.
type queue struct {
	table
	jobs   *Map[string, job]
	order  *Map[turnKey, struct{}] // by the time from which a job can be taken
	alarms *Map[turnKey, struct{}] // a row expires at its job's time or at the end of its lease, which wakes the workers
	free   *Map[string, int]       // how many tries of a job do not count; no row: 0

	// Programs of 0.1.0 do not know these parts, but take, renew and end jobs.
	details *Map[string, details]
	dead    *Map[turnKey, struct{}] // the dead letters, by the time of their last failure

	// Programs of 0.2.0 do not know these parts either. So their rows may name a job that has moved or ended.
	urgent *Map[urgentKey, struct{}] // the rows of order whose jobs have a priority
	keys   *Map[string, string]      // the newest job with a key, by the hash of that key
}

const (
	freePart     = 3
	detailsPart  = 4
	deadPart     = 5
	urgentPart   = 6
	keysPart     = 7
	schedulePart = 8
)

type (
	turnKey   = indexKey[time.Time, string] // a time, and the id of a job
	urgentKey = indexKey[int, turnKey]      // the priority comes first
)

type job struct {
	At    time.Time
	Tries int // rises each time that a worker gets the job, so that a former worker cannot end it
	Value cbor.RawMessage
}

func queueAt(t table) *queue {
	return &queue{
		table: t, jobs: mapAt[string, job](t, mainPart),
		order: mapAt[turnKey, struct{}](t, secondPart), alarms: mapAt[turnKey, struct{}](t, thirdPart),
		free: mapAt[string, int](t, freePart), details: mapAt[string, details](t, detailsPart), dead: mapAt[turnKey, struct{}](t, deadPart),
		urgent: mapAt[urgentKey, struct{}](t, urgentPart), keys: mapAt[string, string](t, keysPart),
	}
}

// The id of a job ends with its priority and the hash of its key, if it has them. They are in the id because programs of
// all versions keep that.
const (
	priorityMark = "-p"
	keyMark      = "-k"
)

var jobCounter atomic.Uint64

func newJobID(priority int, key string) string {
	id := fmt.Sprintf("%012x%s", jobCounter.Add(1), rand.Text()[:13]) // keeps the order within a transaction
	if priority != 0 {
		id += fmt.Sprint(priorityMark, priority)
	}
	if key != "" {
		hash := sha256.Sum256([]byte(key))
		id += keyMark + base32.StdEncoding.EncodeToString(hash[:20])
	}
	return id
}

func priorityOf(id string) int {
	if _, rest, _ := strings.Cut(id, priorityMark); rest != "" {
		return int(rest[0] - '0')
	}
	return 0
}

// keyHolder returns the unfinished job that has the same key as the job with this id.
func (q *queue) keyHolder(v machine.View, id string) (holder string, ok bool) {
	_, hash, ok := strings.Cut(id, keyMark)
	if ok {
		holder, ok = q.keys.Get(v, hash)
	}
	if ok {
		_, ok = q.tx(v).Get(q.jobs.key(holder))
	}
	return holder, ok
}

// takeKey makes a job the holder of its key, if it has one.
func (q *queue) takeKey(tx *machine.Tx, id string) {
	if _, hash, ok := strings.Cut(id, keyMark); ok {
		q.keys.Set(tx, hash, id)
	}
}

// freeKey frees the key of a job that has ended, unless another job holds it.
func (q *queue) freeKey(tx *machine.Tx, id string) {
	if _, hash, ok := strings.Cut(id, keyMark); ok {
		if holder, _ := q.keys.Get(tx, hash); holder == id {
			q.keys.Delete(tx, hash)
		}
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
	if p := priorityOf(id); p != 0 {
		q.urgent.Set(tx, urgentKey{p, k}, struct{}{})
	}
}

// take removes the rows of a job. It returns ErrLost if another worker has the job.
func (q *queue) take(tx *machine.Tx, id string, tries int) (job, error) {
	j, ok := q.jobs.Get(tx, id)
	if !ok || j.Tries != tries {
		return j, ErrLost
	}
	q.remove(tx, id, j)
	return j, nil
}

// remove removes the rows of a job that the transaction has read.
func (q *queue) remove(tx *machine.Tx, id string, j job) {
	k := turnKey{j.At, id}
	q.jobs.Delete(tx, id)
	q.order.Delete(tx, k)
	q.alarms.Delete(tx, k)
	if p := priorityOf(id); p != 0 {
		q.urgent.Delete(tx, urgentKey{p, k})
	}
}

// overhead returns the most bytes that a step of a job writes besides its value, its progress and its error.
func (q *queue) overhead() int {
	const rows, perRow = 12, 128 // the rest of a key, and the small fields
	return rows * (len(q.jobs.from) + perRow)
}

// maxValue limits the value of a new job, in bytes. The entry that gives a job to a worker has the value twice: in the row,
// and in the answer.
func (q *queue) maxValue() int { return max(codec.MaxCommand-q.overhead(), 0) / 2 }

// room returns how many bytes of progress can be written together with a job. It is negative for a job that is too
// large to be given to a worker, which only the releases accept.
func (q *queue) room(j job) int { return state.MaxWrites - q.overhead() - maxError - len(j.Value) }

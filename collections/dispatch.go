package collections

import (
	"cmp"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// The procedures with which workers get, keep and end jobs. Leaders of the releases have them, too.
var (
	takeJob  = machine.Define(builtin, "queue.take", dispatch)
	renewJob = machine.Define(builtin, "queue.renew", renew)
	endJob   = machine.Define(builtin, "queue.end", func(tx *machine.Tx, a queueArgument) (bool, error) {
		q := queueAt(a.Queue.table())
		j, err := q.take(tx, a.ID, a.Tries)
		if err != nil {
			return false, err
		}
		q.end(tx, a.ID, details{State: JobDone, Last: j}, 0)
		return true, nil
	})
)

type queueArgument struct {
	Queue place
	ID    string
	Tries int
	After time.Duration
}

// taken is a job for a worker.
type taken struct {
	ID    string
	Tries int
	Value cbor.RawMessage
	Lease time.Duration `cbor:",omitzero"` // 0: the caller has asked for none, or the leader runs 0.1.0; then it is defaultLease
}

const (
	// maxClockSkew is by how much the clocks of members may differ without a delay of jobs. Only the expiry of an alarm
	// counts, so a job behind one that is scheduled may be ready.
	maxClockSkew = time.Minute
	// jobTurnTimeout is how long a job waits for the node whose workers have waited longest.
	jobTurnTimeout = 100 * time.Millisecond
	// maxStale limits the stale rows of urgent that one transaction corrects.
	maxStale = 100
)

// dispatch gives the next job to a worker, with a lease of a.After.
func dispatch(tx *machine.Tx, a queueArgument) (taken, error) {
	q, t := queueAt(a.Queue.table()), machine.StateTx(tx)
	var (
		id    string
		j     job
		ready int
	)
	var stale []urgentKey
	for k := range q.ready(tx, &stale) {
		if ready == 0 {
			var ok bool
			if j, ok = q.jobs.Get(tx, k.Key); !ok || q.room(j) < 0 {
				continue
			}
			id = k.Key
		}
		if ready++; !t.Turn(q.jobs.from, ready, jobTurnTimeout) {
			continue // more jobs may be ready than nodes wait
		}
		q.correct(tx, stale, q.maxValue()-len(j.Value))
		q.remove(tx, id, j)
		j.Tries++
		j.At = groupTime(tx).Add(cmp.Or(a.After, defaultLease))
		q.add(tx, id, j)
		return taken{id, j.Tries, j.Value, a.After}, nil
	}
	if ready == 0 {
		t.Turn(q.jobs.from, 0, jobTurnTimeout)
	}
	return taken{}, machine.NotYet
}

// ready iterates over the jobs that a worker can get, in their turn. It appends the stale rows of urgent that it passes.
func (q *queue) ready(v machine.View, stale *[]urgentKey) func(yield func(turnKey) bool) {
	return func(yield func(turnKey) bool) {
		tx := q.tx(v)
		tx.Read(q.order.from, q.order.to) // urgent changes only together with order
		tx.Read(q.alarms.from, q.alarms.to)
		until := appendKey("", groupTime(v).Add(maxClockSkew))
		seen, more := map[string]bool{}, true
		for priority := MaxPriority; priority >= 0 && more; priority-- {
			rows := q.order.from
			if priority > 0 {
				rows = appendKey(q.urgent.from, priority)
			}
			passed := 0
			tx.Unpaired(state.Pairing{Rows: rows, Partners: q.alarms.from}, until, func(end string) bool {
				k := q.order.parse(tx, q.order.from+end)
				if priority > 0 && !q.ordered(v, k) {
					*stale = append(*stale, urgentKey{priority, k})
					passed++
					return passed < maxStale
				}
				if !seen[k.Key] {
					seen[k.Key], more = true, yield(k)
				}
				return more
			})
		}
	}
}

func (q *queue) ordered(v machine.View, k turnKey) bool { _, ok := q.order.Get(v, k); return ok }

// correct replaces rows of urgent whose jobs a program of a release has moved or ended. It writes at most room bytes.
func (q *queue) correct(tx *machine.Tx, stale []urgentKey, room int) {
	for _, k := range stale {
		if room -= 2 * (len(q.urgent.key(k)) + 16); room < 0 {
			return
		}
		q.urgent.Delete(tx, k)
		if j, ok := q.jobs.Get(tx, k.Key.Key); ok {
			q.urgent.Set(tx, urgentKey{k.By, turnKey{j.At, k.Key.Key}}, struct{}{})
		} else {
			q.freeKey(tx, k.Key.Key)
		}
	}
}

// renew sets the time from which another worker can take a job. It prolongs only the job's alarm.
//
// A worker of 0.1.0 also calls it after a failure, with the default backoff. Then the job moves to its new time.
func renew(tx *machine.Tx, a queueArgument) (bool, error) {
	q := queueAt(a.Queue.table())
	j, ok := q.jobs.Get(tx, a.ID)
	if d, _ := q.details.Get(tx, a.ID); !ok || j.Tries != a.Tries || d.Returned >= a.Tries {
		return false, ErrLost
	}
	if !isBackoff(a) {
		q.alarms.SetFor(tx, turnKey{j.At, a.ID}, struct{}{}, a.After)
		return true, nil
	}
	q.remove(tx, a.ID, j)
	j.At = groupTime(tx).Add(a.After)
	q.add(tx, a.ID, j)
	return true, nil
}

// isBackoff reports whether a renewal may be the report of a failure.
func isBackoff(a queueArgument) bool { return a.After == QueueOptions{}.complete().backoff(a.Tries) }

// renewal returns the argument that renews a lease.
func renewal(q place, t taken, lease time.Duration) queueArgument {
	a := queueArgument{Queue: q, ID: t.ID, Tries: t.Tries, After: lease}
	if isBackoff(a) {
		a.After++
	}
	return a
}

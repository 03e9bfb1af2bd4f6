package state

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// Batch executes requests on the state after all pending entries. Run may take as long as
// the users' procedures do.
type Batch struct {
	// Set once.
	state      *State
	procedures map[string]Procedure
	operator   func(codec.PeerID) (operates, restricted bool)
	view       *View
	now        int64 // the group's time
	lines      *lines
	open       map[request]bool // Executor.open

	base Hash // of the state on which the batch begins

	mu        sync.Mutex
	reserved  *reservations
	jobs      []job
	size      int // of the requests, in bytes
	next      int // job
	abandoned bool
	tx        *Tx // of the running job
	done      []pending
	ahead     layer
	hints     hints
	changes   []change
	schemas   schemas // without rows if pending entries change them
	calendar  Calendar
	hash      Hash
	buf       []byte
	payload   []byte // scratch
	version   uint64
	made      int // bytes of entries
	check     Entry

	lacks   codec.PeerID // see Lacks
	watched bool         // tell the Watchdog the end
	expiry  expiry
	sweep   sweep
}

// job is a request to execute.
type job struct {
	command  codec.Command
	from     codec.PeerID
	expired  bool // its session is unknown
	expiry   bool // deletes rows that have expired
	sweep    bool // deletes stale index rows
	room     Room
	noRoom   bool      // it has run, and room has not admitted its entry
	calendar *Calendar // writes the time to the log, and this calendar if it is new

	// Set by reservations.
	ticket uint64 // 0: it has not waited
	late   bool   // it cannot wait any more
}

// Full reports whether the batch should take no more requests.
func (b *Batch) Full() bool { return b.size >= maxBatch }

// Empty reports whether there is nothing to run.
func (b *Batch) Empty() bool { return len(b.jobs) == 0 }

// Close ends a batch that was not run.
func (b *Batch) Close() { b.view.Close() }

// Run executes the requests. It may leave some: if their entries become large, or when over,
// which may be nil, returns true after a request. Run returns false if it was abandoned. Any
// goroutine may call it, once.
func (b *Batch) Run(over func() bool) bool {
	defer b.view.Close()
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.unwatch()
	b.done, b.changes = make([]pending, 0, len(b.jobs)), slices.Grow(b.changes, len(b.jobs))
	for b.next < len(b.jobs) {
		j := &b.jobs[b.next]
		switch {
		case j.command.Opens():
			b.done = append(b.done, pending{command: codec.AppendCommand(nil, j.command)})
		case j.expired:
			b.finish(j, Entry{Result: ResultExpired})
		case j.calendar != nil:
			b.finish(j, Entry{Writes: b.calendar.change(*j.calendar)})
		case j.expiry:
			if !b.chore(j, b.expire) {
				b.expiry.due = b.now + int64(time.Second)
			}
		case j.sweep:
			if !b.chore(j, b.sweepStep) {
				b.sweep.due = b.now + int64(sweepRetry)
			}
		default:
			if !b.request(j) {
				return false
			}
		}
		b.next++
		if b.made >= maxBatch || over != nil && over() {
			break
		}
	}
	return true
}

// chore makes an entry of the deletes that f returns, if there are any. It returns false if a stored row cannot be read.
func (b *Batch) chore(j *job, f func() []Write) bool {
	var deletes []Write
	err := Protect(func() error {
		deletes = f()
		return nil
	})
	if len(deletes) > 0 {
		b.finish(j, Entry{Writes: deletes})
	}
	return err == nil
}

// ErrSlow begins the error of a request that was abandoned. The time limit follows.
var ErrSlow = errors.New("the procedure ran longer than")

// Abandon ends the batch, because the request with number n takes too long. That request
// fails, and its further writes have no effect. It returns false if the request does not run.
func (b *Batch) Abandon(n int, limit time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next != n || b.tx == nil {
		return false
	}
	b.abandoned = true
	b.unwatch()
	b.hints = nil // the request may still use them
	b.tx.End()
	b.finish(&b.jobs[b.next], rejection(fmt.Errorf("%w %v", ErrSlow, limit)))
	b.next++
	return true
}

// unwatch tells the watchdog that no procedure runs any more.
func (b *Batch) unwatch() {
	if b.watched {
		_ = b.state.present().(Watchdog).Ends() // the next call writes the same file
	}
	b.watched = false
}

// Remaining returns how many requests the batch has left.
func (b *Batch) Remaining() int { return len(b.jobs) - b.next }

// Continue adds the requests that an earlier batch has left. Call it before Run.
func (b *Batch) Continue(earlier *Batch) {
	left := earlier.jobs[earlier.next:]
	for i := range left { // the executor may have forgotten them; see Executor.reset
		if c := &left[i].command; !c.Opens() { // openings have no number, and a repeated one is harmless
			b.open[request{c.Session, c.Seq}] = true
		}
	}
	b.jobs = append(slices.DeleteFunc(b.jobs, func(j job) bool { return j.sweep }), left...) // they have waited for one step
}

// Lacks returns a peer that has called a procedure which this node does not know, or "".
func (b *Batch) Lacks() codec.PeerID { return b.lacks }

// Next returns the number of the running request, which rises as the batch makes progress.
func (b *Batch) Next() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.next
}

// request executes a client's request. The lock is released meanwhile. It returns false if
// the run was abandoned.
func (b *Batch) request(j *job) bool {
	var q Request
	if err := q.parse(j.command.Payload); err != nil {
		b.finish(j, rejection(fmt.Errorf("the request is damaged: %w", err)))
		return true
	}
	if q.Procedure == "" {
		if b.lacksRoom(j, Entry{Writes: q.Writes}) {
			return true
		}
		if err := b.forbidden(j.from, q.Writes); err != nil {
			b.finish(j, rejection(err))
		} else if b.changed(&q) {
			b.reserved.conflict(j.command.Session, &q, b.now)
			b.finish(j, Entry{Result: ResultConflict})
		} else if !b.block(j, q.Reserve, q.Writes, ResultConflict) {
			b.reserved.end(j.command.Session, &q)
			b.finish(j, Entry{Writes: expireAt(q.Writes, q.kept(), b.now, &b.calendar)})
		}
		return true
	}
	procedure := b.procedures[q.Procedure]
	if procedure == nil {
		if q.Procedure != NeedsReserve {
			b.lacks = j.from
		}
		b.finish(j, Entry{Result: ResultOlder, Answer: value.EncodeError(fmt.Errorf("the leader does not know the procedure %s", q.Procedure))})
		return true
	}
	if dog, ok := b.state.present().(Watchdog); ok {
		if deaths, err := dog.Begins(j.command.Session, j.command.Seq); err == nil && deaths >= maxDeaths {
			err := fmt.Errorf("the procedure %s is refused: the leader's process has ended at least %d times during this call", q.Procedure, deaths)
			b.finish(j, rejection(err))
			return true
		}
		b.watched = true
	}
	tx := NewTx(b.ahead.over(b.view), nil, false)
	tx.Index, tx.Now, tx.hints, tx.schemas = b.view.At.Index, time.Unix(0, b.now).UTC(), b.hints, b.schemas.rows
	tx.lines, tx.Exact, tx.state, tx.Offset = b.lines, true, b.state, b.calendar.Offset
	tx.origin.Sender = Sender{Peer: j.from, Token: q.Token, Procedure: q.Procedure}
	b.tx = tx
	b.mu.Unlock()
	result, answer := func() (Result, []byte) {
		defer b.mu.Lock() // also if the procedure ends its goroutine
		defer tx.End()
		return procedure(tx, q.Argument)
	}()
	if b.abandoned {
		return false
	}
	if b.tx = nil; tx.Lacks {
		b.lacks = j.from
	}
	e := Entry{Result: result, Answer: answer}
	if result == ResultOK {
		writes := tx.writes()
		e.Writes = expireAt(writes, tx.keptIn(writes), b.now, &b.calendar)
		if err := b.forbidden(j.from, e.Writes); err != nil {
			e = rejection(err)
		}
	}
	if !b.lacksRoom(j, e) && !b.block(j, Reserve{}, e.Writes, ResultNotYet) {
		b.finish(j, e)
	}
	return true
}

// forbidden returns an error if a peer may not make some of the writes.
func (b *Batch) forbidden(from codec.PeerID, writes []Write) error {
	if b.operator == nil || !slices.ContainsFunc(writes, own) {
		return nil
	}
	switch operates, restricted := b.operator(from); {
	case !operates:
		return errOperator
	case !restricted && slices.ContainsFunc(writes, admits):
		return errOpen
	}
	return nil
}

// changed reports whether something that an Update read has changed since.
func (b *Batch) changed(q *Request) bool {
	return b.outdated(q) || !q.Reads.Empty() && (q.Version > b.version || b.hits(&q.Reads, q.Version))
}

// hits reports whether something in reads may have changed after a version.
func (b *Batch) hits(reads *Reads, version uint64) bool {
	return b.state.Changed(reads, version) ||
		slices.ContainsFunc(b.changes, func(c change) bool { return c.version > version && c.hits(reads) })
}

// rejection returns the entry of a request that has failed.
func rejection(err error) Entry { return Entry{Result: ResultRejected, Answer: value.EncodeError(err)} }

// finish makes the entry of a job.
func (b *Batch) finish(j *job, e Entry) {
	e.On, e.Time = [8]byte(b.hash[:8]), b.now
	c := j.command
	err := error(nil)
	b.payload = e.append(b.payload[:0])
	if room := codec.MaxCommand - len(b.payload); room >= 0 && !j.expiry {
		if j.room != RoomForAll {
			room = -1
		}
		if deletes := b.replaced(e.Writes, room); len(deletes) > 0 {
			e.Writes = append(deletes, e.Writes...)
			b.payload = e.append(b.payload[:0])
		}
	}
	if c.Payload = b.payload; len(c.Payload) > codec.MaxCommand {
		err = errEntry
	} else if b.check.parse(c.Payload) != nil { // members would skip it, and all later ones
		err = errors.New("the writes are malformed")
	}
	if err != nil {
		e.Result, e.Answer, e.Writes = ResultRejected, value.EncodeError(err), nil
		c.Payload = e.append(nil)
	}
	d := pending{request: request{c.Session, c.Seq}, batch: b, command: codec.AppendCommand(nil, c), writes: e.Writes}
	b.made += len(d.command)
	b.hash, b.buf = next(b.hash, d.command, b.buf)
	b.version++
	d.hash, d.change = b.hash, changeOf(b.version, e.Writes)
	b.schemas.ahead(&d.change)
	b.ahead.apply(e.Writes, b.version)
	b.hints.written(e.Writes)
	b.expiry.written(e.Writes)
	b.sweep.written(e.Writes)
	b.calendar.apply(e.Writes)
	b.changes = append(b.changes, d.change)
	b.done = append(b.done, d)
}

package state

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// Tx is a transaction: rows as they were at one moment, its own writes over them, and what
// it has read. One goroutine at a time uses it.
type Tx struct {
	Index  codec.Index   // of the last entry that it can see
	Now    time.Time     // the group's time, by which rows expire
	Offset time.Duration // see Date

	// Machines has the names of the machines that this node runs in the group. Nil: unknown.
	Machines map[string]bool

	// Between returns the keys that have changed since the previous run of a Watch. It returns
	// false if that run did not compare the range. It is nil outside a Watch, and in the first run.
	Between func(from, to string) (keys []string, ok bool)
	// Compared has the beginnings of the ranges that the next run can pass to Between.
	Compared []string

	// Reserve goes into the Request.
	Reserve Reserve

	// Exact makes reads fail with ErrOlder if a row has fields that the program lacks. It is set for procedures on the leader.
	Exact bool
	// Lacks is set by a procedure that needs a part of the caller's program which the leader lacks. See Batch.Lacks.
	Lacks bool

	// Spare is added to MaxWrites, for records beside a row of the largest size. It is at most MaxSpare.
	Spare int

	// Lists has what the transaction has seen of each list with fields that the program lacks, by the prefix of its rows.
	Lists map[string]any

	base     Rows
	rows     Rows              // the transaction's writes over base
	schemas  map[string]string // those of base; nil: read them there
	own      layer
	reads    *Reads // nil: reads are not recorded
	hints    hints  // about base; nil: none
	readOnly bool
	size     int // of the writes, in bytes
	stamps   int // bytes of stamps that size leaves out; see SetEntry
	open     int // steps that have begun and not ended
	failed   error
	over     atomic.Bool

	kept   map[string]time.Duration // the lifetimes with which SetLike has kept an expiry
	checks []func()                 // see Defer

	lines  *lines // nil: the transaction does not run on the leader
	origin origin
	local  *Machines // of this node; nil: the transaction runs on the leader
	state  *State    // nil: the transaction was made by NewTx alone
}

// NewTx returns a transaction on rows. Reads are recorded in reads, unless it is nil.
func NewTx(rows Rows, reads *Reads, readOnly bool) *Tx {
	tx := &Tx{base: rows, rows: rows, reads: reads, readOnly: readOnly}
	if view, ok := rows.(*View); ok {
		tx.schemas = view.schemas.rows
	}
	if !readOnly {
		tx.own = newLayer()
		tx.rows = &layered{&tx.own, rows}
	}
	return tx
}

// Date returns the time as the voters' wall clocks show it.
func (t *Tx) Date() time.Time { return t.Now.Add(t.Offset) }

// End makes all further use of the transaction fail. Any goroutine may call it.
func (t *Tx) End() { t.over.Store(true) }

func (t *Tx) check() {
	if t.over.Load() {
		panic(Abort{errors.New("the transaction has ended: do not keep it, or an iteration, after the function returns")})
	}
}

// Fail ends the user's function with an error. The transaction then writes nothing, even if that function
// recovers.
func (t *Tx) Fail(err error) {
	if t.failed == nil {
		t.failed = err
	}
	panic(Abort{err})
}

// Step begins something that must be done whole. If a panic comes before Done, the transaction has failed.
func (t *Tx) Step() { t.open++ }

// Done ends a Step.
func (t *Tx) Done() { t.open-- }

// errPanic says that a transaction cannot be committed.
var errPanic = errors.New("a step of the transaction has panicked, so nothing is written, although the function recovered")

// Err returns an error if the transaction has failed.
func (t *Tx) Err() error {
	if t.failed == nil && t.open > 0 {
		return errPanic
	}
	return t.failed
}

// Defer adds a check of the rows as the transaction leaves them. The check may call Fail.
func (t *Tx) Defer(check func()) { t.checks = append(t.checks, check) }

// Finish runs the deferred checks, and returns an error if the transaction has failed.
func (t *Tx) Finish() error {
	return Protect(func() error {
		for ; len(t.checks) > 0 && t.Err() == nil; t.checks = t.checks[1:] {
			t.checks[0]()
		}
		return t.Err()
	})
}

// Get returns a row's data. The caller must not change them.
func (t *Tx) Get(key string) (data []byte, ok bool) {
	_, data, ok = t.get(key)
	return data, ok
}

// get reads a row. If the transaction has written the row, expires is a duration.
func (t *Tx) get(key string) (expires int64, data []byte, ok bool) {
	t.check()
	if t.reads != nil && !t.wrote(key) {
		t.reads.key(key)
	}
	t.Step() // a disk may fail
	value, ok := t.rows.Get(key)
	if ok {
		expires, data = parseValue(value)
	}
	t.Done()
	return expires, data, ok
}

// Left is the first result of Lifetime.
func (t *Tx) Left(key string) time.Duration {
	left, _ := t.Lifetime(key)
	return left
}

// Lifetime reads a row, and returns its remaining lifetime and whether it exists. The lifetime is 0 if the row never expires or
// does not exist. For a row that the transaction has written, it is the lifetime that was passed to Set.
func (t *Tx) Lifetime(key string) (left time.Duration, ok bool) {
	expires, _, ok := t.get(key)
	if expires == 0 || t.wrote(key) {
		return time.Duration(expires), ok
	}
	return max(time.Duration(expires-t.Now.UnixNano()), 1), ok
}

// Set writes a row. It expires when the commit is a duration ago; 0 means never.
func (t *Tx) Set(key string, data []byte, expires time.Duration) {
	t.set(key, data, len(data), expires)
}

// set is Set for data that count as size bytes.
func (t *Tx) set(key string, data []byte, size int, expires time.Duration) {
	if len(key) > maxKey {
		t.Fail(errKeySize(key))
	}
	t.write(key, size)
	t.own.rows.Set(key, row{data: appendValue(make([]byte, 0, len(data)+10), int64(expires), data)})
}

// Delete deletes a row.
func (t *Tx) Delete(key string) {
	t.write(key, 0)
	t.own.rows.Set(key, row{})
}

// Clear deletes the rows from <= key < to.
func (t *Tx) Clear(from, to string) {
	t.write(from, len(to))
	t.own.clear(span{from, to}, 0)
}

// write counts a write of a key with size further bytes.
func (t *Tx) write(key string, size int) {
	t.check()
	if t.readOnly {
		t.Fail(errors.New("a View cannot write")) // the types of package machine prevent it
	}
	if len(key) > expiryHead+maxKey { // see Write.valid
		t.Fail(errKeySize(key))
	}
	if t.size += len(key) + size + 8; t.size > MaxWrites+t.Spare {
		t.Fail(errWrites)
	}
}

// Scan calls yield for the rows from <= key < to, as they were when Scan began.
// The data are valid until yield returns.
func (t *Tx) Scan(from, to string, reverse bool, yield func(key string, data []byte) bool) {
	t.check()
	read := span{from, to}
	defer func() { t.Read(read.from, read.to) }()
	hinted := t.hints != nil && !reverse && t.size == 0 // hints do not have own writes
	if hinted {
		if from = max(from, t.hints[read.from]); from >= to {
			return
		}
	}
	t.Step()
	t.rows.Scan(from, to, reverse, func(key string, value []byte) bool {
		t.check()
		if hinted {
			t.hints.record(read.from, key)
			hinted = false
		}
		_, data := parseValue(value)
		t.Done() // the caller's code may panic and recover
		more := yield(key, data)
		t.Step()
		switch {
		case more:
		case reverse:
			read.from = key
		default:
			read.to = key + "\x00"
		}
		return more
	})
	t.Done()
	if hinted { // there was no row
		t.hints.record(read.from, to)
	}
}

// Read records that a range was read.
func (t *Tx) Read(from, to string) {
	if t.reads != nil {
		t.reads.span(span{from, to})
	}
}

// wrote reports whether the transaction has set or deleted a row.
func (t *Tx) wrote(key string) bool {
	if t.size == 0 {
		return false
	}
	_, ok := t.own.rows.Get(key)
	return ok
}

// Written reports whether the transaction has written anything.
func (t *Tx) Written() bool { return t.size > 0 }

// Size returns the bytes that count for MaxWrites.
func (t *Tx) Size() int { return t.size }

// writes returns the transaction's writes. Their expiry times are durations.
func (t *Tx) writes() []Write {
	list := make([]Write, 0, len(t.own.clears)+t.own.rows.Len())
	for _, c := range t.own.clears {
		list = append(list, Write{OpClear, []byte(c.from), []byte(c.to)})
	}
	t.own.rows.Scan(func(key string, r row) bool {
		if r.data == nil {
			list = append(list, Write{Op: OpDelete, Key: []byte(key)})
		} else {
			list = append(list, Write{OpSet, []byte(key), r.data})
		}
		return true
	})
	t.fitStamps(list)
	return list
}

// expireAt replaces the durations in writes by times. An expiry that is kept also keeps its mark; see Gap.
func expireAt(writes []Write, kept keptWrites, now int64, c *Calendar) []Write {
	for i := range writes {
		if w := &writes[i]; w.Op == OpSet && w.Value[0] != 0 {
			d, data := parseValue(w.Value)
			expires := c.marked(now + d)
			if kept.has(i) {
				expires = max(kept.since+d, now+1)
			}
			if expires < 0 { // after the year 2262: never
				expires = 0
			}
			w.Value = appendValue(nil, expires, data)
		}
	}
	return writes
}

// Request returns the transaction as an encoded Update for the leader.
func (t *Tx) Request(version uint64) []byte {
	q := &Request{Version: version, Reads: *t.reads, Reserve: t.Reserve, Writes: t.writes()}
	t.addKeptRead(q)
	b := q.Append(nil)
	if over := len(b) - codec.MaxCommand; over > 0 {
		q.Reads.join(len(b) - len((&Request{Version: version, Reserve: t.Reserve, Writes: q.Writes}).Append(nil)) - over)
		b = q.Append(b[:0])
	}
	return b
}

func (r *Reads) key(key string) {
	r.ordered = false
	if r.keys == nil {
		r.keys = map[string]struct{}{}
	}
	r.keys[key] = struct{}{}
}

func (r *Reads) span(s span) {
	r.ordered = false
	if s.from < s.to {
		r.spans = append(r.spans, s)
	}
}

// Empty reports whether nothing was read.
func (r *Reads) Empty() bool { return len(r.keys) == 0 && len(r.spans) == 0 }

// size returns about how much memory the reads take, in bytes.
func (r *Reads) size() (n int) {
	const each = 64 // a key is in a map and in a list
	for key := range r.keys {
		n += len(key) + each
	}
	for _, s := range r.spans {
		n += len(s.from) + len(s.to) + each
	}
	return n
}

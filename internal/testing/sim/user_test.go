package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/logmesh/logmesh/actors"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// opKind is a kind of operation of a user.
type opKind int

const (
	opPut    opKind = iota
	opUpdate        // a transaction that reads and writes two rows
	opLend          // a put of a row that expires
	opTake          // a delete that needs the row
	opDelete
	opStrong
	opLocal
	opAfter
)

var opNames = [...]string{"put", "update", "lend", "take", "delete", "strong read", "local read", "read after"}

// op is one operation of a user's script.
type op struct {
	kind     opKind
	key      int
	member   int           // the member that handles it, or the next one that runs
	think    time.Duration // pause before it
	patience time.Duration // how long the user waits for the result
}

// user carries out a script, one operation at a time.
type user struct {
	w      *World
	number int
	ops    []op
	next   int
	latest codec.Index // the highest index that it got
}

func keyName(key int) string { return fmt.Sprintf("k%d", key) }

func (u *user) run() {
	if u.next == len(u.ops) || u.w.closing {
		u.next = len(u.ops)
		return
	}
	u.w.time.after(u.ops[u.next].think, u.begin)
}

// begin starts the next operation. If the member is paused, it handles the operation
// first when it continues.
func (u *user) begin() {
	if u.w.closing {
		u.next = len(u.ops)
		return
	}
	o := u.ops[u.next]
	m := u.w.serving(o.member)
	if m == nil {
		u.w.time.after(500*time.Millisecond, u.begin)
		return
	}
	u.next++
	goOn := sync.OnceFunc(u.run)
	if o.kind < opStrong {
		u.write(m, o, goOn)
		return
	}
	u.read(m, o, goOn)
	u.w.time.after(o.patience, goOn) // the user stops waiting for a read
}

// write carries out an operation that may change rows.
func (u *user) write(m *member, o op, done func()) {
	w := u.w
	x := w.history.begin(u.number, o, m.number, w.time.now)
	var request []byte
	switch o.kind {
	case opUpdate:
		request = u.update(m, x)
	case opDelete, opTake:
		request = call(opNames[o.kind], o.key, nil)
	default:
		x.value = string(valueOf(x.id))
		request = call(opNames[o.kind], o.key, valueOf(x.id))
	}
	m.life.write(request, o.patience, func(r state.Outcome) {
		u.wrote(x, r)
		done()
	})
}

// update runs a transaction on the member's rows. It reads two rows and writes both.
func (u *user) update(m *member, x *operation) []byte {
	view, err := m.life.state.View()
	if err != nil {
		panic(err) // a process that runs has an open state
	}
	defer view.Close()
	tx := state.NewTx(view, new(state.Reads), false)
	x.value = string(valueOf(x.id))
	for i, key := range x.keys() {
		value, ok := tx.Get(keyOf(key))
		x.read[i] = version{value: string(value), found: ok}
		tx.Set(keyOf(key), []byte(x.value), 0)
	}
	return tx.Request(view.At.Version)
}

// write proposes a command through the process, and passes its outcome to done. The
// outcome is unknown if the process ends, or after patience (0: no limit).
func (p *process) write(command []byte, patience time.Duration, done func(state.Outcome)) {
	w, over := p.m.w, false
	end := func(o state.Outcome) {
		if !over {
			over = true
			done(o)
		}
	}
	call, err := p.group.BeginThen(command, func(o state.Outcome) { p.after(0, func() { end(o) }) })
	if denied := new(actors.DeniedError); errors.As(err, &denied) && (denied.Has == codec.RightRead || p.m.replica != nil) {
		w.reached["write of a reader"]++
		w.time.after(0, func() { end(state.Outcome{Err: err}) })
		return
	}
	if err != nil {
		w.violate("a command was refused", "member %d: %v", p.m.number, err)
		return
	}
	p.atEnd = append(p.atEnd, func() { w.time.after(0, func() { end(state.Outcome{Err: errCrashed, Maybe: true}) }) })
	if patience > 0 {
		w.time.after(patience, func() {
			if !over && !p.over {
				end(state.Outcome{Err: errTimeout, Maybe: p.group.Abandon(call)})
			}
		})
	}
}

func (u *user) wrote(x *operation, r state.Outcome) {
	x.end = u.w.time.now
	switch {
	case errors.Is(r.Err, actors.ErrSessionExpired):
		u.w.violate("a session expired", "%v: %v", x, r.Err)
	case r.Err != nil && !r.Maybe:
		x.never = true
	case r.Err != nil:
		x.unknown = true
	case r.Result == state.ResultConflict && x.kind == opUpdate, r.Result == state.ResultNotYet && x.kind == opTake:
		u.w.reached[opNames[x.kind]+" without an effect"]++
		x.never = true
	case r.Result != state.ResultOK:
		u.w.violate("a request was rejected", "%v: result %d: %q", x, r.Result, value.DecodeError(r.Answer, ""))
	default:
		u.w.acknowledged(x, r.Index)
		if x.through >= len(u.w.members) {
			u.w.reached["write of a replica"]++
		}
		x.done, x.index = true, r.Index
		u.latest = max(u.latest, r.Index)
		if x.kind == opTake {
			x.ok, x.value = true, string(r.Answer)
		} else {
			x.ok = len(r.Answer) > 0 && r.Answer[0] == 1
		}
	}
	u.w.note('w', x.id, uint64(x.index), bit(x.done))
}

// read carries out a strong read, a local one, or one after an index.
func (u *user) read(m *member, o op, done func()) {
	p, x := m.life, u.w.history.begin(u.number, o, m.number, u.w.time.now)
	get := func(at codec.Index) {
		p.group.AppliedThen(context.Background(), at, func() { p.after(0, func() { u.got(p, x, at, done) }) })
	}
	switch o.kind {
	case opLocal:
		get(0)
	case opAfter:
		get(u.latest)
	default:
		p.group.Confirm(func(i codec.Index, err error) {
			if err != nil {
				x.never = true
				done()
				return
			}
			get(i)
		})
	}
}

func (u *user) got(p *process, x *operation, at codec.Index, done func()) {
	view, err := p.state.View()
	if err != nil {
		panic(err) // a process that runs has an open state
	}
	defer view.Close()
	value, ok := state.NewTx(view, nil, true).Get(keyOf(x.key))
	x.done, x.end, x.index, x.at = true, u.w.time.now, view.At.Index, at
	x.ok, x.value = ok, string(value)
	u.w.note('r', x.id, uint64(x.index), bit(x.ok))
	if x.kind != opLocal {
		u.latest = max(u.latest, x.index)
	}
	done()
}

// operation is an operation of a user, with its result.
type operation struct {
	op
	id         uint64
	user       int
	through    int // member
	begin, end time.Duration
	read       [2]version  // what an update read
	value      string      // the value to write, or the value that was read
	ok         bool        // the row existed before a write, or was found by a read
	index      codec.Index // of the entry, or of the state that was read
	at         codec.Index // the index that a read waited for

	done    bool // the result is known
	unknown bool // it may have been applied, or may still be
	never   bool // it was not applied and never will be
}

func (x *operation) String() string {
	s := fmt.Sprintf("operation %d: user %d, %s of %s through member %d at %s", x.id, x.user, opNames[x.kind], keyName(x.key), x.through, seconds(x.begin))
	switch {
	case x.done:
		s += fmt.Sprintf(", done at %s, index %d, %v", seconds(x.end), x.index, x.ok)
	case x.unknown:
		s += ", unknown"
	case x.never:
		s += ", never"
	}
	if x.value != "" {
		s += fmt.Sprintf(", value %d", idOf([]byte(x.value)))
	}
	return s
}

// keys returns the keys that the operation uses.
func (x *operation) keys() []int {
	if x.kind == opUpdate {
		return []int{x.key, x.key + 1}
	}
	return []int{x.key}
}

// history has all operations of users, in the order in which they began.
type history struct {
	ops  []*operation
	last uint64 // the last number that was used
}

func (h *history) number() uint64 {
	h.last++
	return h.last
}

func (h *history) begin(user int, o op, through int, now time.Duration) *operation {
	x := &operation{op: o, id: h.number(), user: user, through: through, begin: now}
	h.ops = append(h.ops, x)
	return x
}

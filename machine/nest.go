package machine

import (
	"bytes"
	"errors"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// errNested is the error of a write that would keep the Update around it from ever committing.
var errNested = errors.New("this write, inside the function of an Update, changes what that Update reads each time it runs, " +
	"so it could never commit: write with the function's Tx, or do this before or after the Update")

// nests knows what goroutines write inside the functions of Updates, with further Updates and Calls.
//
// An inner write that changes what the outer Update has read makes that Update conflict and run again, without end.
// To return errNested instead, the inner call must know that it runs inside an Update. A context cannot tell it:
// the function of an Update gets only a Tx, so its inner calls use a context from outside. Other goroutines may
// share that context, and their writes are ordinary conflicts. Only the goroutine links the two calls, and Go has
// no storage for a goroutine. So nested looks for the function call on the stack, and keys this map by the goroutine's id.
// It walks the stack only while some Update runs its function. Only nested writes, and Updates that overlap one, read the id.
var nests struct {
	running atomic.Int64  // functions of Updates
	begun   atomic.Uint64 // writes inside them

	mu         sync.Mutex
	goroutines map[uint64]*nest
}

// nest is what one goroutine does inside the function of an Update. Only that goroutine uses it.
type nest struct {
	writes    []innerWrite
	conflicts []*update // the Updates around the present call whose reads it has changed in an earlier run
}

type innerWrite struct {
	host    *host
	tx      *state.Tx // nil: unknown
	version uint64    // of the state after it
}

// nested returns the nest of this goroutine, or nil if it does not run the function of an Update.
func nested() *nest {
	if nests.running.Load() == 0 {
		return nil
	}
	var stack [256]uintptr
	callers := stack[:runtime.Callers(2, stack[:])]
	if !slices.ContainsFunc(callers, func(pc uintptr) bool { return runtime.FuncForPC(pc-1).Entry() == callEntry }) {
		return nil
	}
	nests.begun.Add(1)
	id := goroutineID()
	nests.mu.Lock()
	defer nests.mu.Unlock()
	n := nests.goroutines[id]
	if n == nil {
		if nests.goroutines == nil {
			nests.goroutines = map[uint64]*nest{}
		}
		n = &nest{}
		nests.goroutines[id] = n
	}
	return n
}

// goroutineID returns the number of this goroutine. It takes 10 µs and more.
func goroutineID() uint64 {
	var text [32]byte // goroutine 18 [running]:
	words := bytes.Fields(text[:runtime.Stack(text[:], false)])
	id, err := strconv.ParseUint(string(words[1]), 10, 64)
	if err != nil {
		panic("machine: a stack without the number of its goroutine")
	}
	return id
}

// goroutine returns the number of the Update's goroutine.
func (u *update) goroutine() uint64 {
	if u.id == 0 {
		u.id = goroutineID()
	}
	return u.id
}

// refuse returns errNested if a transaction would again change what an Update around it reads.
func (n *nest) refuse(h *host, tx *state.Tx) error {
	if n != nil && tx != nil && slices.ContainsFunc(n.conflicts, func(u *update) bool { return u.host == h && tx.Changes(u.reads) }) {
		return errNested
	}
	return nil
}

// wrote records a write that was committed. tx is nil if it is unknown.
func (n *nest) wrote(h *host, tx *state.Tx, version uint64) {
	if n != nil {
		n.writes = append(n.writes, innerWrite{h, tx, version})
	}
}

// call calls the function of an Update. nested looks for it on the stack.
//
//go:noinline
func call(f func(*Tx) error, tx *state.Tx) error { return f(&Tx{view{tx}}) }

var callEntry = reflect.ValueOf(call).Pointer()

// run runs the function of the Update.
func (u *update) run(f func(*Tx) error, tx *state.Tx) error {
	nests.running.Add(1)
	defer nests.running.Add(-1)
	return call(f, tx)
}

// findWrites finds the writes inside the last run of the function. commits says that the Update would commit tx.
// findWrites returns the version of the state after the first of them, or 0.
func (u *update) findWrites(tx *state.Tx, commits bool) (first uint64) {
	n := u.around
	if n == nil {
		if nests.begun.Load() == u.begun {
			return 0
		}
		nests.mu.Lock()
		n = nests.goroutines[u.goroutine()]
		nests.mu.Unlock()
		if n == nil {
			return 0
		}
	}
	for _, w := range n.writes[u.seen:] {
		if w.host != u.host {
			continue
		}
		if first == 0 {
			first = w.version
		}
		if commits && w.tx != nil && w.tx.Changes(tx.Reads()) {
			u.reads = tx.Reads()
			if !slices.Contains(n.conflicts, u) {
				n.conflicts = append(n.conflicts, u)
			}
		}
	}
	u.seen = len(n.writes)
	return first
}

// leave ends the nest of the Update, or its part of the nest around it.
func (u *update) leave() {
	switch {
	case u.around != nil:
		u.around.conflicts = slices.DeleteFunc(u.around.conflicts, func(other *update) bool { return other == u })
	case nests.begun.Load() != u.begun:
		nests.mu.Lock()
		defer nests.mu.Unlock()
		delete(nests.goroutines, u.goroutine())
	}
}

// Package machine defines replicated state: tables of rows, and procedures that change
// them. A machine is tested without a network; see package machinetest.
//
//	var (
//		bank     = machine.New("bank")
//		accounts = collections.NewMap[string, int64](bank, "accounts")
//		history  = collections.NewList[Transfer](bank, "history")
//		transfer = machine.Define(bank, "transfer", func(tx *machine.Tx, t Transfer) (int64, error) {
//			from, _ := accounts.Get(tx, t.From)
//			to, _ := accounts.Get(tx, t.To)
//			if from < t.Amount {
//				return from, ErrFunds // nothing is written, on any member
//			}
//			accounts.Set(tx, t.From, from-t.Amount)
//			accounts.Set(tx, t.To, to+t.Amount)
//			history.Append(tx, t) // one transaction changes several collections
//			return from - t.Amount, nil
//		})
//	)
//
// Package collections reads and writes tables, in transactions that a Host runs. Every
// member of a group stores all rows.
//
// The log replicates the rows that a transaction wrote, not the code that wrote them. That
// code may therefore read clocks, random numbers and variables, and members may run
// different versions of it.
//
// A program needs New, Define and the methods of Host; docs/library.md is the guide. Skip the functions CallLocal,
// Collect, NewBuiltin, NewHost, RunLocal, StateTx and Types: only logmesh itself calls them.
package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// A Machine is a named set of tables and procedures. Each package defines its own. A group
// can run any number of machines.
type Machine struct {
	name string

	mu         sync.Mutex
	tables     map[string]bool
	procedures map[string]state.Procedure
	types      map[string][2]reflect.Type // of the procedures' arguments and results
	rights     map[string]*codec.Right    // the least rights of their callers

	indexes //nolint:unused // package state uses it through an interface
}

// indexes lets state.AddIndex reach a Machine without an exported name in this package.
type indexes = state.Indexes //nolint:unused // Machine embeds it

// New returns a machine. The name is part of the key of every row, so it must not change.
// A group cannot run two machines with the same name.
func New(name string) *Machine {
	return &Machine{
		name: name, tables: map[string]bool{},
		procedures: map[string]state.Procedure{}, types: map[string][2]reflect.Type{}, rights: map[string]*codec.Right{},
	}
}

// A View is a consistent snapshot of a group's state. It is valid until the function that
// received it returns, and only on that function's goroutine.
//
// Reads return no errors. If a read fails, because of the disk or because a row does not
// match its Go type, the function ends there, as in a panic, and the Host returns the
// error.
type View interface {
	// Index returns the index of the last log entry that the state holds.
	Index() codec.Index
	// Now returns the time by the group's clock. It goes back only when a wall clock is corrected that the group had
	// followed: see docs/guarantees.md.
	Now() time.Time

	tx() *state.Tx
}

// A Tx is a View that can also write. It sees its own writes; other transactions see all of
// them or none. Iterations run over the rows as they were at the start of the loop, so the
// loop may write. A transaction can write up to 1 MiB; see ErrTooLarge. If a read or write fails, nothing is written, even if
// the function recovers from the panic.
type Tx struct{ view }

type view struct{ t *state.Tx }

func (v view) Index() codec.Index { return v.t.Index }
func (v view) Now() time.Time     { return v.t.Date() }
func (v view) tx() *state.Tx      { return v.t }

// NotYet is returned by a function that wants to wait. Its writes are discarded, and it
// runs again when a row or range that it read has changed. If the context ends first, the
// Host returns the context's error. Functions passed to Update, View, ViewLocal and Define
// may return NotYet.
var NotYet = state.ErrNotYet //nolint:errname,staticcheck // it is no failure

// ErrTooLarge says that a transaction exceeds a limit, and has written nothing. Test for it with errors.Is, which also
// finds it in the *RejectedError of a procedure. Use several transactions, or keep large values elsewhere.
//
// A key can have 64 KiB. The keys and values of all writes can have 1 MiB together, with the rows of indexes.
// A procedure's result counts as a write. Its argument can have another 1 MiB.
var ErrTooLarge = state.ErrTooLarge

// A Host runs machines. *logmesh.Group is a Host; machinetest.New returns one for tests.
type Host interface {
	// Update runs f on this node and commits its writes if nothing that f read has changed in
	// the meantime. Otherwise it runs f again, so f must not add to variables outside it. An
	// error from f is returned as it is, and nothing is written. An Update costs one round trip
	// to the leader, plus one for each conflict. Use a Procedure for rows that many callers
	// change.
	//
	// After some conflicts, the leader reserves the rows that f read until f has run again.
	// Transactions that write them have to wait, for 4 seconds at most. So an f that takes less
	// than 3 seconds commits however many others write.
	//
	// f may write with further calls of Update and Call, which commit on their own, once for each
	// run of f. They must not change what f reads if f also writes with its Tx, because the outer
	// Update could then never commit: the second time, the inner call returns an error.
	Update(ctx context.Context, f func(*Tx) error) error

	// View runs f on a state that includes every write acknowledged before the call, by any
	// member (linearizable). It costs one round trip to the leader.
	View(ctx context.Context, f func(View) error) error

	// ViewLocal runs f on this node's current state. It includes every write acknowledged by
	// this node, and may lack recent writes from others. Before the node is online, it may lack
	// all. It uses no network.
	ViewLocal(ctx context.Context, f func(View) error) error

	// Watch runs f as ViewLocal does, and again each time something that f read has changed,
	// until f returns an error other than NotYet or ctx ends. Several changes in quick
	// succession cause one run.
	Watch(ctx context.Context, f func(View) error) error

	// Call runs the procedure named "machine.procedure", with argument and result in CBOR.
	// Procedure.Call is the typed form.
	Call(ctx context.Context, procedure string, argument []byte) ([]byte, error)
}

// A Procedure is a function that runs on the group's leader. Procedures run one at a time,
// so they never conflict.
type Procedure[A, R any] struct {
	name  string
	f     func(*Tx, A) (R, error)
	right codec.Right
}

// Define adds a procedure to m. It panics if m already has one with that name. Argument and
// result travel as CBOR. The leader runs no other procedure while f runs, so f should
// compute and not wait; to wait for a change, return NotYet. After two seconds, the leader
// gives f up, and the call fails. f may run several times, but its writes are committed
// once.
//
// If the leader runs another version of the program that lacks the procedure, or a field of the argument
// or of a row that f reads or replaces, the caller's node runs f as an Update instead. The call fails
// with the reason if f reads Tx.Caller, or the caller may only read. If you change what a procedure means, give it a new name.
func Define[A, R any](m *Machine, name string, f func(tx *Tx, argument A) (R, error)) *Procedure[A, R] {
	if err := cmp.Or(value.CheckType(reflect.TypeFor[A]()), value.CheckType(reflect.TypeFor[R]())); err != nil {
		panic(fmt.Sprintf("machine %s: procedure %s: %v", m.name, name, err))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.procedures[name] != nil {
		panic(fmt.Sprintf("machine %s: procedure %s is defined twice", m.name, name))
	}
	m.types[name] = [2]reflect.Type{reflect.TypeFor[A](), reflect.TypeFor[R]()}
	p := &Procedure[A, R]{m.name + "." + name, f, codec.RightWrite}
	m.rights[name] = &p.right
	run := func(tx *Tx, data []byte) ([]byte, error) {
		var argument A
		if err := value.Decode(data, &argument); err != nil {
			return nil, fmt.Errorf("%w: %w", state.ErrOlder, err)
		}
		r, err := f(tx, argument)
		if err != nil {
			return nil, err
		}
		return value.Encode(r)
	}
	m.procedures[name] = func(tx *state.Tx, data []byte) (result state.Result, answer []byte) {
		err := state.Protect(func() (err error) {
			tx.Authorize(p.right)
			if answer, err = runCall(&Tx{view{tx}}, data, run); err != nil {
				return err
			}
			return tx.Finish()
		})
		switch {
		case err == nil:
			return state.ResultOK, answer
		case errors.Is(err, NotYet):
			return state.ResultNotYet, nil
		case errors.Is(err, state.ErrOlder):
			return state.ResultOlder, value.EncodeError(err)
		}
		return state.ResultRejected, value.EncodeError(err)
	}
	return p
}

// Call runs the procedure. It returns the result when the writes are committed and visible
// on this node. An error returned by the procedure arrives as a *RejectedError, and nothing
// was written. Other errors come from the Host.
func (p *Procedure[A, R]) Call(ctx context.Context, h Host, argument A) (R, error) {
	var r R
	data, err := value.Encode(argument)
	if err != nil {
		return r, fmt.Errorf("%s: encode the argument: %w", p.name, err)
	}
	answer, err := h.Call(ctx, p.name, data)
	if errors.Is(err, state.ErrOlder) {
		err = fallBack(ctx, h, p.name, err, func(tx *Tx) (err error) {
			tx.t.Authorize(p.right)
			if r, err = p.f(tx, argument); err == nil {
				if err = tx.t.Finish(); err != nil {
					r = *new(R)
				}
			}
			if err != nil && !errors.Is(err, NotYet) {
				err = value.DecodeError(value.EncodeError(err), "")
			}
			return err
		})
		return r, err
	}
	if err != nil {
		return r, err
	}
	if err := value.DecodeKnown(answer, &r); err != nil {
		return r, fmt.Errorf("%s: decode the result: %w", p.name, err)
	}
	return r, nil
}

// A RejectedError is an error that a procedure returned, or a function of package mesh. It
// travels as text. errors.Is compares the text, so it matches package-level errors that were
// returned or wrapped. It never matches the errors of package context, which mean that the
// caller's own context has ended.
type RejectedError struct {
	texts []string
	// Peer is the node that ran the function. It is empty for a procedure.
	Peer codec.PeerID
}

func init() {
	value.NewRejected = func(texts []string, peer codec.PeerID) error { return &RejectedError{texts, peer} }
}

// Error returns the text of the returned error.
func (e *RejectedError) Error() string {
	if len(e.texts) == 0 {
		return "rejected"
	}
	return e.texts[0]
}

// Is reports whether target has the text of the error or of an error that it wraps.
func (e *RejectedError) Is(target error) bool {
	if target == ErrTooLarge && slices.ContainsFunc(e.texts, state.IsLimitText) { //nolint:errorlint // errors.Is passes the target itself
		return true
	}
	ofContext := target == context.Canceled || target == context.DeadlineExceeded //nolint:errorlint // they are never wrapped
	return !ofContext && slices.Contains(e.texts, target.Error())
}

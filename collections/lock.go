package collections

import (
	"context"
	"errors"
	"time"

	"github.com/logmesh/logmesh/machine"
)

// A Lock has at most one holder in the whole group. It also serves as a leader election: the
// holder is the leader.
type Lock struct {
	table
	held   *Map[bool, holder]
	tokens *Map[bool, uint64]
	lease  time.Duration
}

// LockOptions say how this program holds a Lock. Holders may have different ones. A lease below the minimum counts as
// the minimum.
type LockOptions struct {
	// Lease is the time after which others get the lock of a holder that has disappeared. Holders renew their leases after
	// a quarter of that time. A holder may lose a lease of under 5 s when the group elects a leader. Default: 10 s.
	// Minimum: 1 s.
	Lease time.Duration
}

// ErrHeld means that TryDo has found the lock held.
var ErrHeld = errors.New("the lock is held")

type holder struct {
	Token uint64
	Name  string
}

// NewLock returns the lock with that name and keys. A lock that has been held keeps one small row for good: the count of
// its tokens.
func NewLock(m *machine.Machine, name string, of ...any) *Lock { return lockAt(newTable(m, name, of)) }

func lockAt(t table) *Lock {
	return &Lock{t, mapAt[bool, holder](t, mainPart), mapAt[bool, uint64](t, secondPart), defaultLease}
}

// With returns the same lock with other options.
func (l *Lock) With(o LockOptions) *Lock { return &Lock{l.table, l.held, l.tokens, leaseOf(o.Lease)} }

// place tells a procedure of this package where a collection is.
type place struct{ Name, Base, Of []byte }

func (t table) place() place { return place{[]byte(t.name), []byte(t.base), []byte(t.of)} }

func (p place) table() table {
	return table{name: string(p.Name), base: string(p.Base), of: string(p.Of)}
}

type lockArgument struct {
	Lock   place
	Holder holder

	// Leaders of the releases do not know these fields. The caller's node then runs the procedure.
	Lease time.Duration `cbor:",omitzero"` // 0: defaultLease
	Try   bool          `cbor:",omitzero"`
}

// lockTurnTimeout is how long a free lock waits for the node that has waited longest. That node needs a round trip to
// the leader.
const lockTurnTimeout = 500 * time.Millisecond

var (
	takeLock = machine.Define(builtin, "lock.take", func(tx *machine.Tx, a lockArgument) (uint64, error) {
		l := lockAt(a.Lock.table())
		free := 1
		if _, held := l.held.Get(tx, false); held {
			free = 0
		}
		if a.Try && free == 0 {
			return 0, ErrHeld
		}
		if !a.Try && !machine.StateTx(tx).Turn(l.held.from, free, lockTurnTimeout) {
			return 0, machine.NotYet
		}
		last, _ := l.tokens.Get(tx, false)
		token := max(last+1, machine.StateTx(tx).LeastToken())
		l.tokens.Set(tx, false, token)
		l.held.SetFor(tx, false, holder{token, a.Holder.Name}, leaseOf(a.Lease))
		return token, nil
	})
	renewLock = machine.Define(builtin, "lock.renew", func(tx *machine.Tx, a lockArgument) (bool, error) {
		l := lockAt(a.Lock.table())
		if err := l.Check(tx, a.Holder.Token); err != nil {
			return false, err
		}
		l.held.SetFor(tx, false, a.Holder, leaseOf(a.Lease))
		return true, nil
	})
	releaseLock = machine.Define(builtin, "lock.release", func(tx *machine.Tx, a lockArgument) (bool, error) {
		l := lockAt(a.Lock.table())
		if l.Check(tx, a.Holder.Token) == nil {
			l.held.Delete(tx, false)
			machine.StateTx(tx).Freed(l.held.from)
		}
		return true, nil
	})
)

// Do waits for the lock, runs f, releases the lock, and returns f's error. Holder reports
// the holder's name to others. If several nodes wait, the lock goes to the one that has waited
// longest.
//
// If ctx ends while Do waits, Do returns at once, and the caller does not get the lock later. If f
// panics or calls runtime.Goexit, Do releases the lock first.
//
// The lock is a lease of 10 s, or LockOptions.Lease, that Do renews while f runs. If it cannot be renewed, the
// context of f is cancelled before the lease ends, and Do returns an error that matches
// ErrLost. A process that is suspended and resumed may still run f for a moment after
// another holder took over. The token protects against that: it is higher than the token of
// every earlier holder. Pass it to Check in transactions, and to external systems that
// reject lower tokens. After a restore or a recovery, tokens are at least the Unix time in
// microseconds, so that they are also higher than those that the group has forgotten.
//
// Each Do costs a transaction to acquire the lock, one to release it, and one in each quarter of the time of the lease.
func (l *Lock) Do(ctx context.Context, h machine.Host, name string, f func(ctx context.Context, token uint64) error) error {
	return l.do(ctx, h, name, false, f)
}

// TryDo is like Do, but does not wait for another holder: it returns ErrHeld, and does not run f. It gets a lock that is
// free even if others wait for their turn.
func (l *Lock) TryDo(ctx context.Context, h machine.Host, name string, f func(ctx context.Context, token uint64) error) error {
	return l.do(ctx, h, name, true, f)
}

func (l *Lock) do(ctx context.Context, h machine.Host, name string, try bool, f func(ctx context.Context, token uint64) error) error {
	ctx, done := untilClose(ctx, h)
	defer done()
	a := lockArgument{Lock: l.place(), Holder: holder{Name: name}, Try: try}
	if l.lease != defaultLease {
		a.Lease = l.lease
	}
	release := func(ctx context.Context, token uint64) {
		ctx, cancel := context.WithTimeout(ctx, l.lease)
		defer cancel()
		_ = retry(ctx, h, l.name, func() error { // if it fails, the lease expires
			_, err := releaseLock.Call(ctx, h, lockArgument{Lock: a.Lock, Holder: holder{token, name}})
			return err
		})
	}
	token, asked, err := take(ctx, func(ctx context.Context) (uint64, error) { return takeLock.Call(ctx, h, a) }, 0, release)
	if errors.Is(err, ErrHeld) {
		return ErrHeld
	}
	if err != nil {
		return closedError(ctx, err)
	}
	a.Holder.Token, a.Try = token, false
	mine := lease{
		length:  l.lease,
		asked:   asked,
		renew:   func(ctx context.Context) error { _, err := renewLock.Call(ctx, h, a); return err },
		release: func(ctx context.Context) { release(ctx, token) },
	}
	return mine.during(ctx, func(ctx context.Context) error { return f(ctx, token) })
}

// Check returns ErrLost unless the lock is held with that token. Return its error from a
// transaction to make sure that only the current holder writes. It reads one row.
func (l *Lock) Check(v machine.View, token uint64) error {
	if h, ok := l.held.Get(v, false); !ok || h.Token != token {
		return ErrLost
	}
	return nil
}

// Holder returns the name that the holder passed to Do, and whether the lock is held. It
// reads one row.
func (l *Lock) Holder(v machine.View) (name string, ok bool) {
	h, ok := l.held.Get(v, false)
	return h.Name, ok
}

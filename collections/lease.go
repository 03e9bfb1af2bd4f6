package collections

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
)

const (
	// defaultLease is the time after which a lock or job is lost if its holder has not renewed it.
	defaultLease = 10 * time.Second
	// maxClockDrift is by how much the wall clock may run ahead of the monotonic clock. That happens when the
	// computer is suspended: the monotonic clock then stands still.
	maxClockDrift = time.Second
)

// leaseOf returns the lease for an option.
func leaseOf(option time.Duration) time.Duration {
	return max(cmp.Or(option, defaultLease), time.Second)
}

// ErrLost means that the caller no longer holds the lock or job.
var ErrLost = errors.New("no longer held")

// builtin holds the procedures of Lock and Queue. Every node runs them.
var builtin = machine.NewBuiltin("collections")

// releaseTimeout is how long a former holder waits until the group knows that the lock or job is free.
const releaseTimeout = defaultLease / 10

// finish runs f in the background, also if ctx has ended, and waits for it up to a limit. If the group is about to close,
// the limit is releaseTimeout: afterwards f could do nothing.
func finish(ctx context.Context, limit time.Duration, f func(context.Context)) {
	if errors.Is(context.Cause(ctx), state.ErrClosed) {
		limit = releaseTimeout
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(context.WithoutCancel(ctx))
	}()
	over := time.NewTimer(limit)
	defer over.Stop()
	select {
	case <-done:
	case <-over.C:
	}
}

// untilClose returns a context that also ends when the group is about to close on this node, with the cause ErrClosed.
// Close waits a moment for done.
func untilClose(ctx context.Context, h machine.Host) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	remove := func() {}
	_ = h.ViewLocal(ctx, func(v machine.View) error { // if it fails, so does the next call
		remove = machine.StateTx(v).AddHolder(func() { cancel(state.ErrClosed) })
		return nil
	})
	return ctx, func() {
		remove()
		cancel(nil)
	}
}

// closedError returns ErrClosed if the context of untilClose has ended because of that, and otherwise err.
func closedError(ctx context.Context, err error) error {
	if errors.Is(context.Cause(ctx), state.ErrClosed) && !errors.Is(err, state.ErrClosed) {
		return state.ErrClosed
	}
	return err
}

// take runs a call that takes a lock or job. asked is when the successful request was sent, or earlier. If ctx ends first,
// take returns an error. The request may still take effect then. So giveBack gets the result, and take waits for giveBack
// up to a limit.
//
// A call that runs as an Update has no answer. It returns the result of its last run also with an error.
func take[R any](
	ctx context.Context, call func(context.Context) (R, error), limit time.Duration, giveBack func(context.Context, R),
) (r R, asked time.Time, err error) {
	var outcome func() ([]byte, bool)
	a := &state.Acquisition{Asked: time.Now(), Late: func(f func() ([]byte, bool)) { outcome = f }}
	if err := ctx.Err(); err != nil {
		return r, a.Asked, err
	}
	r, err = call(state.WithAcquisition(ctx, a))
	switch late := r; {
	case outcome != nil:
		finish(ctx, limit, func(ctx context.Context) {
			if answer, ok := outcome(); ok && (len(answer) == 0 || value.Decode(answer, &late) == nil) {
				giveBack(ctx, late)
			}
		})
	case err == nil && ctx.Err() != nil:
		finish(ctx, limit, func(ctx context.Context) { giveBack(ctx, late) })
		err = ctx.Err()
	}
	return r, a.Asked, err
}

// lease renews a lock or job while its holder works.
type lease struct {
	length  time.Duration
	renew   func(context.Context) error
	release func(context.Context)
	asked   time.Time // when the last successful renewal was sent
}

// during runs f, and renews the lease until f returns. The context of f ends before the lease
// does. Then during releases the lease, also if f has panicked or has ended its goroutine.
func (l *lease) during(ctx context.Context, f func(context.Context) error) error {
	defer finish(ctx, releaseTimeout, l.release)
	if time.Since(l.asked) > l.length/10 { // the answer took long
		now := time.Now()
		if err := l.renew(ctx); err != nil {
			return err
		}
		l.asked = now
	}
	mine, lose := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.keep(mine, lose)
	}()
	stop := func() {
		lose(nil) // it keeps an earlier cause
		<-done
	}
	defer stop()
	err := f(mine)
	stop()
	if errors.Is(context.Cause(mine), ErrLost) || time.Since(l.asked) >= l.length {
		err = errors.Join(ErrLost, err)
	}
	return err
}

// keep renews the lease until ctx ends. It calls lose when the lease may end soon.
func (l *lease) keep(ctx context.Context, lose context.CancelCauseFunc) {
	safe := l.length / 10 * 9 // after the last successful renewal
	expiry := time.AfterFunc(safe-time.Since(l.asked), func() { lose(ErrLost) })
	defer expiry.Stop()
	tick := time.NewTicker(l.length / 4)
	defer tick.Stop()
	look := time.NewTicker(defaultLease / 4) // at the wall clock, however long the lease is
	defer look.Stop()
	for {
		due := false
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			due = true
		case <-look.C:
		}
		sent := time.Now()
		if wall := sent.Round(0).Sub(l.asked.Round(0)); wall-sent.Sub(l.asked) > maxClockDrift && wall > safe {
			lose(ErrLost)
			return
		}
		if !due {
			continue
		}
		switch err := l.renew(ctx); {
		case err == nil:
			l.asked = sent
			expiry.Reset(safe - time.Since(sent))
		case errors.Is(err, ErrLost), errors.Is(err, state.ErrClosed):
			lose(ErrLost)
			return
		}
	}
}

package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// host is a Host on a replicated state.
type host struct {
	state.Backend
	reserves atomic.Uint64 // the newest ID of a state.Reserve

	mu    sync.Mutex
	turns map[string]*turn
}

// Execute refuses a request that is too large, and passes the others to the Backend.
func (h *host) Execute(ctx context.Context, request []byte) (state.Outcome, error) {
	if err := state.CheckRequest(request); err != nil {
		return state.Outcome{}, err
	}
	return h.Backend.Execute(ctx, request)
}

// run calls f in a transaction that records its reads, unless reads is nil.
func (h *host) run(readOnly bool, reads *state.Reads, f func(*state.Tx) error) (tx *state.Tx, version uint64, err error) {
	tx, view, err := state.Begin(h.Backend, readOnly, reads)
	if err != nil {
		return nil, 0, err
	}
	defer view.Close()
	defer tx.End()
	err = state.Protect(func() error { return f(tx) })
	if err == nil && !readOnly {
		err = tx.Finish()
	}
	return tx, view.At.Version, err
}

// wait returns when something in reads has changed after a version.
func (h *host) wait(ctx context.Context, reads *state.Reads, version uint64) error {
	changed := make(chan struct{})
	stop := h.State().OnChange(reads, version, func() { close(changed) })
	defer stop()
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h *host) View(ctx context.Context, f func(View) error) error {
	if err := h.Confirm(ctx); err != nil {
		return err
	}
	return h.ViewLocal(ctx, f)
}

func (h *host) ViewLocal(ctx context.Context, f func(View) error) error {
	var reads *state.Reads // only a function that waits needs them
	for {
		tx, version, err := h.run(true, reads, func(tx *state.Tx) error { return f(view{tx}) })
		if tx == nil || !errors.Is(err, NotYet) {
			return err
		}
		if reads != nil {
			if err := h.wait(ctx, reads, version); err != nil {
				return err
			}
		}
		reads = new(state.Reads)
	}
}

func (h *host) Watch(ctx context.Context, f func(View) error) error {
	var (
		before   *state.View // nil if the last run has compared nothing
		compared []string    // by the last run
	)
	defer func() {
		if before != nil {
			before.Close()
		}
	}()
	run := func() (tx *state.Tx, version uint64, err error) {
		tx, now, err := state.Begin(h.Backend, true, new(state.Reads))
		if err != nil {
			return nil, 0, err
		}
		if old := before; old != nil {
			defer old.Close()
			last := compared
			tx.Between = func(from, to string) ([]string, bool) {
				if !slices.Contains(last, from) {
					return nil, false
				}
				return h.State().Differences(old, now, from, to), true
			}
		}
		before = now
		defer func() {
			tx.End()
			if compared = tx.Compared; len(compared) == 0 { // otherwise the disk would keep all rows of this moment
				before = nil
				now.Close()
			}
		}()
		return tx, now.At.Version, state.Protect(func() error { return f(view{tx}) })
	}
	for {
		tx, version, err := run()
		if err != nil && !errors.Is(err, NotYet) {
			return err
		}
		if err := h.wait(ctx, tx.Reads(), version); err != nil {
			return err
		}
	}
}

func (h *host) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	around, writes := nested(), (*state.Tx)(nil)
	if around != nil {
		if tx, _, result, err := h.dryRun(ctx, procedure, argument, nil); err == nil && result == state.ResultOK {
			writes = tx // otherwise it is unknown what the procedure writes
		}
		if err := around.refuse(h, writes); err != nil {
			return nil, err
		}
	}
	request := (&state.Request{Procedure: procedure, Argument: argument, Token: state.TokenOf(ctx).Secret}).Append(nil)
	o, err := h.ask(ctx, request)
	if err == nil && o.Result == state.ResultNotYet {
		o, err = h.callLater(ctx, procedure, argument, request)
	}
	if err != nil {
		return nil, err
	}
	switch o.Result {
	case state.ResultOK:
		around.wrote(h, writes, o.Version)
		return o.Answer, nil
	case state.ResultOlder:
		return nil, fmt.Errorf("%w: %s", state.ErrOlder, value.DecodeError(o.Answer, "").Error())
	}
	return nil, value.DecodeError(o.Answer, "")
}

// ask sends a call of a procedure to the leader.
func (h *host) ask(ctx context.Context, request []byte) (state.Outcome, error) {
	if a := state.AcquisitionOf(ctx); a != nil {
		a.Asked = time.Now()
	}
	return h.Execute(ctx, request)
}

// dryRun runs a procedure on this node's rows, without writing. tx is nil if this node does not know the procedure, or
// has failed.
func (h *host) dryRun(ctx context.Context, procedure string, argument []byte, reads *state.Reads) (tx *state.Tx, version uint64, result state.Result, err error) {
	run := h.Machines().Procedures[procedure]
	if run == nil {
		return nil, 0, result, nil
	}
	tx, version, err = h.run(false, reads, func(tx *state.Tx) error {
		tx.Rehearse(procedure, state.TokenOf(ctx).Secret)
		result, _ = run(tx, argument)
		return nil
	})
	return tx, version, result, err
}

// turn lets equal calls wait one behind the other, so that a change does not wake all of them.
type turn struct {
	free  chan struct{} // has a token while nobody has the turn
	users int
}

// callLater repeats a call until it does not return NotYet any more. This node runs the
// procedure on its own rows, without writing, to see when that is worth while.
func (h *host) callLater(ctx context.Context, procedure string, argument, request []byte) (state.Outcome, error) {
	h.mu.Lock()
	t := h.turns[string(request)]
	if t == nil {
		t = &turn{free: make(chan struct{}, 1)}
		t.free <- struct{}{}
		h.turns[string(request)] = t
	}
	t.users++
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if t.users--; t.users == 0 {
			delete(h.turns, string(request))
		}
	}()
	select {
	case <-t.free:
		defer func() { t.free <- struct{}{} }()
	case <-ctx.Done():
		return state.Outcome{}, ctx.Err()
	}
	for pause := time.Duration(0); ; {
		waited, err := h.waitFor(ctx, procedure, argument)
		if err != nil {
			return state.Outcome{}, err
		}
		if waited {
			pause = 0
		} else if err := sleep(ctx, pause); err != nil { // the leader does not agree with this node
			return state.Outcome{}, err
		} else {
			pause = min(max(2*pause, firstPause), lastPause)
		}
		if o, err := h.ask(ctx, request); err != nil || o.Result != state.ResultNotYet {
			return o, err
		}
	}
}

// A call is repeated at once and then with these pauses if this node does not see that it has to wait: its clock
// differs from the leader's, or it does not know the procedure.
const (
	firstPause = 10 * time.Millisecond
	lastPause  = time.Second
)

func sleep(ctx context.Context, d time.Duration) error {
	pause := time.NewTimer(d)
	defer pause.Stop()
	select {
	case <-pause.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// waitFor returns when a procedure does not return NotYet on this node's rows, and whether it
// had to wait for that.
func (h *host) waitFor(ctx context.Context, procedure string, argument []byte) (waited bool, err error) {
	for ; ; waited = true {
		tx, version, result, err := h.dryRun(ctx, procedure, argument, new(state.Reads))
		if tx == nil {
			return waited, err
		}
		if result != state.ResultNotYet { // if it has failed, the leader's program may still be able to do it
			return waited, nil
		}
		if err := h.wait(ctx, tx.Reads(), version); err != nil {
			return waited, err
		}
	}
}

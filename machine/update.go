package machine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
)

// update is a running Update.
type update struct {
	host    *host
	began   time.Time
	runs    int  // that conflicted
	asked   int  // how many of them asked for a reservation
	current bool // the next run sees all writes that were acknowledged before the Update began
	reserve state.Reserve
	trip    time.Duration // that its last request took
	id      uint64        // of the goroutine; 0: not known

	// For writes inside the function; see nest.
	around *nest        // nil: the Update is not nested
	begun  uint64       // nests.begun when the Update began
	seen   int          // how many writes of the nest findWrites has seen
	reads  *state.Reads // of the newest run that such a write kept from committing
}

const (
	// An Update asks the leader to reserve its reads after this number of conflicts, if they have taken that long. One that
	// is as fast as the others commits sooner without.
	reserveAfterRuns = 2
	reserveAfterTime = 100 * time.Millisecond
	// maxAsked is the number of further conflicts after which the leader may be of an earlier version.
	maxAsked = 4
	// leastGap is the least result of update.gap.
	leastGap = 500 * time.Millisecond
)

// gap returns the longest time that messages and syncs are expected to take between two runs.
func (u *update) gap() time.Duration { return max(leastGap, 2*u.trip) }

func (h *host) Update(ctx context.Context, f func(*Tx) error) error {
	u := &update{host: h, began: h.Now(), around: nested(), begun: nests.begun.Load()}
	if u.around != nil {
		u.seen = len(u.around.writes)
	}
	defer u.leave()
	defer u.release(ctx)
	for {
		if err := ctx.Err(); err != nil {
			return u.explain(ctx, err)
		}
		began := h.Now()
		tx, version, err := h.run(false, new(state.Reads), func(tx *state.Tx) error { return u.run(f, tx) })
		if tx == nil {
			return err
		}
		commits := err == nil && tx.Written()
		inner := u.findWrites(tx, commits)
		switch {
		case errors.Is(err, NotYet):
			u.release(ctx)
			if err := h.wait(ctx, tx.Reads(), version); err != nil {
				return err
			}
		case commits:
			if done, err := u.commit(ctx, tx, version, h.Now().Sub(began)); done || err != nil {
				return err
			}
		case u.current || tx.Reads().Empty():
			return err
		case inner != 0: // the state before that write has all acknowledged ones
			u.current = true
			if !h.State().ChangedBetween(tx.Reads(), version, inner) {
				return err
			}
		default:
			if err := h.Confirm(ctx); err != nil {
				return err
			}
			u.current = true
			if !h.State().Changed(tx.Reads(), version) {
				return err
			}
		}
	}
}

// commit sends the transaction of a run to the leader. It returns false if the function has to run again. took is the
// duration of the run.
func (u *update) commit(ctx context.Context, tx *state.Tx, version uint64, took time.Duration) (done bool, err error) {
	if err := u.around.refuse(u.host, tx); err != nil {
		return false, err
	}
	if err := ctx.Err(); err != nil {
		return false, u.explain(ctx, err)
	}
	if u.runs >= reserveAfterRuns && u.host.Now().Sub(u.began) >= reserveAfterTime {
		if u.reserve.ID == 0 {
			u.reserve.ID = u.host.reserves.Add(1)
		}
		u.reserve.For = 2*took + u.gap()
		tx.Reserve = u.reserve
	}
	sent := u.host.Now()
	o, err := u.host.Execute(ctx, tx.Request(version))
	u.trip = u.host.Now().Sub(sent)
	if err != nil {
		return false, u.explain(ctx, err)
	}
	u.current = true
	switch o.Result {
	case state.ResultOK:
		u.reserve.ID = 0
		u.around.wrote(u.host, tx, o.Version)
		return true, nil
	case state.ResultConflict:
		u.runs++
		if tx.Reserve.ID == 0 {
			return false, nil
		}
		if u.asked++; u.asked == maxAsked {
			_, err = u.host.Execute(ctx, (&state.Request{Procedure: state.NeedsReserve}).Append(nil))
		}
		return false, u.explain(ctx, err)
	}
	return false, value.DecodeError(o.Answer, "")
}

// explain adds to the error of a context that ended why the Update had not committed before.
func (u *update) explain(ctx context.Context, err error) error {
	if err == nil || u.runs == 0 || ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("the Update ran %d times, and each time others had changed rows that it read: "+
		"let it read fewer rows or take less time, or use a Procedure: %w", u.runs, err)
}

// release ends the reservation of an Update that does not commit now, so that nobody waits for it.
func (u *update) release(ctx context.Context) {
	if u.reserve.ID == 0 {
		return
	}
	request, timeout := (&state.Request{Reserve: u.reserve}).Append(nil), u.gap()
	u.reserve.ID = 0
	go func() {
		ctx, cancel := context.WithTimeout(state.WithAcquisition(context.WithoutCancel(ctx), nil), timeout) // this request takes no lock or job
		defer cancel()
		_, _ = u.host.Execute(ctx, request) // otherwise the reservation ends by itself
	}()
}

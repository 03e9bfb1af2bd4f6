package collections

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// refused has the pauses between the calls of retry.
var refused = QueueOptions{Backoff: 100 * time.Millisecond, MaxBackoff: 5 * time.Second}

// retry calls f for a queue or lock until ctx ends, or the error of f is not state.ErrTemporary. It logs the first refusal.
func retry(ctx context.Context, h machine.Host, table string, f func() error) error {
	for failures := 1; ; failures++ {
		err := f()
		if !errors.Is(err, state.ErrTemporary) || ctx.Err() != nil || errors.Is(err, state.ErrClosed) {
			return err
		}
		if failures == 1 {
			logger(ctx, h).Warn("the group has refused a step of a job or lock, and is asked again", "table", table, "err", err)
		}
		if err := sleep(ctx, refused.backoff(failures)); err != nil {
			return err
		}
	}
}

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

// addDurations returns the sum of two durations that are not negative, or the longest duration.
func addDurations(a, b time.Duration) time.Duration { return min(a, math.MaxInt64-b) + b }

// logger returns the logger of the group.
func logger(ctx context.Context, h machine.Host) *slog.Logger {
	log := slog.Default()
	_ = h.ViewLocal(context.WithoutCancel(ctx), func(v machine.View) error { // it fails if the group is closed
		log = machine.StateTx(v).Logger()
		return nil
	})
	return log
}

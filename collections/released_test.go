package collections

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// releasedLeader answers as a leader of 0.1.0 does: it gives leases of 10 s, and ends jobs without a word about
// their state.
type releasedLeader struct {
	machine.Host
	q       *queue
	renewed int
}

func (h *releasedLeader) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	var a queueArgument
	if err := value.Decode(argument, &a); err != nil {
		return nil, err
	}
	switch procedure {
	case "collections.queue.take":
		a.After = 0
	case "collections.queue.renew":
		h.renewed++
	case "collections.queue.end":
		return []byte{0xf5}, h.Update(ctx, func(tx *machine.Tx) error { _, err := h.q.take(tx, a.ID, a.Tries); return err })
	}
	argument, err := value.Encode(a)
	if err != nil {
		return nil, err
	}
	return h.Host.Call(ctx, procedure, argument)
}

// Leaders of 0.1.0 serve queues with options.
func TestReleasedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		jobs := NewQueue[string](m, "jobs").With(QueueOptions{Lease: time.Hour})
		g := machinetest.New(m)
		h := &releasedLeader{Host: g, q: jobs.q}
		var id string
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { id = jobs.Submit(tx, "a", tx.Now()); return nil }))
		status := func() (s JobStatus[string]) {
			require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error { s, _ = jobs.Get(v, id); return nil }))
			return s
		}
		began := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		require.ErrorIs(t, jobs.Work(ctx, h, func(context.Context, Job[string]) error {
			require.Equal(t, 1, h.renewed, "the lease is too short")
			time.Sleep(time.Minute) // in a bubble
			require.Equal(t, JobRunning, status().State)
			if h.renewed = 0; time.Since(began) < 2*time.Minute {
				return errors.New("no")
			}
			cancel()
			return nil
		}), context.Canceled)
		require.Equal(t, JobDone, status().State)
	})
}

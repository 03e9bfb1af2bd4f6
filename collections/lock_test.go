package collections_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// A holder keeps the lock for many leases. If it disappears, it stops before others get the lock after one lease.
func TestLeaseOfLock(t *testing.T) {
	for option, lease := range map[time.Duration]time.Duration{0: 10 * time.Second, 1: time.Second, 2 * time.Second: 2 * time.Second, time.Hour: time.Hour} {
		for _, held := range []time.Duration{0, 5 * lease} {
			synctest.Test(t, func(t *testing.T) {
				m := machine.New("m")
				lock := collections.NewLock(m, "lock")
				g := machinetest.New(m)
				process, began := &cutHost{Host: g}, time.Now()
				stopped := make(chan time.Duration, 1)
				go lock.With(collections.LockOptions{Lease: option}).Do(t.Context(), process, "a", func(ctx context.Context, _ uint64) error { //nolint:errcheck // the next holder checks
					time.Sleep(held + 1) // in a bubble
					process.cut.Store(true)
					<-ctx.Done()
					stopped <- time.Since(began)
					return nil
				})
				synctest.Wait()
				require.NoError(t, lock.Do(t.Context(), g, "b", func(context.Context, uint64) error {
					require.Equal(t, held+lease, time.Since(began))
					require.Less(t, <-stopped, held+lease)
					return nil
				}))
				time.Sleep(2 * lease) // in a bubble: the first holder gives up
			})
		}
	}
}

func TestTryDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		lock := collections.NewLock(m, "lock")
		g := machinetest.New(m)
		began, runs := time.Now(), 0
		count := func(context.Context, uint64) error { runs++; return nil }
		require.NoError(t, lock.TryDo(t.Context(), g, "a", func(ctx context.Context, token uint64) error {
			require.Equal(t, collections.ErrHeld, lock.TryDo(ctx, g, "b", count))
			require.Zero(t, time.Since(began))
			impatient, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			require.ErrorIs(t, lock.Do(impatient, g, "c", count), context.DeadlineExceeded)
			return g.ViewLocal(ctx, func(v machine.View) error { return lock.Check(v, token) })
		}))
		require.Zero(t, runs)
		require.NoError(t, lock.TryDo(t.Context(), g, "b", count))
		require.Equal(t, 1, runs)
		require.Equal(t, 1, rowsOf(t, g, "lock"), "only the count of the tokens stays")
	})
}

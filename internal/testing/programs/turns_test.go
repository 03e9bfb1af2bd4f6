package programs

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// Each node gets the lock, and jobs, in turn. The leader's node learns first that something is free.
func TestTurns(t *testing.T) {
	m := machine.New("m")
	lock := collections.NewLock(m, "lock")
	jobs := collections.NewQueue[int](m, "jobs")
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []*machine.Machine{m})
		c.lead(c.nodes[0])
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		var locks, works [3]atomic.Int64
		var users sync.WaitGroup
		for i, n := range c.nodes {
			for user := range 2 {
				users.Go(func() {
					for ctx.Err() == nil {
						_ = lock.Do(ctx, n.group, fmt.Sprint(user), func(context.Context, uint64) error {
							locks[i].Add(1)
							time.Sleep(20 * time.Millisecond) // in a bubble
							return nil
						})
					}
				})
			}
			users.Go(func() {
				_ = jobs.Work(ctx, n.group, func(context.Context, collections.Job[int]) error { works[i].Add(1); return nil })
			})
		}
		for range 60 {
			require.NoError(t, c.nodes[0].group.Update(ctx, func(tx *machine.Tx) error { jobs.Add(tx, 1); return nil }))
			time.Sleep(50 * time.Millisecond) // in a bubble
		}
		users.Wait()
		for i := range c.nodes {
			assert.Greater(t, locks[i].Load(), int64(25), "locks of node %d", i)
			assert.Greater(t, works[i].Load(), int64(10), "jobs of node %d", i)
		}
	})
}

// A node that closes the group hands back its jobs and locks at once, and its idle workers do not take them again.
func TestCloseHandsBack(t *testing.T) {
	m := machine.New("m")
	jobs := collections.NewQueue[int](m, "jobs")
	lock := collections.NewLock(m, "lock")
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []*machine.Machine{m})
		c.lead(c.nodes[0])
		leaving, next := c.nodes[1].group, c.nodes[2].group
		require.NoError(t, next.Update(t.Context(), func(tx *machine.Tx) error { jobs.Add(tx, 1); return nil }))
		var all sync.WaitGroup
		var tries atomic.Int64
		for range 5 {
			all.Go(func() {
				assert.ErrorIs(t, jobs.Work(t.Context(), leaving, func(ctx context.Context, _ collections.Job[int]) error {
					tries.Add(1)
					<-ctx.Done()
					return ctx.Err()
				}), logmesh.ErrClosed)
			})
			all.Go(func() {
				err := lock.Do(t.Context(), leaving, "leaving", func(ctx context.Context, _ uint64) error {
					<-ctx.Done()
					return context.Cause(ctx)
				})
				assert.ErrorIs(t, err, logmesh.ErrClosed)
			})
		}
		time.Sleep(time.Second) // in a bubble
		began := time.Now()
		require.NoError(t, leaving.Close())
		all.Wait()
		require.NoError(t, lock.Do(t.Context(), next, "next", func(context.Context, uint64) error { return nil }))
		ctx, cancel := context.WithCancel(t.Context())
		require.ErrorIs(t, jobs.Work(ctx, next, func(_ context.Context, j collections.Job[int]) error {
			assert.Equal(t, 1, j.Tries)
			cancel()
			return nil
		}), context.Canceled)
		require.Less(t, time.Since(began), time.Second)
		require.EqualValues(t, 1, tries.Load())
	})
}

// Callers leave at any moment around the one at which they would get the lock or the job. Then the next caller on
// another node gets it soon, and not after a lease.
func TestImpatience(t *testing.T) {
	m := machine.New("m")
	jobs := collections.NewQueue[int](m, "jobs")
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []*machine.Machine{m})
		c.lead(c.nodes[0])
		holder, waiter, next := c.nodes[0].group, c.nodes[1].group, c.nodes[2].group
		for i := range 40 {
			lock := collections.NewLock(m, "lock", i)
			var all sync.WaitGroup
			held := make(chan struct{})
			all.Go(func() {
				assert.NoError(t, lock.Do(t.Context(), holder, "holder", func(context.Context, uint64) error {
					close(held)
					time.Sleep(50 * time.Millisecond) // in a bubble
					return nil
				}))
			})
			<-held
			impatient, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond+time.Duration(i)*200*time.Microsecond)
			defer cancel()
			all.Go(func() {
				_ = jobs.Work(impatient, waiter, func(ctx context.Context, _ collections.Job[int]) error {
					<-ctx.Done()
					return ctx.Err()
				})
			})
			all.Go(func() {
				_ = lock.Do(impatient, waiter, "waiter", func(context.Context, uint64) error { return nil })
			})
			time.Sleep(50 * time.Millisecond) // in a bubble
			require.NoError(t, holder.Update(t.Context(), func(tx *machine.Tx) error { jobs.Add(tx, i); return nil }))
			all.Wait()

			began := time.Now()
			require.NoError(t, lock.Do(t.Context(), next, "next", func(context.Context, uint64) error { return nil }))
			require.Less(t, time.Since(began), time.Second, "lock %d", i)
			began = time.Now()
			ctx, stop := context.WithCancel(t.Context())
			require.ErrorIs(t, jobs.Work(ctx, next, func(_ context.Context, j collections.Job[int]) error {
				assert.Equal(t, i, j.Value)
				assert.Equal(t, 1, j.Tries)
				stop()
				return nil
			}), context.Canceled)
			require.Less(t, time.Since(began), time.Second, "job %d", i)
		}
	})
}

// olderLeader refuses to take a lock with options, as a leader of a release does.
type olderLeader struct{ machine.Host }

func (h olderLeader) Call(ctx context.Context, procedure string, argument []byte) ([]byte, error) {
	if procedure == "collections.lock.take" {
		return nil, state.ErrOlder
	}
	return h.Host.Call(ctx, procedure, argument)
}

// A caller that gives up does not keep a lock with a long lease, also if it takes the lock by an Update.
func TestGivingUpBesideOlderLeader(t *testing.T) {
	m := machine.New("m")
	lock := collections.NewLock(m, "lock").With(collections.LockOptions{Lease: time.Hour})
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []*machine.Machine{m})
		c.lead(c.nodes[0])
		nothing := func(context.Context, uint64) error { return nil }
		for i := range 20 {
			impatient, cancel := context.WithTimeout(t.Context(), time.Duration(i)*500*time.Microsecond)
			_ = lock.Do(impatient, olderLeader{c.nodes[1].group}, "impatient", nothing)
			cancel()
			time.Sleep(time.Second) // in a bubble
			require.NoError(t, lock.TryDo(t.Context(), c.nodes[0].group, "next", nothing), "try %d", i)
		}
	})
}

// Every ends with its group.
func TestEveryEndsAtClose(t *testing.T) {
	m := machine.New("m")
	jobs := collections.NewQueue[time.Time](m, "jobs")
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []*machine.Machine{m})
		began := time.Now()
		time.AfterFunc(time.Second, func() { assert.NoError(t, c.nodes[1].Close()) })
		err := jobs.Every(t.Context(), c.nodes[1].group, collections.Schedule{Name: "yearly", Cron: "@yearly"}, func(at time.Time) time.Time { return at })
		require.ErrorIs(t, err, logmesh.ErrClosed)
		require.Less(t, time.Since(began), 5*time.Second)
	})
}

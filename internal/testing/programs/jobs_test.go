package programs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// A job service. Some jobs always fail, some are cancelled while they run, and each of the others writes its result once.
func TestJobs(t *testing.T) {
	service := machine.New("service")
	jobs := collections.NewQueue[int](service, "jobs").With(collections.QueueOptions{MaxTries: 3, Retention: time.Hour, Lease: 20 * time.Second})
	written := collections.NewMap[string, int](service, "written") // how often, by job
	work := func(ctx context.Context, g machine.Host) error {
		return jobs.Work(ctx, g, func(ctx context.Context, j collections.Job[int]) error {
			for step := range 3 {
				if err := g.Update(ctx, func(tx *machine.Tx) error { return jobs.Report(tx, j, step) }); err != nil {
					return err
				}
				time.Sleep(time.Second) // in a bubble
			}
			switch j.Value % 10 {
			case 3:
				return errors.New("it never works")
			case 7:
				<-ctx.Done()
				return context.Cause(ctx)
			}
			return g.Update(ctx, func(tx *machine.Tx) error {
				n, _ := written.Get(tx, j.ID)
				written.Set(tx, j.ID, n+1)
				return jobs.Finish(tx, j, 2*j.Value)
			})
		})
	}
	run(t, func(t *testing.T, g machine.Host) {
		ids := make([]string, 100)
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			for i := range ids {
				ids[i] = jobs.Submit(tx, i, tx.Now().Add(time.Duration(i%5)*time.Second))
			}
			return nil
		}))
		ctx, cancel := context.WithCancel(t.Context())
		var workers sync.WaitGroup
		for range 20 {
			workers.Go(func() { assert.ErrorIs(t, work(ctx, g), context.Canceled) })
		}
		for i := 7; i < len(ids); i += 10 {
			require.NoError(t, g.ViewLocal(ctx, func(v machine.View) error {
				if s, _ := jobs.Get(v, ids[i]); s.State != collections.JobRunning {
					return machine.NotYet
				}
				return nil
			}))
			require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error { require.True(t, jobs.Cancel(tx, ids[i])); return nil }))
		}
		require.NoError(t, g.ViewLocal(ctx, func(v machine.View) error {
			if jobs.Len(v) > 0 {
				return machine.NotYet
			}
			once := map[string]int{}
			for i, id := range ids {
				s, _ := jobs.Get(v, id)
				switch i % 10 {
				case 3:
					require.Equal(t, []any{collections.JobFailed, 3, "it never works"}, []any{s.State, s.Tries, s.Error})
				case 7:
					require.Equal(t, collections.JobCancelled, s.State)
				default:
					require.Equal(t, []any{collections.JobDone, int64(2 * i), int64(2)}, []any{s.State, s.Result, s.Progress})
					once[id] = 1
				}
			}
			require.Equal(t, once, maps.Collect(written.All(v)))
			require.Len(t, slices.Collect(jobs.DeadLetters(v)), 10)
			return nil
		}))
		cancel()
		workers.Wait()
	}, service)
}

// All members run a schedule and add the same unique jobs, while leaders crash. Each time and each key gets one job.
func TestRecurringAndUniqueJobs(t *testing.T) {
	m := machine.New("m")
	ticks, unique := collections.NewQueue[time.Time](m, "ticks"), collections.NewQueue[int](m, "unique")
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, []*machine.Machine{m})
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		var members sync.WaitGroup
		for _, n := range c.nodes {
			g := n.group
			members.Go(func() {
				err := ticks.Every(ctx, g, collections.Schedule{Name: "tick", Interval: time.Second}, func(at time.Time) time.Time { return at })
				assert.True(t, errors.Is(err, context.DeadlineExceeded) || errors.Is(err, logmesh.ErrClosed), err)
			})
			members.Go(func() {
				for i := 0; i < 50 && g.Update(ctx, func(tx *machine.Tx) error {
					unique.SubmitWith(tx, i, collections.JobOptions{Key: fmt.Sprint(i)})
					return nil
				}) == nil; i++ {
					time.Sleep(100 * time.Millisecond) // in a bubble
				}
			})
		}
		time.Sleep(3 * time.Second) // in a bubble
		end := c.crash()
		members.Wait()
		end()
		require.NoError(t, c.nodes[0].group.View(t.Context(), func(v machine.View) error {
			all := slices.Collect(ticks.Unfinished(v))
			require.GreaterOrEqual(t, len(all), 15)
			for i, j := range all {
				require.Equal(t, all[0].Value.Add(time.Duration(i)*time.Second), j.Value)
			}
			require.Equal(t, 50, unique.Len(v))
			return nil
		}))
	})
}

package integration_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// alone founds a group of one member with a directory.
func alone(b *testing.B, m *machine.Machine) *logmesh.Group {
	b.Helper()
	node, err := logmesh.Open(b.Context(), logmesh.Config{Data: benchDir(b), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, node.Close()) })
	group, err := node.Join(b.Context(), logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true}, m)
	require.NoError(b, err)
	return group
}

// BenchmarkViewLocal reads one row of 128 bytes in each transaction, from 100,000 rows on
// the disk of one node. -cpu 1,2 shows how the rate grows with the processors.
func BenchmarkViewLocal(b *testing.B) {
	m := machine.New("bench")
	rows := collections.NewMap[string, []byte](m, "rows")
	ctx, group := b.Context(), alone(b, m)
	const count = 100_000
	key := func(i int) string { return fmt.Sprintf("key/%06d", i%count) }
	for i := 0; i < count; i += 1000 {
		require.NoError(b, group.Update(ctx, func(tx *machine.Tx) error {
			for j := range 1000 {
				rows.Set(tx, key(i+j), make([]byte, 128))
			}
			return nil
		}))
	}
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i += 7919 {
			err := group.ViewLocal(ctx, func(v machine.View) error {
				if _, ok := rows.Get(v, key(i)); !ok {
					return fmt.Errorf("no row %s", key(i))
				}
				return nil
			})
			if err != nil {
				b.Error(err)
				return
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "reads/s")
}

// BenchmarkQueue does jobs with 100 workers on one node. The ratio compares the rate of the last
// tenth with that of the first: a queue must not become slower with the number of jobs done.
// -benchtime 400000x sets the number of jobs.
func BenchmarkQueue(b *testing.B) {
	m := machine.New("bench")
	jobs := collections.NewQueue[int](m, "jobs")
	group := alone(b, m)
	for i := 0; i < b.N; i += 1000 {
		require.NoError(b, group.Update(b.Context(), func(tx *machine.Tx) error {
			for j := i; j < min(i+1000, b.N); j++ {
				jobs.Add(tx, j)
			}
			return nil
		}))
	}
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var (
		done    atomic.Int64
		marks   [11]time.Time // when each tenth was done
		workers sync.WaitGroup
	)
	b.ResetTimer()
	marks[0] = time.Now()
	for range 100 {
		workers.Go(func() {
			_ = jobs.Work(ctx, group, func(context.Context, collections.Job[int]) error { // until all are done
				n := done.Add(1)
				if tenth := max(int64(b.N)/10, 1); n%tenth == 0 && n/tenth < 11 {
					marks[n/tenth] = time.Now()
				}
				if n == int64(b.N) {
					cancel()
				}
				return nil
			})
		})
	}
	workers.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "jobs/s")
	if b.N >= 10 {
		b.ReportMetric(marks[1].Sub(marks[0]).Seconds()/marks[10].Sub(marks[9]).Seconds(), "last/first")
	}
}

// BenchmarkWriteBesideReaders writes with 64 writers to a group of three, without and with 1,000
// goroutines that each read a row ten times a second from the same node.
func BenchmarkWriteBesideReaders(b *testing.B) {
	c := benchCluster(b)
	for _, readers := range []int{0, 1000} {
		b.Run(fmt.Sprint("readers=", readers), func(b *testing.B) {
			group := c.group[c.leader()]
			ctx, cancel := context.WithCancel(b.Context())
			var reads atomic.Int64
			var all sync.WaitGroup
			for range readers {
				all.Go(func() {
					tick := time.NewTicker(100 * time.Millisecond)
					defer tick.Stop()
					for ctx.Err() == nil {
						if _, err := read(ctx, group.ViewLocal, "writer0"); err != nil {
							b.Error(err)
						}
						reads.Add(1)
						<-tick.C
					}
				})
			}
			b.ResetTimer()
			writeFrom(b, []*logmesh.Group{group}, 64)
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
			b.ReportMetric(float64(reads.Load())/b.Elapsed().Seconds(), "reads/s")
			cancel()
			all.Wait()
		})
	}
}

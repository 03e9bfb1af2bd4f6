package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
	"github.com/logmesh/logmesh/internal/ops/kv"
)

// writeBytes is the size of a written value in bytes.
const writeBytes = 128

// timedPut writes a value, and returns how long that took, in seconds.
func timedPut(ctx context.Context, g *logmesh.Group, key string) (float64, error) {
	value := stage.AppendRandom(nil, rand.NewPCG(1, 1), writeBytes)
	begun := time.Now()
	_, err := kv.Put(ctx, g, key, value)
	return time.Since(begun).Seconds(), err
}

// writes is a client that writes at a steady rate without waiting for the answers.
type writes struct {
	mu     sync.Mutex
	took   []float64 // seconds that each write took, since the last call of took
	failed error     // the first error
	cancel context.CancelFunc
	all    sync.WaitGroup
}

// beginWrites starts a client with the given number of writes per second.
func (m *member) beginWrites(ctx context.Context, perSecond float64) (none, error) {
	if _, err := timedPut(ctx, m.group, "steady"); err != nil { // this opens the client session
		return none{}, err
	}
	w := &m.writes
	ctx, w.cancel = context.WithCancel(ctx)
	w.all.Go(func() {
		tick := time.NewTicker(time.Duration(float64(time.Second) / perSecond))
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				w.all.Go(func() { w.one(ctx, m.group) })
			case <-ctx.Done():
				return
			}
		}
	})
	return none{}, nil
}

func (w *writes) one(ctx context.Context, g *logmesh.Group) {
	took, err := timedPut(ctx, g, "steady")
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.took = append(w.took, took)
	} else if ctx.Err() == nil && w.failed == nil {
		w.failed = fmt.Errorf("a write failed: %w", err)
	}
}

// end stops the client.
func (w *writes) end() {
	if w.cancel != nil {
		w.cancel()
		w.all.Wait()
	}
}

// took returns the duration of each write since the last call, in seconds. With last, it
// also stops the client.
func (m *member) took(_ context.Context, last bool) ([]float64, error) {
	w := &m.writes
	if last {
		w.end()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	took := w.took
	w.took = nil
	return took, w.failed
}

// loadArgs configures the load of several writers.
type loadArgs struct {
	Writers int
	Seconds float64
}

// load runs the writers for a while and returns the duration of each write, in seconds.
// Each writer has one command in flight. The node's client session must be open.
func (m *member) load(ctx context.Context, args loadArgs) ([]float64, error) {
	end := time.Now().Add(time.Duration(args.Seconds * float64(time.Second)))
	took, errs := make([][]float64, args.Writers), make([]error, args.Writers)
	var all sync.WaitGroup
	for i := range args.Writers {
		all.Go(func() {
			for errs[i] == nil && time.Now().Before(end) {
				var t float64
				t, errs[i] = timedPut(ctx, m.group, fmt.Sprint("writer", i))
				took[i] = append(took[i], t)
			}
		})
	}
	all.Wait()
	return slices.Concat(took...), errors.Join(errs...)
}

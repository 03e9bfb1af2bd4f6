package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/watch"
)

// pipeline writes many keys in large transactions, one after the other. It collects the next
// one meanwhile. If it has nothing to write for linger, it writes what it has.
type pipeline struct {
	set     setter
	timeout time.Duration // of one transaction, with its repetitions; 0: none

	mu    sync.Mutex // of next and size
	next  []api.Setting
	size  int // of next, as in api.MaxBatch
	ready chan []api.Setting

	group *errgroup.Group
	ctx   context.Context // ends with the first failure

	keys, sent atomic.Int64 // keys, and bytes of values, that are written
}

// A setter writes keys in one transaction, in their order.
type setter func(context.Context, []api.Setting) error

// putAll returns a setter for keys without lifetimes.
func putAll(store api.Store) setter {
	return func(ctx context.Context, all []api.Setting) error {
		items := make([]api.Item, len(all))
		for i, x := range all {
			items[i] = api.Item{Key: x.Key, Value: x.Value}
		}
		_, err := store.PutAll(ctx, items)
		return err
	}
}

// setAll returns a setter for all keys. Without lifetimes it uses a route that all versions have.
func setAll(c *api.Client) setter {
	return func(ctx context.Context, all []api.Setting) error {
		if !slices.ContainsFunc(all, func(x api.Setting) bool { return x.For != 0 }) {
			return putAll(c)(ctx, all)
		}
		var t api.Transaction
		has := map[string]bool{} // a transaction changes each key once
		for _, x := range slices.Backward(all) {
			if !has[x.Key] {
				has[x.Key], t.Set = true, append(t.Set, x)
			}
		}
		_, err := c.Transaction(ctx, t)
		if errors.Is(err, &api.Error{Code: api.CodeNotFound}) {
			return hinted(errors.New("the node cannot give keys a lifetime"), "upgrade it, or write the records without --lifetimes")
		}
		return err
	}
}

// linger is how long a live source may pause before its last keys are written.
const linger = 200 * time.Millisecond

func newPipeline(ctx context.Context, set setter, timeout time.Duration) *pipeline {
	p := &pipeline{set: set, timeout: timeout, ready: make(chan []api.Setting)}
	p.group, p.ctx = errgroup.WithContext(ctx)
	p.group.Go(p.run)
	return p
}

// put adds a write. Its error says only that the pipeline has ended; wait returns the reason.
func (p *pipeline) put(x api.Setting) error {
	size := len(x.Key) + len(x.Value) + api.ItemBytes
	if err := p.flush(size); err != nil {
		return err
	}
	p.mu.Lock()
	p.next, p.size = append(p.next, x), p.size+size
	p.mu.Unlock()
	return p.ctx.Err()
}

// flush hands over the next transaction if it has no room for size more bytes.
func (p *pipeline) flush(size int) error {
	items := p.take(api.MaxBatch - size)
	if len(items) == 0 {
		return nil
	}
	select {
	case p.ready <- items:
		return nil
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
}

// take returns the next transaction if it has more than size bytes, and begins another.
func (p *pipeline) take(size int) (items []api.Setting) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.size > size {
		items, p.next, p.size = p.next, nil, 0
	}
	return items
}

// wait is called once, after the last put.
func (p *pipeline) wait() error {
	_ = p.flush(api.MaxBatch) // the group has the reason
	close(p.ready)
	return p.group.Wait()
}

func (p *pipeline) run() error {
	for more := true; more; {
		var items []api.Setting
		select {
		case items, more = <-p.ready:
		case <-time.After(linger):
			items = p.take(0)
		}
		if len(items) == 0 {
			continue
		}
		if err := p.write(items); err != nil {
			what := fmt.Sprintf("%q", items[0].Key)
			if n := len(items); n > 1 {
				what = fmt.Sprintf("%d keys from %q to %q", n, items[0].Key, items[n-1].Key)
			}
			return fmt.Errorf("write %s: %w", what, err)
		}
		p.keys.Add(int64(len(items)))
		for _, item := range items {
			p.sent.Add(int64(len(item.Value)))
		}
	}
	return nil
}

// write repeats a transaction that failed or has an unknown outcome. This is safe, because a
// second write of the same values only begins their lifetimes again.
func (p *pipeline) write(items []api.Setting) error {
	ctx, cancel := withTimeout(p.ctx, p.timeout)
	defer cancel()
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		err := p.set(ctx, items)
		if err == nil || !repeatable(err) || !watch.Wait(ctx, pause) {
			return err
		}
	}
}

func repeatable(err error) bool {
	return errors.Is(err, &api.Error{Code: api.CodeNoLeader}) || errors.Is(err, &api.Error{Code: api.CodeUnknown}) ||
		errors.Is(err, &api.Error{Code: api.CodeTimeout})
}

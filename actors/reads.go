package actors

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
)

// readBatch lets strong reads share a ReadIndex. A read that arrives while one is
// running waits for the next, because the running one may have started before it.
type readBatch struct {
	run func(func())                        // Scheduler.Go
	ask func(done func(codec.Index, error)) // requests a ReadIndex

	mu      sync.Mutex
	running bool
	next    []func(codec.Index, error)
}

// join adds a read to the next round.
func (b *readBatch) join(done func(codec.Index, error)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.next = append(b.next, done)
	if !b.running {
		b.running = true
		b.run(b.round)
	}
}

// round requests a ReadIndex for all waiting reads. Then it starts the next round.
func (b *readBatch) round() {
	b.mu.Lock()
	reads := b.next
	b.next, b.running = nil, len(reads) > 0
	b.mu.Unlock()
	if len(reads) == 0 {
		return
	}
	b.ask(func(i codec.Index, err error) {
		for _, done := range reads {
			done(i, err)
		}
		b.round()
	})
}

// ReadIndex returns an index at which a read is linearizable (thesis, section 6.4).
func (g *Group) ReadIndex(ctx context.Context) (codec.Index, error) {
	return awaitResult(ctx, g, g.Confirm)
}

// Confirm is like ReadIndex, but calls done instead of waiting.
func (g *Group) Confirm(done func(codec.Index, error)) {
	if !g.running() {
		done(0, ErrClosed)
		return
	}
	g.reads.join(func(i codec.Index, err error) {
		g.counters.add(func(c *Counts) {
			if err != nil {
				c.Reads.Failed++
			} else {
				c.Reads.Strong++
			}
		})
		done(i, err)
	})
}

const readTimeout = 10 * time.Second

// confirm repeats the request until a leader confirms.
func (g *Group) confirm(done func(codec.Index, error)) {
	g.counters.add(func(c *Counts) { c.Reads.Rounds++ })
	until := g.cfg.Scheduler.Now().Add(readTimeout)
	var ask func()
	ask = func() {
		left := until.Sub(g.cfg.Scheduler.Now())
		switch {
		case g.ctx.Err() != nil:
			done(0, ErrClosed)
		case left <= 0:
			done(0, ErrNoLeader)
		default:
			g.askLeader(&codec.ReadIndex{}, left, func(a codec.Answer, err error) {
				if err == nil && a.Status == codec.CallOK {
					done(a.Index, nil)
					return
				}
				g.cfg.Scheduler.AfterFunc(noLeaderPause, ask)
			})
		}
	}
	ask()
}

// AppliedThen calls done once the state has the entry at an index, but may not call it after
// ctx has ended. done must return at once. AppliedThen returns false if the group has stopped.
func (g *Group) AppliedThen(ctx context.Context, at codec.Index, done func()) bool {
	return g.send(&g.replay.env, waitApplied{ctx: ctx, at: at, done: done})
}

// Applied waits until the state has the entry at an index.
func (g *Group) Applied(ctx context.Context, at codec.Index) error {
	if !g.running() {
		return ErrClosed
	}
	_, err := await(ctx, g, func(done func(struct{})) {
		g.AppliedThen(ctx, at, func() { done(struct{}{}) })
	})
	return err
}

// await returns the value with which begin calls done, or an error if ctx ends or the group
// stops before that.
func await[T any](ctx context.Context, g *Group, begin func(done func(T))) (value T, err error) {
	done := make(chan T, 1)
	begin(func(v T) { done <- v })
	select {
	case value = <-done:
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	case <-g.done:
		return value, ErrClosed
	}
}

// awaitResult is await for work that can fail.
func awaitResult[T any](ctx context.Context, g *Group, begin func(done func(T, error))) (T, error) {
	type result struct {
		value T
		err   error
	}
	r, err := await(ctx, g, func(done func(result)) {
		begin(func(value T, err error) { done(result{value, err}) })
	})
	return r.value, cmp.Or(err, r.err)
}

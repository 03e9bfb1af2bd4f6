// This file has what came after the releases. The builds with them leave it out.

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

func init() {
	commands["try"], commands["urgent"], commands["recur"] = (*node).tryLock, (*node).addUrgent, (*node).recur
}

// tryLock holds the lock with another lease until that is renewed, and tries to get it meanwhile.
func (n *node) tryLock(ctx context.Context, name string) (any, error) {
	short := turn.With(collections.LockOptions{Lease: 8 * time.Second})
	return nil, short.TryDo(ctx, n.group, name, func(ctx context.Context, token uint64) error {
		if err := turn.TryDo(ctx, n.group, "other", nil); !errors.Is(err, collections.ErrHeld) {
			return errors.Join(errors.New("the lock is not held"), err)
		}
		runs, renewed := 0, errors.New("renewed")
		err := n.group.Watch(ctx, func(v machine.View) error {
			if runs++; runs == 2 {
				return errors.Join(short.Check(v, token), renewed)
			}
			return short.Check(v, token)
		})
		if errors.Is(err, renewed) && !errors.Is(err, collections.ErrLost) {
			return nil
		}
		return err
	})
}

// addUrgent adds a job with a priority and a key, and returns whether the key was free.
func (n *node) addUrgent(ctx context.Context, text string) (any, error) {
	added := false
	err := n.group.Update(ctx, func(tx *machine.Tx) error {
		_, added = jobs.SubmitWith(tx, text, collections.JobOptions{Key: "the key", Priority: 2})
		return nil
	})
	return added, err
}

// recur runs a schedule until the queue has a job of it.
func (n *node) recur(ctx context.Context, name string) (any, error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		defer cancel()
		ended <- jobs.Every(ctx, n.group, collections.Schedule{Name: name, Interval: time.Second, Unique: true}, func(time.Time) string { return name })
	}()
	err := n.group.ViewLocal(ctx, func(v machine.View) error {
		for j := range jobs.Unfinished(v) {
			if j.Value == name {
				return nil
			}
		}
		return machine.NotYet
	})
	cancel()
	if cause := <-ended; err != nil {
		return nil, fmt.Errorf("%w: %w", err, cause)
	}
	return nil, nil //nolint:nilnil // the command has no result
}

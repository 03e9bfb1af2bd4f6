// Package watch follows the pictures of a node for commands that show them. It continues
// after restarts of the node and failures of the network.
package watch

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/logmesh/logmesh/internal/ops/api"
)

const (
	// Cells is the number of cells in the requested block maps. All watchers use the
	// same number, so that the node makes one picture for all.
	Cells = 512
	// Every is the minimum interval between pictures.
	Every = 500 * time.Millisecond
)

// Pace has the intervals of a feed.
type Pace struct {
	// A node without news is silent. After Quiet, the feed asks whether the node is
	// still there. The node must answer within Timeout.
	Quiet, Timeout time.Duration
	// The pause between two attempts doubles from First to Last.
	First, Last time.Duration
}

// Usual is the pace for a person.
var Usual = Pace{Quiet: 3 * time.Second, Timeout: 3 * time.Second, First: 250 * time.Millisecond, Last: 5 * time.Second}

// Picture is a picture from the node.
type Picture struct{ api.Picture }

// Away says why the node does not answer.
type Away struct{ Why error }

// Here says that the node answers, but has no new picture.
type Here struct{}

// Feed follows a node until ctx ends, and calls tell with a Picture, a Here or an Away.
// If the node does not answer, Feed tries again after a pause that doubles.
func (p Pace) Feed(ctx context.Context, c *api.Client, tell func(any)) {
	pause := p.First
	for {
		seen, err := p.watch(ctx, c, tell)
		if ctx.Err() != nil {
			return
		}
		tell(Away{err})
		if seen {
			pause = p.First
		}
		if !Wait(ctx, pause/2+rand.N(pause)) {
			return
		}
		pause = min(2*pause, p.Last)
	}
}

// Wait reports whether d passed before ctx ended.
func Wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// watch passes on pictures until the stream ends. seen reports whether there was any.
func (p Pace) watch(ctx context.Context, c *api.Client, tell func(any)) (seen bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	alive := make(chan struct{}, 1)
	go func() {
		if err := p.guard(ctx, c, alive, tell); err != nil {
			cancel(err)
		}
	}()
	err = errors.New("the node ended the stream")
	for picture, failure := range c.Live(ctx, Cells, Every) {
		if failure != nil {
			err = failure
			break
		}
		seen = true
		tell(Picture{picture})
		select {
		case alive <- struct{}{}:
		default:
		}
	}
	if silent := context.Cause(ctx); silent != nil && !errors.Is(silent, context.Canceled) {
		err = silent
	}
	return seen, err
}

// guard asks a silent node whether it is there, because a broken network causes no
// error. It returns an error if there is no answer.
func (p Pace) guard(ctx context.Context, c *api.Client, alive <-chan struct{}, tell func(any)) error {
	for {
		select {
		case <-alive:
			continue
		case <-ctx.Done():
			return nil
		case <-time.After(p.Quiet):
		}
		asking, cancel := context.WithTimeout(ctx, p.Timeout)
		_, err := c.Status(asking)
		cancel()
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the stream has ended with a better reason
		}
		if err != nil {
			return err
		}
		tell(Here{})
	}
}

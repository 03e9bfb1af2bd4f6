package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/cli/watch"
)

func (a *app) syncCommand() *cobra.Command {
	var follow bool
	cmd := a.stream(&cobra.Command{
		Use:   "sync",
		Short: "Show the present or last catch-up of a node",
		Long: `Show the running catch-up with the part of each peer, or the last catch-ups. BY is the peer, with a *
if it led. RESTS is how often it failed and had to pause. LEFT is the time that it needs for its
requested blocks.

--watch follows a catch-up until it ends, and then prints its summary: with bars on a terminal,
elsewhere with a line every few seconds. Progress goes to standard error. Exit status 0 when the
catch-up ended well or none is needed, 1 when it failed. With --json it prints a line for each
change instead, the last with "finished" or "error".`,
		Example: `  logmesh sync
  logmesh sync --watch
  logmesh sync --watch --json | jq .blocks_done`,
		Args: exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		if follow {
			return a.followSync(ctx, c)
		}
		ctx, cancel := a.limit(ctx)
		defer cancel()
		s, err := c.Sync(ctx, watch.Cells)
		if err != nil {
			return err
		}
		return a.print(s, a.syncScreen(s))
	})
	a.jsonFlag(cmd, "print JSON")
	cmd.Flags().BoolVar(&follow, "watch", false, "follow a catch-up until it ends")
	return cmd
}

// syncScreen returns the running session, or the last ones, newest first.
func (a *app) syncScreen(s api.Syncs) []string {
	width := widthOf(a.out)
	if y := s.Live; y != nil {
		return append([]string{
			fmt.Sprintf("catch-up %s since %s", show.SessionID(*y), y.Started.Local().Format(show.Stamp)),
			"  " + syncLine(*y),
			"  " + strings.Join(show.Limits(*y), "  "),
		}, givers(*y, width)...)
	}
	if len(s.Last) == 0 {
		return []string{"no catch-up since the node started"}
	}
	lines := show.Sessions(s.Last, time.Local).Lines(width)
	newest := s.Last[0]
	lines = append(lines, "", fmt.Sprintf("catch-up %s: %s", show.SessionID(newest), strings.Join(show.Summary(newest), "  ")))
	return append(lines, givers(newest, width)...)
}

func givers(y logmesh.SyncStatus, width int) []string {
	if len(y.Peers) == 0 {
		return nil
	}
	return show.GiversByBlocks(y).Lines(width)
}

// syncWatch follows the catch-up of a node.
type syncWatch struct {
	app      *app
	bars     *painter  // nil: print a line at intervals
	answered time.Time // time of the node's last answer
	wroteAt  time.Time // time of the last written line
	state    string    // last message about a node that is not catching up
	began    bool      // a session was running
}

// maxBars is how many peers have a bar.
const maxBars = 12

// followSync shows a catch-up until it ends. It returns at once if none is needed.
func (a *app) followSync(ctx context.Context, c *api.Client) error {
	if err := a.ping(ctx, c); err != nil {
		return err
	}
	w := syncWatch{app: a, answered: time.Now()}
	if !a.json && terminal(a.err) && os.Getenv("TERM") != "dumb" {
		w.bars = &painter{w: a.err}
		defer w.bars.clear()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex // the feed has two goroutines
	done, err := false, error(nil)
	watch.Usual.Feed(ctx, c, func(msg any) {
		mu.Lock()
		defer mu.Unlock()
		if done || err != nil {
			return
		}
		if done, err = w.take(msg, time.Now()); done || err != nil {
			cancel()
		}
	})
	mu.Lock()
	defer mu.Unlock()
	if !done && err == nil {
		err = noAnswer{errors.New("interrupted; the node goes on with the catch-up")}
	}
	return err
}

// take handles one message of the feed. done reports that the watch has ended.
func (w *syncWatch) take(msg any, now time.Time) (done bool, err error) {
	switch msg := msg.(type) {
	case watch.Picture:
		w.answered = now
		return w.see(msg.Picture, now)
	case watch.Here:
		w.answered = now
	case watch.Away:
		return false, w.away(msg.Why, now)
	}
	return false, nil
}

// away returns an error when the node has not answered for --timeout.
func (w *syncWatch) away(why error, now time.Time) error {
	silent := now.Sub(w.answered)
	if limit := w.app.timeout; limit > 0 && silent >= limit {
		return hinted(fmt.Errorf("no answer for %v: %w", silent.Round(time.Second), why), "see whether the node still runs; --timeout 0 waits for ever")
	}
	w.say(now, "no answer, trying again: "+why.Error())
	return nil
}

func (w *syncWatch) see(p api.Picture, now time.Time) (done bool, err error) {
	y := p.Sync
	switch {
	case y != nil && !show.Ended(*y):
		w.began = true
		return false, w.progress(*y, now)
	case y != nil && (w.began || y.Error != ""):
		return true, w.finish(*y)
	case p.Status.Phase == logmesh.PhaseOnline:
		return true, w.notNeeded(y)
	case p.Status.Phase == logmesh.PhaseStopped || p.Status.Phase == logmesh.PhaseRemoved:
		return false, fmt.Errorf("the node does not catch up: %s", api.NotReady(p.Status))
	}
	w.say(now, api.NotReady(p.Status))
	return false, nil
}

// progress shows the progress of a session.
func (w *syncWatch) progress(y logmesh.SyncStatus, now time.Time) error {
	switch {
	case w.app.json:
		return w.line(y)
	case w.bars != nil:
		w.bars.paint(show.Bars(y, maxBars, show.ASCII())...)
	case now.Sub(w.wroteAt) >= progressEvery:
		text := "catch-up  " + syncLine(y)
		if y.Waiting != "" {
			text += "  bounded by: " + show.Clean(y.Waiting)
		}
		w.app.say("%s", text)
		w.wroteAt = now
	}
	return nil
}

// say reports each state of a node that is not catching up once.
func (w *syncWatch) say(now time.Time, state string) {
	switch {
	case w.bars != nil:
		w.bars.paint(show.Clean(state))
	case state != w.state:
		w.app.say("%s", show.Clean(state))
		w.wroteAt = now
	}
	w.state = state
}

// line prints a session as a line of JSON, without the block map, which
// `sync --json` has.
func (w *syncWatch) line(y logmesh.SyncStatus) error {
	y.Map = nil
	return w.app.encode(y)
}

// finish prints the summary of a session.
func (w *syncWatch) finish(y logmesh.SyncStatus) error {
	w.bars.clear()
	var err error
	if w.app.json {
		err = w.line(y)
	} else {
		err = w.app.printLines(append([]string{"catch-up  " + strings.Join(show.Summary(y), "  ")}, givers(y, widthOf(w.app.out))...))
	}
	if err == nil && y.Error != "" {
		return silentError{errors.New(y.Error)}
	}
	return err
}

// notNeeded ends the watch of a node that is online already.
func (w *syncWatch) notNeeded(last *logmesh.SyncStatus) error {
	w.bars.clear()
	w.app.say("the node is online: nothing to catch up with")
	if last == nil || last.Needed == 0 {
		return nil
	}
	return w.finish(*last)
}

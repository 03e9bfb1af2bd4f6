// Package links measures groups of real processes on far and slow links, for testnet/links.sh. docs/links.md has the
// figures.
//
// A row is one kind of measurement. It runs once on each of its paths, and once as a control, without a rate, delay or
// loss. Each such trial has a new group in an internet of its own.
package links

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/logmesh/logmesh/testnet/internet"
)

// Options says what to measure.
type Options struct {
	Rows      []string        // names; empty: all
	Change    func(Path) Path // is applied to each path of a row
	QUIC      bool            // false: TCP
	Runs      int
	Duration  time.Duration // of the rows that watch a group for a time
	Input     string        // directory with the files of a catch-up
	TableRows int           // size of the table that differs

	Program  string
	Key      string    // file of the group key
	Dir      string    // existing directory for the nodes' data, which is deleted after each trial
	Logs     string    // existing directory for their logs
	Progress io.Writer // gets a line when a trial ends
}

// Path describes the way between any two nodes. The zero value is the path of a control.
type Path struct {
	Up, Down  float64 // of each node, in Mbit/s; 0: no limit
	Queue     time.Duration
	RoundTrip time.Duration
	Jitter    time.Duration // of each direction
	Loss      float64       // of each direction, in percent
}

// link returns the link that gives two hosts this path.
func (p Path) link() internet.Link {
	return internet.Link{Up: p.Up * 1e6, Down: p.Down * 1e6, Queue: p.Queue, Delay: p.RoundTrip / 2, Jitter: p.Jitter, Loss: p.Loss / 100}
}

// rate returns the bytes per second that some nodes can send to some others, in sum. It is infinite without a limit.
func (p Path) rate(senders, receivers float64) float64 {
	return min(senders*cmp.Or(p.Up, math.Inf(1)), receivers*cmp.Or(p.Down, math.Inf(1))) * 1e6 / 8
}

// String returns the figures of the path that are set, but for the queue.
func (p Path) String() string {
	var parts []string
	add := func(figure float64, format string) {
		if figure != 0 {
			parts = append(parts, fmt.Sprintf(format, figure))
		}
	}
	add(p.Up, "%g Mbit/s up")
	add(p.Down, "%g down")
	add(milliseconds(p.RoundTrip), "%g ms")
	add(milliseconds(p.Jitter), "±%g ms")
	add(p.Loss, "%g %% loss")
	if parts == nil {
		return "control"
	}
	return strings.Join(parts, ", ")
}

// stage orders the rows. The trials of one stage run at the same time, except in the last.
type stage int

const (
	waiting   stage = iota // the row mostly waits
	timing                 // it measures short times, so few others run beside it
	computing              // it needs the processors
	stages
)

// row is a kind of measurement.
type row struct {
	name, about string
	stage       stage
	paths       []Path
	measure     func(context.Context, *lab) ([]figure, error)
}

const (
	ms    = time.Millisecond
	queue = 100 * ms
)

var rows = []row{
	{"large", "one client writes values of 1 MiB at the leader, and another one small values", waiting, []Path{
		{Up: 10, RoundTrip: 50 * ms, Queue: 2 * queue}, {Up: 5, RoundTrip: 50 * ms, Queue: 2 * queue}, {Up: 2, RoundTrip: 50 * ms, Queue: 2 * queue},
	}, largeValues},
	{"leader", "a far voter leads at first, and clients write at two voters that are 5 ms apart", waiting, []Path{{RoundTrip: 150 * ms, Queue: queue}}, farLeader},
	{"writers", "16 clients write through a follower", timing, []Path{{RoundTrip: 150 * ms, Queue: queue}, {RoundTrip: 600 * ms, Queue: queue}}, manyWriters},
	{"catchup", "an empty node fetches a tree of files", computing, []Path{
		{Up: 20, RoundTrip: 100 * ms, Queue: queue}, {Up: 20, RoundTrip: 100 * ms, Queue: queue, Loss: 1},
	}, catchUp},
	{"differ", "an observer returns when 1 % of the rows differ, and the log is gone", computing, []Path{{Up: 20, RoundTrip: 100 * ms, Queue: queue}}, differences},
	{"join", "a node joins a group with 3,000 small rows", timing, []Path{{RoundTrip: 600 * ms, Queue: queue}}, join},
	{"address", "a follower gets another address, and a client writes through it", timing, []Path{{RoundTrip: 100 * ms, Queue: queue}}, newAddress},
	{"idle", "nobody writes or reads, and an observer follows", waiting, []Path{{RoundTrip: 50 * ms, Queue: queue}}, idleObserver},
}

// Describe returns a line about each row.
func Describe() string {
	var b strings.Builder
	for _, r := range rows {
		fmt.Fprintf(&b, "  %-8s %s\n", r.name, r.about)
	}
	return b.String()
}

// Check returns an error if a row does not exist, or a figure is out of range.
func (o *Options) Check() error {
	for _, name := range o.Rows {
		if !slices.ContainsFunc(rows, func(r row) bool { return r.name == name }) {
			return fmt.Errorf("there is no row %q; the rows are\n%s", name, strings.TrimRight(Describe(), "\n"))
		}
	}
	p := o.Change(Path{})
	rate := func(r float64) bool { return r == 0 || r >= 0.01 }
	switch {
	case !rate(p.Up) || !rate(p.Down):
		return errors.New("--up and --down take 0, or at least 0.01 Mbit/s")
	case !(p.Loss >= 0 && p.Loss < 100):
		return errors.New("--loss takes at least 0 percent, and less than 100")
	case min(p.Queue, p.RoundTrip, p.Jitter) < 0:
		return errors.New("--rtt, --queue and --jitter cannot be negative")
	case o.Runs < 1 || o.Duration < time.Second || o.TableRows < 1000:
		return errors.New("--runs takes at least 1, --duration at least 1s, and --table-rows at least 1000")
	}
	return nil
}

// trial is a row on one path, with the figures of its runs.
type trial struct {
	row  *row
	path Path
	runs [][]figure
}

func (t *trial) String() string { return fmt.Sprintf("%s (%v)", t.row.name, t.path) }

// plan returns the trials of the chosen rows. The control of a row comes before its other trials.
func (o *Options) plan() (all []*trial) {
	for i, r := range rows {
		if len(o.Rows) > 0 && !slices.Contains(o.Rows, r.name) {
			continue
		}
		paths := []Path{{}}
		for _, p := range r.paths {
			if p = o.Change(p); !slices.Contains(paths, p) {
				paths = append(paths, p)
			}
		}
		for _, p := range paths {
			all = append(all, &trial{row: &rows[i], path: p})
		}
	}
	return all
}

// Measure runs the trials, and returns a table of their figures. If a trial fails, the others go on, and the error names it.
// When ctx ends, the table has the trials that had ended. No process, namespace or data is left.
func Measure(ctx context.Context, o Options) (table string, err error) {
	trials := o.plan()
	var mu sync.Mutex // guards err, and the progress
	for run := range o.Runs {
		for s := range stages {
			var all errgroup.Group
			if s == computing {
				all.SetLimit(1)
			}
			for i, t := range trials {
				if t.row.stage != s || ctx.Err() != nil {
					continue
				}
				all.Go(func() error {
					began := time.Now()
					failure := t.run(ctx, &o, fmt.Sprintf("%s-%d-run%d", t.row.name, i+1, run+1))
					mu.Lock()
					defer mu.Unlock()
					switch {
					case ctx.Err() != nil:
					case failure != nil:
						err = errors.Join(err, fmt.Errorf("%v: %w", t, failure))
						_, _ = fmt.Fprintf(o.Progress, "%v has failed\n", t)
					default:
						_, _ = fmt.Fprintf(o.Progress, "%v took %.0f s\n", t, time.Since(began).Seconds())
					}
					return nil
				})
			}
			_ = all.Wait() // err has the failures
		}
	}
	return format(trials), errors.Join(err, context.Cause(ctx))
}

// run measures once. The names of its logs begin with name.
func (t *trial) run(ctx context.Context, o *Options, name string) (err error) {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	l, err := newLab(o, t.path, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	limit := patience + 2*o.Duration
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no result within %v", limit))
	defer cancel()
	figures, err := t.row.measure(ctx, l)
	if err == nil && ctx.Err() == nil {
		t.runs = append(t.runs, figures)
	}
	if err == nil {
		err = context.Cause(ctx)
	}
	return err
}

// patience limits a trial, beside the time that it watches its group.
const patience = 10 * time.Minute

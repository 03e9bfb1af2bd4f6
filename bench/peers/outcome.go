package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// sample is the result of one run of a row.
type sample struct {
	Applied  uint64
	Took     time.Duration // until all was applied, or the limit came
	First    time.Duration // until the first command was applied
	Joiner   time.Duration // CPU time of the follower's process
	Everyone time.Duration // of all the row's processes; 0: not known
	Peak     int64         // maximum resident memory of the follower's process, in bytes
}

// rate is entries per second.
func (s sample) rate() float64 { return float64(s.Applied) / s.Took.Seconds() }

// perMillion returns the CPU time per million entries, in seconds.
func (s sample) perMillion(d time.Duration) float64 {
	return d.Seconds() * 1e6 / float64(max(s.Applied, 1))
}

// outcome is a row with its runs.
type outcome struct {
	row
	samples []sample // one for each round, until it was left out
	skipped error    // why it was
}

// add runs the row once more. A row that has failed is skipped from then on. If ctx has
// ended, all rows are skipped.
func (o *outcome) add(ctx context.Context, r run) {
	if o.skipped != nil || ctx.Err() != nil {
		return
	}
	s, err := o.measure(ctx, r)
	switch {
	case ctx.Err() != nil: // the run was ended
	case err != nil:
		o.skipped = err
		fmt.Fprintf(os.Stderr, "%-20s left out: %v\n", o.name, err)
	default:
		o.samples = append(o.samples, s)
		fmt.Fprintf(os.Stderr, "%-20s run %d: %.0f entries/s\n", o.name, len(o.samples), s.rate())
	}
}

// median returns the median of a value over all runs.
func (o outcome) median(of func(sample) float64) float64 { return stage.MedianOf(o.samples, of) }

// times returns how many times faster the row called name is than this row: the median of
// the ratios of all rounds. 0: not known.
func (o outcome) times(all []outcome, name string) float64 {
	var ratios []float64
	if i := slices.IndexFunc(all, func(o outcome) bool { return o.name == name }); i >= 0 {
		for n := range min(len(o.samples), len(all[i].samples)) {
			if its := o.samples[n].rate(); its > 0 {
				ratios = append(ratios, all[i].samples[n].rate()/its)
			}
		}
	}
	return stage.Median(ratios)
}

// notes returns the last cell of the row.
func (o outcome) notes(w work) string {
	var notes []string
	if o.note != "" {
		notes = append(notes, o.note)
	}
	applied := o.median(func(s sample) float64 { return float64(s.Applied) })
	if len(o.samples) > 0 && applied < float64(w.Entries) {
		notes = append(notes, fmt.Sprintf("stopped at the limit, after %.0f %% of the log", 100*applied/float64(w.Entries)))
	}
	if o.skipped != nil {
		notes = append(notes, fmt.Sprintf("left out after %d runs: %s", len(o.samples), strings.Join(strings.Fields(o.skipped.Error()), " ")))
	}
	return strings.Join(notes, "; ")
}

// printTable prints Markdown. All figures are medians.
func printTable(out io.Writer, o options, outcomes []outcome) {
	rounds := 0
	for _, o := range outcomes {
		rounds = max(rounds, len(o.samples))
	}
	fmt.Fprintf(out, "%d entries of %d bytes, medians of %d runs in turn\n\n", o.work.Entries, o.work.Size, rounds)
	t := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	line := func(cells ...string) { fmt.Fprintf(t, "| %s\t|\n", strings.Join(cells, "\t| ")) }
	line("system", "durable", "entries/s", "logmesh durable", "logmesh in memory",
		"first applied, ms", "joiner: CPU s per million", "all: CPU s", "joiner: peak MB", "notes")
	line("---", "---", "---:", "---:", "---:", "---:", "---:", "---:", "---:", "---")
	for _, row := range outcomes {
		durable := map[bool]string{true: "yes", false: "no"}[row.durable]
		line(row.system, durable, number("%.0f", row.median(sample.rate)),
			number("%.2g ×", row.times(outcomes, oursDurable)), number("%.2g ×", row.times(outcomes, oursMemory)),
			number("%.0f", row.median(func(s sample) float64 { return s.First.Seconds() * 1e3 })),
			number("%.2f", row.median(func(s sample) float64 { return s.perMillion(s.Joiner) })),
			number("%.2f", row.median(func(s sample) float64 { return s.perMillion(s.Everyone) })),
			number("%.0f", row.median(func(s sample) float64 { return float64(s.Peak) / 1e6 })), row.notes(o.work))
	}
	_ = t.Flush() // to standard output
}

// number is a cell; 0: not known.
func number(format string, x float64) string {
	if x == 0 {
		return "-"
	}
	return fmt.Sprintf(format, x)
}

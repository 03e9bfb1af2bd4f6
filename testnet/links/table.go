package links

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
)

// figure is a result of a trial. All trials of a row return the same figures in the same order.
type figure struct {
	name     string
	value    float64 // not finite: the figure has no meaning on this path, such as a ratio to a rate without a limit
	decimals int
	relative bool // the table divides the value by the control's value
}

// format returns a table with a line for each figure of each trial that has a result, beside the figure of its control.
// Without any result it is empty.
func format(trials []*trial) string {
	if !slices.ContainsFunc(trials, func(t *trial) bool { return t.path != Path{} && len(t.runs) > 0 }) {
		return ""
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "row\tlinks\tfigure\tmeasured\tcontrol") // a Builder does not fail
	var control *trial
	for _, t := range trials {
		if t.path == (Path{}) {
			control = t
			continue
		}
		if len(t.runs) == 0 {
			continue
		}
		for i, f := range t.runs[0] {
			unit := 1.0
			if f.relative {
				unit = median(control.values(i, 1))
			}
			_, _ = fmt.Fprintf(w, "%s\t%v\t%s\t%s\t%s\n", t.row.name, t.path, f.name, summary(t.values(i, unit), f.decimals), summary(control.values(i, unit), f.decimals))
		}
	}
	_ = w.Flush()
	return b.String()
}

// values returns the finite values of a figure in all runs, divided by unit.
func (t *trial) values(figure int, unit float64) (all []float64) {
	for _, run := range t.runs {
		if v := run[figure].value / unit; !math.IsNaN(v) && !math.IsInf(v, 0) {
			all = append(all, v)
		}
	}
	return all
}

// summary formats the median of values, and their range if they differ.
func summary(values []float64, decimals int) string {
	if len(values) == 0 {
		return "-"
	}
	text := func(v float64) string { return strconv.FormatFloat(v, 'f', decimals, 64) }
	least, most := text(slices.Min(values)), text(slices.Max(values))
	if least == most {
		return least
	}
	return fmt.Sprintf("%s (%s to %s)", text(median(values)), least, most)
}

// median returns NaN if there are no values.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// ratio returns NaN if the limit is 0 or infinite.
func ratio(value, limit float64) float64 {
	if limit == 0 || math.IsInf(limit, 0) {
		return math.NaN()
	}
	return value / limit
}

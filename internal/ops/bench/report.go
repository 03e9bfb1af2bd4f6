package bench

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// CatchupResult is the result of a measurement. With several runs it has the medians.
// docs/performance.md explains each field. MB are millions of bytes.
type CatchupResult struct {
	Entries   int   `json:"entries"`
	EntrySize int   `json:"entry_size"`
	Peers     int   `json:"peers"`
	Keys      int   `json:"keys"`
	Memory    bool  `json:"memory"`
	Runs      int   `json:"runs"`
	Bytes     int64 `json:"bytes"` // that the joiner fetched
	State     bool  `json:"state"` // the joiner fetched the state, not the log

	Seconds    float64 `json:"seconds"`
	EntriesPer float64 `json:"entries_per_s"`
	MBPer      float64 `json:"mb_per_s"`
	SteadyPer  float64 `json:"steady_entries_per_s,omitempty"`
	RawMBPer   float64 `json:"raw_mb_per_s"`
	RatioRaw   float64 `json:"ratio_raw"`
	LocalPer   float64 `json:"local_entries_per_s"`
	RatioLocal float64 `json:"ratio_local"`
	BarePer    float64 `json:"bare_entries_per_s,omitempty"`
	RatioBare  float64 `json:"ratio_bare,omitempty"`

	PeakMB    float64 `json:"joiner_peak_rss_mb"`
	Received  uint64  `json:"bytes_received"`
	Needed    uint64  `json:"bytes_needed"`
	CPUPer    float64 `json:"cpu_s_per_million_entries"`
	FirstMS   float64 `json:"time_to_first_applied_ms"`
	Share     []Share `json:"share"`
	WritesPer float64 `json:"writes_per_s"` // requested rate of the leader's writes meanwhile
	Before    Latency `json:"leader_write_before"`
	During    Latency `json:"leader_write_during"`
}

// Share is the part that one peer delivered, over all runs.
type Share struct {
	Peer  codec.PeerID `json:"peer"`
	Bytes uint64       `json:"bytes"`
	Share float64      `json:"share"` // part of all delivered bytes
}

// Latency is the latency of acknowledged writes.
type Latency struct {
	Writes int     `json:"writes"`
	P50MS  float64 `json:"p50_ms"`
	P99MS  float64 `json:"p99_ms"`
}

// latencyOf returns the latency from durations in seconds. It sorts took.
func latencyOf(took []float64) (l Latency) {
	slices.Sort(took)
	l.Writes = len(took)
	if l.Writes > 0 {
		l.P50MS, l.P99MS = took[l.Writes/2]*1e3, took[l.Writes*99/100]*1e3
	}
	return l
}

func (c *catchup) result(runs []catchupRun) CatchupResult {
	entries := float64(c.Entries)
	median := func(figure func(catchupRun) float64) float64 { return stage.MedianOf(runs, figure) }
	bytes := median(func(r catchupRun) float64 { return float64(r.sync.Bytes) })
	r := CatchupResult{
		Entries: c.Entries, EntrySize: c.Size, Peers: c.Peers, Keys: c.Keys, Memory: c.Memory, Runs: c.Runs,
		Bytes: int64(bytes), State: runs[0].sync.State > 0, WritesPer: c.Writes,
		Seconds:    median(func(r catchupRun) float64 { return r.full.Seconds }),
		SteadyPer:  median(func(r catchupRun) float64 { return r.full.Steady }),
		RawMBPer:   median(func(r catchupRun) float64 { return bytes / 1e6 / r.raw.Seconds }),
		RatioRaw:   median(func(r catchupRun) float64 { return r.raw.Seconds / r.full.Seconds }),
		LocalPer:   median(func(r catchupRun) float64 { return entries / r.local.Seconds }),
		RatioLocal: median(func(r catchupRun) float64 { return r.local.Seconds / r.full.Seconds }),
		PeakMB:     median(func(r catchupRun) float64 { return float64(r.full.Peak) / 1e6 }),
		Received:   uint64(median(func(r catchupRun) float64 { return float64(r.sync.Bytes + r.sync.Doubled) })),
		Needed:     uint64(bytes),
		CPUPer:     median(func(r catchupRun) float64 { return r.full.CPU / entries * 1e6 }),
		FirstMS:    median(func(r catchupRun) float64 { return r.full.First * 1e3 }),
	}
	r.EntriesPer, r.MBPer = entries/r.Seconds, bytes/1e6/r.Seconds
	if c.Bare {
		r.BarePer = median(func(r catchupRun) float64 { return entries / r.bare.Seconds })
		r.RatioBare = median(func(r catchupRun) float64 { return r.bare.Seconds / r.full.Seconds })
	}
	r.Share = c.shares(runs)
	var before, during []float64
	for _, r := range runs {
		before, during = append(before, r.before...), append(during, r.during...)
	}
	r.Before, r.During = latencyOf(before), latencyOf(during)
	return r
}

// shares returns the shares in the order of the members.
func (c *catchup) shares(runs []catchupRun) []Share {
	given := map[codec.PeerID]uint64{}
	var sum uint64
	for _, r := range runs {
		for _, p := range r.sync.Peers {
			given[p.Peer] += p.Bytes
			sum += p.Bytes
		}
	}
	out := make([]Share, len(c.spec.Voters))
	for i, v := range c.spec.Voters {
		out[i] = Share{Peer: v.Peer, Bytes: given[v.Peer], Share: float64(given[v.Peer]) / float64(max(sum, 1))}
	}
	return out
}

// newTable returns a writer of tables, and a function that writes a row.
func newTable(to io.Writer) (w *tabwriter.Writer, row func(name, format string, args ...any)) {
	w = tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	return w, func(name, format string, args ...any) {
		_, _ = fmt.Fprintf(w, name+"\t"+format+"\n", args...) // Flush returns the error
	}
}

// Table writes the result as a table.
func (r CatchupResult) Table(to io.Writer) error {
	w, row := newTable(to)
	ledger := "durable"
	if r.Memory {
		ledger = "in memory"
	}
	row("log", "%d entries of %d B, %d rows, %d peers", r.Entries, r.EntrySize, r.Keys, r.Peers)
	row("joiner", "%s, %d run(s)", ledger, r.Runs)
	what := "the log"
	if r.State {
		what = "the state"
	}
	row("fetched", "%s, %.1f MB", what, float64(r.Bytes)/1e6)
	row("caught up", "%.3f s\t%.0f entries/s\t%.1f MB/s", r.Seconds, r.EntriesPer, r.MBPer)
	if r.SteadyPer > 0 {
		row("once steady", "\t%.0f entries/s", r.SteadyPer)
	}
	row("raw stream", "\t\t%.1f MB/s\tratio %.2f", r.RawMBPer, r.RatioRaw)
	row("local replay", "\t%.0f entries/s\t\tratio %.2f", r.LocalPer, r.RatioLocal)
	if r.RatioBare > 0 {
		row("bare pipeline", "\t%.0f entries/s\t\tratio %.2f", r.BarePer, r.RatioBare)
	}
	row("first applied", "%.0f ms", r.FirstMS)
	row("processor", "%.2f s per million entries", r.CPUPer)
	row("peak memory", "%.1f MB", r.PeakMB)
	row("received", "%.1f MB, needed %.1f MB", float64(r.Received)/1e6, float64(r.Needed)/1e6)
	for i, s := range r.Share {
		row(fmt.Sprintf("from peer %d", i+1), "%.1f MB\t%.0f %%", float64(s.Bytes)/1e6, s.Share*100)
	}
	if r.WritesPer > 0 {
		row("leader's writes", "p50\tp99")
		row("  before", "%.2f ms\t%.2f ms", r.Before.P50MS, r.Before.P99MS)
		row("  during", "%.2f ms\t%.2f ms", r.During.P50MS, r.During.P99MS)
	}
	return w.Flush()
}

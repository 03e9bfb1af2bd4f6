package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// WriteConfig configures the measurement of writes: values of writeBytes for a
// key-value machine. Each client waits for the result of a write before the next one.
type WriteConfig struct {
	Voters  int
	Writers int
	Seconds float64
	Any     bool   // spread the writers over all members; otherwise all use the leader
	Profile string // directory for CPU profiles of the voters; it is created if it is missing; empty: none

	Stage
}

// These are the limits of a WriteConfig.
const (
	maxWriters = 4096
	maxSeconds = 3600
)

// Validate returns an error that names the invalid flag.
func (c WriteConfig) Validate() error {
	switch {
	case c.Voters < 1 || c.Voters > codec.MaxVoters:
		return fmt.Errorf("--voters %d: 1 to %d are possible", c.Voters, codec.MaxVoters)
	case c.Writers < 1 || c.Writers > maxWriters:
		return fmt.Errorf("--writers %d: 1 to %d are possible", c.Writers, maxWriters)
	case !(c.Seconds > 0 && c.Seconds <= maxSeconds):
		return fmt.Errorf("--seconds %v: more than 0, and at most %d, are possible", c.Seconds, maxSeconds)
	}
	return nil
}

// WriteResult is the result of a measurement of writes.
type WriteResult struct {
	Voters    int     `json:"voters"`
	Writers   int     `json:"writers"`
	Via       string  `json:"via"` // leader or any
	Seconds   float64 `json:"seconds"`
	Writes    int     `json:"writes"`
	WritesPer float64 `json:"writes_per_s"`
	SyncsPer  float64 `json:"syncs_per_s"` // rate of the disk alone
	Ratio     float64 `json:"ratio"`       // writes divided by syncs
	P50MS     float64 `json:"p50_ms"`
	P99MS     float64 `json:"p99_ms"`

	CPUMicros []float64 `json:"cpu_us_per_write"` // processor time of each voter, first the leader's
}

// Write measures writes. When it returns, all processes have ended and their files are
// deleted.
func Write(ctx context.Context, cfg WriteConfig) (r WriteResult, err error) {
	if err := cfg.Validate(); err != nil {
		return r, err
	}
	s, err := cfg.Open(ctx)
	if err != nil {
		return r, err
	}
	defer func() { err = s.Close(err) }()
	cfg.Say("starting %d voters", cfg.Voters)
	voters, _, err := startVoters(s, cfg.Voters)
	if err != nil {
		return r, err
	}
	writing := voters[:1]
	if cfg.Any {
		writing = voters[max(len(voters)-cfg.Writers, 0):] // the leader gets the fewest writers
	}
	if err := cfg.profile(s, voters); err != nil {
		return r, err
	}
	cfg.Say("%d writers for %v s", cfg.Writers, cfg.Seconds)
	before, err1 := syncRates(s.Dir)
	cpuBefore, err2 := stage.All[float64](s, voters, "cpu", stage.Same(none{}))
	took, err3 := stage.All[[]float64](s, writing, "load", func(i int) any {
		return loadArgs{Writers: (cfg.Writers + i) / len(writing), Seconds: cfg.Seconds}
	})
	cpuAfter, err4 := stage.All[float64](s, voters, "cpu", stage.Same(none{}))
	_, err5 := stage.All[none](s, voters, "profile", stage.Same(""))
	after, err6 := syncRates(s.Dir)
	if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil {
		return r, err
	}
	r = cfg.result(slices.Concat(took...), append(before, after...))
	for i := range voters {
		r.CPUMicros = append(r.CPUMicros, 1e6*(cpuAfter[i]-cpuBefore[i])/float64(max(r.Writes, 1)))
	}
	return r, nil
}

// profile starts the voters' profiles, if they are wanted. The first is the leader's.
func (c WriteConfig) profile(s *stage.Stage, voters []*stage.Process) error {
	if c.Profile == "" {
		return nil
	}
	if err := os.MkdirAll(c.Profile, 0o755); err != nil {
		return fmt.Errorf("profiles: %w", err)
	}
	_, err := stage.All[none](s, voters, "profile", func(i int) any { return filepath.Join(c.Profile, fmt.Sprintf("voter%d.pprof", i+1)) })
	return err
}

// startVoters starts a group, and returns its members and their addresses. The first member leads.
func startVoters(s *stage.Stage, count int) (voters []*stage.Process, peers []string, _ error) {
	for i := range count {
		name := fmt.Sprintf("voter%d", i+1)
		p, err := s.Start(partMember, name)
		if err != nil {
			return nil, nil, err
		}
		addrs, err := stage.Do[[]string](p, "vote", voteArgs{Place: place(filepath.Join(s.Dir, name)), Voters: count, Peers: peers})
		if err != nil {
			return nil, nil, err
		}
		voters, peers = append(voters, p), append(peers, addrs...)
	}
	if _, err := stage.All[none](s, voters, "ready", stage.Same(count)); err != nil {
		return nil, nil, err
	}
	leader, err := leaderOf(s, voters)
	if err != nil {
		return nil, nil, err
	}
	i := slices.Index(voters, leader)
	voters[0], voters[i] = voters[i], voters[0]
	return voters, peers, waitQuiet(s, voters)
}

// syncTime is how long SyncRate measures.
const syncTime = 100 * time.Millisecond

// SyncRate measures how many times per second one thread can append 4 KiB to a file in
// dir and sync it. That is the maximum rate of single writes on this disk.
func SyncRate(dir string) (rate float64, err error) {
	name := filepath.Join(dir, "yardstick")
	f, err := vfs.Default.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, fmt.Errorf("measure the disk: %w", err)
	}
	data := make([]byte, 4<<10)
	n, begun := 0, time.Now()
	for ; err == nil && time.Since(begun) < syncTime; n++ {
		if _, err = f.Write(data); err == nil {
			err = f.SyncData()
		}
	}
	rate = float64(n) / time.Since(begun).Seconds()
	return rate, errors.Join(err, f.Close(), vfs.Default.Remove(name))
}

// syncRates measures the disk three times.
func syncRates(dir string) ([]float64, error) {
	rates, errs := make([]float64, 3), make([]error, 3)
	for i := range rates {
		rates[i], errs[i] = SyncRate(dir)
	}
	return rates, errors.Join(errs...)
}

func (c WriteConfig) result(took, syncs []float64) WriteResult {
	l := latencyOf(took)
	r := WriteResult{
		Voters: c.Voters, Writers: c.Writers, Via: "leader", Seconds: c.Seconds,
		Writes: l.Writes, WritesPer: float64(l.Writes) / c.Seconds, SyncsPer: stage.Median(syncs), P50MS: l.P50MS, P99MS: l.P99MS,
	}
	if c.Any {
		r.Via = "any"
	}
	r.Ratio = r.WritesPer / r.SyncsPer
	return r
}

// Table writes the result as a table.
func (r WriteResult) Table(to io.Writer) error {
	w, row := newTable(to)
	row("group", "%d voters, %d writers through %s", r.Voters, r.Writers, map[string]string{"leader": "the leader", "any": "all members"}[r.Via])
	row("writes", "%.0f/s\tof %d B, acknowledged", r.WritesPer, writeBytes)
	row("syncs", "%.0f/s\tof the disk alone", r.SyncsPer)
	row("ratio", "%.2f", r.Ratio)
	row("latency", "p50 %.2f ms\tp99 %.2f ms", r.P50MS, r.P99MS)
	row("processors", "%.0f µs\tfor a write at each voter, first the leader", r.CPUMicros)
	return w.Flush()
}

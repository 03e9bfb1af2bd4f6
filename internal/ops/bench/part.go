package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/pprof"
	"time"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// Self and Stage configure the processes of a bench.
type (
	Self  = stage.Self
	Stage = stage.Config
)

// none is the argument or result of a verb that has none.
type none = stage.None

// The names of the parts.
const (
	partMember = "member" // a voter
	partJoiner = "joiner" // the node that catches up
	partRaw    = "raw"    // an end of a plain stream
	partGiver  = "giver"  // the provider of the bare pipeline
	partTaker  = "taker"  // the receiver of the bare pipeline
)

var parts = map[string]func(*slog.Logger) stage.Part{
	partMember: newMember, partJoiner: newJoiner, partRaw: newRaw, partGiver: newGiver, partTaker: newTaker,
}

// Play runs the part called name; see stage.Part. A process that a bench has started does
// nothing else.
func Play(ctx context.Context, name string, in io.Reader, out io.Writer, log *slog.Logger) error {
	create, ok := parts[name]
	if !ok {
		return fmt.Errorf("no part %q", name)
	}
	return create(log).Play(ctx, in, out)
}

// run has the resources that a process used.
type run struct {
	Seconds float64
	CPU     float64 // CPU time in seconds
	Peak    int64   // maximum resident memory in bytes, since the process started
}

// measure calls do and returns the resources that this process used.
func measure(profile string, do func() error) (r run, err error) {
	stop, err := profileTo(profile)
	if err != nil {
		return r, err
	}
	before, _ := stage.Usage()
	begun := time.Now()
	err = do()
	r.Seconds = time.Since(begun).Seconds()
	cpu, peak := stage.Usage()
	r.CPU, r.Peak = (cpu - before).Seconds(), peak
	return r, errors.Join(err, stop())
}

func cpuSeconds(context.Context, none) (float64, error) {
	cpu, _ := stage.Usage()
	return cpu.Seconds(), nil
}

// profileTo writes a CPU profile into a file until stop is called. If path is empty, it
// does nothing.
func profileTo(path string) (stop func() error, err error) {
	if path == "" {
		return func() error { return nil }, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("profile: %w", err)
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(fmt.Errorf("profile: %w", err), f.Close())
	}
	return func() error {
		pprof.StopCPUProfile()
		return f.Close()
	}, nil
}

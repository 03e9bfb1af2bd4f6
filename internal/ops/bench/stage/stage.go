// Package stage runs the processes of a measurement. Each process is a copy of the
// measuring program that plays a part. It reads requests as lines of JSON from its standard
// input, and writes the answers to its standard output. It ends when its input ends, so none
// survives a killed parent.
package stage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Self is the command line that starts this program again to Play a part. The name of the
// part is appended.
type Self []string

// Config says where a measurement runs, and for how long.
type Config struct {
	Self    Self
	Dir     string        // directory for the files while it runs; empty: the one for temporary files
	Timeout time.Duration // limit of the whole measurement; 0: none

	Say func(format string, args ...any) // reports the progress
}

// Stage has a directory and the processes of a measurement.
type Stage struct {
	Dir string

	config    Config
	outer     context.Context // the caller's context
	ctx       context.Context // the context of all processes
	cancel    context.CancelFunc
	processes []*Process
}

// Open creates the directory. Close removes everything.
func (c Config) Open(ctx context.Context) (*Stage, error) {
	dir, err := os.MkdirTemp(c.Dir, "logmesh-bench-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for the ledgers: %w", err)
	}
	s := &Stage{Dir: dir, config: c, outer: ctx}
	s.ctx, s.cancel = context.WithCancel(ctx)
	if c.Timeout > 0 {
		s.ctx, s.cancel = context.WithTimeout(ctx, c.Timeout)
	}
	return s, nil
}

// Start starts a process that ends with the stage. Errors use its name, as in "member 2".
func (s *Stage) Start(part, name string) (*Process, error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	p, err := s.config.Self.start(s.ctx, part, name)
	if err == nil {
		s.processes = append(s.processes, p)
	}
	return p, err
}

// Close ends all processes, and removes the directory. It returns err, or the reason for
// which the stage was ended.
func (s *Stage) Close(err error) error {
	switch {
	case s.outer.Err() != nil:
		err = errors.New("interrupted")
	case errors.Is(s.ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("it took longer than %v; see --timeout", s.config.Timeout)
	}
	var all sync.WaitGroup
	for _, p := range s.processes {
		all.Go(func() { _ = p.End() }) // its failures were reported by the requests
	}
	all.Wait()
	s.cancel()
	return errors.Join(err, os.RemoveAll(s.Dir))
}

// Wait waits for d, or for the end of the stage.
func (s *Stage) Wait(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// All sends a request to several processes at the same time. The first failure ends the
// stage, because the other processes might wait for the failed one.
func All[R any](s *Stage, processes []*Process, verb string, args func(i int) any) ([]R, error) {
	var group errgroup.Group
	out := make([]R, len(processes))
	for i, p := range processes {
		group.Go(func() (err error) {
			if out[i], err = Do[R](p, verb, args(i)); err != nil {
				s.cancel()
			}
			return err
		})
	}
	return out, group.Wait()
}

// Same returns the same arguments for every process.
func Same(args any) func(int) any { return func(int) any { return args } }

package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// member is one side of a row, in its own process.
type member interface {
	// Addr is where the others find it.
	Addr() string
	// Meet starts the catch-up. A server gets the address of its follower, and a
	// follower gets those of all servers. All other preparations are complete before.
	Meet(addrs []string) error
	Close() error
}

// spec configures a member.
type spec struct {
	Row    string
	Serves bool // it has the log; otherwise it wants the log
	Work   work
	Dir    string // an empty directory
}

// process has the verbs of a process.
type process struct {
	fold   *fold
	member member
	before time.Duration // CPU time until it was ready
}

// play runs a process of a row until its end, if this program was started as one.
func play() {
	if len(os.Args) != 2 || os.Args[1] != "part" {
		return
	}
	p := &process{}
	exit(stage.Part{
		Verbs: map[string]stage.Verb{"open": stage.On(p.open), "meet": stage.On(p.meet), "await": stage.On(p.await), "cpu": stage.On(p.cpu)},
		Close: p.close,
	}.Play(context.Background(), os.Stdin, os.Stdout))
}

// open prepares the member, and returns its address.
func (p *process) open(_ context.Context, s spec) (addr string, err error) {
	i := slices.IndexFunc(rows, func(r row) bool { return r.name == s.Row })
	if i < 0 {
		return "", fmt.Errorf("no row %q", s.Row)
	}
	if err := os.Mkdir(s.Dir, 0o700); err != nil {
		return "", err
	}
	p.fold = newFold(s.Work.Entries)
	if p.member, err = rows[i].open(s, p.fold); err != nil {
		return "", err
	}
	runtime.GC() // so that the catch-up does not pay for the preparation
	p.before, _ = stage.Usage()
	return p.member.Addr(), nil
}

func (p *process) meet(_ context.Context, addrs []string) (stage.None, error) {
	return stage.None{}, p.member.Meet(addrs)
}

// report is the result of a follower.
type report struct {
	Applied uint64
	State   uint64     // zero unless all is applied
	First   *time.Time // when the first command was applied; nil: none was
	Peak    int64      // maximum resident memory in bytes, since the process started
}

// await waits until all entries are applied, or limit is over.
func (p *process) await(_ context.Context, limit time.Duration) (r report, err error) {
	select {
	case <-p.fold.done:
		r.State = p.fold.state
	case <-time.After(limit):
	case err = <-p.fold.failed:
	}
	r.Applied, r.First = p.fold.applied.Load(), p.fold.first.Load()
	_, r.Peak = stage.Usage()
	return r, err
}

// cpu returns the CPU time since the member was ready.
func (p *process) cpu(context.Context, stage.None) (time.Duration, error) {
	now, _ := stage.Usage()
	return now - p.before, nil
}

func (p *process) close() error {
	if p.member == nil {
		return nil
	}
	return p.member.Close()
}

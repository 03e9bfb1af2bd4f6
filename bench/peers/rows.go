package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

// row is one line of the table.
type row struct {
	name    string
	system  string // as the table says it
	durable bool
	note    string

	// open makes a member. A follower applies to f. nil: logmesh, measured by its own bench.
	open    func(s spec, f *fold) (member, error)
	servers int // members that have the log; another one wants it
}

// The rows that the others are compared with.
const (
	oursDurable = "logmesh-durable"
	oursMemory  = "logmesh-memory"
)

// rows has all rows, in the order of the table.
var rows = []row{
	{oursDurable, "logmesh", true, "libp2p; proved; joined to 3 members", nil, 0},
	{oursMemory, "logmesh, the joiner in memory", false, "libp2p; proved", nil, 0},
	{"hashicorp-memory-64", "hashicorp/raft, MaxAppendEntries 64 (default)", false, "TCP", hashicorp{64, false}.open, 1},
	{"hashicorp-memory", "hashicorp/raft, MaxAppendEntries 1024", false, "TCP", hashicorp{1024, false}.open, 1},
	{"hashicorp-inprocess", "hashicorp/raft, MaxAppendEntries 1024", false, "both nodes in one process, InmemTransport: nothing is encoded", hashicorp{1024, false}.openBoth, 0},
	{"hashicorp-durable-64", "hashicorp/raft, raft-boltdb, MaxAppendEntries 64 (default)", true, "TCP", hashicorp{64, true}.open, 1},
	{"hashicorp-durable", "hashicorp/raft, raft-boltdb, MaxAppendEntries 1024", true, "TCP", hashicorp{1024, true}.open, 1},
	{"etcd-memory", "go.etcd.io/raft, MsgApp of 1 MiB, 64 in flight", false, "libp2p", openEtcd, 1},
}

// rowsNamed picks rows by a list of names, in the table's order; "" is all.
func rowsNamed(list string) (out []row, err error) {
	if list == "" {
		return rows, nil
	}
	names := strings.Split(list, ",")
	var known []string
	for _, r := range rows {
		known = append(known, r.name)
		if slices.Contains(names, r.name) {
			out = append(out, r)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("no row %q; the rows are %s", name, strings.Join(known, ", "))
		}
	}
	return out, nil
}

// run configures the runs of all rows.
type run struct {
	work    work
	state   uint64 // state of the machine after the whole log
	peers   int    // members that have the log of logmesh
	limit   time.Duration
	dir     string // on the disk to measure
	program string // the path of logmesh
}

// patience is how long a run may take besides its limit, to make logs and to stop.
const patience = 10 * time.Minute

// errState: entries were lost, changed or out of order.
var errState = errors.New("the follower's state is not what the log folds to")

// measure runs the row once. It starts the servers and the follower. When all are ready, it
// lets them meet, and takes the time until the follower has the log.
func (r row) measure(ctx context.Context, with run) (out sample, err error) {
	if r.open == nil {
		return measureOurs(ctx, with, r.name == oursMemory)
	}
	self, err := os.Executable()
	if err != nil {
		return out, err
	}
	s, err := stage.Config{Self: stage.Self{self}, Dir: with.dir, Timeout: with.limit + patience}.Open(ctx)
	if err != nil {
		return out, err
	}
	defer func() { err = s.Close(err) }()
	all, addrs := make([]*stage.Process, r.servers+1), make([]string, r.servers+1) // the follower is the last
	for i := range all {
		name := fmt.Sprintf("process %d", i+1)
		if all[i], err = s.Start("part", name); err != nil {
			return out, err
		}
		addrs[i], err = stage.Do[string](all[i], "open", spec{Row: r.name, Serves: i < r.servers, Work: with.work, Dir: filepath.Join(s.Dir, name)})
		if err != nil {
			return out, err
		}
	}
	begun := time.Now()
	for i, p := range all {
		others := addrs[r.servers:]
		if i == r.servers {
			others = addrs[:r.servers]
		}
		if _, err := stage.Do[stage.None](p, "meet", others); err != nil {
			return out, err
		}
	}
	last, err := stage.Do[report](all[r.servers], "await", with.limit)
	if err != nil {
		return out, err
	}
	out = sample{Applied: last.Applied, Took: time.Since(begun), Peak: last.Peak}
	if last.First != nil {
		out.First = last.First.Sub(begun)
	}
	if last.Applied == with.work.Entries && last.State != with.state {
		return out, errState
	}
	used, err := stage.All[time.Duration](s, all, "cpu", stage.Same(stage.None{}))
	for _, cpu := range used {
		out.Everyone += cpu
	}
	out.Joiner = used[r.servers]
	return out, err
}

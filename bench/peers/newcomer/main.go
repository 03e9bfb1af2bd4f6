// Command newcomer compares how a fourth node joins a running group of three: of logmesh, and of etcd. It is a
// program of its own, because etcd and libp2p cannot be in one process.
//
//	go -C bench/peers run ./newcomer --writes 1000000 --keys 1000000 --runs 3
//
// Each node is a process with its data on the disk, on loopback. The members have the given number of rows, of
// 128 bytes, after the given number of writes. Nobody writes while the new node joins. The time of logmesh is that
// of logmesh bench catchup: from Join until all is applied and durable. The time of etcd begins when the fourth
// member is added, and ends when it has the last revision. Older revisions were compacted before.
//
// The members of logmesh have compacted and hashed their rows when the node joins. With --import they write the rows in
// large transactions, and the node joins right after the last one.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"text/tabwriter"
	"time"

	"github.com/logmesh/logmesh/internal/ops/bench/stage"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	if len(os.Args) == 2 && os.Args[1] == "part" {
		n := &node{}
		err = stage.Part{Verbs: n.verbs(), Close: func() error { return nil }}.Play(ctx, os.Stdin, os.Stdout)
	} else {
		err = compare(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "newcomer:", err)
		os.Exit(1)
	}
}

// work is what both groups have.
type work struct {
	Writes, Keys int
	Import       bool // the node joins right after the writes
}

const (
	valueSize = 128
	limit     = 30 * time.Minute
)

func compare(ctx context.Context) error {
	var w work
	flag.IntVar(&w.Writes, "writes", 1_000_000, "number of writes")
	flag.IntVar(&w.Keys, "keys", 1_000_000, "number of different keys")
	flag.BoolVar(&w.Import, "import", false, "the node joins logmesh right after an import, as it joins etcd, and not when the members are idle")
	runs := flag.Int("runs", 3, "number of runs; the output has the medians")
	dir := flag.String("dir", os.TempDir(), "directory on the disk to measure on")
	flag.Parse()
	if w.Writes < w.Keys || w.Keys < putsOfOne || *runs < 1 {
		return fmt.Errorf("--keys is from %d to the number of --writes, and --runs at least 1", putsOfOne)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	temporary, err := os.MkdirTemp("", "logmesh-newcomer-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary) //nolint:errcheck // a temporary file
	program, err := build(ctx, temporary)
	if err != nil {
		return err
	}
	var mesh, etcd, ratios []float64
	for range *runs {
		seconds, err := joinLogmesh(ctx, program, w, *dir)
		if err != nil {
			return err
		}
		took, err := join(ctx, w, *dir)
		if err != nil {
			return fmt.Errorf("etcd: %w", err)
		}
		fmt.Fprintf(os.Stderr, "logmesh %.2f s, etcd %.2f s\n", seconds, took.Seconds())
		mesh, etcd, ratios = append(mesh, seconds), append(etcd, took.Seconds()), append(ratios, took.Seconds()/seconds)
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(table, "%d keys, %d writes\ts\tratio\n", w.Keys, w.Writes)
	_, _ = fmt.Fprintf(table, "logmesh\t%.2f\t\n", stage.Median(mesh))
	_, _ = fmt.Fprintf(table, "etcd\t%.2f\t%.1f\n", stage.Median(etcd), stage.Median(ratios))
	return table.Flush()
}

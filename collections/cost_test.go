//go:build unix

package collections_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

const (
	costRows   = 5000 // N
	costRounds = 5
	costCalls  = 100 // in a round, of an operation on a few rows
	costBar    = 2
)

// site is a node with one collection of n rows.
type site struct {
	b *testing.B
	m *machine.Machine
	h machine.Host
	n int

	fills []func()
	ops   []operation
}

// An operation runs one round, and returns the number of rows that it has returned or changed.
type operation struct {
	name    string
	prepare func() // before each round, not measured; may be nil
	round   func() (rows int)
}

// BenchmarkCost runs each operation of each collection on two nodes, with N and with 10 N rows on their disks. It reports the
// processor time of the process for each row that the operation returns or changes, and the ratio. It fails above the bar.
// Run it with -benchtime 1x.
func BenchmarkCost(b *testing.B) {
	for _, c := range costs {
		b.Run(c.name, func(b *testing.B) {
			var sites [2]*site
			for i, n := range []int{costRows, 10 * costRows} {
				s := &site{b: b, m: machine.New("m"), n: n}
				c.define(s)
				s.h = logmeshtest.New(b, 1, s.m).Member(0)
				for _, fill := range s.fills {
					fill()
				}
				sites[i] = s
			}
			for i, op := range sites[0].ops {
				b.Run(op.name, func(b *testing.B) {
					sites[0].b, sites[1].b = b, b
					var small, large []float64
					for range costRounds { // in turn, so that other work disturbs both alike
						small, large = append(small, op.measure(b)), append(large, sites[1].ops[i].measure(b))
					}
					ratio := median(large) / median(small)
					b.ReportMetric(0, "ns/op")
					b.ReportMetric(median(small), "ns/row")
					b.ReportMetric(ratio, "ratio")
					if ratio > costBar {
						b.Errorf("%.0f ns for each row with N rows, and %.1f times as much with 10 N", median(small), ratio)
					}
				})
			}
		})
	}
}

func median(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }

// measure returns the nanoseconds for each row.
func (op operation) measure(b *testing.B) float64 {
	if op.prepare != nil {
		op.prepare()
	}
	waitUntilIdle(b)
	began := processorTime()
	rows := op.round()
	return float64(processorTime()-began) / float64(rows)
}

// waitUntilIdle waits for the compactions and the garbage collection that earlier writes have begun.
func waitUntilIdle(b *testing.B) {
	const tick = 10 * time.Millisecond
	last := time.Duration(0)
	require.Eventually(b, func() bool {
		before := last
		last = processorTime()
		return last-before < tick/10
	}, time.Minute, tick, "the nodes do not become idle")
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func (s *site) ctx() context.Context { return s.b.Context() }
func (s *site) check(err error)      { require.NoError(s.b, err) }

func (s *site) update(f func(tx *machine.Tx)) {
	s.check(s.h.Update(s.ctx(), func(tx *machine.Tx) error { f(tx); return nil }))
}

// each calls f for the numbers from <= i < to, in large transactions.
func (s *site) each(from, to int, f func(tx *machine.Tx, i int)) {
	for ; from < to; from += 1000 {
		s.update(func(tx *machine.Tx) {
			for i := from; i < min(from+1000, to); i++ {
				f(tx, i)
			}
		})
	}
}

// fill calls f for each of the n rows, before the first operation.
func (s *site) fill(f func(tx *machine.Tx, i int)) {
	s.fills = append(s.fills, func() { s.each(0, s.n, f) })
}

func (s *site) add(name string, prepare func(), round func() int) {
	s.ops = append(s.ops, operation{name, prepare, round})
}

// calls adds an operation on one row. Its calls get different numbers below n, which are spread over all rows.
func (s *site) calls(name string, n int, f func(i int)) {
	next := 0
	s.add(name, nil, func() int {
		for range n {
			next++
			f(next * 7919 % s.n)
		}
		return n
	})
}

// read adds an operation that reads one row in a View of its own.
func (s *site) read(name string, f func(v machine.View, i int)) {
	s.calls(name, 10*costCalls, func(i int) {
		s.check(s.h.ViewLocal(s.ctx(), func(v machine.View) error { f(v, i); return nil }))
	})
}

// write adds an operation that changes one row in an Update of its own.
func (s *site) write(name string, f func(tx *machine.Tx, i int)) {
	s.calls(name, costCalls, func(i int) { s.update(func(tx *machine.Tx) { f(tx, i) }) })
}

// scan adds an iteration twice: for its first row, and for all rows.
func scan[K, V any](s *site, name string, f func(v machine.View, i int) iter.Seq2[K, V]) {
	s.read(name+"/first", func(v machine.View, i int) { head(f(v, i)) })
	s.add(name+"/all", nil, func() (rows int) {
		for i := 1; rows < 2*costRows; i++ {
			s.check(s.h.ViewLocal(s.ctx(), func(v machine.View) error {
				for range f(v, (s.n/2+i)%s.n) {
					rows++
				}
				return nil
			}))
		}
		return rows
	})
}

// whole adds an operation on all rows.
func (s *site) whole(name string, prepare func(), f func() error) {
	s.add(name, prepare, func() int { s.check(f()); return s.n })
}

// clear adds a Clear, which gets its rows back before each round.
func (s *site) clear(clear func(*machine.Tx)) {
	s.whole("Clear", func() { s.update(clear); s.fills[0]() }, func() error { s.update(clear); return nil })
}

func head[K, V any](all iter.Seq2[K, V]) (k K) {
	for k = range all {
		break
	}
	return k
}

func withoutValues[K any](all iter.Seq[K]) iter.Seq2[K, bool] {
	return func(yield func(K, bool) bool) { all(func(k K) bool { return yield(k, true) }) }
}

func keyOf(i int) string { return fmt.Sprintf("%08d", i) }

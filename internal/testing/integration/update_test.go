package integration_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/logmeshtest"
	"github.com/logmesh/logmesh/machine"
)

// On each node, an Update commits although all nodes write what it reads, by Updates and by Calls, for as long as it
// runs.
func TestSlowUpdates(t *testing.T) {
	t.Parallel()
	shop := machine.New("shop")
	stock, report := collections.NewMap[int, int](shop, "stock"), collections.NewMap[int, int](shop, "report")
	sell := func(tx *machine.Tx, item int) (int, error) {
		n, _ := stock.Get(tx, item)
		stock.Set(tx, item, n+1)
		return n + 1, nil
	}
	byCall := machine.Define(shop, "sell", sell)
	const nodes = 3
	g := logmeshtest.New(t, nodes, shop)
	var sellers sync.WaitGroup
	defer sellers.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for i := range nodes {
		sellers.Go(func() {
			for ctx.Err() == nil {
				_ = g.Member(i).Update(ctx, func(tx *machine.Tx) error { _, err := sell(tx, i); return err })
				_, _ = byCall.Call(ctx, g.Member(i), nodes+i)
			}
		})
	}
	total := func(v machine.View) (sum int) {
		for _, n := range stock.All(v) {
			sum += n
		}
		return sum
	}
	results := make(chan error, nodes)
	for i := range nodes {
		go func() {
			results <- g.Member(i).Update(ctx, func(tx *machine.Tx) error {
				sum := total(tx)
				wait, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
				defer cancel()
				_ = g.Member(i).ViewLocal(wait, func(v machine.View) error { // until there is a conflict
					if total(v) == sum {
						return machine.NotYet
					}
					return nil
				})
				report.Set(tx, i, sum)
				return nil
			})
		}()
	}
	for range nodes {
		require.NoError(t, <-results)
	}
}

// A transaction that is too large says so through a follower, wherever it is found out.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	m := machine.New("m")
	cell := collections.NewCell[[]byte](m, "cell")
	grow := machine.Define(m, "grow", func(tx *machine.Tx, b []byte) ([]byte, error) {
		cell.Set(tx, append(b, b...))
		return b, nil
	})
	g := logmeshtest.New(t, 3, m)
	g.Lead(0)
	for _, size := range []int{400 << 10, 600 << 10, 2 << 20} { // the entry, the writes, the argument
		_, err := grow.Call(t.Context(), g.Member(1), make([]byte, size))
		require.ErrorIs(t, err, machine.ErrTooLarge, size)
	}
	err := g.Member(1).Update(t.Context(), func(tx *machine.Tx) error { cell.Set(tx, make([]byte, 2<<20)); return nil })
	require.ErrorIs(t, err, machine.ErrTooLarge)
}

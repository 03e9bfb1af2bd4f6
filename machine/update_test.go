package machine_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// shop is a group whose stock changes all the time, by Updates and by a procedure.
type shop struct {
	machine.Host
	stock  *collections.Map[int, int]
	report *collections.Map[int, int]
	sell   *machine.Procedure[int, int]
	sold   [2]atomic.Int64 // by Updates and by the procedure
}

func openShop(t *testing.T) *shop {
	m := machine.New("shop")
	s := &shop{stock: collections.NewMap[int, int](m, "stock"), report: collections.NewMap[int, int](m, "report")}
	add := func(tx *machine.Tx, item int) (int, error) {
		n, _ := s.stock.Get(tx, item)
		s.stock.Set(tx, item, n+1)
		return n, nil
	}
	s.sell = machine.Define(m, "sell", add)
	s.Host = machinetest.New(m)
	ctx, stop := context.WithCancel(t.Context())
	var sellers sync.WaitGroup
	t.Cleanup(func() { stop(); sellers.Wait() })
	for i := range 2 {
		for item := range 3 {
			sellers.Go(func() {
				for ctx.Err() == nil {
					if i == 0 {
						_ = s.Update(ctx, func(tx *machine.Tx) error { _, err := add(tx, item); return err })
					} else {
						_, _ = s.sell.Call(ctx, s, item)
					}
					s.sold[i].Add(1)
					time.Sleep(time.Millisecond) // in a bubble
				}
			})
		}
	}
	return s
}

// requireSales requires that all sell 100 items within 100 ms.
func (s *shop) requireSales(t *testing.T) {
	before := [2]int64{s.sold[0].Load(), s.sold[1].Load()}
	time.Sleep(100 * time.Millisecond) // in a bubble
	for i := range before {
		require.Greater(t, s.sold[i].Load(), before[i]+100)
	}
}

// total writes the number of sold items, and takes a while for that.
func (s *shop) total(tx *machine.Tx, report int, d time.Duration) (sum int) {
	for _, n := range s.stock.All(tx) {
		sum += n
	}
	time.Sleep(d) // in a bubble
	s.report.Set(tx, report, sum)
	return sum
}

// An Update that is slower than the writers of the rows that it reads commits, also if it is not the only one, and the
// writers go on.
func TestSlowUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openShop(t)
		done := make(chan int)
		for i := range 4 {
			go func() {
				runs := 0
				_ = s.Update(t.Context(), func(tx *machine.Tx) error { runs++; s.total(tx, i, 50*time.Millisecond); return nil })
				done <- runs
			}()
		}
		began := time.Now()
		for range 4 {
			require.LessOrEqual(t, <-done, 6)
		}
		require.Less(t, time.Since(began), time.Second)
		s.requireSales(t)
	})
}

// Slow Updates that change what the others read commit one after the other.
func TestSlowUpdatesOfOneRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openShop(t)
		const updates = 5
		done := make(chan error)
		for range updates {
			go func() {
				done <- s.Update(t.Context(), func(tx *machine.Tx) error {
					n, _ := s.stock.Get(tx, 0)
					count, _ := s.report.Get(tx, 0)
					time.Sleep(100 * time.Millisecond) // in a bubble
					s.stock.Set(tx, 0, n)
					s.report.Set(tx, 0, count+1)
					return nil
				})
			}()
		}
		began := time.Now()
		for range updates {
			require.NoError(t, <-done)
		}
		require.Less(t, time.Since(began), 3*time.Second)
		require.NoError(t, s.View(t.Context(), func(v machine.View) error {
			n, _ := s.report.Get(v, 0)
			require.Equal(t, updates, n)
			return nil
		}))
	})
}

// If the context of a slow Update ends, the error names the reason, and nobody waits for its turn.
func TestSlowUpdateEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openShop(t)
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		err := s.Update(ctx, func(tx *machine.Tx) error { s.total(tx, 0, time.Second); return nil })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "ran 3 times, and each time others had changed rows that it read")
		synctest.Wait()
		s.requireSales(t)
	})
}

// A slow Update that writes nothing, or fails, returns after the second run at the latest.
func TestSlowUpdateWithoutWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, errEmpty := openShop(t), errors.New("empty")
		for fails := 1; fails <= 2; fails++ { // the run that returns the error
			runs := 0
			require.ErrorIs(t, s.Update(t.Context(), func(tx *machine.Tx) error {
				runs++
				s.total(tx, 0, 50*time.Millisecond)
				if runs >= fails {
					return errEmpty
				}
				return nil
			}), errEmpty)
			require.Equal(t, 2, runs)
		}
	})
}

// far is a group whose leader is 400 ms away.
type far struct{ state.Backend }

func (f far) Execute(ctx context.Context, request []byte) (state.Outcome, error) {
	time.Sleep(400 * time.Millisecond)       // in a bubble
	defer time.Sleep(400 * time.Millisecond) // in a bubble
	return f.Backend.Execute(ctx, request)
}

// The reservation of an Update at a far node lasts until the Update comes again.
func TestFarUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, runs := openShop(t), 0
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.NoError(t, machine.NewHost(far{s.Host.(state.Backend)}).Update(ctx, func(tx *machine.Tx) error { runs++; s.total(tx, 0, 0); return nil }))
		require.Equal(t, 4, runs)
		s.requireSales(t)
	})
}

// busy is a group in which every Update conflicts. The leader does not know reservations.
type busy struct {
	state    *state.State
	machines *state.Machines
	calls    int
}

func (b *busy) State() *state.State           { return b.state }
func (b *busy) Machines() *state.Machines     { return b.machines }
func (b *busy) Now() time.Time                { return time.Now() }
func (b *busy) Confirm(context.Context) error { return nil }

func (b *busy) Execute(_ context.Context, request []byte) (state.Outcome, error) {
	if bytes.Equal(request, (&state.Request{Procedure: state.NeedsReserve}).Append(nil)) {
		b.calls++
		return state.Outcome{Result: state.ResultOlder}, nil
	}
	return state.Outcome{Result: state.ResultConflict}, nil
}

// An Update that conflicts on and on asks once for another leader.
func TestLeaderWithoutReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		count := collections.NewCell[int](m, "count")
		all, err := machine.Collect([]*machine.Machine{m})
		require.NoError(t, err)
		s, err := state.Open(state.NewMemory())
		require.NoError(t, err)
		b := &busy{state: s, machines: all}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, machine.NewHost(b).Update(ctx, func(tx *machine.Tx) error {
			n, _ := count.Get(tx)
			time.Sleep(10 * time.Millisecond) // in a bubble
			count.Set(tx, n+1)
			return nil
		}), context.DeadlineExceeded)
		synctest.Wait()
		require.Equal(t, 1, b.calls)
	})
}

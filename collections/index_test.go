package collections_test

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// keysIn returns the keys of an iteration.
func keysIn[K, V any](rows iter.Seq2[K, V]) []K {
	keys := []K{}
	for k := range rows {
		keys = append(keys, k)
	}
	return keys
}

// tryUpdate returns the error of a transaction.
func tryUpdate(t *testing.T, g machine.Host, f func(*machine.Tx)) error {
	return g.Update(t.Context(), func(tx *machine.Tx) error { f(tx); return nil })
}

func byValue[K, V any](_ K, x V) V { return x }

// twoPrograms returns a group, and the map m.rows in a program that gets an index and in one that does not.
func twoPrograms[K comparable, V any](of ...any) (g machine.Host, rows, old *collections.Map[K, V]) {
	m := machine.New("m")
	return machinetest.New(m), collections.NewMap[K, V](m, "rows", of...), collections.NewMap[K, V](machine.New("m"), "rows", of...)
}

// After random writes with and without an index, it has no wrong row. After Build, it has all rows and no other entry.
func TestIndexBesideOtherPrograms(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			g, rows, old := twoPrograms[int, int]()
			x := collections.NewIndex(rows, "x", byValue)
			other := collections.NewMap[int, int](machine.New("m"), "rows")
			if seed%2 == 0 { // an earlier function of the index
				collections.NewIndex(other, "x", func(_, n int) int { return n + 1 })
			} else {
				collections.NewIndex(other, "x", func(_, n int) string { return fmt.Sprint(n) })
			}
			for step := range 200 {
				m, k, n := []*collections.Map[int, int]{rows, old, other}[r.IntN(3)], r.IntN(20)-10, r.IntN(5)-2
				update(t, g, func(tx *machine.Tx) {
					switch op := r.IntN(40); {
					case op == 0:
						m.Clear(tx)
					case op < 8:
						m.Delete(tx, k)
					case op < 18:
						m.SetFor(tx, k, n, time.Duration(r.IntN(20))*time.Hour+time.Minute)
					case op < 24:
						m.Replace(tx, k, n)
					default:
						m.Set(tx, k, n)
					}
				})
				view(t, g, func(v machine.View) {
					for k := range x.Get(v, n) {
						stored, _ := old.Get(v, k)
						require.Equal(t, n, stored)
					}
				})
				if step%20 < 19 {
					continue
				}
				require.NoError(t, x.Build(t.Context(), g))
				time.Sleep(5 * time.Hour) // in a bubble
				count := 0
				view(t, g, func(v machine.View) {
					all := maps.Collect(old.All(v))
					want := append([]int{}, slices.SortedFunc(maps.Keys(all), func(a, b int) int { return cmp.Or(all[a]-all[b], a-b) })...)
					require.Equal(t, want, keysIn(x.All(v)))
					count = len(want)
				})
				require.Equal(t, 2*count, rowsOf(t, g, "rows"))
			}
		})
	}
}

func TestIndexPages(t *testing.T) {
	g, rows, _ := twoPrograms[int, int]()
	x := collections.NewIndex(rows, "x", byValue)
	collections.NewIndex(rows, "y", byValue) // its entries follow
	update(t, g, func(tx *machine.Tx) {
		for k, n := range map[int]int{9: -1, -2: 5, -1: 5, 0: 5, 1: 5, -7: 6} {
			rows.Set(tx, k, n)
		}
	})
	view(t, g, func(v machine.View) {
		all := []int{9, -2, -1, 0, 1, -7}
		backward := func(keys []int) []int { keys = slices.Clone(keys); slices.Reverse(keys); return keys }
		require.Equal(t, all, keysIn(x.All(v)))
		require.Equal(t, backward(all), keysIn(x.Backward(v)))
		require.Equal(t, backward(all[1:5]), keysIn(x.GetBackward(v, 5)))
		require.Equal(t, all[1:], keysIn(x.From(v, 5)))
		require.Equal(t, all[1:], keysIn(x.From(v, 0, 100)))
		require.Equal(t, all[:1], keysIn(x.Before(v, 5)))
		for i, k := range all {
			n, _ := rows.Get(v, k)
			require.Equal(t, all[i:], keysIn(x.From(v, n, k)))
			require.Equal(t, backward(all[:i]), keysIn(x.Before(v, n, k)))
		}
		require.Panics(t, func() { x.From(v, 5, 1, 2) })
	})
}

// The entries of the releases have an empty struct as data.
func TestEntryOfRelease(t *testing.T) {
	g, rows, old := twoPrograms[string, string]()
	x := collections.NewUniqueIndex(rows, "x", byValue)
	update(t, g, func(tx *machine.Tx) {
		old.Set(tx, "k", "a")
		machine.StateTx(tx).Set(state.Prefix("m", "rows")+"\x7f\x00x\x00\x01a\x00\x01k\x00\x01", []byte{0xa0}, 0)
	})
	view(t, g, func(v machine.View) { require.Equal(t, []string{"k"}, keysIn(x.Get(v, "a"))) })
	require.ErrorIs(t, tryUpdate(t, g, func(tx *machine.Tx) { rows.Set(tx, "l", "a") }), collections.ErrDuplicate)
}

func TestUnique(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		rows, old := collections.NewMap[int, string](m, "rows"), collections.NewMap[int, string](machine.New("m"), "rows")
		collections.NewUniqueIndex(rows, "x", byValue)
		take := machine.Define(m, "take", func(tx *machine.Tx, k int) (bool, error) { rows.Set(tx, k, "a"); return true, nil })
		g := machinetest.New(m)
		refused := func(f func(*machine.Tx)) {
			t.Helper()
			require.ErrorIs(t, tryUpdate(t, g, f), collections.ErrDuplicate)
		}
		update(t, g, func(tx *machine.Tx) {
			rows.Set(tx, 1, "a")
			rows.Set(tx, 2, "b")
			rows.Set(tx, 3, "")
			rows.Set(tx, 4, "")
		})
		update(t, g, func(tx *machine.Tx) { rows.Set(tx, 1, "a"); rows.Set(tx, 5, "ab") })
		refused(func(tx *machine.Tx) { rows.Set(tx, 3, "a") })
		refused(func(tx *machine.Tx) { rows.Set(tx, 3, "c"); rows.Set(tx, 4, "c") })
		refused(func(tx *machine.Tx) { rows.Set(tx, 3, "a"); rows.Set(tx, 3, "a") })
		_, err := take.Call(t.Context(), g, 3)
		require.ErrorIs(t, err, collections.ErrDuplicate)
		require.EqualError(t, err, `m.rows: index "x": row 3: two rows have the same value in a unique index`)
		require.Equal(t, 10, rowsOf(t, g, "rows"))

		update(t, g, func(tx *machine.Tx) { rows.Set(tx, 1, "b"); rows.Set(tx, 2, "a") })
		update(t, g, func(tx *machine.Tx) { rows.Set(tx, 3, "a"); rows.Delete(tx, 3) })
		update(t, g, func(tx *machine.Tx) { rows.Set(tx, 3, "a"); rows.Delete(tx, 2) })

		update(t, g, func(tx *machine.Tx) { old.Set(tx, 3, "z"); old.Delete(tx, 1) }) // stale entries hold no value
		update(t, g, func(tx *machine.Tx) { rows.Set(tx, 6, "a"); rows.SetFor(tx, 7, "b", time.Minute) })
		refused(func(tx *machine.Tx) { rows.Set(tx, 8, "b") })
		time.Sleep(time.Minute + 1) // in a bubble
		update(t, g, func(tx *machine.Tx) { rows.Set(tx, 8, "b") })
		update(t, g, func(tx *machine.Tx) { rows.Clear(tx); rows.Set(tx, 9, "b") })
	})
}

// Of several Updates that find a value free, one commits.
func TestUniqueAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, rows, _ := twoPrograms[int, string]()
		collections.NewUniqueIndex(rows, "x", byValue)
		var wg sync.WaitGroup
		errs := make([]error, 8)
		for k := range errs {
			wg.Go(func() {
				errs[k] = tryUpdate(t, g, func(tx *machine.Tx) { rows.Set(tx, k, "a"); time.Sleep(time.Second) })
			})
		}
		wg.Wait()
		errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
		require.Len(t, errs, 7)
		for _, err := range errs {
			require.ErrorIs(t, err, collections.ErrDuplicate)
		}
		require.Equal(t, 2, rowsOf(t, g, "rows"))
	})
}

func TestBuildFindsDuplicates(t *testing.T) {
	g, rows, old := twoPrograms[int, string]()
	x := collections.NewUniqueIndex(rows, "x", byValue)
	nonUnique := collections.NewIndex(collections.NewMap[int, string](machine.New("m"), "rows"), "x", byValue)
	built := func() (is bool) { view(t, g, func(v machine.View) { is = x.Built(v) }); return is }
	update(t, g, func(tx *machine.Tx) {
		for k := range 2500 {
			old.Set(tx, k, fmt.Sprint(k%2499))
		}
		old.Set(tx, -1, "")
		old.Set(tx, -2, "")
	})
	require.False(t, built())
	require.EqualError(t, x.Build(t.Context(), g), `m.rows: index "x": rows 0 and 2499: two rows have the same value in a unique index`)
	require.NoError(t, nonUnique.Build(t.Context(), g))
	require.False(t, built())
	view(t, g, func(v machine.View) { require.Equal(t, []int{0, 2499}, keysIn(x.Get(v, "0"))) })
	update(t, g, func(tx *machine.Tx) { rows.Set(tx, 0, "0") })
	update(t, g, func(tx *machine.Tx) { rows.Delete(tx, 0) })
	require.NoError(t, x.Build(t.Context(), g))
	require.True(t, built())

	before := logIndex(t, g)
	require.NoError(t, x.Build(t.Context(), g))
	require.Equal(t, before, logIndex(t, g), "a second Build writes")
	update(t, g, rows.Clear)
	require.True(t, built())
	update(t, g, func(tx *machine.Tx) { old.Set(tx, 1, "a"); old.Set(tx, 2, "a") })
	require.ErrorIs(t, x.Build(t.Context(), g), collections.ErrDuplicate)
	require.False(t, built())
}

func logIndex(t *testing.T, g machine.Host) (index uint64) {
	view(t, g, func(v machine.View) { index = uint64(v.Index()) })
	return index
}

func recordCount(t *testing.T, g machine.Host) (n int) {
	view(t, g, func(v machine.View) {
		machine.StateTx(v).Scan(state.RecordTable, state.End(state.RecordTable), false, func(string, []byte) bool { n++; return true })
	})
	return n
}

func TestClearOfBuiltMapWithKeys(t *testing.T) {
	g, rows, _ := twoPrograms[int, string]("room")
	x := collections.NewIndex(rows, "x", byValue)
	require.NoError(t, x.Build(t.Context(), g))
	view(t, g, func(v machine.View) { require.True(t, x.Built(v)) })
	update(t, g, rows.Clear)
	require.Zero(t, recordCount(t, g))
}

// A row that is too long for an index keeps no other row out of it, and can be rewritten and deleted.
func TestValueTooLongForIndex(t *testing.T) {
	g, rows, old := twoPrograms[int, order2]()
	x := collections.NewIndex(rows, "x", func(_ int, o order2) string { return o.Owner })
	long := order2{Owner: strings.Repeat("x", 70_000)}
	require.ErrorIs(t, tryUpdate(t, g, func(tx *machine.Tx) { rows.Set(tx, 1, long) }), machine.ErrTooLarge)
	update(t, g, func(tx *machine.Tx) { old.Set(tx, 1, long); old.Set(tx, 2, order2{}) })
	err := x.Build(t.Context(), g)
	require.ErrorIs(t, err, machine.ErrTooLarge)
	require.ErrorContains(t, err, "row 1 ")
	view(t, g, func(v machine.View) { require.Equal(t, []int{2}, keysIn(x.All(v))) })
	require.NoError(t, rows.Rewrite(t.Context(), g, "", func(_ int, o *order2) error { o.State = "new"; return nil }))
	update(t, g, func(tx *machine.Tx) { rows.Delete(tx, 1) })
	require.NoError(t, x.Build(t.Context(), g))
}

// The largest transactions of the releases fit, although their entries have one byte of data.
func TestLargestTransactionWithIndex(t *testing.T) {
	for _, lifetime := range []time.Duration{0, time.Hour} {
		m := machine.New("m")
		rows := collections.NewMap[int, int](m, "rows")
		x := collections.NewIndex(rows, "x", byValue)
		set := func(tx *machine.Tx, k int) { rows.Set(tx, k, 0) }
		// A row has a key of 20 bytes, and its entry one of 31. Each has a byte of data, and counts 8 more.
		n := state.MaxWrites / (20 + 31 + 2*9)
		if lifetime != 0 { // each takes 13 bytes besides its key in the log
			set, n = func(tx *machine.Tx, k int) { rows.SetFor(tx, k, 0, lifetime) }, (codec.MaxCommand-100)/(20+31+2*13)
		}
		fill := machine.Define(m, "fill", func(tx *machine.Tx, n int) (bool, error) {
			for k := range n {
				set(tx, k)
			}
			return true, nil
		})
		g := machinetest.New(m)
		update(t, g, func(tx *machine.Tx) { set(tx, 0) }) // and the schema
		_, err := fill.Call(t.Context(), g, n)
		require.NoError(t, err)
		update(t, g, func(tx *machine.Tx) {
			for k := range n {
				set(tx, k)
			}
		})
		view(t, g, func(v machine.View) { require.Len(t, keysIn(x.Get(v, 0)), n) })
		_, err = fill.Call(t.Context(), g, n+10)
		require.ErrorIs(t, err, machine.ErrTooLarge)
	}
}

// A duplicate rejects a procedure, also if it runs as an Update because the leader lacks it.
func TestUniqueInProcedureThatTheLeaderLacks(t *testing.T) {
	m := machine.New("m")
	rows := collections.NewMap[int, string](m, "rows")
	collections.NewUniqueIndex(rows, "x", byValue)
	take := machine.Define(m, "take", func(tx *machine.Tx, k int) (bool, error) { rows.Set(tx, k, "a"); return true, nil })
	g := machinetest.New(machine.New("m"))
	_, err := take.Call(t.Context(), g, 1)
	require.NoError(t, err)
	taken, err := take.Call(t.Context(), g, 2)
	require.ErrorIs(t, err, collections.ErrDuplicate)
	require.ErrorAs(t, err, new(*machine.RejectedError))
	require.False(t, taken)
}

// Indexes with one name share their entries, which would let a duplicate pass.
func TestNameOfUniqueIndex(t *testing.T) {
	rows := collections.NewMap[int, string](machine.New("m"), "rows")
	by := func(_ int, s string) string { return s }
	collections.NewUniqueIndex(rows, "a", by)
	collections.NewIndex(rows, "b", by)
	require.Panics(t, func() { collections.NewIndex(rows, "a", by) })
	require.Panics(t, func() { collections.NewUniqueIndex(rows, "b", by) })
	require.NotPanics(t, func() { collections.NewIndex(rows, "b", by) }, "the releases allow it")
}

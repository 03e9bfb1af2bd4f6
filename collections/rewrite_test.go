package collections_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sort"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
)

// slowHost takes a time between the end of an Update's function and its commit.
type slowHost struct {
	machine.Host
	delay time.Duration
}

func (h slowHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	return h.Host.Update(ctx, func(tx *machine.Tx) error { defer time.Sleep(h.delay); return f(tx) }) // in a bubble
}

var errCrash = errors.New("crash")

// crashingHost commits a number of Updates, and loses the answer to the last.
type crashingHost struct {
	machine.Host
	left int
}

func (h *crashingHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	err := h.Host.Update(ctx, f)
	if h.left--; err == nil && h.left == 0 {
		return errCrash
	}
	return err
}

func addOne(_ int, n *int) error { *n++; return nil }

// fillZeros writes the keys from 0 up to n.
func fillZeros(t *testing.T, g machine.Host, rows *collections.Map[int, int], n int) {
	update(t, g, func(tx *machine.Tx) {
		for k := range n {
			rows.Set(tx, k, 0)
		}
	})
}

func TestRewriteOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, rows, _ := twoPrograms[int, int]()
		x := collections.NewIndex(rows, "x", byValue)
		fillZeros(t, g, rows, 3500)
		allAre := func(n int) {
			t.Helper()
			view(t, g, func(v machine.View) { require.Len(t, keysIn(x.Get(v, n)), 3500) })
			require.Equal(t, 7000, rowsOf(t, g, "rows"))
		}
		for range 4 {
			require.ErrorIs(t, rows.Rewrite(t.Context(), &crashingHost{g, 1}, "crashes", addOne), errCrash)
		}
		allAre(1)
		require.NoError(t, rows.Rewrite(t.Context(), g, "crashes", addOne))
		allAre(1)

		var wg sync.WaitGroup
		for i := range 3 {
			wg.Go(func() {
				if err := rows.Rewrite(t.Context(), slowHost{g, time.Duration(5+i) * time.Millisecond}, "at once", addOne); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		allAre(2)

		require.Equal(t, errCrash, rows.Rewrite(t.Context(), g, "fails", func(k int, n *int) error {
			if *n++; k == 1500 {
				return errCrash
			}
			return nil
		}))
		require.NoError(t, rows.Rewrite(t.Context(), g, "fails", addOne))
		allAre(3)
		require.NoError(t, rows.Rewrite(t.Context(), g, "", addOne))
		allAre(4)
		require.Equal(t, 3, recordCount(t, g))
	})
}

// A slow Rewrite ends beside writers that change its rows and append others, and they wait for little.
func TestRewriteBesideWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 500
		g, rows, _ := twoPrograms[int, int]()
		fillZeros(t, g, rows, n)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var (
			wg      sync.WaitGroup
			added   [n]int
			longest time.Duration
		)
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				began, k := time.Now(), i*37%n
				err := tryUpdate(t, g, func(tx *machine.Tx) {
					x, _ := rows.Get(tx, k)
					rows.Set(tx, k, x+2)
					rows.Set(tx, n+i, 0)
				})
				if err != nil {
					t.Error(err)
				}
				added[k] += 2
				longest = max(longest, time.Since(began))
				time.Sleep(time.Millisecond)
			}
		})
		err := rows.Rewrite(ctx, g, "slow", func(k int, n *int) error { time.Sleep(10 * time.Millisecond); return addOne(k, n) })
		cancel()
		wg.Wait()
		require.NoError(t, err)
		require.Less(t, longest, 200*time.Millisecond)
		view(t, g, func(v machine.View) {
			for k := range n {
				x, _ := rows.Get(v, k)
				require.Equal(t, added[k]+1, x, k)
			}
		})
	})
}

// Replace, Rewrite, Build and Trim change no expiry, however long their Updates take.
func TestLifetimesAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, rows, _ := twoPrograms[int, order]()
		wide := collections.NewMap[int, order2](machine.New("m"), "rows")
		x := collections.NewIndex(rows, "x", func(_ int, o order) string { return o.State })
		update(t, g, func(tx *machine.Tx) {
			wide.SetFor(tx, 1, order2{"a", "ada"}, time.Hour)
			wide.SetFor(tx, 2, order2{"a", "bob"}, time.Hour)
			wide.Set(tx, 3, order2{"a", "eve"})
		})
		end, slow := time.Now().Add(time.Hour), slowHost{g, time.Second}
		require.NoError(t, x.Build(t.Context(), slow))
		require.NoError(t, rows.Rewrite(t.Context(), slow, "b", func(_ int, o *order) error { o.State = "b"; return nil }))
		view(t, g, func(v machine.View) {
			require.Equal(t, map[int]order2{1: {"b", "ada"}, 2: {"b", "bob"}, 3: {"b", "eve"}}, maps.Collect(wide.All(v)))
		})
		require.NoError(t, rows.Trim(t.Context(), slow, "Owner"))
		update(t, slow, func(tx *machine.Tx) {
			rows.Replace(tx, 1, order{"c"})
			rows.Replace(tx, 1, order{"d"})
			rows.Replace(tx, 4, order{"d"})
			rows.SetFor(tx, 5, order{"c"}, time.Minute)
			rows.Replace(tx, 5, order{"d"})
		})
		view(t, g, func(v machine.View) {
			for k, want := range map[int]time.Duration{1: time.Until(end), 2: time.Until(end), 3: 0, 4: 0, 5: time.Minute, 6: 0} {
				left, ok := rows.Lifetime(v, k)
				require.Equal(t, want, left, k)
				require.Equal(t, k != 6, ok)
			}
		})
		time.Sleep(time.Until(end) - time.Millisecond) // in a bubble
		require.Equal(t, 8, rowsOf(t, g, "rows"))
		update(t, slow, func(tx *machine.Tx) { rows.Replace(tx, 1, order{"late"}) }) // it runs again, for a new row
		update(t, g, func(tx *machine.Tx) { rows.Delete(tx, 1) })
		require.Equal(t, 4, rowsOf(t, g, "rows"))
	})
}

// The largest rows that Set accepts can be indexed, rewritten, trimmed and deleted.
func TestLargestRows(t *testing.T) {
	type wide struct {
		N    int
		Data []byte
		Old  bool
	}
	type narrow struct {
		N    int
		Data []byte
	}
	for _, keySize := range []int{10_000, 65_000} {
		g, rows, _ := twoPrograms[string, narrow]()
		old := collections.NewMap[string, wide](machine.New("m"), "rows")
		key := func(i int) string { return strings.Repeat("k", keySize) + fmt.Sprint(i) }
		set := func(i, size int) error {
			return tryUpdate(t, g, func(tx *machine.Tx) { old.Set(tx, key(i), wide{Data: make([]byte, size)}) })
		}
		require.NoError(t, set(0, 0))
		largest := sort.Search(2<<20, func(size int) bool { return set(1, size) != nil }) - 1
		for i, size := range []int{0, largest, largest, 0, 0, largest} {
			require.NoError(t, set(i, size))
		}
		withIndex := collections.NewMap[string, narrow](machine.New("m"), "rows")
		x := collections.NewIndex(withIndex, "x", func(_ string, r narrow) int { return r.N })
		if keySize == 10_000 { // there is room for two entries
			rows = withIndex
			require.NoError(t, x.Build(t.Context(), g))
		}
		var err error
		for err = errCrash; errors.Is(err, errCrash); {
			err = rows.Rewrite(t.Context(), &crashingHost{g, 3}, "add", func(_ string, r *narrow) error { r.N++; return nil })
		}
		require.NoError(t, err)
		if rows != withIndex {
			rows = withIndex
			require.NoError(t, x.Build(t.Context(), g))
		}
		require.NoError(t, rows.Trim(t.Context(), g, "Old"))
		view(t, g, func(v machine.View) { require.Len(t, keysIn(x.Get(v, 1)), 6) })
		require.Equal(t, 2, recordCount(t, g))

		err = rows.Rewrite(t.Context(), g, "", func(_ string, r *narrow) error { r.Data = append(r.Data, make([]byte, 100)...); return nil })
		require.ErrorIs(t, err, machine.ErrTooLarge)
		require.ErrorContains(t, err, "m.rows: row k")
		require.NoError(t, rows.DeletePrefix(t.Context(), g, "k"))
		require.Zero(t, rowsOf(t, g, "rows"))
	}
}

// Trim can be repeated, and stops if a newer program adds a field meanwhile.
func TestTrimAgain(t *testing.T) {
	type order3 struct{ State, Owner, Note string }
	g, rows, _ := twoPrograms[int, order]()
	wide, newer := collections.NewMap[int, order2](machine.New("m"), "rows"), collections.NewMap[int, order3](machine.New("m"), "rows")
	fill := func(tx *machine.Tx) {
		for k := range 1500 {
			wide.Set(tx, k, order2{"new", "ada"})
		}
	}
	update(t, g, fill)
	require.ErrorIs(t, rows.Trim(t.Context(), &crashingHost{g, 1}, "Owner"), errCrash)
	for range 2 {
		require.NoError(t, rows.Trim(t.Context(), g, "Owner"))
	}
	update(t, g, fill)
	h := &hookedHost{g, func() { update(t, g, func(tx *machine.Tx) { newer.Set(tx, 1499, order3{Note: "keep"}) }) }}
	require.ErrorContains(t, rows.Trim(t.Context(), h, "Owner"), `["Note" "Owner"]`)
	view(t, g, func(v machine.View) { o, _ := newer.Get(v, 1499); require.Equal(t, "keep", o.Note) })
}

// Programs of 0.1.0 store no schema, so it may lack fields of the rows.
func TestFieldsThatTheSchemaLacks(t *testing.T) {
	g, rows, _ := twoPrograms[int, order]()
	wide := collections.NewMap[int, order2](machine.New("m"), "rows")
	update(t, g, func(tx *machine.Tx) {
		wide.Set(tx, 1, order2{"a", "ada"})
		machine.StateTx(tx).Delete(state.SchemaKey("m", "rows", 0, 0))
	})
	require.NoError(t, rows.Rewrite(t.Context(), g, "", func(_ int, o *order) error { o.State = "b"; return nil }))
	require.ErrorContains(t, rows.Trim(t.Context(), g, "Other"), "lacks the fields []")
	view(t, g, func(v machine.View) { o, _ := wide.Get(v, 1); require.Equal(t, order2{"b", "ada"}, o) })
}

// An element that moves while Trim runs loses its field, too.
func TestTrimOfMovingList(t *testing.T) {
	g, v1, v2 := versions()
	list, wide := collections.NewList[order](v1, "list"), collections.NewList[order2](v2, "list")
	update(t, g, func(tx *machine.Tx) {
		for range 1500 {
			wide.Append(tx, order2{"new", "ada"})
		}
	})
	move := sync.OnceFunc(func() {
		update(t, g, func(tx *machine.Tx) { list.Insert(tx, 1400, order{}) }) // the last element moves behind the end
	})
	require.NoError(t, list.Trim(t.Context(), &hookedHost{g, move}, "Owner"))
	view(t, g, func(v machine.View) {
		for i, o := range wide.From(v, 0) {
			require.Empty(t, o.Owner, i)
		}
	})
}

// hookedHost calls a function after each Update.
type hookedHost struct {
	machine.Host
	after func()
}

func (h *hookedHost) Update(ctx context.Context, f func(*machine.Tx) error) error {
	defer h.after()
	return h.Host.Update(ctx, f)
}

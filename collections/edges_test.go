package collections_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// Types of which CBOR would leave something out.
func TestTypesThatLoseData(t *testing.T) {
	type secret struct {
		Name string `json:"name"`
		Hash string `json:"-"`
	}
	type hidden struct{ _ string }
	m := machine.New("m")
	require.PanicsWithValue(t,
		`collections: m.a: the field Hash of collections_test.secret has the tag json:"-", which CBOR obeys, too: add a cbor tag with a name, or with "-"`,
		func() { collections.NewMap[string, secret](m, "a") })
	require.Panics(t, func() { collections.NewCell[map[string][]*secret](m, "b") })
	require.Panics(t, func() { collections.NewCell[struct{ Of hidden }](m, "c") })
	require.Panics(t, func() { collections.NewQueue[secret](m, "jobs") })
	require.Panics(t, func() { machine.Define(m, "d", func(*machine.Tx, hidden) (int, error) { return 0, nil }) })
	type fine struct {
		Rate  *big.Rat
		At    time.Time
		Hash  string `cbor:"hash" json:"-"`
		Cache hidden `cbor:"-"`
		Any   any
		Next  *fine
	}
	collections.NewCell[fine](m, "e")
}

// A type that has only a text form.
func TestRat(t *testing.T) {
	m := machine.New("m")
	prices := collections.NewMap[string, *big.Rat](m, "prices")
	g := machinetest.New(m)
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { prices.Set(tx, "tea", big.NewRat(5, 2)); return nil }))
	require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
		got, _ := prices.Get(v, "tea")
		require.Equal(t, "5/2", got.String())
		return nil
	}))
}

// A caller may change a value that Get has returned. The row stays as it is.
func TestValuesAreTheCallers(t *testing.T) {
	type row struct {
		Data []byte
		Any  any
	}
	m := machine.New("m")
	data, rows := collections.NewMap[int, []byte](m, "data"), collections.NewMap[int, row](m, "rows")
	g := machinetest.New(m)
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
		data.Set(tx, 1, []byte("tea"))
		rows.Set(tx, 1, row{[]byte("tea"), []byte("tea")})
		return nil
	}))
	for range 2 {
		require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
			x, _ := data.Get(v, 1)
			r, _ := rows.Get(v, 1)
			for _, got := range [][]byte{x, r.Data, r.Any.([]byte)} { //nolint:forcetypeassert // a wrong type fails the test
				require.Equal(t, "tea", string(got))
				copy(got, "xxx")
			}
			return nil
		}))
	}
}

func TestBuildWithLongKeys(t *testing.T) {
	m := machine.New("m")
	pages := collections.NewMap[string, int](m, "pages")
	g := machinetest.New(m)
	for i := range 4 {
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			for j := range 300 {
				pages.Set(tx, strings.Repeat("x", 1100)+fmt.Sprintf("%04d", 300*i+j), j)
			}
			return nil
		}))
	}
	x := collections.NewIndex(pages, "size", func(_ string, n int) int { return n })
	require.NoError(t, x.Build(t.Context(), g))
}

func TestListFromFarBeyond(t *testing.T) {
	m := machine.New("m")
	l := collections.NewList[int](m, "l")
	g := machinetest.New(m)
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
		l.Append(tx, 1)
		l.Append(tx, 2)
		l.Pop(tx)
		for i := range l.From(tx, math.MaxInt) {
			return fmt.Errorf("element %d", i)
		}
		return nil
	}))
}

func TestWrappedErrorBehindLongText(t *testing.T) {
	errInvalid := errors.New("invalid")
	m := machine.New("m")
	p := machine.Define(m, "p", func(*machine.Tx, string) (int, error) {
		return 0, fmt.Errorf("%s: %w", strings.Repeat("x", 5000), errInvalid)
	})
	_, err := p.Call(t.Context(), machinetest.New(m), "")
	require.ErrorIs(t, err, errInvalid)
}

func TestFarTime(t *testing.T) {
	m := machine.New("m")
	c := collections.NewCell[time.Time](m, "c")
	g := machinetest.New(m)
	for _, x := range []time.Time{
		{},
		time.Unix(0, 0), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC),
		time.Date(-1, 1, 1, 0, 0, 0, 0, time.UTC),
	} {
		if g.Update(t.Context(), func(tx *machine.Tx) error { c.Set(tx, x); return nil }) != nil {
			continue
		}
		if err := g.ViewLocal(t.Context(), func(v machine.View) error {
			got, _ := c.Get(v)
			if !got.Equal(x) {
				t.Errorf("%v became %v", x, got)
			}
			return nil
		}); err != nil {
			t.Errorf("%v: %v", x, err)
		}
	}
}

// A Watch that has waited for something gets all rows from Changed.
func TestChangedAfterNotYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		ready := collections.NewCell[bool](m, "ready")
		rows := collections.NewMap[string, int](m, "rows")
		g := machinetest.New(m)
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			rows.Set(tx, "a", 1)
			rows.Set(tx, "b", 2)
			return nil
		}))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var seen []string
		go func() {
			_ = g.Watch(ctx, func(v machine.View) error {
				if _, ok := ready.Get(v); !ok {
					return machine.NotYet
				}
				for k := range rows.Changed(v) {
					seen = append(seen, k)
				}
				return nil
			})
		}()
		synctest.Wait()
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { ready.Set(tx, true); return nil }))
		synctest.Wait()
		require.Equal(t, []string{"a", "b"}, seen)
	})
}

// Build keeps the expiry of rows.
func TestBuildOfRowsThatExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		rows := collections.NewMap[int, string](m, "rows")
		x := collections.NewIndex(rows, "by", func(_ int, s string) string { return s })
		g := machinetest.New(m)
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			for i := range 100 {
				rows.SetFor(tx, i, "x", time.Minute)
			}
			return nil
		}))
		require.NoError(t, x.Build(t.Context(), g))
		time.Sleep(2 * time.Minute) // in a bubble
		require.Zero(t, rowsOf(t, g, "rows"), "rows of the index are left for ever")
	})
}

// rowsOf returns the number of rows in a table of the machine m.
func rowsOf(t *testing.T, g machine.Host, table string) (n int) {
	require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
		from := state.Prefix("m", table)
		machine.StateTx(v).Scan(from, state.End(from), false, func(string, []byte) bool { n++; return true })
		return nil
	}))
	return n
}

// An Update that reads nothing and does not fit into a command fails.
func TestManyRowsThatExpire(t *testing.T) {
	m := machine.New("m")
	rows := collections.NewMap[int, int](m, "rows")
	require.Error(t, machinetest.New(m).Update(t.Context(), func(tx *machine.Tx) error {
		for i := range 35_000 {
			rows.SetFor(tx, i, 1, 1000*time.Hour)
		}
		return nil
	}))
}

// An index finds a row by what its function returns for the stored row, whose times are in UTC.
func TestIndexByLocalTime(t *testing.T) {
	m := machine.New("m")
	visits := collections.NewMap[time.Time, time.Time](m, "visits")
	day := func(k, v time.Time) string { return k.Format(time.DateOnly) + v.Format(time.DateOnly) }
	days := collections.NewIndex(visits, "day", day)
	at := time.Date(2026, 1, 1, 1, 0, 0, 0, time.FixedZone("", 2*60*60))
	require.NoError(t, machinetest.New(m).Update(t.Context(), func(tx *machine.Tx) error {
		visits.Set(tx, at, at)
		found := 0
		for range days.Get(tx, day(at.UTC(), at.UTC())) {
			found++
		}
		require.Equal(t, 1, found)
		return nil
	}))
}

// A priority that is not a number can be replaced.
func TestPriorityNaN(t *testing.T) {
	m := machine.New("m")
	q := collections.NewPriorityQueue[string, float64](m, "q")
	require.NoError(t, machinetest.New(m).Update(t.Context(), func(tx *machine.Tx) error {
		q.Set(tx, "a", math.NaN())
		q.Set(tx, "a", 1)
		require.Equal(t, map[string]float64{"a": 1}, maps.Collect(q.All(tx)))
		q.Delete(tx, "a")
		require.Empty(t, maps.Collect(q.All(tx)))
		return nil
	}))
}

package collections_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// Two versions of a program's types.
type (
	order  struct{ State string }
	order2 struct {
		State string
		Owner string
	}
)

// versions returns a group, and a machine for each of two versions of its program.
func versions() (g machine.Host, v1, v2 *machine.Machine) {
	v1, v2 = machine.New("shop"), machine.New("shop")
	return machinetest.New(v1), v1, v2
}

func update(t *testing.T, g machine.Host, f func(*machine.Tx)) {
	t.Helper()
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { f(tx); return nil }))
}

func view(t *testing.T, g machine.Host, f func(machine.View)) {
	t.Helper()
	require.NoError(t, g.View(t.Context(), func(v machine.View) error { f(v); return nil }))
}

func TestProgramWithoutField(t *testing.T) {
	g, v1, v2 := versions()
	old, now := collections.NewMap[int, order](v1, "orders"), collections.NewMap[int, order2](v2, "orders")
	byState := collections.NewIndex(old, "by state", func(_ int, o order) string { return o.State })
	room := func(m *machine.Machine, n int) *collections.Cell[order] {
		return collections.NewCell[order](m, "room", n)
	}
	room2 := func(m *machine.Machine, n int) *collections.Cell[order2] {
		return collections.NewCell[order2](m, "room", n)
	}
	list, list2 := collections.NewList[order](v1, "list"), collections.NewList[order2](v2, "list")

	update(t, g, func(tx *machine.Tx) { old.Set(tx, 1, order{"new"}) })
	update(t, g, func(tx *machine.Tx) {
		now.Set(tx, 1, order2{"queued", "ada"})
		now.Set(tx, 2, order2{"queued", "bob"})
		room2(v2, 1).Set(tx, order2{"queued", "ada"})
		for _, name := range []string{"a", "b", "c"} {
			list2.Append(tx, order2{name, name})
		}
	})
	update(t, g, func(tx *machine.Tx) {
		o, _ := old.Get(tx, 1)
		require.Equal(t, order{"queued"}, o)
		old.Set(tx, 1, order{"done"})
		old.Set(tx, 2, order{"done"}) // without a read
		old.Delete(tx, 2)
		old.Set(tx, 2, order{"again"}) // a new row
		room(v1, 1).Set(tx, order{"done"})
		list.Set(tx, 1, order{"b"})
		list.Insert(tx, 1, order{"x"})
		list.Delete(tx, 0)
	})
	view(t, g, func(v machine.View) {
		one, _ := now.Get(v, 1)
		two, _ := now.Get(v, 2)
		in, _ := room2(v2, 1).Get(v)
		require.Equal(t, []order2{{"done", "ada"}, {"again", ""}, {"done", "ada"}}, []order2{one, two, in})
		var all []order2
		for _, x := range list2.From(v, 0) {
			all = append(all, x)
		}
		require.Equal(t, []order2{{"x", ""}, {"b", "b"}, {"c", "c"}}, all)
		n := 0
		for k := range byState.Get(v, "done") {
			n += k
		}
		require.Equal(t, 1, n)
	})
}

// The leader lacks a field that the caller's program has.
func TestProcedureOnProgramWithoutField(t *testing.T) {
	_, v1, v2 := versions()
	old, now := collections.NewMap[int, order](v1, "orders"), collections.NewMap[int, order2](v2, "orders")
	machine.Define(v1, "end", func(tx *machine.Tx, k int) (order, error) {
		old.Set(tx, k, order{"done by 1"})
		return order{}, nil
	})
	end := machine.Define(v2, "end", func(tx *machine.Tx, k int) (order2, error) {
		now.Set(tx, k, order2{"done by 2", "eve"})
		return order2{}, nil
	})
	g := machinetest.New(v1) // with the procedure
	state := func(k int) (o order2) {
		view(t, g, func(v machine.View) { o, _ = now.Get(v, k) })
		return o
	}
	_, err := end.Call(t.Context(), g, 1)
	require.NoError(t, err)
	require.Equal(t, order2{"done by 1", ""}, state(1))
	update(t, g, func(tx *machine.Tx) { now.Set(tx, 1, order2{"queued", "ada"}) })
	_, err = end.Call(t.Context(), g, 1)
	require.NoError(t, err)
	require.Equal(t, order2{"done by 2", "eve"}, state(1))
}

// An Update that began before another program added a field runs again, because it did not know the field.
func TestFieldAddedMeanwhile(t *testing.T) {
	g, v1, v2 := versions()
	old, now := collections.NewMap[int, order](v1, "orders"), collections.NewMap[int, order2](v2, "orders")
	update(t, g, func(tx *machine.Tx) { old.Set(tx, 1, order{"new"}) })
	runs := 0
	update(t, g, func(tx *machine.Tx) {
		if runs++; runs == 1 {
			done := make(chan error)
			go func() {
				done <- g.Update(context.Background(), func(tx *machine.Tx) error { now.Set(tx, 1, order2{"queued", "ada"}); return nil })
			}()
			require.NoError(t, <-done)
		}
		old.Set(tx, 1, order{"done"})
	})
	view(t, g, func(v machine.View) {
		o, _ := now.Get(v, 1)
		require.Equal(t, order2{"done", "ada"}, o)
	})
	require.Equal(t, 2, runs)
}

func TestFieldOfAnotherType(t *testing.T) {
	g, v1, v2 := versions()
	type changed struct{ State int }
	old, now := collections.NewMap[int, order](v1, "orders"), collections.NewMap[int, changed](v2, "orders")
	set := func(tx *machine.Tx) error { now.Set(tx, 2, changed{1}); return nil }
	update(t, g, func(tx *machine.Tx) { old.Set(tx, 1, order{"new"}) })
	require.EqualError(t, g.Update(t.Context(), set), "shop.orders: the field State is stored as text, and is int in this program: give the new field another name")
	err := g.View(t.Context(), func(v machine.View) error { now.Get(v, 1); return nil })
	require.ErrorContains(t, err, "shop.orders: row 1 cannot be read as collections_test.changed: field State: ")
	require.ErrorContains(t, err, "give the new field another name")
	update(t, g, func(tx *machine.Tx) { now.Delete(tx, 1) })
	require.NoError(t, g.Update(t.Context(), set)) // the map was empty

	jobs, numbers := collections.NewQueue[string](v1, "jobs"), collections.NewQueue[int](v2, "jobs")
	update(t, g, func(tx *machine.Tx) { jobs.Add(tx, "a") })
	require.ErrorContains(t, g.Update(t.Context(), func(tx *machine.Tx) error { numbers.Add(tx, 1); return nil }), "shop.jobs: the value is stored as text, and is int")

	// Collections with keys of their own may differ.
	text, number := collections.NewCell[string](v1, "setting", "name"), collections.NewCell[int](v1, "setting", "limit")
	for range 2 {
		update(t, g, func(tx *machine.Tx) { text.Set(tx, "a"); number.Set(tx, 5) })
	}
}

func TestTrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, v1, v2 := versions()
		old, now := collections.NewMap[int, order](v1, "orders"), collections.NewMap[int, order2](v2, "orders")
		update(t, g, func(tx *machine.Tx) {
			for i := range 2500 {
				now.SetFor(tx, i, order2{"new", "ada"}, time.Hour)
			}
		})
		for _, fields := range [][]string{nil, {"owner"}, {"Owner", "State"}} {
			require.ErrorContains(t, old.Trim(t.Context(), g, fields...), `lacks the fields ["Owner"]`)
		}
		require.NoError(t, old.Trim(t.Context(), g, "Owner"))
		view(t, g, func(v machine.View) {
			n := 0
			for k, o := range now.All(v) {
				require.Equal(t, order2{"new", ""}, o, k)
				n++
			}
			require.Equal(t, 2500, n)
		})
		time.Sleep(time.Hour)
		synctest.Wait()
		view(t, g, func(v machine.View) { _, ok := now.Get(v, 1); require.False(t, ok) })
	})
}

// A row that this program cannot read is replaced and deleted as others are, and counts in no index.
func TestRowOfAnotherType(t *testing.T) {
	g, v1, v2 := versions()
	type changed struct{ State int }
	old, now := collections.NewMap[int, order](v1, "orders", "a"), collections.NewMap[int, changed](v2, "orders", "a")
	byState := collections.NewIndex(now, "by state", func(_ int, x changed) int { return x.State })
	update(t, g, func(tx *machine.Tx) {
		for i := range 3 {
			old.Set(tx, i, order{"new"})
		}
	})
	require.ErrorContains(t, g.Watch(t.Context(), func(v machine.View) error {
		for range now.All(v) {
			t.Error("it was read")
		}
		return nil
	}), "shop.orders: row 0 cannot be read")
	update(t, g, func(tx *machine.Tx) { now.Delete(tx, 0); now.Set(tx, 1, changed{7}); now.Delete(tx, 2) })
	view(t, g, func(v machine.View) {
		for k, x := range byState.Get(v, 7) {
			require.Equal(t, "1 {7}", fmt.Sprint(k, x))
		}
	})
}

// A transaction of which a part has failed is not committed, whatever its function does.
func TestRecoveredTransaction(t *testing.T) {
	m := machine.New("m")
	files := collections.NewMap[string, []byte](m, "files")
	guarded := func(f func()) {
		defer func() { _ = recover() }()
		f()
	}
	collections.NewIndex(files, "first", func(_ string, b []byte) byte { return b[0] }) // it panics for an empty file
	move := machine.Define(m, "move", func(tx *machine.Tx, size int) (bool, error) {
		guarded(func() {
			files.Delete(tx, "inbox")
			files.Set(tx, "archive", make([]byte, size))
		})
		return true, nil
	})
	g := machinetest.New(m)
	update(t, g, func(tx *machine.Tx) { files.Set(tx, "inbox", []byte("a")) })
	for size, text := range map[int]string{2 << 20: "writes more than 1 MiB", 0: "has panicked"} {
		err := g.Update(t.Context(), func(tx *machine.Tx) error {
			guarded(func() {
				files.Delete(tx, "inbox")
				files.Set(tx, "archive", make([]byte, size))
			})
			return nil
		})
		require.ErrorContains(t, err, text)
		_, err = move.Call(t.Context(), g, size)
		require.ErrorContains(t, err, text)
		view(t, g, func(v machine.View) {
			_, ok := files.Get(v, "inbox")
			require.True(t, ok)
		})
	}
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error { // a panic of the function itself is its own affair
		guarded(func() {
			for k := range files.All(tx) {
				panic(k)
			}
		})
		files.Set(tx, "archive", []byte(strings.Repeat("x", 10)))
		return nil
	}))
}

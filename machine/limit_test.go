package machine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/engine/value"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func ExampleErrTooLarge() {
	m := machine.New("archive")
	pages := collections.NewMap[int, string](m, "pages")
	group := machinetest.New(m)

	for n := 4000; ; n /= 2 { // halve the batch until it fits
		err := group.Update(context.Background(), func(tx *machine.Tx) error {
			for i := range n {
				pages.Set(tx, i, strings.Repeat("x", 1000))
			}
			return nil
		})
		if !errors.Is(err, machine.ErrTooLarge) {
			fmt.Println(n, err)
			break
		}
	}
	// Output: 1000 <nil>
}

// Each limit gives ErrTooLarge, in an Update and in a procedure, and nothing is written.
func TestTooLarge(t *testing.T) {
	table, long := state.Prefix("m", "t"), strings.Repeat("x", 2<<20)
	writes := map[string]func(tx *state.Tx){
		"value":       func(tx *state.Tx) { tx.Set(table, []byte(long), 0) },
		"key":         func(tx *state.Tx) { tx.Set(table+long[:64<<10], nil, 0) },
		"deleted key": func(tx *state.Tx) { tx.Delete(table + long[:65<<10]) },
		"cleared key": func(tx *state.Tx) { tx.Clear(table+long[:65<<10], state.End(table)) },
		"lifetimes": func(tx *state.Tx) { // their times fill the entry
			for i := range 50_000 {
				tx.Set(fmt.Sprintf("%s%05d", table, i), nil, time.Hour)
			}
			tx.Set(table+"x", make([]byte, 50_000), 0)
		},
	}
	m := machine.New("m")
	write := machine.Define(m, "write", func(tx *machine.Tx, name string) (result string, err error) {
		machine.StateTx(tx).Set(table+"first", nil, 0)
		if name == "result" {
			return long, nil
		}
		writes[name](machine.StateTx(tx))
		return "", nil
	})
	group := machinetest.New(m)
	for name, f := range writes {
		err := group.Update(t.Context(), func(tx *machine.Tx) error { f(machine.StateTx(tx)); return nil })
		require.ErrorIs(t, err, machine.ErrTooLarge, name)
		_, err = write.Call(t.Context(), group, name)
		require.ErrorIs(t, err, machine.ErrTooLarge, name)
	}
	for _, argument := range []string{"result", long} {
		_, err := write.Call(t.Context(), group, argument)
		require.ErrorIs(t, err, machine.ErrTooLarge)
	}
	require.NoError(t, group.View(t.Context(), func(v machine.View) error {
		machine.StateTx(v).Scan(table, state.End(table), false, func(string, []byte) bool { panic("a row was written") })
		return nil
	}))
}

// Leaders of the releases send these texts alone.
func TestTooLargeFromRelease(t *testing.T) {
	for text, want := range map[string]bool{
		"the writes and the answer do not fit into one entry of the log":                      true,
		"a key has 70000 bytes, at most 65536 are allowed":                                    true,
		"the transaction writes more than 1 MiB: use several, or keep large values elsewhere": true,
		"a key has gone": false,
	} {
		require.Equal(t, want, errors.Is(value.DecodeError(value.EncodeError(errors.New(text)), ""), machine.ErrTooLarge), text)
	}
}

// Left sees the transaction's own writes, and an Update runs again if the lifetime that it read has changed.
func TestLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group, key := machinetest.New(), state.Prefix("m", "t")+"k"
		update := func(f func(tx *state.Tx)) {
			require.NoError(t, group.Update(t.Context(), func(tx *machine.Tx) error { f(machine.StateTx(tx)); return nil }))
		}
		update(func(tx *state.Tx) { tx.Set(key, nil, time.Hour) })
		time.Sleep(time.Minute)
		var seen []time.Duration
		update(func(tx *state.Tx) {
			if seen = append(seen, tx.Left(key)); len(seen) == 1 {
				update(func(tx *state.Tx) { tx.Set(key, nil, 2*time.Hour) })
			}
			for _, d := range []time.Duration{time.Second, 0, time.Minute} {
				tx.Set(key, nil, d)
				require.Equal(t, d, tx.Left(key))
			}
			tx.Clear(key, state.End(key))
			require.Zero(t, tx.Left(key))
		})
		require.Equal(t, []time.Duration{59 * time.Minute, 2 * time.Hour}, seen)
	})
}

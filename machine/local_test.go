package machine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// A procedure that the leader cannot run, because a row has a new field, runs on the caller's node and keeps the field.
func TestCallLocal(t *testing.T) {
	type order struct{ State string }
	type order2 struct{ State, Owner string }
	m, later := machine.New("shop"), machine.New("shop")
	orders, now := collections.NewMap[int, order](m, "orders"), collections.NewMap[int, order2](later, "orders")
	machine.Define(m, "end", func(tx *machine.Tx, k int) (bool, error) {
		o, ok := orders.Get(tx, k)
		o.State = "done"
		orders.Set(tx, k, o)
		return ok, nil
	})
	g := machinetest.New(m)
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
		now.Set(tx, 1, order2{"new", "ada"})
		return nil
	}))
	_, err := g.Call(t.Context(), "shop.end", []byte{1})
	require.ErrorContains(t, err, "another version")
	answer, err := machine.CallLocal(t.Context(), g, "shop.end", []byte{1})
	require.NoError(t, err)
	require.Equal(t, []byte{0xf5}, answer)
	require.NoError(t, g.View(t.Context(), func(v machine.View) error {
		o, _ := now.Get(v, 1)
		require.Equal(t, order2{"done", "ada"}, o)
		argument, result := machine.Types(v, "shop.end")
		require.Equal(t, "int bool", argument.String()+" "+result.String())
		argument, _ = machine.Types(v, "shop.begin")
		require.Nil(t, argument)
		return nil
	}))
	_, err = machine.CallLocal(t.Context(), g, "shop.begin", nil)
	require.ErrorContains(t, err, "does not run the procedure")
}

// A leader whose program cannot open a wrapper runs nothing, and asks for the caller to lead.
func TestWrapperNeedsPackage(t *testing.T) {
	m := machine.New("m")
	machine.Define(m, "p", func(*machine.Tx, any) (bool, error) { panic("it has run") })
	_, err := machinetest.New(m).Call(t.Context(), "m.p", state.Wrap([]byte{1}))
	require.ErrorIs(t, err, state.ErrOlder)

	all, err := machine.Collect([]*machine.Machine{m})
	require.NoError(t, err)
	tx := state.NewTx(nil, nil, true)
	all.Procedures["m.p"](tx, []byte{0xff, 1})
	require.True(t, tx.Lacks)
}

package machine_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

func TestRightsOfProcedures(t *testing.T) {
	m := machine.New("m")
	rows := collections.NewMap[string, machine.Caller](m, "rows")
	f := func(tx *machine.Tx, key string) (machine.Caller, error) {
		rows.Set(tx, key, tx.Caller())
		return tx.Caller(), nil
	}
	all := map[codec.Right]*machine.Procedure[string, machine.Caller]{
		codec.RightRead:    machine.Define(m, "read", f).Right(codec.RightRead),
		codec.RightWrite:   machine.Define(m, "write", f),
		codec.RightOperate: machine.Define(m, "operate", f).Right(codec.RightOperate),
	}
	h := machinetest.New(m)
	for need, p := range all {
		for has := range all {
			c, key := machine.Caller{Peer: "till", Right: has, Invitation: "shops", Token: "oslo"}, need.String()+has.String()
			got, err := p.Call(machinetest.WithCaller(t.Context(), c), h, key)
			if has < need {
				require.ErrorContains(t, err, "it may "+has.String()+", not "+need.String())
			} else {
				require.NoError(t, err)
				require.Equal(t, c, got)
			}
			require.NoError(t, h.View(t.Context(), func(v machine.View) error {
				_, written := rows.Get(v, key)
				require.Equal(t, has >= need, written)
				return nil
			}))
		}
	}
	require.Panics(t, func() { all[codec.RightRead].Right(0) })

	err := h.Update(t.Context(), func(tx *machine.Tx) error {
		defer func() { _ = recover() }()
		_, err := f(tx, "update")
		return err
	})
	require.ErrorContains(t, err, "only a procedure that runs on the leader knows its caller")
}

// A call that waits for a row of its caller runs again when that row changes, and not before.
func TestCallerWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, runs := machine.New("m"), 0
		orders := collections.NewMap[codec.PeerID, string](m, "orders")
		next := machine.Define(m, "next", func(tx *machine.Tx, _ bool) (string, error) {
			runs++
			if order, ok := orders.Get(tx, tx.Caller().Peer); ok {
				return order, nil
			}
			return "", machine.NotYet
		}).Right(codec.RightRead)
		h := machinetest.New(m)
		time.AfterFunc(time.Minute, func() {
			assert.NoError(t, h.Update(context.Background(), func(tx *machine.Tx) error { orders.Set(tx, "till", "restart"); return nil }))
		})
		order, err := next.Call(machinetest.WithCaller(t.Context(), machine.Caller{Peer: "till", Right: codec.RightRead}), h, true)
		require.NoError(t, err)
		require.Equal(t, "restart", order)
		require.Equal(t, 4, runs, "on the leader, twice on the caller's node, and on the leader")
	})
}

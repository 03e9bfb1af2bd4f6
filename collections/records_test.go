package collections

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/testing/golden"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// TestGoldenRecords fails if Build or Rewrite store other rows than before.
func TestGoldenRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine.New("m")
		g, ctx := machinetest.New(m), t.Context()
		rows := NewMap[int, int](m, "map", "room")
		x := NewUniqueIndex(rows, "key", func(k, _ int) int { return k })
		require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error {
			for k := range partRows + 1 {
				rows.Set(tx, k, 0)
			}
			(&sweep{record: rows.recordKey(rewriteRecord, "large")}).save(rows.tx(tx), progress{}, progress{passed: true})
			return nil
		}))
		require.NoError(t, x.Build(ctx, g))
		require.NoError(t, rows.Rewrite(ctx, g, "done", func(int, *int) error { return nil }))
		require.Error(t, rows.Rewrite(ctx, g, "halfway", func(k int, _ *int) error {
			if k == partRows {
				return errors.New("no")
			}
			return nil
		}))
		var vectors []golden.Vector
		require.NoError(t, g.ViewLocal(ctx, func(v machine.View) error {
			rows.tx(v).Scan(state.RecordTable, state.End(state.RecordTable), false, func(key string, data []byte) bool {
				vectors = append(vectors, golden.Of(fmt.Sprintf("%q", key), "", slices.Clone(data)))
				return true
			})
			return nil
		}))
		golden.Check(t, "records.txt", "The rows of Build and Rewrite: the key, and the value without its expiry.", vectors)
	})
}

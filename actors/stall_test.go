package actors

import (
	"cmp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/status"
)

// gatedRows are rows whose commits pass a gate.
type gatedRows struct {
	state.Store
	gate gate
}

func (r gatedRows) Commit(writes []state.Write) error {
	return gatedFile{gate: r.gate}.pass(func() error { return r.Store.Commit(writes) })
}

// S7: a node whose log or rows take no writes is not online until they do.
func TestStalledNodeIsNotOnline(t *testing.T) {
	for _, part := range []string{"log", "rows"} {
		t.Run(part, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				gates := map[string]gate{"log": make(gate, 1), "rows": make(gate, 1)}
				l, err := ledger.Open(ledger.Options{FS: gatedFS{vfs.NewMem(), gates["log"]}, Dir: "/d", Group: actortest.Group, Peer: actortest.Self, Fold: consensus.Fold})
				require.NoError(t, err)
				require.NoError(t, groupdir.Found(l, actortest.Self, nil, 1, [codec.FoundingNonce]byte{1}))
				rows, err := state.Open(gatedRows{state.NewMemory(), gates["rows"]})
				require.NoError(t, err)
				x := newLoneWith(t, l, &actortest.State{State: rows}, &actortest.Network{})
				x.execute("first")
				time.Sleep(time.Minute) // in a bubble
				require.Equal(t, status.PhaseOnline, x.Status().Phase, "an idle node is not stalled")

				open := gates[part].hold(t)
				call, err := x.Begin(actortest.Echo("second"))
				require.NoError(t, err)
				time.Sleep(stallTime + 2*time.Second) // in a bubble
				s := x.Status()
				require.Equal(t, status.PhaseReplaying, s.Phase)
				require.Contains(t, s.Detail, "has taken no write")

				open()
				o, _, err := x.Await(x.context(), call)
				require.NoError(t, cmp.Or(err, o.Err))
				time.Sleep(time.Second) // in a bubble
				require.Equal(t, status.PhaseOnline, x.Status().Phase)
			})
		})
	}
}

package provider

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/diff"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// withCheckpoint gives the provider a checkpoint at index 1, whose pages behind the first have one row each.
func (x *serving) withCheckpoint(rows int) (*state.Checkpoint, diff.Scan) {
	m, value := state.NewMemory(), make([]byte, 256<<10)
	for i := range rows {
		require.NoError(x.t, m.Commit([]state.Write{{Op: state.OpSet, Key: fmt.Appendf(nil, "%s%03d", state.Prefix("test", "rows"), i), Value: value}}))
	}
	kept, err := m.Keep()
	require.NoError(x.t, err)
	base, err := x.ledger.Base(0)
	require.NoError(x.t, err)
	c, err := state.NewCheckpoint(kept, &state.Origin{At: state.Position{Index: 1}, Base: base}, nil)
	require.NoError(x.t, err)
	x.pid.Send(CheckpointMade{c})
	return c, func(from, to string, yield func(string, []byte) bool) { kept.Scan(from, to, false, yield) }
}

// The provider sends a limited number of outlines ahead. The lease ends only after the last patch.
func TestServeOutlines(t *testing.T) {
	log := actortest.NewLog(t, 1, 10, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		c, old := x.withCheckpoint(codec.MaxOutlines + 1)
		r := x.connect("a", 1<<20)
		r.tell(&codec.Fetch{Lease: 1, Checkpoint: 1, Outlines: true, Ranges: wants(1, c.Pages)})
		var b diff.Builder
		answer := func() codec.Message {
			m, err := b.Outline(r.next().(*codec.Outline), old)
			require.NoError(t, err)
			return m
		}
		var answers []codec.Message
		for range codec.MaxOutlines {
			answers = append(answers, answer())
		}
		for number := uint64(1); number < c.Pages; number++ {
			r.tell(answers[number-1])
			m := r.next().(*codec.Blocks)
			require.Len(t, m.Data, 1, "a patch without rows")
			leaves, err := c.Leaves(number, number+1)
			require.NoError(t, err)
			require.Equal(t, leaves[0], codec.Leaf(b.Page(number, m.Data).Data))
			if number == 1 {
				answers = append(answers, answer())
			}
		}
		require.Equal(t, codec.EndDone, r.next().(*codec.End).Reason)
	})
}

// A lease can end while an outline is open. The next lease knows nothing of it.
func TestOutlinesEndWithTheirLease(t *testing.T) {
	log := actortest.NewLog(t, 1, 10, "a")
	synctest.Test(t, func(t *testing.T) {
		x := newServing(t, log, 0)
		x.withCheckpoint(2)
		r := x.connect("a", 1<<20)
		for i, c := range []struct {
			m    codec.Message
			want codec.EndReason
		}{
			{&codec.Cancel{Lease: 1}, codec.EndCancelled},
			{&codec.WantRows{Lease: 2, Number: 2, Runs: []byte{1}}, codec.EndRefused},
			{&codec.WantRows{Lease: 3, Number: 1, Runs: []byte{2}}, codec.EndRefused},
		} {
			r.tell(&codec.Fetch{Lease: uint64(i + 1), Checkpoint: 1, Outlines: true, Ranges: wants(1, 2)})
			require.IsType(t, &codec.Outline{}, r.next())
			r.tell(c.m)
			require.Equal(t, c.want, r.next().(*codec.End).Reason)
		}
		r.tell(&codec.Fetch{Lease: 4, Checkpoint: 1, Ranges: wants(1, 2)})
		require.IsType(t, &codec.Blocks{}, r.next(), "a requester of an older version gets whole pages")
		require.Equal(t, codec.EndDone, r.next().(*codec.End).Reason)
	})
}

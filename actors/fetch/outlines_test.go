package fetch

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/actors/internal/actortest"
	"github.com/logmesh/logmesh/codec"
)

// A peer sends an outline that the lease does not allow, or more than its pages, or too many at once. Its stream is reset.
func TestUnwantedOutlines(t *testing.T) {
	for allowed, pages := range map[int]uint64{0: 100, 5: 5, codec.MaxOutlines: 100} {
		synctest.Test(t, func(t *testing.T) {
			x := newFetching(t)
			x.f.cfg.OldRows = actortest.NewState(t).OldRows()
			m := fetchOf(1, 0, 2)
			m.Checkpoint, m.Outlines = 9, allowed > 0
			x.send(m, codec.Extend{Lease: 1, Seq: 1, Ranges: []codec.WantRange{{From: 2, To: pages}}})
			outline := []codec.Message{&codec.Outline{Lease: 1, Fingerprints: []byte{1, 2}}}
			x.answer(x.stream(0), slices.Repeat(outline, allowed)...)
			require.Empty(t, actortest.OfType[StreamReset](x.coord.Take()))
			x.answer(x.stream(0), outline...)
			require.Len(t, actortest.OfType[StreamReset](x.coord.Take()), 1)
		})
	}
}

package catchup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
)

func TestCosts(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		old, state uint64 // MiB
		far        bool
		mostLog    uint64 // MiB
		fresh      codec.Index
		reuses     bool
	}{
		"new":             {0, 128, true, 128, 0, false},
		"new, small":      {0, 1, true, 32, 0, false},
		"hardly any rows": {1, 128, true, 128, 0, false},
		"some rows":       {30, 128, true, 128, 0, true},
		"near":            {128, 128, false, 128, 980, true},
		"far":             {128, 128, true, 16, 980, true},
		"far, small":      {1, 1, true, 4, 1000, true},
	} {
		k := Costs{Block: mib, Entries: 10, State: c.state * mib, Old: c.old * mib, Far: c.far, Room: true}
		require.False(t, k.PrefersState(c.mostLog), name)
		require.True(t, k.PrefersState(c.mostLog+1), name)
		require.Equal(t, c.fresh, k.Fresh(1000), name)
		require.Equal(t, c.reuses, k.Reuses(), name)
	}
}

// A near node takes a log that is a little larger than the state, before it waits for a checkpoint.
func TestCostsWithoutCheckpoint(t *testing.T) {
	k := Costs{Block: 1 << 20, State: 128 << 20, Unhashed: true}
	require.False(t, k.PrefersState(192))
	require.True(t, k.PrefersState(193))
	k.Far = true
	require.True(t, k.PrefersState(129))
}

// A chore waits for a fast catch-up, but neither for a slow one nor for long.
func TestPrecedence(t *testing.T) {
	var p Precedence
	served := uint64(0)
	waits := func(seconds int, rate uint64) (n int) {
		for range seconds {
			if served += rate; p.Waits(served) {
				n++
			}
		}
		return n
	}
	require.Zero(t, waits(100, 1<<20))
	require.Equal(t, 10, waits(100, 100<<20))
	require.Zero(t, waits(1, 0))
	require.Equal(t, 3, waits(3, 100<<20))
}

// The first page of a checkpoint is tiny. It must not make the next lease long: pages that are outlined cannot be trimmed.
func TestFirstPageIsNoMeasure(t *testing.T) {
	of := codec.Checkpoint{Index: 9, Pages: 1000}
	p := New(Config{Session: 1, Target: of.Pages, Checkpoint: of})
	asked := uint64(0)
	step := func(now time.Duration, e Event) {
		for _, effect := range p.Step(now, e) {
			send, _ := effect.(Send)
			var ranges []codec.WantRange
			switch m := send.Message.(type) {
			case codec.Fetch:
				ranges = m.Ranges
			case codec.Extend:
				ranges = m.Ranges
			}
			for _, r := range ranges {
				asked += r.To - r.From
			}
		}
	}
	step(0, PeerOffered{Peer: "a", Reply: codec.AvailabilityReply{Nonce: 1, Checkpoint: of}})
	require.Positive(t, asked)
	step(100*time.Millisecond, BlockArrived{Peer: "a", Lease: 1, Data: make([]byte, 1000)})
	require.EqualValues(t, 1, p.Counts().Blocks[BlockNew])
	require.Less(t, asked, uint64(10))
}

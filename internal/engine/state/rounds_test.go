package state

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRounds(t *testing.T) {
	now := time.Unix(1, 0)
	requests := func(n int) Load { return Load{Requests: n, Bytes: n} }
	// after returns Rounds whose last round has just answered a number of writers.
	after := func(writers int) *Rounds {
		var r Rounds
		r.Began(now, writers)
		r.Ended(now, Load{})
		return &r
	}

	t.Run("one writer never waits", func(t *testing.T) {
		require.Zero(t, new(Rounds).Wait(now, requests(1)))
		require.Zero(t, after(1).Wait(now, requests(1)))
	})
	t.Run("a small batch waits for the round, but not for one that hangs", func(t *testing.T) {
		var r Rounds
		r.Began(now, 1)
		require.Equal(t, roundTime, r.Wait(now, requests(fullRequests-1)))
		require.Zero(t, r.Wait(now.Add(roundTime), requests(1)))
		require.Zero(t, r.Wait(now, requests(fullRequests)))
		require.Zero(t, r.Wait(now, Load{Requests: 1, Bytes: fullBytes}))
	})
	t.Run("a batch waits until most writers are back", func(t *testing.T) {
		r := after(20)
		limit := r.Wait(now, requests(17))
		require.Positive(t, limit)
		require.Less(t, limit, 2*gatherTime)
		require.Zero(t, r.Wait(now, requests(18)))
		require.Zero(t, r.Wait(now.Add(limit), requests(1)))
	})
	t.Run("writers that have waited join those that return", func(t *testing.T) {
		var r Rounds
		r.Began(now, 1)
		r.Ended(now, requests(15))
		require.Positive(t, r.Wait(now, requests(15)))
		require.Zero(t, r.Wait(now, requests(16)))
	})
	t.Run("writers that do not return are seldom waited for", func(t *testing.T) {
		var r Rounds
		const round = 2 * time.Millisecond
		waited, at := time.Duration(0), now
		for at.Sub(now) < time.Second {
			r.Began(at, 5)
			at = at.Add(round)
			r.Ended(at, requests(5))
			wait := r.Wait(at, requests(5))
			waited, at = waited+wait, at.Add(wait)
		}
		require.Positive(t, waited)
		require.Less(t, waited, 20*time.Millisecond)
	})
}

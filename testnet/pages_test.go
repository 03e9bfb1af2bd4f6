package testnet

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/testnet/network"
)

// P1: a new node is killed up to 20 times while it receives the group's state. Each time it goes on where it was,
// except for what it had not stored yet.
func TestKillReceiver(t *testing.T) {
	longtest.Skip(t)
	const (
		times  = 20
		window = 96 // pages that may be on their way
	)
	nodes := newGroup(t, 3, func(n *node, _ int) { n.Flags = append(n.Flags, "--keep-log", "1", "--serve-rate", "4MiB") })
	out, exit := run(t, "kv", "import", records(t, *entries, *size), "--data", nodes[0].Dir)
	require.Zero(t, exit, out)
	for _, n := range nodes {
		n.until("has deleted old entries", func(st logmesh.Status) bool { return st.Begin > 0 })
	}
	late := newNode(t, "late", "--group-key", nodes[0].Flags[1], "--join", nodes[0].Ready().Ticket)
	killed, most := 0, uint64(0)
	for stored := uint64(0); killed < times; killed++ {
		late.start()
		var s *logmesh.SyncStatus
		enough := rand.Uint64N(window / 2)
		eventually(t, func() bool {
			st, ok := late.Status()
			if ok && st.Sync != nil && st.Sync.State > 0 && st.Sync.RootOf > 0 {
				s = st.Sync
			}
			return s != nil && s.Done >= enough || ok && online(st)
		}, "pages arrive")
		if s == nil || s.Done < enough {
			break // it has everything
		}
		again := stored - min(stored, s.From)
		require.LessOrEqual(t, again, uint64(window), "pages from %d on are fetched again, of %d", s.From, stored)
		most, stored = max(most, again), s.From+s.Done
		late.kill()
	}
	require.Greater(t, killed, times/4)
	began := time.Now()
	if !late.running() {
		late.start()
	}
	late.until("has everything", func(st logmesh.Status) bool { return online(st) && network.Voters(st) == 3 })
	agree(t, append(nodes, late))
	t.Logf("killed %d times; at most %d pages were fetched again; complete %v after the last start", killed, most, time.Since(began).Round(time.Millisecond))
}

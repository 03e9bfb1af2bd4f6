package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func testSpec(size int) logSpec {
	s := logSpec{Entries: 1000, Size: size, Keys: 7, Seed: 1}
	for i := range 3 {
		s.Voters = append(s.Voters, voter{Peer: codec.PeerID(fmt.Sprint("peer", i)), RaftID: codec.RaftID(i + 1), Addrs: []string{"/ip4/127.0.0.1/tcp/1"}})
	}
	return s
}

// makeLog writes a log into a ledger in memory, like a member.
func makeLog(t *testing.T, spec logSpec) *ledger.Ledger {
	t.Helper()
	m, err := place("").open("peer0")
	require.NoError(t, err)
	l := m.Ledger
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	bytes, err := writeLog(spec, l.Release)
	require.NoError(t, err)
	stored := int64(0)
	for b := range l.Head().Blocks {
		data, err := l.Block(b)
		require.NoError(t, err)
		stored += int64(len(data))
	}
	require.Equal(t, stored, bytes)
	return l
}

// Every process generates the log itself, so all must get the same one.
func TestLogFollowsFromItsSpec(t *testing.T) {
	spec := testSpec(128)
	l := makeLog(t, spec)
	require.Equal(t, l.Head(), makeLog(t, spec).Head())
	spec.Seed++
	other := makeLog(t, spec)
	require.NotEqual(t, l.Head().Root, other.Head().Root)
	ours, err := l.Block(1) // commands only
	require.NoError(t, err)
	theirs, err := other.Block(1)
	require.NoError(t, err)
	require.NotEqual(t, codec.Leaf(ours), codec.Leaf(theirs))
}

// The log is valid: Raft can be opened on it, the voters are its members, and all
// commands belong to the one client session.
func TestLogIsWhole(t *testing.T) {
	for _, size := range []int{1, 128, 100_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			spec := testSpec(size)
			l := makeLog(t, spec)
			adopted, err := l.AdoptHead()
			require.NoError(t, err)
			require.True(t, adopted)
			last := l.Head().Last
			require.Equal(t, codec.HardState{Term: 1, Commit: last}, l.HardState())
			require.Equal(t, last, l.LastIndex())
			_, config := l.RaftApplied()
			require.Equal(t, 3, config.Voters())
			require.Equal(t, 3, config.Target)
			require.False(t, config.Log.IsZero())
			checkCommands(t, spec, l)
		})
	}
}

func checkCommands(t *testing.T, spec logSpec, l *ledger.Ledger) {
	t.Helper()
	var session codec.SessionID
	seq := uint64(0)
	rows, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	for next := codec.Index(1); next <= l.Head().Last; {
		entries, err := l.Read(next, l.Head().Last, 1<<20)
		require.NoError(t, err)
		require.NoError(t, rows.Apply(time.Now(), entries, nil))
		for _, e := range entries {
			if e.Kind != codec.KindCommand {
				continue
			}
			c, err := codec.DecodeCommand(e.Data)
			require.NoError(t, err)
			if c.Opens() {
				require.Zero(t, session)
				session = codec.SessionID(e.Index)
				continue
			}
			seq++
			require.Equal(t, [2]uint64{uint64(session), seq}, [2]uint64{uint64(c.Session), c.Seq})
			require.Equal(t, max(seq, inFlight)-inFlight+1, c.Low)
		}
		next += codec.Index(len(entries))
	}
	require.Equal(t, uint64(spec.Entries), seq)
	view, err := rows.View()
	require.NoError(t, err)
	defer view.Close()
	require.EqualValues(t, spec.Entries, view.At.Version, "requests that took effect")
	found := 0
	state.NewTx(view, nil, true).Scan(table, state.End(table), false, func(_ string, data []byte) bool {
		require.Len(t, data, spec.Size)
		found++
		return true
	})
	require.Equal(t, spec.Keys, found)
}

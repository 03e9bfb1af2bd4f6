package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/lanes"
)

const groupEntries = codec.ProofGroup * codec.BlockEntries

// mixedLog returns mostly short commands. Between them are long ones, no-ops, openings of sessions, commands that members
// skip, and malformed ones that name the right hash.
func mixedLog(rng *rand.Rand, n int) (entries []codec.Entry) {
	var chain Chain
	for i := range n {
		e := codec.Entry{Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand}
		c := codec.Command{Session: codec.SessionID(1 + rng.Uint64()>>rng.IntN(64)/2), Seq: 1 << 40, Low: 1 << rng.IntN(40)}
		key, fork := Prefix("m", "t")+fmt.Sprint(i%50), chain
		switch kind := rng.IntN(1000); {
		case kind < 10:
			e.Kind = codec.KindNoop
		case kind < 20:
			e.Data = codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})
		case kind < 30:
			fork.hash[0]++
			e.Data = fork.Set(nil, c, key, nil)
		case kind == 30:
			e.Data = fork.Set(nil, c, "no table", nil)
		case kind == 31:
			e.Data = chain.Set(nil, c, key, make([]byte, codec.BlockBytes))
		case kind < 80:
			e.Data = chain.Set(nil, c, key, make([]byte, lanes.MaxEntry-rng.IntN(100)))
		default:
			e.Data = chain.Set(nil, c, key, make([]byte, rng.IntN(200)))
		}
		entries = append(entries, e)
	}
	return entries
}

func openMemory(t *testing.T, store *Memory, fast bool) *State {
	t.Helper()
	s, err := Open(store)
	require.NoError(t, err)
	s.forecast.fast = fast
	return s
}

func allRows(t *testing.T, s *State) map[string]string {
	t.Helper()
	view, err := s.View()
	require.NoError(t, err)
	defer view.Close()
	rows := map[string]string{}
	view.Scan("", "\xff", false, func(key string, value []byte) bool {
		rows[key] = string(value)
		return true
	})
	return rows
}

func TestGuessesChangeNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	entries := mixedLog(rng, 3*groupEntries)
	member := openMemory(t, &Memory{}, false)
	require.NoError(t, member.Apply(time.Time{}, entries, nil))
	for name, spoil := range map[string]func([]Hash) []Hash{
		"right":               func(d []Hash) []Hash { return d },
		"too few":             func(d []Hash) []Hash { return d[:5] },
		"of other blocks":     func(d []Hash) []Hash { slices.Reverse(d); return d },
		"some are wrong":      func(d []Hash) []Hash { d[3][0]++; d[9] = Hash{}; return d },
		"only the start fits": func(d []Hash) []Hash { d[3][31]++; d[20][8]++; return d },
		"some are missing":    func(d []Hash) []Hash { return d[:len(d)*rng.IntN(2)] },
	} {
		joiner := openMemory(t, &Memory{}, true)
		for group := range uint64(3) {
			require.Len(t, member.Digests(group), codec.ProofGroup)
			joiner.Guess(group, spoil(member.Digests(group)))
		}
		for rest := entries; len(rest) > 0; {
			n := min(1+rng.IntN(groupEntries), len(rest))
			require.NoError(t, joiner.Apply(time.Time{}, rest[:n], nil))
			rest = rest[n:]
		}
		require.Equal(t, member.At(), joiner.At(), name)
		require.Equal(t, allRows(t, member), allRows(t, joiner), name)
	}
}

// plainLog returns commands that members do not skip, in blocks of the greatest number of entries.
func plainLog(n int) (entries []codec.Entry) {
	var chain Chain
	for i := range n {
		data := chain.Set(nil, codec.Command{Session: 1 << 40, Seq: 1 << 40, Low: 1 << 40}, Prefix("m", "t"), nil)
		entries = append(entries, codec.Entry{Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand, Data: data})
	}
	return entries
}

func TestRightGuessesGiveEachStep(t *testing.T) {
	entries := plainLog(2 * groupEntries)
	member, joiner := openMemory(t, &Memory{}, false), openMemory(t, &Memory{}, true)
	require.NoError(t, member.Apply(time.Time{}, entries, nil))
	joiner.Guess(0, member.Digests(0))
	joiner.Guess(1, member.Digests(1))
	const before = groupEntries - 300 // in a block, and shortly before the next group
	require.NoError(t, joiner.Apply(time.Time{}, entries[:before], nil))
	f, at := &joiner.forecast, joiner.At()
	require.Equal(t, lanes.Count*codec.BlockEntries-before%codec.BlockEntries, f.prepare(&at, entries[before:]))
	require.NotEmpty(t, f.steps)
	for i, got := range f.steps {
		want := step{from: at.Hash, known: true}
		want.to, _ = next(at.Hash, entries[before+i].Data, nil)
		require.Equal(t, want, got, i)
		f.advance(&at.Hash, &codec.Entry{Index: entries[before+i].Index}) // it needs no data
	}
}

func TestDigestsOutliveARestart(t *testing.T) {
	entries, store := plainLog(3*groupEntries+1), &Memory{}
	const stop = groupEntries + 1000
	s := openMemory(t, store, false)
	var want []Hash
	for block := range slices.Chunk(entries[:stop], codec.BlockEntries) {
		require.NoError(t, s.Apply(time.Time{}, block, nil))
		want = append(want, s.At().Hash)
	}
	s = openMemory(t, store, false)
	require.NoError(t, s.Apply(time.Time{}, entries[stop:], nil))
	require.Equal(t, want[:codec.ProofGroup], s.Digests(0))
	require.Nil(t, s.Digests(1), "the restart was within this group")
	require.Equal(t, s.At().AtBlock, s.Digests(2)[codec.ProofGroup-1])
	require.Nil(t, s.Digests(3), "this group has not ended")
	require.Nil(t, s.Digests(digestRows), "the row belongs to another group")
	require.NoError(t, s.Close())
	require.Nil(t, s.Digests(0))
}

// discard is a Store that keeps nothing.
type discard struct{ Memory }

func (*discard) Commit([]Write) error { return nil }

// BenchmarkCatchUp applies entries in chunks, without a store.
func BenchmarkCatchUp(b *testing.B) {
	const chunk = 8 * groupEntries
	var chain Chain
	entries := []codec.Entry{{Index: 1, Term: 1, Kind: codec.KindCommand, Data: codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)})}}
	for i := uint64(1); i < 8*chunk; i++ {
		data := chain.Set(nil, codec.Command{Session: 1, Seq: i, Low: max(i, 64) - 63}, Prefix("bench", "rows")+"12345678", make([]byte, 128))
		entries = append(entries, codec.Entry{Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand, Data: data})
	}
	for block := range slices.Chunk(entries, codec.BlockEntries) { // as they arrive: the data of a block lie together
		data := make([]byte, 0, 24<<10)
		for i := range block {
			data = append(data, block[i].Data...)
			block[i].Data = data[len(data)-len(block[i].Data):]
		}
	}
	member, err := Open(&Memory{})
	require.NoError(b, err)
	require.NoError(b, member.Apply(time.Time{}, entries, nil))
	for _, guesses := range []int{0, len(entries) / groupEntries} {
		b.Run(fmt.Sprint("guesses=", guesses), func(b *testing.B) {
			for b.Loop() {
				s, err := Open(&discard{})
				require.NoError(b, err)
				s.Reports = func(codec.SessionID) bool { return false }
				for group := range uint64(guesses) {
					s.Guess(group, member.Digests(group))
				}
				for part := range slices.Chunk(entries, chunk) {
					require.NoError(b, s.Apply(time.Time{}, part, nil))
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(entries)), "ns/entry")
		})
	}
}

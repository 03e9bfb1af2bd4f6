package actortest

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// OpenLedger opens a ledger in memory.
func OpenLedger(t testing.TB, peer codec.PeerID) *ledger.Ledger {
	t.Helper()
	l, err := ledger.Open(ledger.Options{
		Memory: true, Group: Group, Peer: peer, Salt: [16]byte{1}, Fold: consensus.Fold, Logger: Discard(),
	})
	require.NoError(t, err)
	return l
}

// Log is a log of whole blocks. It begins with a founding and the opening of a
// client session. The other entries are commands of that session.
type Log struct {
	Entries []codec.Entry
	Blocks  [][]byte
	Tree    []codec.Hash // tree[n] is the root of the first n blocks
	Ends    []codec.Cursor
}

// NewLog returns a log with the given number of blocks and size of each command.
// flavour distinguishes logs with the same founding.
func NewLog(t testing.TB, blocks, size int, flavour string) *Log {
	t.Helper()
	return NewLogOfRows(t, blocks, size, flavour, func(int) string { return "" })
}

// NewLogOfRows is like NewLog, but the commands write many rows. key returns the key for the entry at a place.
func NewLogOfRows(t testing.TB, blocks, size int, flavour string, key func(place int) string) *Log {
	t.Helper()
	first, err := consensus.Founding(7, codec.ConfigContext{
		Peer: "founder", Role: codec.RoleVoter, Nonce: make([]byte, codec.FoundingNonce), Target: 3,
	})
	require.NoError(t, err)
	l := &Log{Entries: []codec.Entry{first, {
		Index: 2, Term: 1, Kind: codec.KindCommand, Data: codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)}),
	}}}
	tree := codec.NewTree()
	l.Tree = append(l.Tree, tree.Root())
	begin, fill, chain := 0, codec.BlockFill{}, state.Chain{}
	for i := 0; len(l.Blocks) < blocks; i++ {
		if i >= len(l.Entries) {
			data := append(fmt.Appendf(nil, "%s %d ", flavour, i), bytes.Repeat([]byte{'x'}, size)...)
			l.Entries = append(l.Entries, codec.Entry{
				Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand,
				Data: chain.Set(nil, codec.Command{Session: 2, Seq: uint64(i), Low: uint64(i)}, lastRow+key(i), data),
			})
		}
		if !fill.Add(len(l.Entries[i].Data)) {
			continue
		}
		data, err := codec.AppendBlock(nil, l.Entries[begin:i+1])
		require.NoError(t, err)
		begin = i + 1
		l.Blocks = append(l.Blocks, data)
		tree.Append(codec.Leaf(data), nil)
		l.Tree = append(l.Tree, tree.Root())
		l.Ends = append(l.Ends, l.Entries[i].Cursor())
	}
	return l
}

// Head returns the head of the first n blocks.
func (l *Log) Head(n int) codec.Head {
	h := codec.Head{Blocks: uint64(n), Root: l.Tree[n]}
	if n > 0 {
		h.Last = l.Ends[n-1].Index
	}
	return h
}

// Leaves returns the proof of a group in the tree of the first n blocks.
func (l *Log) Leaves(n, group uint64) *codec.Leaves {
	from := group * codec.ProofGroup
	to := min(from+codec.ProofGroup, n)
	m := &codec.Leaves{Group: group, Tree: n, Left: l.between(0, from), Right: l.between(to, n)}
	for b := from; b < to; b++ {
		m.Leaves = append(m.Leaves, codec.Leaf(l.Blocks[b]))
	}
	return m
}

func (l *Log) between(from, to uint64) (out []codec.Hash) {
	for _, id := range codec.RangeNodes(from, to) {
		out = append(out, l.node(id.Level, id.Number))
	}
	return out
}

func (l *Log) node(level uint, number uint64) codec.Hash {
	if level == 0 {
		return codec.Leaf(l.Blocks[number])
	}
	return codec.Node(l.node(level-1, 2*number), l.node(level-1, 2*number+1))
}

// Bytes returns the size of the first n blocks.
func (l *Log) Bytes(n int) (size int64) {
	for _, b := range l.Blocks[:n] {
		size += int64(len(b))
	}
	return size
}

// PagesAt returns the pages of the state after a number of blocks.
func PagesAt(t *testing.T, log *Log, blocks int) (codec.Checkpoint, [][]byte) {
	source := OpenLedger(t, "source")
	defer source.Close() //nolint:errcheck // a test
	require.NoError(t, source.Release(0, log.Blocks))
	s := NewState(t)
	require.NoError(t, s.Apply(time.Now(), log.Entries[:log.Ends[blocks-1].Index], nil))
	o, err := groupdir.OriginOf(source, s.At())
	require.NoError(t, err)
	rows, err := s.Keep()
	require.NoError(t, err)
	c, err := state.NewCheckpoint(rows, o, nil)
	require.NoError(t, err)
	var list [][]byte
	for n := range c.Pages {
		page, err := c.Encoded(n, new([]byte))
		require.NoError(t, err)
		list = append(list, page)
	}
	return c.Checkpoint, list
}

package actors

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/consensus"
	"github.com/logmesh/logmesh/internal/engine/ledger"
	"github.com/logmesh/logmesh/internal/engine/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testGroup = codec.GroupIDOf(codec.NetworkIDOf("test"), "main")

const self = codec.PeerID("self")

// logLines collects log records as text.
type logLines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

func (l *logLines) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func discard() *slog.Logger { return slog.New(slog.DiscardHandler) }

// testSystem returns an actor system for a test in a bubble.
func testSystem(t *testing.T) *system {
	t.Helper()
	s := newSystem(discard(), goroutines{})
	t.Cleanup(func() {
		s.library.Shutdown()
		time.Sleep(2 * time.Millisecond) // in a bubble: for the library's goroutine after a dead letter
	})
	return s
}

// stopActor waits until an actor has stopped.
func stopActor(t *testing.T, a *address) {
	t.Helper()
	require.NoError(t, a.system.library.Root.StopFuture(a.pid).Wait())
}

// inbox is an actor that stores its messages.
type inbox struct {
	mu   sync.Mutex
	msgs []any
}

func (b *inbox) Receive(m any) {
	if m == (started{}) || m == (stopping{}) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.msgs = append(b.msgs, m)
}

// take removes and returns all messages.
func (b *inbox) take() []any {
	b.mu.Lock()
	defer b.mu.Unlock()
	msgs := b.msgs
	b.msgs = nil
	return msgs
}

// spawn starts an actor whose env is e.
func spawn(s *system, e *env, r receiver) *address {
	e.address = s.address("test")
	e.spawn(r, func(err error) { panic(err) })
	return e.address
}

// ofType returns the messages of one type, in order.
func ofType[T any](msgs []any) (out []T) {
	for _, m := range msgs {
		if v, ok := m.(T); ok {
			out = append(out, v)
		}
	}
	return out
}

// silence fails the test if during writes to stdout or stderr.
func silence(t *testing.T, during func()) {
	t.Helper()
	out, err := os.CreateTemp(t.TempDir(), "console")
	require.NoError(t, err)
	stdout, stderr := os.Stdout, os.Stderr
	os.Stdout, os.Stderr = out, out
	func() {
		defer func() { os.Stdout, os.Stderr = stdout, stderr }()
		during()
	}()
	text, err := os.ReadFile(out.Name())
	require.NoError(t, err)
	require.NoError(t, out.Close())
	require.Empty(t, string(text), "written to the console")
}

// openLedger opens a ledger in memory.
func openLedger(t testing.TB, peer codec.PeerID) *ledger.Ledger {
	t.Helper()
	l, err := ledger.Open(ledger.Options{
		Memory: true, Group: testGroup, Peer: peer, Salt: [16]byte{1}, Fold: consensus.Fold, Logger: discard(),
	})
	require.NoError(t, err)
	return l
}

// testLog is a log of whole blocks. It begins with a founding and the opening of a
// client session. The other entries are commands of that session.
type testLog struct {
	entries []codec.Entry
	blocks  [][]byte
	tree    []codec.Hash // tree[n] is the root of the first n blocks
	ends    []codec.Cursor
}

// newLog returns a log with the given number of blocks and size of each command.
// flavour distinguishes logs with the same founding.
func newLog(t testing.TB, blocks, size int, flavour string) *testLog {
	t.Helper()
	first, err := consensus.Founding(7, codec.ConfigContext{
		Peer: "founder", Role: codec.RoleVoter, Nonce: make([]byte, codec.FoundingNonce), Target: 3,
	})
	require.NoError(t, err)
	l := &testLog{entries: []codec.Entry{first, {
		Index: 2, Term: 1, Kind: codec.KindCommand, Data: codec.AppendCommand(nil, codec.Command{Payload: make([]byte, codec.OpenNonce)}),
	}}}
	tree := codec.NewTree()
	l.tree = append(l.tree, tree.Root())
	begin, fill, chain := 0, codec.BlockFill{}, state.Chain{}
	for i := 0; len(l.blocks) < blocks; i++ {
		if i >= len(l.entries) {
			data := append(fmt.Appendf(nil, "%s %d ", flavour, i), bytes.Repeat([]byte{'x'}, size)...)
			l.entries = append(l.entries, codec.Entry{
				Index: codec.Index(i + 1), Term: 1, Kind: codec.KindCommand,
				Data: chain.Set(nil, codec.Command{Session: 2, Seq: uint64(i), Low: uint64(i)}, lastRow, data),
			})
		}
		if !fill.Add(len(l.entries[i].Data)) {
			continue
		}
		data, err := codec.AppendBlock(nil, l.entries[begin:i+1])
		require.NoError(t, err)
		begin = i + 1
		l.blocks = append(l.blocks, data)
		tree.Append(codec.Leaf(data), nil)
		l.tree = append(l.tree, tree.Root())
		l.ends = append(l.ends, l.entries[i].Cursor())
	}
	return l
}

// head returns the head of the first n blocks.
func (l *testLog) head(n int) codec.Head {
	h := codec.Head{Blocks: uint64(n), Root: l.tree[n]}
	if n > 0 {
		h.Last = l.ends[n-1].Index
	}
	return h
}

// leaves returns the proof of a group in the tree of the first n blocks.
func (l *testLog) leaves(n, group uint64) *codec.Leaves {
	from := group * codec.ProofGroup
	to := min(from+codec.ProofGroup, n)
	m := &codec.Leaves{Group: group, Tree: n, Left: l.between(0, from), Right: l.between(to, n)}
	for b := from; b < to; b++ {
		m.Leaves = append(m.Leaves, codec.Leaf(l.blocks[b]))
	}
	return m
}

func (l *testLog) between(from, to uint64) (out []codec.Hash) {
	for _, id := range codec.RangeNodes(from, to) {
		out = append(out, l.node(id.Level, id.Number))
	}
	return out
}

func (l *testLog) node(level uint, number uint64) codec.Hash {
	if level == 0 {
		return codec.Leaf(l.blocks[number])
	}
	return codec.Node(l.node(level-1, 2*number), l.node(level-1, 2*number+1))
}

func (l *testLog) bytes(n int) (size int64) {
	for _, b := range l.blocks[:n] {
		size += int64(len(b))
	}
	return size
}

// testReplay returns the replay of a state on a ledger. testStorer returns its storer.
func testReplay(l *ledger.Ledger, s *testState, fail func(error)) *replayer {
	r := &replayer{result: func(state.Outcome) {}}
	r.init(env{ledger: l, sched: goroutines{}, log: discard(), fail: fail, credit: newCredit()}, s.State, nil, new(atomic.Pointer[codec.Checkpoint]))
	return r
}

func testStorer(s *system, r *replayer) *address {
	store := &storer{env: r.env, replay: r.address}
	return spawn(s, &store.env, store)
}

// testState is a state in memory. The procedure echo returns its argument, and stores it.
type testState struct{ *state.State }

func newState(t testing.TB) *testState {
	t.Helper()
	s, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	return &testState{s}
}

var lastRow = state.Prefix("test", "last")

var testProcedures = map[string]state.Procedure{
	"echo": func(tx *state.Tx, argument []byte) (state.Result, []byte) {
		tx.Set(lastRow, argument, 0)
		return state.ResultOK, argument
	},
	"remove": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		tx.Delete(lastRow)
		return state.ResultOK, nil
	},
}

// echo returns a request that is answered with text.
func echo(text string) []byte {
	return (&state.Request{Procedure: "echo", Argument: []byte(text)}).Append(nil)
}

// applied returns how many requests took effect.
func (s *testState) applied() int {
	view, err := s.View()
	if err != nil {
		return -1
	}
	defer view.Close()
	return int(view.At.Version)
}

// last returns the argument of the last echo, and the state's index.
func (s *testState) last() (string, codec.Index) {
	view, err := s.View()
	if err != nil {
		return err.Error(), 0
	}
	defer view.Close()
	data, _ := state.NewTx(view, nil, true).Get(lastRow)
	return string(data), view.At.Index
}

// lastAt is last after an index was applied.
func (s *testState) lastAt(ctx context.Context, g *Group, at codec.Index) (string, codec.Index, error) {
	if err := g.Applied(ctx, at); err != nil {
		return "", 0, err
	}
	text, index := s.last()
	return text, index, nil
}

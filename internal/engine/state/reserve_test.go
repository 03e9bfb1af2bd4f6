package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// leader is an executor whose entries are applied at once, in virtual time.
type leader struct {
	t     *testing.T
	state *state.State
	x     *state.Executor
	now   time.Time
	ended []codec.Command // requests with an outcome, in order; Payload is the Result
}

const reserving codec.PeerID = "p"

var reserveTable = state.Prefix("m", "t")

func newLeader(t *testing.T) *leader {
	s, err := state.Open(state.NewMemory())
	require.NoError(t, err)
	add := func(tx *state.Tx, key []byte) (state.Result, []byte) {
		data, _ := tx.Get(reserveTable + string(key))
		tx.Set(reserveTable+string(key), append(slices.Clone(data), '+'), 0)
		return state.ResultOK, nil
	}
	l := &leader{t: t, state: s, x: state.NewExecutor(s, map[string]state.Procedure{"add": add}), now: time.Unix(1000, 0)}
	l.apply(codec.Entry{Term: 1})
	for i := range 2 { // sessions 2 and 3
		nonce := state.Nonce(reserving, [codec.OpenNonce / 2]byte{byte(i)})
		l.apply(codec.Entry{Term: 1, Kind: codec.KindCommand, Data: codec.AppendCommand(nil, codec.Command{Payload: nonce[:]})})
	}
	l.x.Lead(1, 3)
	return l
}

func (l *leader) apply(e codec.Entry) {
	e.Index = l.state.At().Index + 1
	require.NoError(l.t, l.state.Apply(l.now, []codec.Entry{e}, func(o state.Outcome) {
		if o.Seq != 0 && o.Session != state.GroupSession {
			l.ended = append(l.ended, codec.Command{Session: o.Session, Seq: o.Seq, Payload: []byte{byte(o.Result)}})
		}
	}))
}

// run executes a client's requests and all that may run after them. It returns those that have ended, and how.
func (l *leader) run(commands ...codec.Command) (ended []codec.Command) {
	for {
		b, err := l.x.Begin(l.now)
		require.NoError(l.t, err)
		for _, c := range commands {
			if c.Low == 0 {
				c.Low = 1
			}
			require.True(l.t, l.x.Add(b, reserving, [][]byte{codec.AppendCommand(nil, c)}))
		}
		b.Run(nil)
		entries, valid := l.x.End(b)
		require.True(l.t, valid)
		for _, data := range entries {
			l.apply(codec.Entry{Term: 1, Kind: codec.KindCommand, Data: data})
		}
		l.x.Applied()
		commands = nil
		if due, ok := l.x.Due(l.now); !ok || due > 0 {
			ended, l.ended = l.ended, nil
			return ended
		}
	}
}

// update returns an Update that reads and writes keys on the present state. The leader reserves its reads for a second.
func (l *leader) update(session codec.SessionID, seq, reserve uint64, reads, writes string) codec.Command {
	view, err := l.state.View()
	require.NoError(l.t, err)
	defer view.Close()
	tx := state.NewTx(view, new(state.Reads), false)
	tx.Reserve = state.Reserve{ID: reserve, For: time.Second}
	for _, key := range reads {
		tx.Get(reserveTable + string(key))
	}
	for _, key := range writes {
		tx.Set(reserveTable+string(key), []byte{byte(seq)}, 0)
	}
	return codec.Command{Session: session, Seq: seq, Payload: tx.Request(view.At.Version)}
}

func addTo(session codec.SessionID, seq uint64, key string) codec.Command {
	return codec.Command{Session: session, Seq: seq, Payload: (&state.Request{Procedure: "add", Argument: []byte(key)}).Append(nil)}
}

func outcome(session codec.SessionID, seq uint64, r state.Result) codec.Command {
	return codec.Command{Session: session, Seq: seq, Payload: []byte{byte(r)}}
}

// reserve makes an Update of session 2 conflict, so that what it reads is reserved.
func (l *leader) reserve(id uint64, reads, writes string) {
	u := l.update(2, 100+id, id, reads, writes)
	require.Len(l.t, l.run(l.update(2, 200+id, 0, "", reads), u), 2)
}

// Requests that would change what a conflicting Update reads wait until it has come again, without an entry in the log.
// Then they run in their order.
func TestReserved(t *testing.T) {
	l := newLeader(t)
	l.reserve(1, "ab", "z")
	before := l.state.At().Index
	require.Empty(t, l.run(l.update(3, 1, 0, "", "a"), addTo(3, 2, "b"), l.update(3, 3, 0, "a", "a")))
	require.Empty(t, l.run(addTo(3, 2, "b")), "a request that waits is repeated")
	require.Equal(t, before, l.state.At().Index)
	require.Equal(t, []codec.Command{outcome(3, 4, state.ResultOK)}, l.run(addTo(3, 4, "c")), "another row")
	l.now = l.now.Add(time.Second / 2)
	require.Equal(t, []codec.Command{
		outcome(2, 1, state.ResultOK), outcome(3, 1, state.ResultOK), outcome(3, 2, state.ResultOK), outcome(3, 3, state.ResultConflict),
	}, l.run(l.update(2, 1, 1, "ab", "z")))
	_, waits := l.x.Due(l.now)
	require.False(t, waits)
}

// A reservation ends by itself, and with the leadership.
func TestReservationEnds(t *testing.T) {
	l := newLeader(t)
	l.reserve(1, "a", "z")
	require.Empty(t, l.run(addTo(3, 1, "a")))
	due, _ := l.x.Due(l.now)
	require.Equal(t, time.Second, due)
	l.now = l.now.Add(due)
	require.Equal(t, []codec.Command{outcome(3, 1, state.ResultOK)}, l.run())

	l.reserve(2, "a", "z")
	require.Empty(t, l.run(addTo(3, 2, "a")))
	l.x.Lead(2, l.state.At().Index)
	require.Empty(t, l.run())
	require.Equal(t, []codec.Command{outcome(3, 2, state.ResultOK)}, l.run(addTo(3, 2, "a")), "the client repeats it")
}

// Updates that change what the other reads commit one after the other. The second keeps its place before the writers
// that came after it.
func TestReservationsInOrder(t *testing.T) {
	l := newLeader(t)
	first, second := l.update(2, 1, 1, "ab", "b"), l.update(2, 2, 2, "ab", "a")
	require.Len(t, l.run(l.update(2, 3, 0, "", "ab"), first, second), 3)
	require.Empty(t, l.run(addTo(3, 1, "a")))
	stale := l.update(2, 7, 1, "ac", "b")
	require.Len(t, l.run(addTo(3, 2, "c")), 1)
	l.now = l.now.Add(time.Second * 3 / 4)
	require.Empty(t, l.run(l.update(2, 4, 2, "ab", "a")), "it waits for the first")
	require.Equal(t, []codec.Command{outcome(2, 7, state.ResultConflict)}, l.run(stale))
	l.now = l.now.Add(time.Second * 3 / 4)
	require.Equal(t, []codec.Command{outcome(2, 5, state.ResultOK), outcome(2, 4, state.ResultConflict)}, l.run(l.update(2, 5, 1, "ab", "b")))
	require.Equal(t, []codec.Command{outcome(2, 6, state.ResultOK), outcome(3, 1, state.ResultOK)}, l.run(l.update(2, 6, 2, "ab", "a")))
}

// A request waits only for reservations that began before it, so a renewal of a lock is never too late. So does the
// deletion of expired rows.
func TestReservedAgainAndAgain(t *testing.T) {
	l := newLeader(t)
	view, err := l.state.View()
	require.NoError(t, err)
	tx := state.NewTx(view, new(state.Reads), false)
	tx.Set(reserveTable+"e", nil, time.Second)
	require.Len(t, l.run(codec.Command{Session: 2, Seq: 1, Payload: tx.Request(view.At.Version)}), 1)
	view.Close()
	expired := func() bool {
		view, err := l.state.View()
		require.NoError(t, err)
		defer view.Close()
		_, ok := view.Get(reserveTable + "e")
		return !ok
	}
	began, ran, id := l.now, false, uint64(0)
	for ; !ran || !expired(); id++ {
		require.Less(t, l.now.Sub(began), 7*time.Second)
		own := string(rune('A' + id))
		stale := l.update(2, 100+id, 1+id, "ae"+own, "z")
		l.run(l.update(2, 200+id, 0, "", own), stale) // reserves them for a second
		if id == 0 {
			require.Empty(t, l.run(addTo(3, 1, "a")))
		}
		l.now = l.now.Add(time.Second / 4)
		ran = ran || slices.ContainsFunc(l.run(), func(c codec.Command) bool { return c.Session == 3 })
	}
	require.Greater(t, id, uint64(5))
}

// A request that a batch has left runs once, although the log refuses the batch, and the client repeats the request while
// it waits for a reservation.
func TestReservedAfterRefusal(t *testing.T) {
	l := newLeader(t)
	slow := l.update(2, 1, 1, "a", "z")
	require.Len(t, l.run(addTo(3, 1, "a")), 1)
	first, err := l.x.Begin(l.now)
	require.NoError(t, err)
	for _, c := range []codec.Command{addTo(3, 2, "c"), slow, addTo(3, 3, "a")} {
		c.Low = 1
		require.True(t, l.x.Add(first, reserving, [][]byte{codec.AppendCommand(nil, c)}))
	}
	first.Run(func() bool { return true })
	require.Equal(t, 2, first.Remaining())
	_, valid := l.x.End(first)
	require.True(t, valid)
	l.x.Refused(first)

	next, err := l.x.Begin(l.now)
	require.NoError(t, err)
	next.Continue(first)
	next.Run(nil)
	entries, valid := l.x.End(next)
	require.True(t, valid)
	for _, data := range entries {
		l.apply(codec.Entry{Term: 1, Kind: codec.KindCommand, Data: data})
	}
	l.x.Applied()
	require.Equal(t, []codec.Command{outcome(2, 1, state.ResultConflict)}, l.run(addTo(3, 3, "a")))
	l.now = l.now.Add(time.Second)
	require.Equal(t, []codec.Command{outcome(3, 3, state.ResultOK)}, l.run())
}

// A client session goes on however many requests follow one that waits.
func TestReservedWindow(t *testing.T) {
	l := newLeader(t)
	l.reserve(1, "a", "z")
	require.Empty(t, l.run(addTo(3, 1, "a")))
	for seq := uint64(2); seq <= state.Window/2; seq++ {
		require.Equal(t, []codec.Command{outcome(3, seq, state.ResultOK)}, l.run(addTo(3, seq, "c")))
	}
	require.Len(t, l.run(addTo(3, state.Window/2+1, "c")), 2)
}

// Reservations take limited memory.
func TestReservedBytes(t *testing.T) {
	l := newLeader(t)
	long := strings.Repeat("k", 1<<10)
	reserve := func(id uint64) (waits bool) {
		key := string(rune('A' + id))
		view, err := l.state.View()
		require.NoError(t, err)
		defer view.Close()
		tx := state.NewTx(view, new(state.Reads), false)
		tx.Reserve = state.Reserve{ID: id, For: time.Second}
		tx.Get(reserveTable + key)
		for i := range 1000 {
			tx.Get(fmt.Sprint(reserveTable, long, i))
		}
		require.Len(t, l.run(l.update(2, 2*id, 0, "", key), codec.Command{Session: 2, Seq: 2*id + 1, Payload: tx.Request(view.At.Version)}), 2)
		return len(l.run(addTo(3, id, key))) == 0
	}
	require.True(t, reserve(1))
	for id := uint64(2); reserve(id); id++ {
		require.Less(t, id, uint64(40))
	}
}

// A leader that can reserve rows keeps the leadership when a node asks.
func TestNeedsReserve(t *testing.T) {
	l := newLeader(t)
	for i, name := range []string{state.NeedsReserve, "m.unknown"} {
		b, err := l.x.Begin(l.now)
		require.NoError(t, err)
		q := state.Request{Procedure: name}
		l.x.Add(b, reserving, [][]byte{codec.AppendCommand(nil, codec.Command{Session: 2, Seq: 1, Low: 1, Payload: q.Append(nil)})})
		b.Run(nil)
		require.Equal(t, i == 1, b.Lacks() == reserving, name)
		l.x.Lead(1, 0)
	}
}

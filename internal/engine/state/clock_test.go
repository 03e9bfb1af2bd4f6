package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// group has the states and executors of two members.
type pair struct {
	t           *testing.T
	now         time.Time
	ahead       time.Duration // of the second member's wall clock
	left, right *state.State
}

const self = codec.PeerID("a")

var key = state.Prefix("m", "t")

func newPair(t *testing.T, ahead time.Duration) *pair {
	p := &pair{t: t, now: time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC), ahead: ahead}
	for _, s := range []**state.State{&p.left, &p.right} {
		var err error
		*s, err = state.Open(state.NewMemory())
		require.NoError(t, err)
	}
	nonce := state.Nonce(self, [codec.OpenNonce / 2]byte{})
	p.apply(codec.Entry{Index: 1, Term: 1}, codec.Entry{Index: 2, Term: 1, Kind: codec.KindCommand, Data: codec.AppendCommand(nil, codec.Command{Payload: nonce[:]})})
	return p
}

func (p *pair) apply(entries ...codec.Entry) {
	require.NoError(p.t, p.left.Apply(p.now, entries, nil))
	require.NoError(p.t, p.right.Apply(p.now.Add(p.ahead), entries, nil))
}

func (p *pair) run(x *state.Executor, local time.Time, commands ...[]byte) {
	b, err := x.Begin(local)
	require.NoError(p.t, err)
	require.True(p.t, x.Add(b, self, commands))
	b.Run(nil)
	list, _ := x.End(b)
	for _, data := range list {
		p.apply(codec.Entry{Index: p.left.At().Index + 1, Term: 1, Kind: codec.KindCommand, Data: data})
	}
	x.Applied()
}

// set writes a row that expires. The first member leads.
func (p *pair) set(d time.Duration) {
	x := state.NewExecutor(p.left, map[string]state.Procedure{"p": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		tx.Set(key, []byte("x"), d)
		return state.ResultOK, nil
	}})
	x.Lead(1, 2)
	p.run(x, p.now, codec.AppendCommand(nil, codec.Command{Session: 2, Seq: 1, Low: 1, Payload: (&state.Request{Procedure: "p"}).Append(nil)}))
	require.True(p.t, p.has())
	p.now = p.now.Add(time.Second)
	p.right.Heard(p.left.Estimate(p.now), p.left.At().Index, p.now.Add(p.ahead)) // a heartbeat
}

func (p *pair) has() bool {
	v, err := p.right.View()
	require.NoError(p.t, err)
	defer v.Close()
	_, ok := v.Get(key)
	return ok
}

// A row for 30 minutes outlives a new leader whose wall clock is an hour ahead.
func TestExpiryWithAWrongClock(t *testing.T) {
	p := newPair(t, time.Hour)
	p.set(30 * time.Minute)
	y := state.NewExecutor(p.right, nil)
	y.Lead(1, 3)
	for range 20 {
		p.now = p.now.Add(time.Second)
		p.run(y, p.now.Add(p.ahead))
	}
	require.True(t, p.has(), "the row for 30 minutes is gone after 20 s")
}

// A member that has started hears the leader, and then applies the entries that it missed. These are older.
func TestTimeOfMissedEntries(t *testing.T) {
	p := newPair(t, 0)
	x := state.NewExecutor(p.left, map[string]state.Procedure{"p": func(*state.Tx, []byte) (state.Result, []byte) { return state.ResultOK, nil }})
	x.Lead(1, 2)
	b, err := x.Begin(p.now)
	require.NoError(t, err)
	require.True(t, x.Add(b, self, [][]byte{codec.AppendCommand(nil, codec.Command{Session: 2, Seq: 1, Low: 1, Payload: (&state.Request{Procedure: "p"}).Append(nil)})}))
	b.Run(nil)
	missed, _ := x.End(b)
	p.now = p.now.Add(time.Minute)
	p.right.Heard(p.now.UnixNano(), 3, p.now)
	require.NoError(t, p.right.Apply(p.now, []codec.Entry{{Index: 3, Term: 1, Kind: codec.KindCommand, Data: missed[0]}}, nil))
	require.Equal(t, p.now.UnixNano(), p.right.Estimate(p.now))
}

// After two minutes without a leader, the owner of a row has 10 s to renew it; see guarantees.md.
func TestExpiryAfterTimeWithoutLeader(t *testing.T) {
	p := newPair(t, 0)
	p.set(90 * time.Second)
	p.now = p.now.Add(2 * time.Minute)
	y := state.NewExecutor(p.right, nil)
	y.Lead(1, 3)
	for range 8 {
		p.now = p.now.Add(time.Second)
		p.run(y, p.now)
		require.True(t, p.has(), "the row has expired at once")
	}
}

// A member leads for a while, loses the others for a moment, and leads again. Its rows expire in time.
func TestExpiryWithTheSameLeader(t *testing.T) {
	p := newPair(t, 0)
	p.set(time.Hour)
	x := state.NewExecutor(p.right, map[string]state.Procedure{"p": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		tx.Set(key, []byte("x"), 10*time.Second)
		return state.ResultOK, nil
	}})
	x.Lead(1, 3)
	for i := range 120 { // the last write is after 100 s
		p.now = p.now.Add(time.Second)
		if i == 105 {
			x.Lead(2, 4)
		}
		if i%20 == 0 && i <= 100 {
			p.run(x, p.now, codec.AppendCommand(nil, codec.Command{Session: 2, Seq: uint64(2 + i), Low: uint64(2 + i), Payload: (&state.Request{Procedure: "p"}).Append(nil)}))
			require.True(t, p.has())
		} else {
			p.run(x, p.now)
		}
		if i == 112 {
			require.False(t, p.has(), "the row for 10 s is there after 12 s")
		}
	}
}

// A leader's clock falls behind the time that it told, because it applies an old entry. The next leader follows its entries.
func TestExpiryAfterALeaderFellBehind(t *testing.T) {
	p := newPair(t, 0)
	told := p.now.Add(5 * time.Second).UnixNano()
	p.right.Heard(told, 2, p.now)
	p.set(3 * time.Second)
	p.right.Heard(told, 2, p.now) // a late message
	x := state.NewExecutor(p.right, nil)
	x.Lead(2, p.right.At().Index)
	p.run(x, p.now)
	require.True(t, p.has(), "the row for 3 s is gone after 1 s")
	p.now = p.now.Add(3 * time.Second)
	p.run(x, p.now)
	require.False(t, p.has())
}

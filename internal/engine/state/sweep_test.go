package state

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/logmesh/logmesh/codec"
)

// sweeper is a leader whose entries wait until a test applies them. It counts the reads of its store.
type sweeper struct {
	t       require.TestingT
	state   *State
	x       *Executor
	now     time.Time
	seq     uint64
	pending [][]byte
	store   *countingStore
}

type countingStore struct {
	*Memory
	gets    int
	to      string // of the last scan
	damaged bool
}

type countingRows struct {
	Snapshot
	store *countingStore
}

func (s *countingStore) Snapshot() (Snapshot, error) {
	rows, err := s.Memory.Snapshot()
	return countingRows{rows, s}, err
}

func (r countingRows) Get(key string) ([]byte, bool) {
	if r.store.gets++; r.store.damaged {
		panic(Abort{errors.New("bad sector")})
	}
	return r.Snapshot.Get(key)
}

func (r countingRows) Scan(from, to string, reverse bool, yield func(string, []byte) bool) {
	r.store.to = to
	r.Snapshot.Scan(from, to, reverse, yield)
}

func newSweeper(t require.TestingT) *sweeper {
	store := &countingStore{Memory: NewMemory()}
	s, err := Open(store)
	require.NoError(t, err)
	l := &sweeper{t: t, state: s, x: NewExecutor(s, nil), now: time.Unix(1000, 0), store: store}
	require.NoError(t, s.Apply(l.now, []codec.Entry{{Index: 1, Term: 1}}, nil))
	nonce := Nonce("p", [codec.OpenNonce / 2]byte{})
	l.pending = [][]byte{codec.AppendCommand(nil, codec.Command{Payload: nonce[:]})}
	l.apply()
	l.x.Lead(1, 0)
	return l
}

func (l *sweeper) apply() {
	for _, data := range l.pending {
		e := codec.Entry{Index: l.state.At().Index + 1, Term: 1, Kind: codec.KindCommand, Data: data}
		require.NoError(l.t, l.state.Apply(l.now, []codec.Entry{e}, func(o Outcome) {
			require.True(l.t, o.Result == ResultOK && !o.Skipped, "%+v: %s", o, o.Answer)
		}))
	}
	l.pending = nil
	l.x.Applied()
}

func (l *sweeper) command(f func(*Tx)) []byte {
	request, err := l.state.Request(l.now, f)
	require.NoError(l.t, err)
	l.seq++
	return codec.AppendCommand(nil, codec.Command{Session: 2, Seq: l.seq, Low: l.seq, Payload: request})
}

// batch executes Updates that read nothing.
func (l *sweeper) batch(room Room, updates ...func(*Tx)) {
	b, err := l.x.Begin(l.now)
	require.NoError(l.t, err)
	for _, f := range updates {
		require.True(l.t, l.x.Add(b, "p", [][]byte{l.command(f)}))
		b.Limit(room)
	}
	b.Run(nil)
	require.Zero(l.t, b.Remaining())
	commands, valid := l.x.End(b)
	require.True(l.t, valid)
	l.pending = append(l.pending, commands...)
}

func (l *sweeper) update(f func(*Tx)) {
	l.batch(RoomForAll, f)
	l.apply()
}

// release lets a leader of a release execute an Update, and then begins a new leadership.
func (l *sweeper) release(f func(*Tx)) {
	l.apply()
	tx := NewTx(memoryRows{&l.store.rows}, nil, false)
	f(tx)
	at := l.state.At()
	e := Entry{On: [8]byte(at.Hash[:8]), Time: l.now.UnixNano(), Writes: expireAt(tx.writes(), keptWrites{}, l.now.UnixNano(), &Calendar{})}
	l.pending = [][]byte{codec.AppendCommand(nil, codec.Command{Session: GroupSession, Seq: 1, Low: 1, Payload: e.append(nil)})}
	l.apply()
	l.x.Lead(l.x.Term()+1, 0)
}

// wait lets the leader work for a time.
func (l *sweeper) wait(d time.Duration) {
	for end := l.now.Add(d); ; l.batch(RoomForAll) {
		l.apply()
		due, ok := l.x.Due(l.now)
		if !ok || due > end.Sub(l.now) {
			l.now = end
			return
		}
		l.now = l.now.Add(due)
	}
}

// stale returns the number of stale index rows. Each row with a lifetime must have its index row.
func (l *sweeper) stale() (n int) {
	rows := memoryRows{&l.store.rows}
	rows.Scan(firstIndexRow, lastIndexRow, false, func(string, []byte) bool { n++; return true })
	rows.Scan(allTables, End(allTables), false, func(key string, value []byte) bool {
		if expires, _ := parseValue(value); expires != 0 {
			_, ok := rows.Get(string(expiryKey(expires, []byte(key))))
			require.True(l.t, ok, "%q has no index row", key)
			n--
		}
		return true
	})
	return n
}

var sweepTable = Prefix("m", "a")

func fill(n int, lifetime time.Duration) func(*Tx) {
	return func(tx *Tx) {
		for i := range n {
			tx.Set(fmt.Sprintf("%s%06d", sweepTable, i), nil, lifetime)
		}
	}
}

func clearAll(tx *Tx) { tx.Clear(AllRows()) }

// After random writes, each row expires at its last time, and the index has the rows with lifetimes and no others. Only
// after a leader of a release does that take a moment.
func TestIndexFollowsRows(t *testing.T) {
	lifetimes := rapid.SampledFrom([]time.Duration{0, time.Second, 2 * time.Second, 15 * time.Second, 720 * time.Hour})
	keys := rapid.Custom(func(t *rapid.T) string {
		return Prefix("m", rapid.SampledFrom([]string{"a", "b"}).Draw(t, "table")) + rapid.SampledFrom([]string{"1", "2", "3"}).Draw(t, "key")
	})
	rapid.Check(t, func(t *rapid.T) {
		l, model, exact := newSweeper(t), map[string]time.Time{}, true
		update := func(tx *Tx) {
			for range rapid.IntRange(1, 4).Draw(t, "writes") {
				switch key := keys.Draw(t, "key"); rapid.IntRange(0, 5).Draw(t, "write") {
				case 0:
					tx.Delete(key)
					delete(model, key)
				case 1:
					s := span{key, keys.Draw(t, "to") + "x"}
					if s.from < s.to {
						tx.Clear(s.from, s.to)
						maps.DeleteFunc(model, func(key string, _ time.Time) bool { return s.has(key) })
					}
				default:
					d := lifetimes.Draw(t, "lifetime")
					tx.Set(key, nil, d)
					if model[key] = l.now.Add(d); d == 0 {
						model[key] = l.now.AddDate(100, 0, 0)
					}
				}
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"update":  func(*rapid.T) { l.batch(RoomForAll, update) },
			"two":     func(*rapid.T) { l.batch(RoomForAll, update, update) },
			"release": func(*rapid.T) { l.release(update); exact = false },
			"lead":    func(*rapid.T) { l.apply(); l.x.Lead(l.x.Term()+1, 0) },
			"apply": func(t *rapid.T) {
				l.apply()
				require.False(t, l.stale() != 0 && exact)
			},
			"wait": func(t *rapid.T) {
				l.wait(lifetimes.Draw(t, "time") % time.Hour)
				maps.DeleteFunc(model, func(_ string, at time.Time) bool { return !at.After(l.now) })
				rows := 0
				memoryRows{&l.store.rows}.Scan(allTables, End(allTables), false, func(key string, _ []byte) bool {
					require.Contains(t, model, key)
					rows++
					return true
				})
				require.Len(t, model, rows)
				require.Zero(t, l.stale())
				exact = true
			},
		})
		l.wait(0)
		l.update(clearAll)
		require.Zero(t, l.stale())
		l.wait(800 * time.Hour)
		_, busy := l.x.Due(l.now)
		require.False(t, busy, "an empty group has work")
	})
}

// The sweep deletes the index rows for which an entry has no room or time, also if the leader changes meanwhile.
func TestSweep(t *testing.T) {
	const n = 3 * maxReplaced
	for name, change := range map[string]func(*sweeper){
		"clear":      func(l *sweeper) { l.update(clearAll) },
		"renewal":    func(l *sweeper) { l.update(fill(n, 2*time.Hour)) },
		"release":    func(l *sweeper) { l.release(fill(n, 0)) },
		"new leader": func(l *sweeper) { l.update(clearAll); l.batch(RoomForAll); l.apply(); l.x.Lead(2, 0) },
		"behind the sweep": func(l *sweeper) {
			l.x.Lead(2, 0)
			l.wait(time.Second)
			l.update(clearAll)
		},
		"full entry": func(l *sweeper) {
			l.update(func(tx *Tx) {
				fill(3000, 0)(tx)
				tx.Set(sweepTable, make([]byte, MaxWrites-tx.size-len(sweepTable)-8), 0)
			})
		},
		"damage": func(l *sweeper) {
			l.store.damaged = true
			l.update(fill(1, 0))
			l.wait(time.Second)
			l.store.damaged = false
			l.now = l.now.Add(sweepRetry)
		},
		"full disk": func(l *sweeper) {
			l.batch(RoomForLast, clearAll)
			l.wait(sweepRetry - time.Second)
			require.Equal(t, n, l.stale(), "the sweep takes the last room")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newSweeper(t)
			l.update(fill(n, time.Hour))
			l.wait(time.Second)
			change(l)
			require.NotZero(t, l.stale())
			l.wait(5 * time.Second)
			require.Zero(t, l.stale())
		})
	}
}

// Writes to tables without lifetimes read nothing. A new leader checks valid index rows in small steps.
func TestSweepReadsLittle(t *testing.T) {
	l := newSweeper(t)
	l.update(fill(10*sweepRows, time.Hour))
	l.store.gets = 0
	l.update(func(tx *Tx) {
		tx.Set(Prefix("m", "plain"), nil, 0)
		tx.Set(answerRows+"id", nil, time.Hour)
		tx.Delete(Prefix("m", "plain") + "k")
	})
	l.wait(time.Second)
	require.Zero(t, l.store.gets)

	l.x.Lead(2, 0)
	l.wait(sweepPause - 1)
	require.Equal(t, sweepRows, l.store.gets)
}

// The leader keeps the index right in more tables than it lists, and for the longest keys.
func TestSweepOfManyTables(t *testing.T) {
	l := newSweeper(t)
	for range 2 {
		l.update(func(tx *Tx) {
			for i := range 2 * maxTables {
				tx.Set(Prefix("m", fmt.Sprint(i)), nil, time.Hour)
			}
			tx.Set(sweepTable+strings.Repeat("k", maxKey-len(sweepTable)), nil, time.Hour)
		})
		l.now = l.now.Add(time.Second)
	}
	require.Zero(t, l.stale())
}

// An expiry does not search the whole index each time, because it would pass all deleted index rows.
func TestExpiryLooksAhead(t *testing.T) {
	l, whole := newSweeper(t), 0
	for range 100 {
		l.update(fill(1, lookAhead/20))
		if l.wait(lookAhead / 10); l.store.to == lastIndexRow {
			whole++
		}
	}
	require.InDelta(t, 10, whole, 1)
}

// More rows expire than one entry takes, and the leader comes late.
func TestExpiryInParts(t *testing.T) {
	l := newSweeper(t)
	l.update(fill(3*maxExpire, time.Second))
	l.now = l.now.Add(time.Minute)
	l.wait(0)
	memoryRows{&l.store.rows}.Scan(allTables, lastIndexRow, false, func(key string, _ []byte) bool { panic("a row is left: " + key) })
}

// A request waits for one step of a sweep, also if each step takes all the time of a batch.
func TestSweepLetsRequestsPass(t *testing.T) {
	l := newSweeper(t)
	l.update(fill(3*maxReplaced, time.Hour))
	l.update(clearAll)
	first, err := l.x.Begin(l.now)
	require.NoError(t, err)
	l.x.Add(first, "p", [][]byte{l.command(fill(1, 0))})
	first.Run(func() bool { return true })
	l.x.End(first)
	require.Equal(t, 1, first.Remaining())
	second, err := l.x.Begin(l.now)
	require.NoError(t, err)
	second.Continue(first)
	second.Run(func() bool { return true })
	require.Zero(t, second.Remaining())
}

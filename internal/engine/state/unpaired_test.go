package state_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

var pairing = state.Pairing{Rows: state.Prefix("m", "rows"), Partners: state.Prefix("m", "partners")}

// pairs is a leader whose entries wait until apply. It counts the rows that are read.
type pairs struct {
	state.Backend
	*testing.T
	state    *state.State
	executor *state.Executor
	run      func(*state.Tx)
	seq      uint64
	pending  [][]byte
	reads    int
}

type countedStore struct {
	state.Store
	reads *int
}

type countedRows struct {
	state.Snapshot
	reads *int
}

func (s countedStore) Snapshot() (state.Snapshot, error) {
	rows, err := s.Store.Snapshot()
	return countedRows{rows, s.reads}, err
}

func (r countedRows) Get(key string) ([]byte, bool) { *r.reads++; return r.Snapshot.Get(key) }

func newPairs(t *testing.T) *pairs {
	p := &pairs{T: t}
	var err error
	p.state, err = state.Open(countedStore{state.NewMemory(), &p.reads})
	require.NoError(t, err)
	p.executor = state.NewExecutor(p.state, map[string]state.Procedure{"run": func(tx *state.Tx, _ []byte) (state.Result, []byte) {
		p.run(tx)
		return state.ResultOK, nil
	}})
	require.NoError(t, p.state.Apply(p.Now(), []codec.Entry{{Index: 1, Term: 1}}, nil))
	nonce := state.Nonce("p", [8]byte{1})
	p.pending = [][]byte{codec.AppendCommand(nil, codec.Command{Payload: nonce[:]})}
	p.apply()
	p.executor.Lead(1, 2)
	return p
}

func (p *pairs) State() *state.State       { return p.state }
func (p *pairs) Machines() *state.Machines { return &state.Machines{} }
func (p *pairs) Now() time.Time            { return time.Unix(1, 0) }

// call runs a procedure.
func (p *pairs) call(f func(*state.Tx)) {
	p.run, p.seq = f, p.seq+1
	b, err := p.executor.Begin(p.Now())
	require.NoError(p, err)
	request := (&state.Request{Procedure: "run"}).Append(nil)
	p.executor.Add(b, "p", [][]byte{codec.AppendCommand(nil, codec.Command{Session: 2, Seq: p.seq, Low: p.seq, Payload: request})})
	b.Run(nil)
	commands, _ := p.executor.End(b)
	p.pending = append(p.pending, commands...)
}

func (p *pairs) apply() {
	for _, data := range p.pending {
		require.NoError(p, p.state.Apply(p.Now(), []codec.Entry{{Index: p.state.At().Index + 1, Term: 1, Kind: codec.KindCommand, Data: data}}, nil))
	}
	p.pending = nil
	p.executor.Applied()
}

// view returns a transaction on the rows that are applied.
func (p *pairs) view() *state.Tx {
	tx, view, err := state.Begin(p, true, nil)
	require.NoError(p, err)
	p.Cleanup(view.Close)
	return tx
}

func firstUnpaired(tx *state.Tx, n int, until string) (ends []string) {
	tx.Unpaired(pairing, until, func(end string) bool { ends = append(ends, end); return len(ends) < n })
	return ends
}

// Unpaired finds what a look at each row finds: in procedures behind pending entries, which may be lost, and in new and old views.
func TestUnpaired(t *testing.T) {
	for seed := range uint64(60) {
		r, p := rand.New(rand.NewPCG(seed, 0)), newPairs(t)
		keys := 5 + r.IntN(200)
		check := func(tx *state.Tx) {
			var want []string
			n, until := 1+r.IntN(80), fmt.Sprintf("%03d", r.IntN(2*keys))
			must := 0 // rows before the first paired one behind until
			tx.Scan(pairing.Rows, state.End(pairing.Rows), false, func(key string, _ []byte) bool {
				end := key[len(pairing.Rows):]
				if _, paired := tx.Get(pairing.Partners + end); !paired {
					want = append(want, end)
				} else if end > until && must == 0 {
					must = len(want) + 1
				}
				return true
			})
			if must == 0 {
				must = len(want) + 1
			}
			got := firstUnpaired(tx, n, until)
			require.GreaterOrEqual(t, len(got), min(n, must-1), "seed %d", seed)
			require.True(t, len(got) <= len(want) && slices.Equal(want[:len(got)], got), "seed %d: %q, not %q", seed, got, want)
		}
		views := []*state.Tx{p.view()}
		for range 150 {
			switch n := r.IntN(20); {
			case n < 10:
				p.call(func(tx *state.Tx) {
					for range 1 + r.IntN(1<<r.IntN(8)) {
						prefix, end := []string{pairing.Rows, pairing.Partners}[r.IntN(2)], fmt.Sprintf("%03d", r.IntN(keys))
						switch op := r.IntN(600); {
						case op == 0:
							tx.Clear(prefix+end, state.End(prefix))
						case op < 300:
							tx.Delete(prefix + end)
						default:
							tx.Set(prefix+end, nil, 0)
						}
					}
					check(tx)
				})
			case n < 15:
				p.apply()
				views = append(views, p.view())
			case n == 15:
				p.pending = nil
				p.executor.Lead(1, 2)
			default:
				check(views[max(len(views)-1-r.IntN(3), 0)])
			}
		}
	}
}

// searchedPairs returns a leader that has passed 5,000 paired rows with a prefix, and counts its reads from then on.
func searchedPairs(t *testing.T, prefix string) *pairs {
	p := newPairs(t)
	p.call(func(tx *state.Tx) {
		for i := range 5000 {
			tx.Set(pairing.Rows+fmt.Sprint(prefix, i), nil, 0)
			tx.Set(pairing.Partners+fmt.Sprint(prefix, i), nil, 0)
		}
	})
	p.apply()
	require.Empty(t, firstUnpaired(p.view(), 1, "z"))
	p.reads = 0
	return p
}

// Paired rows are passed once, and then no more, although their partners are written again and again.
func TestUnpairedPassesRowsOnce(t *testing.T) {
	p := searchedPairs(t, "a")
	for i := range 100 {
		end := fmt.Sprint("b", i)
		p.call(func(tx *state.Tx) {
			tx.Set(pairing.Rows+end, nil, 0)
			tx.Set(pairing.Partners+fmt.Sprint("a", i), nil, 0)
		})
		p.apply()
		require.Equal(t, []string{end}, firstUnpaired(p.view(), 1, "z"))
		p.call(func(tx *state.Tx) {
			require.Equal(t, []string{end}, firstUnpaired(tx, 2, "z"))
			tx.Delete(pairing.Rows + end)
		})
	}
	require.Less(t, p.reads, 2000)
}

// Bursts of many unpaired rows do not make a node forget the paired rows behind them.
func TestUnpairedAfterBursts(t *testing.T) {
	p := searchedPairs(t, "b")
	for burst := range 3 {
		p.call(func(tx *state.Tx) {
			for i := range 50 {
				tx.Set(pairing.Rows+fmt.Sprint("a", burst, i), nil, 0)
			}
		})
		p.apply()
		for range 50 {
			p.call(func(tx *state.Tx) { tx.Delete(pairing.Rows + firstUnpaired(tx, 1, "z")[0]) })
		}
		p.call(func(tx *state.Tx) { require.Empty(t, firstUnpaired(tx, 1, "z")) })
		p.apply()
		require.Empty(t, firstUnpaired(p.view(), 1, "z"))
	}
	require.Less(t, p.reads, 5000)
}

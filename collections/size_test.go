package collections_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// stateKeys returns the keys of all replicated rows, except those of client sessions and schemas.
func stateKeys(t *testing.T, h machine.Host) (keys []string) {
	t.Helper()
	v, err := h.(interface{ State() *state.State }).State().View()
	require.NoError(t, err)
	defer v.Close()
	v.Scan("d", "y", false, func(key string, _ []byte) bool {
		if !strings.HasPrefix(key, state.SchemaTable) {
			keys = append(keys, key)
		}
		return true
	})
	return keys
}

// churn is a collection under random operations.
type churn struct {
	step  func(tx *machine.Tx)
	sweep func() error // an operation with transactions of its own; may be nil
	empty func(tx *machine.Tx)
	clear func(tx *machine.Tx) // nil: the collection has no Clear
}

// churns has a constructor for each collection but Queue, Lock and Once.
var churns = map[string]func(t *testing.T, r *rand.Rand, h machine.Host, m *machine.Machine, of ...any) churn{
	"Map": churnMap,
	"Set": func(_ *testing.T, r *rand.Rand, _ machine.Host, m *machine.Machine, of ...any) churn {
		s := collections.NewSet[int](m, "set", of...)
		return churn{
			step: func(tx *machine.Tx) { pick(r, s.Add, s.Add, s.Delete)(tx, r.IntN(20)) },
			empty: func(tx *machine.Tx) {
				for k := range s.All(tx) {
					s.Delete(tx, k)
				}
			},
			clear: s.Clear,
		}
	},
	"Cell": func(_ *testing.T, r *rand.Rand, _ machine.Host, m *machine.Machine, of ...any) churn {
		c := collections.NewCell[int](m, "cell", of...)
		return churn{step: func(tx *machine.Tx) { c.Set(tx, r.Int()) }, empty: c.Delete}
	},
	"List": func(_ *testing.T, r *rand.Rand, _ machine.Host, m *machine.Machine, of ...any) churn {
		l := collections.NewList[int](m, "list", of...)
		remove := func(tx *machine.Tx) {
			if r.IntN(2) == 0 {
				l.Pop(tx)
			} else {
				l.Delete(tx, r.IntN(l.Len(tx)))
			}
		}
		return churn{
			step: func(tx *machine.Tx) {
				switch n, step := l.Len(tx), r.IntN(5); {
				case n == 0 || step == 0:
					l.Append(tx, n)
				case step == 1:
					l.Insert(tx, r.IntN(n+1), n)
				case step == 2:
					l.Set(tx, r.IntN(n), n)
				default:
					remove(tx)
				}
			},
			empty: func(tx *machine.Tx) {
				for l.Len(tx) > 0 {
					remove(tx)
				}
			},
			clear: l.Clear,
		}
	},
	"PriorityQueue": func(_ *testing.T, r *rand.Rand, _ machine.Host, m *machine.Machine, of ...any) churn {
		q := collections.NewPriorityQueue[int, float64](m, "queue", of...)
		set := func(tx *machine.Tx, k int) { q.Set(tx, k, float64(r.IntN(3)-1)/float64(r.IntN(3)-1)) } // also NaN and -0
		return churn{
			step:  func(tx *machine.Tx) { pick(r, set, set, set, q.Delete, q.Truncate)(tx, r.IntN(20)) },
			empty: func(tx *machine.Tx) { q.Truncate(tx, 0) },
			clear: q.Clear,
		}
	},
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func churnMap(t *testing.T, r *rand.Rand, h machine.Host, m *machine.Machine, of ...any) churn {
	type row struct {
		N  int
		At time.Time
	}
	rows := collections.NewMap[string, row](m, "map", of...)
	collections.NewIndex(rows, "time", func(_ string, x row) time.Time { return x.At })
	collections.NewUniqueIndex(rows, "unique", func(k string, x row) string { return fmt.Sprint(k, " ", x.N) })
	key := func() string { return fmt.Sprint(r.IntN(4), "/", r.IntN(5)) }
	setFor := func(tx *machine.Tx, k string, x row) {
		rows.SetFor(tx, k, x, pick(r, 0, time.Second, time.Minute, 1000*time.Hour, 1<<63-1))
	}
	remove := func(tx *machine.Tx, k string, _ row) { rows.Delete(tx, k) }
	return churn{
		step: func(tx *machine.Tx) {
			pick(r, rows.Set, setFor, setFor, rows.Replace, remove)(tx, key(), row{r.IntN(3), time.Now()})
		},
		sweep: func() error {
			switch r.IntN(3) {
			case 0:
				return rows.DeleteRange(t.Context(), h, key(), key())
			case 1:
				return rows.DeletePrefix(t.Context(), h, key()[:2])
			}
			return rows.Rewrite(t.Context(), h, "", func(_ string, x *row) error { x.N++; return nil })
		},
		empty: func(tx *machine.Tx) {
			for k := range rows.All(tx) {
				rows.Delete(tx, k)
			}
		},
		clear: rows.Clear,
	}
}

// After random operations, a collection is emptied. Then the state has the rows that it had at the start, at once:
// nothing waits for a lifetime to end.
func TestStateShrinks(t *testing.T) {
	for name, newChurn := range churns {
		for seed := range uint64(8) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r, m := rand.New(rand.NewPCG(seed, 0)), machine.New("m")
					h := machinetest.New(m)
					all := []churn{newChurn(t, r, h, m), newChurn(t, r, h, m, "room", 1), newChurn(t, r, h, m, "room", 2)}
					start := stateKeys(t, h)
					for range 200 {
						switch c, step := pick(r, all...), r.IntN(40); {
						case step == 0 && c.clear != nil:
							update(t, h, func(tx *machine.Tx) { c.step(tx); c.clear(tx); c.step(tx) })
						case step <= 2 && c.sweep != nil:
							require.NoError(t, c.sweep())
						case step <= 5:
							time.Sleep(time.Duration(r.IntN(40_000)) * time.Millisecond)
							synctest.Wait()
						default:
							update(t, h, func(tx *machine.Tx) {
								for range 1 + r.IntN(3) {
									c.step(tx)
								}
							})
						}
					}
					for _, c := range all {
						if seed%2 == 0 && c.clear != nil {
							update(t, h, c.clear)
						} else {
							update(t, h, c.empty)
						}
					}
					require.Equal(t, start, stateKeys(t, h))
				})
			})
		}
	}
}

// A Once cannot be removed, and the record of a Build stays. These rows do not grow with the calls.
func TestStateOfWhatStays(t *testing.T) {
	m := machine.New("m")
	once, rows := collections.NewOnce[int](m, "once"), collections.NewMap[int, int](m, "map")
	index := collections.NewIndex(rows, "value", func(_, x int) int { return x })
	h := machinetest.New(m)
	start := len(stateKeys(t, h))
	for i := range 10 {
		update(t, h, func(tx *machine.Tx) { once.Set(tx, i); rows.Set(tx, i, i) })
		require.NoError(t, index.Build(t.Context(), h))
		update(t, h, func(tx *machine.Tx) { rows.Delete(tx, i) })
		require.Len(t, stateKeys(t, h), start+2)
	}
}

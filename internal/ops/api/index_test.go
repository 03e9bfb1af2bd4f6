package api

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// indexed is the map m.rows in a program with the index x, and in one without it.
type indexed struct {
	t         *testing.T
	host      machine.Host
	server    *Server
	rows, old *collections.Map[int, int]
	index     *collections.Index[int, int, int]
	query     string
}

// newIndexed returns a node, which may have the index in its program. The index has the last digit of each value.
func newIndexed(t *testing.T, hasIndex bool, of ...any) *indexed {
	with, without := machine.New("m"), machine.New("m")
	x := &indexed{t: t, rows: collections.NewMap[int, int](with, "rows", of...), old: collections.NewMap[int, int](without, "rows", of...)}
	x.index = collections.NewIndex(x.rows, "x", func(_, n int) int { return n % 10 })
	x.host = machinetest.New(map[bool]*machine.Machine{true: with, false: without}[hasIndex])
	x.server, x.query = NewServer(watchNode(x.host), "127.0.0.1:1"), "machine=m&table=rows&index=x"
	if own, _ := json.Marshal(of); len(of) > 0 {
		x.query += "&of=" + url.QueryEscape(string(own))
	}
	return x
}

func (x *indexed) write(f func(*machine.Tx)) {
	require.NoError(x.t, x.host.Update(x.t.Context(), func(tx *machine.Tx) error { f(tx); return nil }))
}

func (x *indexed) member(by int) map[string]string {
	rows := map[string]string{}
	require.NoError(x.t, x.host.View(x.t.Context(), func(v machine.View) error {
		for k, n := range x.index.Get(v, by) {
			rows[fmt.Sprint(k)] = fmt.Sprint(n)
		}
		return nil
	}))
	return rows
}

// client reads pages of two rows. It returns nil if the node cannot check the index.
func (x *indexed) client(by any) map[string]string {
	rows := map[string]string{}
	for page, after := (Records{More: true}), ""; page.More; {
		w := httptest.NewRecorder()
		x.server.ServeHTTP(w, httptest.NewRequest(http.MethodGet, fmt.Sprintf("http://127.0.0.1:1/v1/table?%s&by=%v&limit=2&after=%s", x.query, by, after), http.NoBody))
		if w.Code == http.StatusUnprocessableEntity {
			require.Contains(x.t, w.Body.String(), "call Build")
			return nil
		}
		require.Equal(x.t, http.StatusOK, w.Code, w.Body.String())
		require.NoError(x.t, json.Unmarshal(w.Body.Bytes(), &page))
		for _, r := range page.Rows {
			rows[string(r.Key)], after = string(r.Value), r.ID
		}
	}
	return rows
}

// Members, clients and watchers get the same rows. Only a node without the index may refuse, and only until Build.
func TestIndexForClientsAndWatchers(t *testing.T) {
	t.Parallel()
	for seed := range uint64(16) {
		synctest.Test(t, func(t *testing.T) {
			r, hasIndex := rand.New(rand.NewPCG(seed, 6)), seed%2 == 0
			x := newIndexed(t, hasIndex, [][]any{nil, {"room"}}[seed/2%2]...)
			f := newFollower()
			f.connect(t, x.server, x.query+"&by=1")
			defer func() { f.stop() }()
			for step := range 150 {
				m, k, n := x.rows, r.IntN(8), r.IntN(3)+10*r.IntN(3)
				if step >= 50 && r.IntN(3) == 0 {
					m = x.old
				}
				x.write(func(tx *machine.Tx) {
					switch op := r.IntN(30); {
					case op == 0:
						m.Clear(tx)
					case op < 8:
						m.Delete(tx, k)
					case op < 14:
						m.SetFor(tx, k, n, 2500*time.Microsecond)
					default:
						m.Set(tx, k, n)
					}
				})
				if step%10 == 9 {
					require.NoError(t, x.index.Build(t.Context(), x.host))
				}
				time.Sleep(time.Millisecond) // in a bubble
				synctest.Wait()
				want, got := x.member(1), x.client(1)
				if f.take(t, 1<<20); !hasIndex && step >= 50 || r.IntN(10) == 0 { // the stream may have ended
					f.stop()
					f.connect(t, x.server, x.query+"&by=1")
					synctest.Wait()
				}
				if got == nil {
					require.False(t, hasIndex || step < 50 || step%10 == 9, "the node has refused")
					require.Equal(t, http.StatusUnprocessableEntity, f.code)
					f.sent.Reset()
					continue
				}
				f.take(t, 1<<20)
				require.Equal(t, want, got, "seed %d, step %d", seed, step)
				require.Equal(t, want, f.rows, "seed %d, step %d", seed, step)
			}
		})
	}
}

func TestIndexEntryOfRelease(t *testing.T) {
	for _, hasIndex := range []bool{true, false} {
		x := newIndexed(t, hasIndex)
		x.write(func(tx *machine.Tx) {
			x.rows.Set(tx, 7, 1)
			raw, from := machine.StateTx(tx), state.Prefix("m", "rows")+"\x7f"
			raw.Scan(from, state.End(from), false, func(key string, _ []byte) bool { raw.Set(key, []byte{0xa0}, 0); return true })
		})
		require.Equal(t, map[string]string{"7": "1"}, x.client(1), "an upgrade alone ends no read")
		require.NoError(t, x.index.Build(t.Context(), x.host))
		require.Equal(t, map[string]string{"7": "1"}, x.client(1))
		require.Empty(t, x.client(uint64(1<<63+1)), "an unsigned number with the encoding of 1")
		require.Empty(t, x.client("5e-324"), "a float with the encoding of 1")
	}
}

// Trim changes rows of all maps with its name, whose entries a node without the program still has to accept.
func TestIndexAfterTrim(t *testing.T) {
	type wide struct{ N, Old int }
	type narrow struct{ N int }
	x, m := newIndexed(t, false, "b"), machine.New("m")
	rows := collections.NewMap[int, wide](m, "rows", "b")
	collections.NewIndex(rows, "x", func(_ int, r wide) int { return r.N })
	x.write(func(tx *machine.Tx) { rows.Set(tx, 7, wide{1, 2}) })
	next := collections.NewMap[int, narrow](m, "rows", "a")
	collections.NewIndex(next, "x", func(_ int, r narrow) int { return r.N })
	require.NoError(t, next.Trim(t.Context(), x.host, "Old"))
	require.Equal(t, map[string]string{"7": `{"N":1}`}, x.client(1))
}

func TestIndexFunctionPanics(t *testing.T) {
	m := machine.New("m")
	x := newIndexed(t, false)
	collections.NewIndex(collections.NewMap[int, int](m, "rows"), "x", func(int, int) int { panic("a bug") })
	x.host = machinetest.New(m)
	x.server = NewServer(watchNode(x.host), "127.0.0.1:1")
	x.write(func(tx *machine.Tx) { x.rows.Set(tx, 7, 1) })
	require.Nil(t, x.client(1))
}

// A program may create the index of a map with keys of its own inside a function, and let it use that function's transaction.
func TestIndexFunctionWithEndedTransaction(t *testing.T) {
	m := machine.New("m")
	offset := collections.NewCell[int](m, "offset")
	x := newIndexed(t, false, "room")
	x.host = machinetest.New(m)
	x.server = NewServer(watchNode(x.host), "127.0.0.1:1")
	x.write(func(tx *machine.Tx) {
		rows := collections.NewMap[int, int](m, "rows", "room")
		collections.NewIndex(rows, "x", func(_, n int) int { by, _ := offset.Get(tx); return n + by })
		rows.Set(tx, 7, 1)
	})
	require.Equal(t, map[string]string{"7": "1"}, x.client(1))
	x.write(func(tx *machine.Tx) { x.old.Set(tx, 7, 2) })
	require.Nil(t, x.client(1))
}

// The function of an index may use a buffer if its program has one goroutine. Clients do not run it at the same time.
func TestIndexFunctionWithBuffer(t *testing.T) {
	m := machine.New("m")
	x := newIndexed(t, false, "room")
	x.host = machinetest.New(m)
	x.server = NewServer(watchNode(x.host), "127.0.0.1:1")
	rows, buffer := collections.NewMap[int, int](m, "rows", "room"), 0
	collections.NewIndex(rows, "x", func(_, n int) int { buffer = n; runtime.Gosched(); return buffer })
	x.write(func(tx *machine.Tx) { rows.Set(tx, 0, 1) })
	var wg sync.WaitGroup
	wg.Go(func() {
		for range 300 {
			if got := x.client(1); len(got) != 1 {
				t.Errorf("a client got %v", got)
				return
			}
		}
	})
	x.write(func(tx *machine.Tx) {
		for k := range 5000 {
			rows.Set(tx, k+1, 2)
		}
	})
	wg.Wait()
	x.index = collections.NewIndex(x.old, "x", func(_, n int) int { return n })
	require.Equal(t, 5000, len(x.member(2)))
}

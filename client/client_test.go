package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

type orderKey struct {
	Shop [2]byte `json:"shop"`
	At   time.Time
	N    uint64
}

type order struct {
	Buyer string `json:"buyer"`
	Cents int64
	Photo []byte
	Due   time.Time
	Note  any
}

var (
	shop   = machine.New("shop")
	orders = collections.NewMap[orderKey, order](shop, "orders", "north", 2)
	_      = collections.NewIndex(orders, "buyer", func(_ orderKey, o order) string { return o.Buyer })
	_      = collections.NewIndex(orders, "key", func(k orderKey, _ order) orderKey { return k })
	_      = collections.NewIndex(orders, "share", func(_ orderKey, o order) float32 { return float32(len(o.Photo)) / 20 })
	counts = collections.NewMap[int, int](shop, "counts")
	_      = machine.Define(shop, "echo", func(_ *machine.Tx, o order) (order, error) { return o, nil })
	_      = machine.Define(shop, "count", func(tx *machine.Tx, key int) (int, error) {
		if key < 0 {
			return 0, errors.New("no such counter")
		}
		n, _ := counts.Get(tx, key)
		counts.Set(tx, key, n+1)
		return n + 1, nil
	})

	countRows = client.Table[int, int]{Machine: "shop", Name: "counts"}
)

func collect[T any](t *testing.T, seq iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for x, err := range seq {
		require.NoError(t, err)
		all = append(all, x)
	}
	return all
}

func TestKeys(t *testing.T) {
	run(t, func(t *testing.T, _ *group, c *client.Client) {
		ctx := t.Context()
		get := func(key string) string {
			value, ok, err := c.Get(ctx, key)
			require.NoError(t, err)
			return fmt.Sprint(string(value), " ", ok)
		}
		const odd = `../"a" &ä`
		require.NoError(t, c.Put(ctx, odd, []byte("1")))
		require.NoError(t, c.Put(ctx, "empty", nil))
		require.Equal(t, []string{"1 true", " true", " false", " false"}, []string{get(odd), get("empty"), get("none"), get("")})
		for _, wrong := range []client.Op{client.IfAbsent(odd), client.IfExists("none"), client.IfEqual(odd, nil)} {
			require.ErrorIs(t, c.Commit(ctx, wrong, client.Delete(odd)), client.ErrCondition)
		}
		require.NoError(t, c.Commit(ctx, client.IfEqual("empty", nil), client.IfExists(odd), client.SetFor("brief", []byte("2"), time.Minute)))
		require.NoError(t, c.Delete(ctx, odd))
		require.Equal(t, []string{" false", "2 true"}, []string{get(odd), get("brief")})
		time.Sleep(2 * time.Minute) // in a bubble
		require.Equal(t, " false", get("brief"))
		require.ErrorContains(t, c.Put(ctx, "\xff", nil), "not UTF-8")
		_, _, err := client.Table[string, string]{Machine: "logmesh", Name: "kv"}.Get(ctx, c, "empty")
		require.ErrorContains(t, err, "use client.KV")
		require.ErrorContains(t, c.Put(ctx, "", nil), "empty")
	})
}

func TestTypes(t *testing.T) {
	run(t, func(t *testing.T, g *group, c *client.Client) {
		ctx, at := t.Context(), time.Unix(1, 2).UTC()
		key, want := orderKey{[2]byte{1, 255}, at, 1<<64 - 1}, order{"ada", -1<<62 - 1, []byte{0, 255}, at, []byte{1}}
		require.NoError(t, g.Update(ctx, func(tx *machine.Tx) error {
			orders.Set(tx, key, want)
			orders.Set(tx, orderKey{}, order{Buyer: "bob"})
			for i := range 2500 {
				counts.Set(tx, i, i)
			}
			return nil
		}))
		got, err := client.Call[order](ctx, c, "shop.echo", want)
		require.NoError(t, err)
		require.Equal(t, want, got)

		table := client.Table[orderKey, order]{Machine: "shop", Name: "orders", Of: []any{"north", 2}}
		got, _, err = table.Get(ctx, c, key)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, []client.Row[orderKey, order]{{Key: key, Value: want}}, collect(t, table.By(ctx, c, "buyer", "ada")))
		require.Equal(t, []client.Row[orderKey, order]{{Key: key, Value: want}}, collect(t, table.By(ctx, c, "key", key)))
		require.Len(t, collect(t, table.By(ctx, c, "share", 0.1)), 1)
		older := client.Table[orderKey, struct{ Cents int64 }]{Machine: "shop", Name: "orders", Of: table.Of}
		require.Equal(t, want.Cents, collect(t, older.Rows(ctx, c))[1].Value.Cents, "it ignores the other fields")

		part := countRows
		part.From, part.To = new(5), new(2400)
		rows := collect(t, part.Rows(ctx, c))
		require.Len(t, rows, 2395)
		require.Equal(t, 2399, rows[len(rows)-1].Key)

		_, _, err = client.Table[int, string]{Machine: "shop", Name: "counts"}.Get(ctx, c, 1)
		require.ErrorContains(t, err, "the row 1 of shop.counts")
		for _, failure := range (client.Table[int8, int]{Machine: "shop", Name: "counts"}).Rows(ctx, c) {
			err = failure
		}
		require.ErrorContains(t, err, "128 does not fit into int8")
	})
}

// Each call counts once, and a watcher ends with the rows, whatever two of three nodes do.
func TestFaults(t *testing.T) {
	for seed := range uint64(10) {
		run(t, func(t *testing.T, g *group, c *client.Client) {
			r, want, watched := rand.New(rand.NewPCG(seed, 1)), map[int]int{}, map[int]int{}
			ctx, cancel := context.WithCancel(t.Context())
			ended, resets := make(chan error), 0
			count := func(key int) {
				want[key]++
				n, err := client.Call[int](ctx, c, "shop.count", key)
				require.NoError(t, err)
				require.Equal(t, want[key], n, "seed %d", seed)
			}
			count(0)
			go func() {
				var last error
				for change, err := range countRows.Watch(ctx, c) {
					change.Apply(watched)
					if last = err; change.Kind == client.Reset {
						resets++
					}
				}
				ended <- last
			}()
			time.Sleep(time.Second) // in a bubble
			for range 20 {
				faults := []fault{fault(r.IntN(4)), fault(r.IntN(4)), fault(r.IntN(4))}
				faults[r.IntN(3)] = healthy
				g.set(faults...)
				count(r.IntN(30))
				time.Sleep(time.Minute) // in a bubble
			}
			cancel()
			require.Equal(t, context.Canceled, <-ended)
			require.Equal(t, want, watched, "seed %d", seed)
			require.Equal(t, 1, resets, "it resumes")
		})
	}
}

func TestErrors(t *testing.T) {
	run(t, func(t *testing.T, g *group, c *client.Client) {
		ctx := t.Context()
		g.set(down, down, down)
		err := c.Put(ctx, "a", nil)
		require.ErrorIs(t, err, client.ErrUnavailable)
		require.NotErrorIs(t, err, client.ErrUnknownOutcome)
		require.ErrorContains(t, err, "node:2: connection refused")

		g.set(down, lossy, down)
		err = c.Put(ctx, "a", nil)
		require.ErrorIs(t, err, client.ErrUnknownOutcome)
		require.NotErrorIs(t, err, client.ErrUnavailable)

		g.set(lossy, lossy)
		_, err = client.Call[int](ctx, c, "shop.count", -1)
		require.ErrorIs(t, err, client.ErrRejected)
		require.EqualError(t, err, "no such counter")

		g.set(down)
		began := time.Now()
		require.ErrorIs(t, g.client(client.Config{}).Put(ctx, "a", nil), client.ErrUnauthorized)
		require.Less(t, time.Since(began), 2*time.Second)
		g.set()
		began = time.Now()
		_, err = client.Call[int](ctx, c, "shop.none", 0)
		require.ErrorContains(t, err, "has no procedure")
		require.Zero(t, time.Since(began))

		g.set(down, down, down)
		var kinds []client.Kind
		for change, err := range client.KV().Watch(ctx, c) {
			if kinds = append(kinds, change.Kind); err != nil {
				require.ErrorIs(t, err, client.ErrUnavailable)
				g.set()
			} else if change.Kind == client.Ready {
				break
			}
		}
		require.Equal(t, []client.Kind{"", client.Reset, client.Updated, client.Ready}, kinds)
	})
	for _, cfg := range []client.Config{{}, {Addrs: []string{"node"}}, {Addrs: []string{"node:1"}, Token: "a b"}} {
		_, err := client.New(cfg)
		require.Error(t, err)
	}
}

func TestLocalReadsNameTheLastWrite(t *testing.T) {
	run(t, func(t *testing.T, g *group, _ *client.Client) {
		c := g.client(client.Config{Token: token, Local: true})
		require.NoError(t, c.Put(t.Context(), "a", nil))
		_, _, err := c.Get(t.Context(), "a")
		require.NoError(t, err)
		require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
			require.Contains(t, g.queries[1], fmt.Sprintf("min_index=%d&read=local", v.Index()))
			return nil
		}))
	})
}

package tables_test

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/internal/engine/state"
	"github.com/logmesh/logmesh/internal/ops/tables"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// text returns rows as JSON without their IDs.
func text(t *testing.T, rows []tables.Record) string {
	for i := range rows {
		rows[i].ID = ""
	}
	data, err := json.Marshal(rows)
	require.NoError(t, err)
	return string(data)
}

// read returns the rows of table m.name as JSON, one in each page.
func read(t *testing.T, v machine.View, name, of string, s tables.Selection) string {
	c, err := tables.Open(v, tables.Table{Machine: "m", Name: name}, of)
	require.NoError(t, err, name)
	var all []tables.Record
	p := tables.Page{Limit: 1, Bytes: 1000}
	for more := true; more; {
		rows, next, err := c.Records(v, s, p)
		require.NoError(t, err, "%s %+v", name, s)
		if more = next; len(rows) > 0 {
			p.After = rows[0].ID
		}
		all = append(all, rows...)
	}
	return text(t, all)
}

func TestRecords(t *testing.T) {
	type turn struct {
		At time.Time
		By [2]uint8
	}
	type account struct {
		Owner string `json:"owner"`
		Photo []byte
	}
	m := machine.New("m")
	accounts := collections.NewMap[int64, account](m, "accounts")
	owner := collections.NewIndex(accounts, "owner", func(_ int64, a account) string { return a.Owner })
	ids := collections.NewIndex(accounts, "twice", func(id int64, _ account) int64 { return 2 * id })
	turns := collections.NewMap[turn, any](m, "turns")
	log := collections.NewList[uint64](m, "log")
	order := collections.NewPriorityQueue[string, float64](m, "order")
	jobs := collections.NewQueue[string](m, "jobs")
	room := func(name string, n int) *collections.Set[string] {
		return collections.NewSet[string](m, "rooms", name, n)
	}
	collections.NewMap[int, int](m, "empty")
	_, _ = owner, ids
	g := machinetest.New(m)
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
		for id, name := range []string{"ada", "bob", "ada"} {
			accounts.Set(tx, int64(id-1)*math.MaxInt64, account{name, []byte(name)})
		}
		turns.Set(tx, turn{time.Unix(0, 5), [2]uint8{1, 2}}, []any{1, time.Unix(1, 0)})
		log.Append(tx, math.MaxUint64)
		order.Set(tx, "low", 0.5)
		jobs.Add(tx, "wash")
		room("red", 1).Add(tx, "ada")
		room("red", 2).Add(tx, "bob")
		machine.StateTx(tx).Set(state.Prefix("m", "old")+"\x00\x00x", []byte{0}, 0)
		return nil
	}))
	require.NoError(t, g.View(t.Context(), func(v machine.View) error {
		const (
			first  = `{"id":"","key":"-9223372036854775807","value":{"Photo":"YWRh","owner":"ada"}}`
			second = `{"id":"","key":0,"value":{"Photo":"Ym9i","owner":"bob"}}`
			third  = `{"id":"","key":"9223372036854775807","value":{"Photo":"YWRh","owner":"ada"}}`
		)
		for s, want := range map[tables.Selection]string{
			{}: first + "," + second + "," + third, {Key: "0"}: second, {Key: "1"}: "", {From: "0"}: second + "," + third,
			{To: "0"}: first, {From: "0", To: "1"}: second, {From: "1", To: "0"}: "",
			{Index: "owner", By: "ada"}: first + "," + third, {Index: "twice", By: "0"}: second, {Index: "owner", By: "ad"}: "", {Index: "none", By: "ada"}: "",
		} {
			if want = "[" + want + "]"; want == "[]" {
				want = "null"
			}
			require.Equal(t, want, read(t, v, "accounts", "", s), "%+v", s)
		}
		const one = `{"At":"1970-01-01T00:00:00.000000005Z","By":[1,2]}`
		require.Equal(t, `[{"id":"","key":`+one+`,"value":[1,{"$time":"1970-01-01T00:00:01Z"}]}]`, read(t, v, "turns", "", tables.Selection{Key: one}))
		require.Equal(t, `[{"id":"","key":0,"value":"18446744073709551615"}]`, read(t, v, "log", "", tables.Selection{}))
		require.Equal(t, `[{"id":"","key":"low","value":0.5}]`, read(t, v, "order", "", tables.Selection{Key: "low"}))
		require.Contains(t, read(t, v, "jobs", "", tables.Selection{}), `"Tries":0,"Value":"wash"`)
		const ada, bob = `{"id":"","of":["red",1],"key":"ada","value":{}}`, `{"id":"","of":["red",2],"key":"bob","value":{}}`
		require.Equal(t, "["+ada+","+bob+"]", read(t, v, "rooms", "", tables.Selection{}))
		require.Equal(t, "["+bob+"]", read(t, v, "rooms", `["red",2]`, tables.Selection{Key: "bob"}))

		c, err := tables.Open(v, tables.Table{Machine: "m", Name: "empty"}, "")
		require.NoError(t, err)
		require.Nil(t, c)
		_, err = tables.Open(v, tables.Table{Machine: "m", Name: "old"}, "")
		require.ErrorAs(t, err, new(*tables.UndescribedError))
		c, err = tables.Open(v, tables.Table{Machine: "m", Name: "rooms"}, "")
		require.NoError(t, err)
		_, _, err = c.Records(v, tables.Selection{Key: "ada"}, tables.Page{})
		require.ErrorContains(t, err, "name them in of")
		for _, of := range []string{"x", "[5,1]", `["red",{}]`, `["red"]`} {
			c, err := tables.Open(v, tables.Table{Machine: "m", Name: "rooms"}, of)
			require.True(t, err != nil || c == nil, of)
		}
		return nil
	}))
}

// Each key comes back from JSON and finds its row.
func TestRandomKeys(t *testing.T) {
	type key struct {
		At   time.Time
		Text string
		N    [2]int64
		In   struct {
			U uint64
			X float64
			B bool
		}
	}
	m := machine.New("m")
	composite, texts := collections.NewMap[key, int](m, "composite"), collections.NewMap[string, int](m, "texts")
	numbers, floats := collections.NewMap[uint64, int](m, "numbers"), collections.NewMap[float64, int](m, "floats")
	g := machinetest.New(m)
	const rows = 200
	require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
		for i := range rows {
			r := rand.New(rand.NewPCG(uint64(i), 3))
			k := key{At: time.Unix(r.Int64N(1<<33), r.Int64N(1e9)).UTC(), Text: string([]rune{rune(r.IntN(300)), '"', '\\', rune(r.IntN(1 << 15))}), N: [2]int64{r.Int64(), -r.Int64()}}
			k.In.U, k.In.X, k.In.B = r.Uint64(), r.NormFloat64(), r.IntN(2) == 0
			composite.Set(tx, k, i)
			texts.Set(tx, k.Text, i)
			numbers.Set(tx, k.In.U, i)
			floats.Set(tx, k.In.X, i)
		}
		return nil
	}))
	require.NoError(t, g.View(t.Context(), func(v machine.View) error {
		for _, name := range []string{"composite", "texts", "numbers", "floats"} {
			c, err := tables.Open(v, tables.Table{Machine: "m", Name: name}, "")
			require.NoError(t, err)
			all, more, err := c.Records(v, tables.Selection{}, tables.Page{Limit: rows, Bytes: 1 << 20})
			require.NoError(t, err)
			require.False(t, more)
			require.Greater(t, len(all), rows/2)
			for _, r := range all {
				key := string(r.Key)
				if name == "texts" {
					require.NoError(t, json.Unmarshal(r.Key, &key))
				}
				found, _, err := c.Records(v, tables.Selection{Key: key}, tables.Page{Limit: 1})
				require.NoError(t, err, key)
				require.Equal(t, []tables.Record{r}, found, key)
			}
		}
		return nil
	}))
}

// Damaged descriptions end in an error.
func TestDamagedDescriptions(t *testing.T) {
	m := machine.New("m")
	rows := collections.NewMap[string, int](m, "t")
	for i, of := range []string{"", "x", "[", "[9999999]int", "[-1]int", "[1000][1000][1000]int", "{A", "{A int", "{a int}", "{A int,A int}", "{A int}int", "int,", "[]", "{,}"} {
		g := machinetest.New(m)
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			rows.Set(tx, "k", i)
			machine.StateTx(tx).Set(state.SchemaKey("m", "t", 0, 0), []byte("\xa1\x64Keys\x81\x78"+string([]byte{byte(len(of))})+of), 0)
			return nil
		}))
		require.NoError(t, g.ViewLocal(t.Context(), func(v machine.View) error {
			_, err := tables.Open(v, tables.Table{Machine: "m", Name: "t"}, "")
			require.ErrorAs(t, err, new(*tables.UndescribedError), strconv.Quote(of))
			return nil
		}))
	}
}

package client_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// indexOn defines a table whose row k has the value values[k] in an index, and returns a test that finds each row. The node's
// program has the index if m is shop.
func indexOn[I comparable](m *machine.Machine, name string, values ...I) func(*testing.T, *group, *client.Client) {
	rows := collections.NewMap[int, bool](m, name)
	collections.NewIndex(rows, "x", func(k int, _ bool) I { return values[k] })
	return func(t *testing.T, g *group, c *client.Client) {
		require.NoError(t, g.Update(t.Context(), func(tx *machine.Tx) error {
			for k := range values {
				rows.Set(tx, k, true)
			}
			return nil
		}))
		for k, x := range values {
			var found []client.Row[int, bool]
			for row, err := range (client.Table[int, bool]{Machine: "shop", Name: name}).By(t.Context(), c, "x", x) {
				if err != nil {
					t.Errorf("%s by %#v: %v", name, x, err)
				}
				found = append(found, row)
			}
			if len(found) != 1 || found[0].Key != k {
				t.Errorf("%s by %#v: got %v, want row %d", name, x, found, k)
			}
		}
	}
}

func oddIndexes(m *machine.Machine, suffix string) []func(*testing.T, *group, *client.Client) {
	type (
		one  struct{ Name string }
		pair struct {
			Name string
			At   time.Time
		}
	)
	at := time.Unix(1, 2).UTC()
	return []func(*testing.T, *group, *client.Client){
		indexOn(m, "text"+suffix, "", "a", `["a"]`, "null", "1", "\xff", "a\x00", " "),
		indexOn(m, "one"+suffix, one{""}, one{"a"}, one{`["a"]`}, one{"null"}),
		indexOn(m, "array"+suffix, [1]string{"a"}),
		indexOn(m, "time"+suffix, time.Time{}, at),
		indexOn(m, "pair"+suffix, pair{}, pair{"null", at}, pair{"$a\x00<", at}, pair{"\xff", at}, pair{"\xfe", at}, pair{"\ufffd", at}),
		indexOn(m, "float"+suffix, 0, 1e300, -5e-324, math.Inf(1), math.Inf(-1)),
		indexOn(m, "floats"+suffix, [2]float32{0.1, 1}, [2]float32{0, float32(math.Inf(1))}),
		indexOn(m, "int"+suffix, int64(0), math.MinInt64, math.MaxInt64),
		indexOn(m, "duration"+suffix, 0, time.Hour, math.MaxInt64),
		indexOn(m, "bytes"+suffix, [2]byte{}, [2]byte{0, 255}),
		indexOn(m, "bool"+suffix, false, true),
	}
}

var oddIndexTests = append(oddIndexes(shop, ""), oddIndexes(machine.New("shop"), " without the program")...)

// A client finds each row by the value that a member would pass to Index.Get.
func TestByOddValues(t *testing.T) {
	run(t, func(t *testing.T, g *group, c *client.Client) {
		for _, test := range oddIndexTests {
			test(t, g, c)
		}
	})
}

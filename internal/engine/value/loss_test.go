package value

import (
	"encoding/json"
	"math"
	"math/big"
	"net"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These tests have the cases of "What a value loses" in docs/guarantees.md.

func TestValuesThatLoseNothing(t *testing.T) {
	type optional struct {
		N *int    `json:",omitempty"`
		S *string `cbor:",omitempty"`
		B *bool   `cbor:",omitzero"`
		L []int   `cbor:",omitzero"`
	}
	for _, x := range []any{
		time.Time{},
		time.Unix(0, 0).UTC(), time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(9999, 12, 31, 23, 59, 59, 999999999, time.UTC),
		time.Duration(math.MinInt64), uint64(math.MaxUint64), new(big.Int).Lsh(big.NewInt(-1), 200), big.NewRat(1, 3),
		math.Inf(-1), math.SmallestNonzeroFloat64, float32(0.1),
		[]int(nil),
		[]int{},
		[]byte(nil),
		[]byte{},
		map[int]int(nil),
		map[int]int{},
		new(0),
		optional{new(0), new(""), new(false), []int{}},
		"a\xffb\x00",
		map[string]int{"\xff": 1},
		json.RawMessage(`{"a": 1}`), json.Number("1.10"),
		netip.Addr{},
	} {
		y := reflect.New(reflect.TypeOf(x))
		require.NoError(t, Decode(must(Encode(x)), y.Interface()))
		require.Equal(t, x, y.Elem().Interface())
	}
	require.True(t, math.Signbit(comes(t, math.Copysign(0, -1))))
}

type positive struct{ N int }

func (p positive) IsZero() bool { return p.N <= 0 }

func TestValuesThatLoseSomething(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.FixedZone("east", 3600))
	require.Equal(t, at.UTC(), comes(t, at))
	now := time.Now()
	require.Equal(t, now.Round(0).UTC(), comes(t, now))
	require.Len(t, comes(t, map[time.Time]int{at: 1, at.UTC(): 2}), 1)
	for _, year := range []int{-1, 10000} {
		_, err := Encode(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))
		require.ErrorContains(t, err, "year outside of range")
	}

	require.Nil(t, comes(t, &time.Time{}))
	require.Nil(t, comes[any](t, time.Time{}))
	require.Nil(t, comes(t, new([]int)))
	require.True(t, comes[any](t, []int(nil)) == nil)
	type omitted struct {
		L []int    `json:",omitempty"`
		P positive `cbor:",omitzero"`
	}
	require.Equal(t, omitted{}, comes(t, omitted{[]int{}, positive{-1}}))
	two := comes(t, [2]*time.Time{&at, &at})
	require.NotSame(t, two[0], two[1])

	require.True(t, math.IsNaN(comes(t, math.NaN())))
	require.EqualValues(t, 64, comes(t, new(big.Float).SetPrec(200).SetInt64(3)).Prec())
	require.Len(t, comes(t, net.IP{1, 2, 3, 4}), 16)

	huge := new(big.Int).Lsh(big.NewInt(1), 200)
	require.Equal(t,
		[]any{*huge, int64(5), float64(float32(0.1)), int64(time.Second), []byte{1, 2}, []byte{1, 2, 3, 4}},
		comes(t, []any{huge, big.NewInt(5), float32(0.1), time.Second, [2]byte{1, 2}, netip.MustParseAddr("1.2.3.4")}))
	_, err := Encode(map[any]int{huge: 1})
	require.ErrorContains(t, err, "a map with keys of type *big.Int")
}

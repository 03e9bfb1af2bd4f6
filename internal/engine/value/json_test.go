package value

import (
	"encoding/json"
	"math"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Each value comes back from JSON, and the description of its type is enough to write it.
func TestRandomJSON(t *testing.T) {
	checked := 0
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 1))
		typ := randomType(r, 3)
		if CheckType(typ) != nil {
			continue
		}
		f := FormOf(typ)
		schema, err := ParseSchema(Describe(nil, typ).Encode())
		require.NoError(t, err)
		described := schema.Form()
		for range 5 {
			x, y := reflect.New(typ), reflect.New(typ)
			randomValue(r, x.Elem())
			data, err := plain.Marshal(x.Interface()) // Encode would take it for an any
			require.NoError(t, err)
			text := f.AppendJSON(nil, data)
			require.True(t, json.Valid(text), "seed %d: %v: %s", seed, typ, text)
			other := described.AppendJSON(nil, data)
			require.Equal(t, string(text), string(other), "seed %d: %v", seed, typ)
			back, err := f.CBOR(text)
			require.NoError(t, err, "seed %d: %v: %s", seed, typ, text)
			require.Equal(t, data, back, "seed %d: %v: %s", seed, typ, text)
			require.NoError(t, Decode(back, y.Interface()))
			require.Equal(t, x.Interface(), y.Interface(), "seed %d: %v: %s", seed, typ, text)
			checked++
		}
	}
	require.Greater(t, checked, 10000)
}

// randomAny returns a value as users put it into an any.
func randomAny(r *rand.Rand, depth int) any {
	switch n := r.IntN(12); {
	case n == 0 && depth > 0:
		list := make([]any, r.IntN(3))
		for i := range list {
			list[i] = randomAny(r, depth-1)
		}
		return list
	case n == 1 && depth > 0:
		fields := map[string]any{}
		for range r.IntN(3) {
			fields[[]string{"a", "$int", "$", "$cbor:", "é\"", "5", "\xff"}[r.IntN(7)]] = randomAny(r, depth-1)
		}
		return fields
	case n == 2 && depth > 0:
		return map[int64]any{int64(r.Uint64()) >> r.IntN(64): randomAny(r, depth-1)}
	case n == 3:
		return []float64{0, 1, -2.5, 1e300, math.Inf(1), math.Inf(-1), math.MaxFloat32}[r.IntN(7)]
	case n == 4:
		return time.Unix(r.Int64N(1<<33), r.Int64N(1e9)).UTC()
	case n == 5:
		return []byte(strings.Repeat("\x00\xff", r.IntN(3)))
	case n == 6:
		return *new(big.Int).Lsh(big.NewInt(r.Int64()), uint(r.IntN(100)))
	case n == 7:
		return r.IntN(2) == 0
	case n == 8:
		return nil
	case n == 9:
		return []string{"", "$int", "9007199254740993", "2026-01-02T03:04:05Z", "\x00<\u2028>", "\xff"}[r.IntN(6)]
	}
	return int64(r.Uint64()) >> r.IntN(64)
}

// JSON tells the type of each value in an any.
func TestRandomAnyJSON(t *testing.T) {
	f := FormOf(reflect.TypeFor[any]())
	for seed := range uint64(20000) {
		x := randomAny(rand.New(rand.NewPCG(seed, 2)), 4)
		data, err := Encode(x)
		require.NoError(t, err)
		text := f.AppendJSON(nil, data)
		require.True(t, json.Valid(text), "%s", text)
		back, err := f.CBOR(text)
		require.NoError(t, err, "seed %d: %s", seed, text)
		require.Equal(t, data, back, "seed %d: %s", seed, text)
	}
}

// The forms that the documentation of Form promises.
func TestJSON(t *testing.T) {
	type line struct {
		Good  string `json:"good"`
		Cents int64
	}
	type all struct {
		At     time.Time
		Photo  []byte
		ID     uint64
		Ratio  float64
		Lines  []line
		ByHour map[int]string
		Owner  *string
		Note   any
	}
	x := all{
		time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC),
		[]byte{1, 2},
		1 << 63, math.NaN(),
		[]line{{"tea", 250}},
		map[int]string{-7: "x"},
		nil,
		map[string]any{"n": int64(exact + 1), "b": []byte{1, 2}, "f": 1.0, "$int": 5, "list": []any{int64(1), nil}},
	}
	data, err := Encode(x)
	require.NoError(t, err)
	text := FormOf(reflect.TypeFor[all]()).AppendJSON(nil, data)
	require.JSONEq(t, `{
		"At": "2026-01-02T03:04:05.000000006Z", "Photo": "AQI=", "ID": "9223372036854775808", "Ratio": "NaN",
		"Lines": [{"good": "tea", "Cents": 250}], "ByHour": {"-7": "x"}, "Owner": null,
		"Note": {"n": {"$int": "9007199254740993"}, "b": {"$bytes": "AQI="}, "f": 1.0, "$cbor:ZCRpbnQ=": 5, "list": [1, null]}
	}`, string(text))

	for text, want := range map[string]string{
		`{"at":"x"}`:                               `there is no field "at", only ["At" "ByHour" "ID" "Lines" "Note" "Owner" "Photo" "Ratio"]`,
		`{"At":"yesterday"}`:                       `At: "yesterday" is no time as in 2026-01-02T03:04:05Z`,
		`{"Lines":[{"Cents":1.5}]}`:                `Lines: element 0: Cents: "1.5" is no integer`,
		`{"Lines":{}}`:                             `Lines: an object is no list`,
		`{"Photo":"?"}`:                            `Photo: "?" is no base64: illegal base64 data at input byte 0`,
		`{"ByHour":{"x":"y"}}`:                     `ByHour: the name "x": "x" is no integer`,
		`{"Note":{"$x":"y"}}`:                      `Note: a name cannot begin with $, except $int, $float, $time, $bytes and $cbor: write it as $cbor: and the base64 of its CBOR`,
		`{"Note":{"$cbor":"//8="}}`:                `Note: $cbor: `,
		`{"ID":` + strings.Repeat("1", 2000) + `}`: `is no integer`,
		`{} {}`: `there is more than one value`,
		`{`:     `no JSON: unexpected EOF`,
	} {
		_, err := FormOf(reflect.TypeFor[all]()).CBOR([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

// No data make the conversion panic, and no schema does. It can read its own JSON.
func FuzzJSON(f *testing.F) {
	f.Add([]byte(strings.Repeat("\x81", 300)+"\xc2\x59\x02\x00"+strings.Repeat("\xff", 512)), []byte{}, []byte{})
	f.Add([]byte("\xa1\x01\xc1\x9f\x00\xff"), []byte(`{"$int":"5"}`), []byte("\xa1fFields\xa2`a=aaa="))
	form := FormOf(reflect.TypeFor[any]())
	f.Fuzz(func(t *testing.T, data, text, schema []byte) {
		if s, err := ParseSchema(schema); err == nil {
			require.True(t, json.Valid(s.Form().AppendJSON(nil, data)))
		}
		out := form.AppendJSON(nil, data)
		require.True(t, json.Valid(out))
		if back, err := form.CBOR(out); err == nil {
			require.NoError(t, lenient.Wellformed(back))
		} else {
			require.Regexp(t, `is there twice|^\$cbor: `, err, "%s", out) // Encode makes no such data
		}
		if data, err := form.CBOR(text); err == nil {
			require.NoError(t, lenient.Wellformed(data))
			require.Positive(t, form.Footprint(data))
		}
	})
}

func TestErrorOfADeepValueIsShort(t *testing.T) {
	_, err := FormOf(reflect.TypeFor[any]()).CBOR([]byte(strings.Repeat(`[{"a":`, 450) + `{"$int":"x"}` + strings.Repeat("}]", 450)))
	require.ErrorContains(t, err, "no integer")
	require.Less(t, len(err.Error()), 1200)
}

package value

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// JSON arrives in a type as it is written, or is refused.
func TestExactJSON(t *testing.T) {
	type all struct {
		N      int8
		Maybe  *int
		Small  float32
		Large  float64
		Text   string
		Pair   [2]int
		ID     [2]byte
		ByHour map[int]bool
		Any    any
	}
	read := func(text string) string {
		var x all
		data, err := FormOf(reflect.TypeFor[all]()).CBOR([]byte(text))
		if err == nil {
			err = Decode(data, &x)
		}
		return fmt.Sprintf("%+v %v", x, err)
	}
	for text, want := range map[string]string{
		`{"N":1,"N":2}`:                          `"N" is there twice`,
		`{"Any":{"b":1,"a":1,"\u0062":2}}`:       `"b" is there twice`,
		`{"ByHour":{"1":true,"01":false}}`:       `"1" is there twice`,
		`{"Text":"\udce9"}`:                      "surrogate",
		`{"Any":{"\ud83d":1}}`:                   "surrogate",
		"{\"Text\":\"\xe9\"}":                    "UTF-8",
		`{"Text":"\ud83d\ude00"}`:                "Text:😀",
		`{"N":null}`:                             "null is no int",
		`{"Pair":[1,null]}`:                      "null is no int",
		`{"Maybe":null,"ByHour":null,"N":1}`:     "{N:1 ",
		`{"N":128}`:                              "overflows",
		`{"N":{"$float":"1.5"}}`:                 "cannot unmarshal",
		`{"Pair":[1,2,3]}`:                       "3 elements",
		`{"Pair":[1]}`:                           "1 elements",
		`{"ID":"AQID"}`:                          "3 bytes",
		`{"ID":{"$bytes":"AQ=="}}`:               "1 bytes",
		`{"Small":0.1}`:                          "Small:0.1 ",
		`{"Small":3.4028234663852886e38}`:        "Small:3.4028235e+38 ",
		`{"Small":16777217}`:                     "cannot hold",
		`{"Small":1e39}`:                         "cannot hold",
		`{"Small":1e-60}`:                        "cannot hold",
		`{"Large":0.10000000000000001}`:          "Large:0.1 ",
		`{"Large":-0.00e5}`:                      "Large:-0 ",
		`{"Large":9007199254740993}`:             "cannot hold",
		`{"Large":"9007199254740993"}`:           "cannot hold",
		`{"Large":{"$int":"9007199254740993"}}`:  "cannot hold",
		`{"Large":1e-400}`:                       "cannot hold",
		`{"Large":1e400}`:                        "no number",
		`{"Any":9007199254740993}`:               "Any:9007199254740993}",
		`{"Any":-9007199254740993.0}`:            "cannot hold",
		`{"Any":{"$a":"b","c":1}}`:               "Any:map[$a:b c:1]}",
		`{"Any":{"$int":5}}`:                     "needs a string",
		`{"Any":` + strings.Repeat("[", maxRead): "levels deep",
	} {
		require.Contains(t, read(text), want, "%.100s", text)
	}
}

// A float arrives as Go, JavaScript and C write it.
func TestFloatsAreKept(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		x := math.Ldexp(r.NormFloat64(), r.IntN(160)-80)
		for _, x := range []any{x, float32(x), math.Round(x)} {
			form := FormOf(reflect.TypeOf(x))
			for _, text := range [][]byte{must(json.Marshal(x)), fmt.Appendf(nil, "%.17g", x), form.AppendJSON(nil, must(Encode(x)))} {
				_, err := form.CBOR(text)
				require.NoError(t, err)
			}
		}
	}
}

func TestDeepValueBecomesCBOR(t *testing.T) {
	type list struct{ Next *list }
	c := must(NewConverter(reflect.TypeFor[list]()))
	for depth, begins := range map[int]string{maxWritten: `{"Next":`, maxWritten + 1: `{"$cbor":`, 20000: `{"$cbor":`} {
		var x, back list
		for range depth - 1 {
			x = list{new(x)}
		}
		text := must(c.Marshal(x))
		require.True(t, json.Valid(text) && strings.HasPrefix(string(text), begins), depth)
		require.NoError(t, c.Unmarshal(text, &back))
		require.True(t, reflect.DeepEqual(x, back))
	}
}

func allocated(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// The conversion takes little memory, and Footprint says about how much Decode takes.
func TestMemory(t *testing.T) {
	type wide struct{ A, B [50]int }
	for _, c := range []struct {
		of   any
		item string
	}{{[]any{}, `{"":0}`}, {[]any{}, `{}`}, {[]any{}, `[]`}, {[]any{}, `1000`}, {[]wide{}, `{}`}, {[]*wide{}, `{}`}, {[]map[string]int{}, `{"a":1}`}, {[]string{}, `"abc"`}} {
		text := []byte("[" + strings.Repeat(c.item+",", 20000) + c.item + "]")
		form, to := FormOf(reflect.TypeOf(c.of)), reflect.New(reflect.TypeOf(c.of)).Interface()
		var data []byte
		require.Less(t, allocated(func() { data = must(form.CBOR(text)) }), 10*int64(len(text)), "%T %s", c.of, c.item)
		took := allocated(func() { require.NoError(t, Decode(data, to)) })
		require.InDelta(t, 0, math.Log2(float64(form.Footprint(data))/float64(took)), 1.5, "%T %s: %d bytes", c.of, c.item, took)
	}
}

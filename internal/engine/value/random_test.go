package value

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var basic = []reflect.Type{
	reflect.TypeFor[bool](), reflect.TypeFor[int](), reflect.TypeFor[int8](), reflect.TypeFor[uint16](),
	reflect.TypeFor[uint64](), reflect.TypeFor[float32](), reflect.TypeFor[float64](),
	reflect.TypeFor[string](), reflect.TypeFor[time.Duration](), reflect.TypeFor[color](),
}

// randomType returns a random type that is nested at most depth levels deep.
func randomType(r *rand.Rand, depth int) reflect.Type {
	if depth == 0 {
		return basic[r.IntN(len(basic))]
	}
	elem := randomType(r, depth-1)
	switch r.IntN(8) {
	case 0:
		return reflect.SliceOf(elem)
	case 1:
		return reflect.ArrayOf(r.IntN(3), elem)
	case 2:
		return reflect.MapOf(basic[r.IntN(len(basic))], elem)
	case 3:
		if elem.Kind() != reflect.Pointer && elem.Kind() != reflect.Slice && elem.Kind() != reflect.Map {
			return reflect.PointerTo(elem) // CBOR has one null for a nil pointer and a pointer to nil
		}
	case 4, 5, 6:
		fields := make([]reflect.StructField, r.IntN(4)+1)
		for i := range fields {
			tag := []string{"", `cbor:"%c"`, `cbor:",omitempty"`, `cbor:",omitzero"`, `json:"%c x"`, `cbor:"%d,keyasint"`}[r.IntN(6)]
			if len(tag) > 0 && tag[len(tag)-2] != 'y' && tag[len(tag)-2] != 'o' {
				tag = fmt.Sprintf(tag, 'a'+i)
			}
			fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: randomType(r, r.IntN(depth)), Tag: reflect.StructTag(tag)}
		}
		return reflect.StructOf(fields)
	case 7:
		return reflect.TypeFor[time.Time]()
	}
	return elem
}

func randomValue(r *rand.Rand, v reflect.Value) {
	if v.Type() == timeType {
		v.Set(reflect.ValueOf(time.Unix(r.Int64N(1<<33), r.Int64N(1e9)).UTC()))
		return
	}
	switch k := v.Kind(); {
	case k == reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case v.CanInt():
		v.SetInt(int64(r.Uint64()) >> (64 - v.Type().Bits()) >> r.IntN(64))
	case v.CanUint():
		v.SetUint(r.Uint64() >> (64 - v.Type().Bits()) >> r.IntN(64))
	case v.CanFloat():
		v.SetFloat(float64(math.Float32frombits(r.Uint32() &^ (1 << 30)))) // neither infinite nor NaN
	case k == reflect.String:
		v.SetString(string(make([]byte, r.IntN(3))) + fmt.Sprint(r.IntN(5)))
	case k == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), r.IntN(2)+1, 2)) // omitempty leaves out an empty one
		fallthrough
	case k == reflect.Array:
		for i := range v.Len() {
			randomValue(r, v.Index(i))
		}
	case k == reflect.Pointer && r.IntN(2) == 0:
		v.Set(reflect.New(v.Type().Elem()))
		randomValue(r, v.Elem())
	case k == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range r.IntN(2) + 1 {
			key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			randomValue(r, key)
			randomValue(r, elem)
			v.SetMapIndex(key, elem)
		}
	case k == reflect.Struct:
		for i := range v.NumField() {
			randomValue(r, v.Field(i))
		}
	}
}

// Each value of a type that CheckType accepts comes back, and describing its type fails in no way.
func TestRandomTypes(t *testing.T) {
	accepted := 0
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		typ := randomType(r, 3)
		if CheckType(typ) != nil {
			continue
		}
		accepted++
		s := Describe(nil, typ)
		require.Equal(t, Comparison{}, s.Compare(s), "seed %d: %v", seed, typ)
		for range 5 {
			x, y := reflect.New(typ), reflect.New(typ)
			randomValue(r, x.Elem())
			data, err := Encode(x.Interface())
			require.NoError(t, err, "seed %d: %v", seed, typ)
			require.NoError(t, Decode(data, y.Interface()), "seed %d: %v", seed, typ)
			require.Equal(t, x.Interface(), y.Interface(), "seed %d: %v", seed, typ)
			again, err := Keep(typ, data, data)
			require.NoError(t, err)
			require.Equal(t, data, again)
		}
	}
	require.Greater(t, accepted, 2500)
}

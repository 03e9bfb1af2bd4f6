package value

import (
	"fmt"
	"math"
	"math/big"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// inspector looks through a value before it is encoded.
type inspector struct {
	times  bool // there is a time in an any
	around map[reference]bool
}

// reference is a pointer, a map or a slice.
type reference struct {
	t    reflect.Type
	to   uintptr
	size int
}

// firstReference is the depth from which inspector compares references. Few values are that deep.
const firstReference = 20

// inspect looks at v, which is nested depth levels deep.
func (in *inspector) inspect(v reflect.Value, depth int) error {
	t := v.Type()
	if infoOf(t).self {
		return nil
	}
	if depth > maxNested {
		return fmt.Errorf("the value is nested more than %d levels deep", maxNested)
	}
	if k := t.Kind(); depth > firstReference && (k == reflect.Pointer || k == reflect.Map || k == reflect.Slice) && !v.IsNil() {
		r := reference{t, v.Pointer(), 0}
		if k != reflect.Pointer {
			r.size = v.Len()
		}
		if in.around[r] {
			return fmt.Errorf("the value contains itself: a %v is inside the same %v", t, t)
		}
		in.around[r] = true
		defer delete(in.around, r)
	}
	switch t.Kind() {
	case reflect.Interface:
		if v.IsNil() {
			return nil
		}
		v = v.Elem()
		i := infoOf(v.Type())
		if i.err != nil {
			return i.err
		}
		if i.keys != nil {
			return errKey(i.keys)
		}
		in.times = in.times || i.times
		return in.inspect(v, depth)
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		return in.inspect(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		if !infoOf(t.Elem()).loose {
			return nil
		}
		for i := range v.Len() {
			if err := in.inspect(v.Index(i), depth+1); err != nil {
				return err
			}
		}
	case reflect.Map:
		if !infoOf(t.Key()).loose && !infoOf(t.Elem()).loose {
			return nil
		}
		for k, x := range v.Seq2() {
			if k.Kind() == reflect.Interface && !k.IsNil() && (hasParts(k.Elem().Type()) || isBig(k.Elem())) {
				return errKey(k.Elem().Type())
			}
			if err := in.inspect(k, depth+1); err != nil {
				return err
			}
			if err := in.inspect(x, depth+1); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if (f.IsExported() || f.Anonymous) && tagOf(f) != "-" && infoOf(f.Type).loose {
				if err := in.inspect(v.Field(i), depth+1); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func errKey(t reflect.Type) error {
	return fmt.Errorf("an any has a map with keys of type %v, and could not be decoded: use text or numbers as keys", t)
}

// isBig reports whether v is an integer that an any gets as a big.Int, which cannot be a key.
func isBig(v reflect.Value) bool {
	if !v.CanInterface() {
		return false
	}
	x, ok := v.Interface().(*big.Int)
	return ok && x != nil && !x.IsInt64() && !x.IsUint64()
}

// hasParts reports whether CBOR encodes values of a type as a map or list.
func hasParts(t reflect.Type) bool {
	switch withoutLength(kindText(indirect(t))) {
	case "struct", "tuple", "list", "map":
		return true
	}
	return false
}

// normalize gives the values in each any the types that package encoding/json takes and that people expect:
// int64 for integers, and map[string]any and map[int64]any for maps with such keys. v can be set.
func normalize(v reflect.Value) {
	t := v.Type()
	if i := infoOf(t); i.self || !i.open {
		return
	}
	switch t.Kind() {
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(reflect.ValueOf(plainAny(v.Interface())))
		}
	case reflect.Pointer:
		if !v.IsNil() {
			normalize(v.Elem())
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			normalize(v.Index(i))
		}
	case reflect.Map:
		for k, x := range v.Seq2() {
			key, elem := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			key.Set(k)
			elem.Set(x)
			normalize(key)
			normalize(elem)
			if !key.Equal(k) {
				v.SetMapIndex(k, reflect.Value{})
			}
			v.SetMapIndex(key, elem)
		}
	case reflect.Struct:
		for i := range t.NumField() {
			if f := v.Field(i); f.CanSet() || t.Field(i).Anonymous && f.Kind() == reflect.Struct {
				normalize(f)
			}
		}
	}
}

func plainAny(x any) any {
	switch x := x.(type) {
	case uint64:
		if x <= math.MaxInt64 {
			return int64(x)
		}
	case []any:
		for i := range x {
			x[i] = plainAny(x[i])
		}
	case cbor.Tag:
		return cbor.Tag{Number: x.Number, Content: plainAny(x.Content)}
	case map[any]any:
		for k, v := range x {
			x[k] = plainAny(v)
		}
		if texts, ok := withKeys[string](x); ok {
			return texts
		}
		all := make(map[any]any, len(x))
		for k, v := range x {
			all[plainAny(k)] = v
		}
		if numbers, ok := withKeys[int64](all); ok {
			return numbers
		}
		return all
	}
	return x
}

// withKeys returns a map with keys of type K if all keys of x have it.
func withKeys[K comparable](x map[any]any) (map[K]any, bool) {
	same := make(map[K]any, len(x))
	for k, v := range x {
		key, ok := k.(K)
		if !ok {
			return nil, false
		}
		same[key] = v
	}
	return same, true
}

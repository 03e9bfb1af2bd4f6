package value

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"runtime"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// CheckType returns an error if values of a type would lose exported fields, or could not be decoded.
func CheckType(t reflect.Type) error { return infoOf(t).err }

// info is what the package knows of a type.
type info struct {
	err    error
	self   bool    // selfEncoded
	fields []field // of a struct that has no encoding of its own; otherwise nil

	open  bool         // a value may have an any in it
	loose bool         // that, or it may contain itself
	times bool         // a value may have a time in it
	keys  reflect.Type // of a map in it. An any cannot have such keys; nil: it can
}

// infos has the info of each type: programs create collections all the time.
var infos sync.Map

func infoOf(t reflect.Type) *info {
	if known, ok := infos.Load(t); ok {
		return known.(*info)
	}
	i := &info{err: checkType(t, map[reflect.Type]bool{}), self: selfEncoded(t)}
	if i.err == nil {
		if t.Kind() == reflect.Struct && !i.self {
			i.fields, i.err = fieldsOf(t)
		}
		i.explore(t, map[reflect.Type]bool{})
	}
	known, _ := infos.LoadOrStore(t, i)
	return known.(*info)
}

// explore finds out what values of a type may have in them. around is true for the types around it, and
// false for those that were explored before.
func (i *info) explore(t reflect.Type, around map[reflect.Type]bool) {
	if t == timeType {
		i.times = true
	}
	inside, seen := around[t]
	if inside {
		i.loose = true
	}
	if seen || selfEncoded(t) {
		return
	}
	around[t] = true
	defer func() { around[t] = false }()
	switch t.Kind() {
	case reflect.Interface:
		i.open, i.loose = true, true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		i.explore(t.Elem(), around)
	case reflect.Map:
		if hasParts(t.Key()) {
			i.keys = t.Key()
		}
		i.explore(t.Key(), around)
		i.explore(t.Elem(), around)
	case reflect.Struct:
		fields, _ := fieldsOf(t)
		for _, f := range fields {
			i.explore(f.typ, around)
		}
	}
}

var (
	timeType = reflect.TypeFor[time.Time]()
	cborPath = reflect.TypeFor[cbor.Tag]().PkgPath()
)

// A way is a pair of methods by which a type encodes itself.
type way struct {
	encode, decode reflect.Type
	name           string
	method         func(reflect.Type) (reflect.Method, bool) // a constant name lets the linker drop other methods
}

// ways are in the order in which CBOR looks for them.
var ways = []way{
	{
		reflect.TypeFor[cbor.Marshaler](), reflect.TypeFor[cbor.Unmarshaler](), "MarshalCBOR",
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalCBOR") },
	},
	{
		reflect.TypeFor[encoding.BinaryMarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler](), "MarshalBinary",
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalBinary") },
	},
	{
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](), "MarshalText",
		func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalText") },
	},
}

// wayOf returns the way in which CBOR encodes a type, or nil if it looks at its kind.
func wayOf(t reflect.Type) *way {
	if t.Kind() == reflect.Interface || t.Kind() == reflect.Pointer {
		return nil
	}
	for i := range ways {
		if reflect.PointerTo(t).Implements(ways[i].encode) {
			return &ways[i]
		}
	}
	return nil
}

// selfEncoded reports whether CBOR does not look into the values of a type.
func selfEncoded(t reflect.Type) bool { return wayOf(t) != nil }

func checkType(t reflect.Type, seen map[reflect.Type]bool) error {
	if seen[t] || t == timeType || t.PkgPath() == cborPath {
		return nil
	}
	seen[t] = true
	if w := wayOf(t); w != nil {
		return w.check(t)
	}
	switch t.Kind() {
	case reflect.Interface:
		if t.NumMethod() > 0 {
			return fmt.Errorf("%v is an interface, whose values cannot be decoded: use any or one type", t)
		}
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.Uintptr, reflect.UnsafePointer:
		return fmt.Errorf("CBOR has no encoding for %v", t)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return checkType(t.Elem(), seen)
	case reflect.Map:
		return cmp.Or(checkType(t.Key(), seen), checkType(t.Elem(), seen))
	case reflect.Struct:
		fields, err := fieldsOf(t)
		if err != nil {
			return err
		}
		for _, f := range fields {
			if err := checkType(f.typ, seen); err != nil {
				return fmt.Errorf("the field %s of %v: %w", f.name, t, err)
			}
		}
	}
	return nil
}

// check returns an error if values of a type that encodes itself do not come back.
func (w *way) check(t reflect.Type) error {
	if from := w.promotedFrom(t); from != nil {
		if from.Type.Kind() == reflect.Pointer {
			return fmt.Errorf("%v embeds %v, whose method %s fails without a value: make it a field with a name of its own", t, from.Type, w.name)
		}
		for f := range t.Fields() {
			if f.Name != from.Name && f.IsExported() && tagOf(f) != "-" {
				return fmt.Errorf("%v would lose its field %s, because it embeds %v, whose method %s encodes the whole struct: make it a field with a name of its own",
					t, f.Name, from.Type, w.name)
			}
		}
		if err := w.check(from.Type); err != nil { // it may have the method from a struct that it embeds
			return err
		}
	}
	if !reflect.PointerTo(t).Implements(w.decode) && !roundTrips(t) {
		return fmt.Errorf("%v has the method %s, but not Un%s, so that its values could not be decoded", t, w.name, "m"+w.name[1:])
	}
	return nil
}

// promotedFrom returns the embedded field from which a struct has the method, or nil if it has its own.
func (w *way) promotedFrom(t reflect.Type) *reflect.StructField {
	if t.Kind() != reflect.Struct {
		return nil
	}
	for f := range t.Fields() {
		if !f.Anonymous || !f.Type.Implements(w.encode) && !reflect.PointerTo(f.Type).Implements(w.encode) {
			continue
		}
		for _, of := range []reflect.Type{t, reflect.PointerTo(t)} {
			if m, ok := w.method(of); ok {
				pc := m.Func.Pointer()
				if file, _ := runtime.FuncForPC(pc).FileLine(pc); file != "<autogenerated>" {
					return nil // the compiler writes those that only call another one
				}
			}
		}
		return &f
	}
	return nil
}

// roundTrips tries whether a value can be decoded, although its type has no method for it.
func roundTrips(t reflect.Type) (ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	x, y := reflect.New(t), reflect.New(t)
	fill(x.Elem(), 3)
	data, err := plain.Marshal(x.Interface())
	if err != nil { // the method accepts only some texts
		return t.Kind() == reflect.String
	}
	return lenient.Unmarshal(data, y.Interface()) == nil && reflect.DeepEqual(x.Interface(), y.Interface())
}

// fill sets a value to something that is not zero.
func fill(v reflect.Value, depth int) {
	switch k := v.Kind(); {
	case depth == 0 || !v.CanSet():
	case k == reflect.String:
		v.SetString("x1")
	case k == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(42)
	case v.CanUint():
		v.SetUint(42)
	case v.CanFloat():
		v.SetFloat(4.5)
	case k == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), depth-1)
	case k == reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), depth-1)
		}
	case k == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth-1)
	case k == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), depth-1)
		}
	}
}

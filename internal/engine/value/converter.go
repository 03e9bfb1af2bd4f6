package value

import (
	"fmt"
	"reflect"
)

// A Converter converts between the Go values of one type and the JSON that Form describes.
type Converter struct {
	form *Form
	key  reflect.Type // that KeyType returns; nil: the values are no keys
}

// NewConverter returns a converter for the values of a type. It fails if CheckType does.
func NewConverter(t reflect.Type) (Converter, error) {
	if err := CheckType(t); err != nil {
		return Converter{}, err
	}
	all := map[reflect.Type]*Form{}
	c := Converter{form: formOf(t, all)}
	for _, f := range all {
		f.skips = f.kind == "struct"
	}
	return c, nil
}

// NewKeyConverter returns a converter for the keys of a type. Methods and tags do not count for keys.
func NewKeyConverter(t reflect.Type) (Converter, error) {
	key, err := KeyType(keyText(t))
	if err != nil {
		return Converter{}, fmt.Errorf("%v cannot be a key: use strings, bools, numbers, time.Time, and arrays and structs of them", t)
	}
	return Converter{FormOf(key), key}, nil
}

// Marshal returns the JSON of x, which has the converter's type.
func (c Converter) Marshal(x any) ([]byte, error) {
	if c.key != nil {
		key := reflect.New(c.key).Elem()
		copyKey(key, reflect.ValueOf(x))
		x = key.Interface()
	}
	data, err := Encode(x)
	if err != nil {
		return nil, err
	}
	return c.form.AppendJSON(nil, data), nil
}

// Unmarshal stores JSON in what x points to, which has the converter's type. It ignores fields that a value's type lacks.
func (c Converter) Unmarshal(text []byte, x any) error {
	data, err := new(parser).parse(c.form, text)
	if err != nil {
		return err
	}
	if c.key == nil {
		return DecodeKnown(data, x)
	}
	key := reflect.New(c.key)
	if err := Decode(data, key.Interface()); err != nil {
		return err
	}
	if to := reflect.ValueOf(x).Elem(); !copyKey(to, key.Elem()) {
		return fmt.Errorf("%.100s does not fit into %v", text, to.Type())
	}
	return nil
}

// copyKey copies a key between two types with the same keyText. It returns false if an integer does not fit.
func copyKey(to, from reflect.Value) bool {
	fits := true
	switch {
	case to.Kind() == reflect.Array:
		for i := range to.Len() {
			fits = copyKey(to.Index(i), from.Index(i)) && fits
		}
	case to.Kind() == reflect.Struct && to.Type() != timeType:
		for i := range to.NumField() {
			fits = copyKey(to.Field(i), from.Field(i)) && fits
		}
	case to.CanInt() && to.OverflowInt(from.Int()), to.CanUint() && to.OverflowUint(from.Uint()):
		return false
	default:
		to.Set(from.Convert(to.Type()))
	}
	return fits
}

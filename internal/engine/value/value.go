// Package value encodes the values that users store and send, as CBOR, and the errors of their functions, as text.
//
// CheckType refuses types whose values would not come back whole. Values of all other types do,
// except for what docs/guarantees.md lists, such as unexported fields and the zone of times.
package value

import (
	"fmt"
	"math"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// These say how deep a value can be nested.
const (
	maxNested  = math.MaxUint16
	maxRead    = 1000 // in the JSON that Form reads; each level takes room on the stack
	maxWritten = 500  // in the JSON that Form writes
)

var (
	plain = must(encodeOptions(cbor.EncTagNone).EncMode())
	// marked marks times, so that they can be told from text in an any.
	marked = must(encodeOptions(cbor.EncTagRequired).EncMode())
	// strict and lenient accept all that plain makes.
	strict  = must(decodeOptions(cbor.ExtraDecErrorUnknownField, maxNested).DecMode())
	lenient = must(decodeOptions(cbor.ExtraDecErrorNone, maxNested).DecMode())
	// readable and writable check the depth for Form.
	readable = must(decodeOptions(cbor.ExtraDecErrorNone, maxRead).DecMode())
	writable = must(decodeOptions(cbor.ExtraDecErrorNone, maxWritten).DecMode())
)

func encodeOptions(times cbor.EncTagMode) cbor.EncOptions {
	o := cbor.CoreDetEncOptions()
	o.Time, o.TimeTag = cbor.TimeRFC3339NanoUTC, times // by default times are cut to seconds
	o.TextMarshaler = cbor.TextMarshalerTextString
	return o
}

func decodeOptions(errors cbor.ExtraDecErrorCond, levels int) cbor.DecOptions {
	return cbor.DecOptions{
		ExtraReturnErrors: errors, UTF8: cbor.UTF8DecodeInvalid,
		TextUnmarshaler:  cbor.TextUnmarshalerTextString,
		MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32, MaxNestedLevels: levels,
	}
}

func must[T any](x T, err error) T {
	if err != nil {
		panic(err) // the options are constants
	}
	return x
}

// Encode encodes a value. Equal values have equal encodings. A time loses its zone and its monotonic reading, and the zero
// time is null. Encode fails if the value contains itself, if it has a time outside the years 0 to 9999, or if
// an any in it has a value of a type that CheckType refuses.
func Encode[T any](x T) (data []byte, err error) {
	defer recovered(&err, "encode")
	mode := plain
	if infoOf(reflect.TypeFor[T]()).loose {
		in := inspector{around: map[reference]bool{}}
		if err := in.inspect(reflect.ValueOf(&x).Elem(), 0); err != nil {
			return nil, err
		}
		if in.times {
			mode = marked
		}
	}
	return mode.Marshal(x)
}

// Decode decodes a value into what x points to. It fails if the data have a field that the type lacks.
func Decode(data []byte, x any) error { return decode(strict, data, x) }

// DecodeKnown is like Decode, but ignores fields that the type lacks.
func DecodeKnown(data []byte, x any) error { return decode(lenient, data, x) }

func decode(mode cbor.DecMode, data []byte, x any) (err error) {
	defer recovered(&err, "decode")
	if err := mode.Unmarshal(data, x); err != nil {
		return nameField(mode, data, reflect.TypeOf(x).Elem(), err)
	}
	if v := reflect.ValueOf(x).Elem(); infoOf(v.Type()).open {
		normalize(v)
	}
	return nil
}

// nameField returns an error with the name of the field that cannot be decoded.
func nameField(mode cbor.DecMode, data []byte, t reflect.Type, err error) error {
	parts := map[any]cbor.RawMessage{}
	if info := infoOf(t); info.fields == nil || lenient.Unmarshal(data, &parts) != nil {
		return err
	}
	for name, part := range parts {
		f := infoOf(t).field(name)
		if f == nil {
			if mode == strict {
				return fmt.Errorf("this program does not know the field %v: %w", name, err)
			}
			continue
		}
		if partErr := mode.Unmarshal(part, reflect.New(f.typ).Interface()); partErr != nil {
			return fmt.Errorf("field %s: %w", f.name, partErr)
		}
	}
	return err
}

// recovered makes an error of a panic in a type's own methods.
func recovered(err *error, what string) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%s a value: a method of its type panicked: %v", what, p)
	}
}

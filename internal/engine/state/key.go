package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"
)

// Prefix begins the keys of a table's rows.
func Prefix(machine, table string) string {
	return string(appendText(appendText([]byte{rowKeys}, machine), table))
}

// AllRows returns the range of the rows of all tables.
func AllRows() (from, to string) { return string([]byte{rowKeys}), string([]byte{rowKeys + 1}) }

// ParsePrefix returns the machine and table of a row's key, and the rest of the key.
func ParsePrefix(key string) (machine, table, rest string, err error) {
	if key == "" || key[0] != rowKeys {
		return "", "", "", errKey
	}
	if machine, rest, err = parseText(key[1:]); err == nil {
		table, rest, err = parseText(rest)
	}
	return machine, table, rest, err
}

// errKey says that a row's key does not fit its Go type.
var errKey = errors.New("the key has another type")

// End returns the first string after all that begin with prefix. The prefix must have a
// byte below 0xff.
func End(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return prefix[:i] + string([]byte{prefix[i] + 1})
		}
	}
	panic("state: no end of " + fmt.Sprintf("%q", prefix))
}

var timeType = reflect.TypeFor[time.Time]()

// CheckKey returns an error if values of type t cannot be keys.
func CheckKey(t reflect.Type) error {
	switch k := t.Kind(); {
	case t == timeType, k == reflect.String, k == reflect.Bool, k >= reflect.Int && k <= reflect.Uint64, k == reflect.Float32, k == reflect.Float64:
		return nil
	case k == reflect.Array:
		return CheckKey(t.Elem())
	case k == reflect.Struct:
		for i := range t.NumField() {
			if !t.Field(i).IsExported() {
				return fmt.Errorf("%v cannot be a key: its field %s is not exported", t, t.Field(i).Name)
			}
			if err := CheckKey(t.Field(i).Type); err != nil {
				return err
			}
		}
		return nil
	}
	return fmt.Errorf("%v cannot be a key: use strings, bools, numbers, time.Time, and arrays and structs of them", t)
}

// AppendKey appends the encoding of v, whose type passed CheckKey. Encodings have the
// order of the values: false before true, numbers and times by size, strings by bytes,
// arrays and structs by their first difference. No encoding begins with another one.
func AppendKey(b []byte, v reflect.Value) []byte {
	switch k := v.Kind(); {
	case v.Type() == timeType:
		t := v.Interface().(time.Time)
		b = binary.BigEndian.AppendUint64(b, uint64(t.Unix())^1<<63)
		return binary.BigEndian.AppendUint32(b, uint32(t.Nanosecond()))
	case k == reflect.String:
		return appendText(b, v.String())
	case k == reflect.Bool && v.Bool():
		return append(b, 1)
	case k == reflect.Bool:
		return append(b, 0)
	case v.CanInt():
		return binary.BigEndian.AppendUint64(b, uint64(v.Int())^1<<63)
	case v.CanUint():
		return binary.BigEndian.AppendUint64(b, v.Uint())
	case v.CanFloat():
		u := math.Float64bits(v.Float() + 0) // -0 + 0 is 0, and the two are equal as keys
		if u>>63 == 1 {
			return binary.BigEndian.AppendUint64(b, ^u)
		}
		return binary.BigEndian.AppendUint64(b, u|1<<63)
	case k == reflect.Array:
		for i := range v.Len() {
			b = AppendKey(b, v.Index(i))
		}
	case k == reflect.Struct:
		for i := range v.NumField() {
			b = AppendKey(b, v.Field(i))
		}
	}
	return b
}

// ParseKey decodes a key into v, which can be set, and returns the rest of s.
func ParseKey(s string, v reflect.Value) (rest string, err error) {
	number := func(size int) (n uint64) {
		if len(s) < size {
			err = errKey
			return 0
		}
		for _, c := range []byte(s[:size]) {
			n = n<<8 | uint64(c)
		}
		s = s[size:]
		return n
	}
	switch k := v.Kind(); {
	case v.Type() == timeType:
		seconds := int64(number(8) ^ 1<<63)
		v.Set(reflect.ValueOf(time.Unix(seconds, int64(number(4))).UTC()))
	case k == reflect.String:
		var text string
		if text, s, err = parseText(s); err == nil {
			v.SetString(text)
		}
	case k == reflect.Bool:
		v.SetBool(number(1) == 1)
	case v.CanInt():
		n := int64(number(8) ^ 1<<63)
		if v.OverflowInt(n) {
			return "", errKey
		}
		v.SetInt(n)
	case v.CanUint():
		n := number(8)
		if v.OverflowUint(n) {
			return "", errKey
		}
		v.SetUint(n)
	case v.CanFloat():
		u := number(8)
		if u>>63 == 1 {
			u ^= 1 << 63
		} else {
			u = ^u
		}
		v.SetFloat(math.Float64frombits(u))
	case k == reflect.Array:
		for i := 0; i < v.Len() && err == nil; i++ {
			s, err = ParseKey(s, v.Index(i))
		}
	case k == reflect.Struct:
		for i := 0; i < v.NumField() && err == nil; i++ {
			s, err = ParseKey(s, v.Field(i))
		}
	}
	return s, err
}

// appendText appends s so that "a" comes before "a\x00" and "ab", and no text begins
// with another: a zero byte becomes 00 ff, and the text ends with 00 01.
func appendText(b []byte, s string) []byte {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			return append(append(b, s...), 0, 1)
		}
		b = append(append(b, s[:i]...), 0, 0xff)
		s = s[i+1:]
	}
}

// TextEnd ends the encoding of each text.
const TextEnd = "\x00\x01"

// TextPrefix returns the beginning of the encodings of all texts that begin with s, and of no others.
func TextPrefix(s string) string { return strings.TrimSuffix(string(appendText(nil, s)), TextEnd) }

func parseText(s string) (text, rest string, err error) {
	var parts []byte // of a text with zero bytes
	for {
		i := strings.IndexByte(s, 0)
		switch {
		case i < 0 || i+1 == len(s):
			return "", "", errKey
		case s[i+1] == 1 && parts == nil:
			return s[:i], s[i+2:], nil
		case s[i+1] == 1:
			return string(append(parts, s[:i]...)), s[i+2:], nil
		case s[i+1] != 0xff:
			return "", "", errKey
		}
		parts = append(append(parts, s[:i]...), 0)
		s = s[i+2:]
	}
}

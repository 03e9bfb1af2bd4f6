package value

import (
	"fmt"
	"go/token"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// These limit what a damaged description can cause.
const (
	maxKeyText  = 4 << 10  // bytes of the text of a key's type
	maxKeyValue = 64 << 10 // bytes of a key in memory
)

// KeyType returns a type without methods and tags for an element of Schema.Keys. Keys in JSON have the form of this type.
func KeyType(text string) (reflect.Type, error) {
	if len(text) > maxKeyText {
		return nil, fmt.Errorf("the type of a key has %d bytes", len(text))
	}
	t, rest, err := keyType(text)
	if err == nil && rest != "" {
		err = fmt.Errorf("%.100q follows the type of a key", rest)
	}
	return t, err
}

var basicKeys = map[string]reflect.Type{
	"bool": reflect.TypeFor[bool](), "int": reflect.TypeFor[int64](), "uint": reflect.TypeFor[uint64](), "float": reflect.TypeFor[float64](),
	"text": reflect.TypeFor[string](), "time": reflect.TypeFor[time.Time](),
}

// keyType returns a type with the keys that a description calls text, and what follows in the text. See Schema.Keys.
func keyType(text string) (t reflect.Type, rest string, err error) {
	wrong := func() (reflect.Type, string, error) {
		return nil, "", fmt.Errorf("%.100q is no type of a key", text)
	}
	switch {
	case strings.HasPrefix(text, "["):
		size, of, _ := strings.Cut(text[1:], "]")
		n, err := strconv.Atoi(size)
		if err != nil || n < 0 {
			return wrong()
		}
		if t, rest, err = keyType(of); err != nil {
			return wrong()
		}
		if n > maxKeyValue/int(max(t.Size(), 1)) {
			return wrong()
		}
		return reflect.ArrayOf(n, t), rest, nil
	case strings.HasPrefix(text, "{"):
		var fields []reflect.StructField
		names := map[string]bool{}
		for rest = text[1:]; !strings.HasPrefix(rest, "}"); rest = strings.TrimPrefix(rest, ",") {
			name, of, _ := strings.Cut(rest, " ")
			if !token.IsIdentifier(name) || !token.IsExported(name) || names[name] {
				return wrong()
			}
			names[name] = true
			if t, rest, err = keyType(of); err != nil || !strings.HasPrefix(rest, ",") && !strings.HasPrefix(rest, "}") {
				return wrong()
			}
			fields = append(fields, reflect.StructField{Name: name, Type: t})
		}
		if t = reflect.StructOf(fields); t.Size() > maxKeyValue {
			return wrong()
		}
		return t, rest[1:], nil
	}
	end := strings.IndexAny(text, ",}")
	if end < 0 {
		end = len(text)
	}
	if t = basicKeys[text[:end]]; t == nil {
		return wrong()
	}
	return t, text[end:], nil
}

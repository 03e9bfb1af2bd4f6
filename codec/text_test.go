package codec

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Texts of messages refuse control characters, and characters that change the
// direction of writing.
func TestTextsArePrintable(t *testing.T) {
	tried := 0
	for _, s := range samples() {
		for _, text := range textsOf(reflect.ValueOf(s.m).Elem()) {
			before := text.String()
			for _, bad := range []string{"\x1b]0;title\a", "a\nb", "\x00", "\u202ea", "\u200b", "\x7f", "\u009b31m"} {
				text.SetString(before + bad)
				_, err := Encode(s.m)
				require.ErrorContains(t, err, "cannot be printed", "%s with %q", s.name, bad)
				tried++
			}
			text.SetString(before)
		}
	}
	require.Greater(t, tried, 100)
}

// textsOf finds the strings in v that can be set.
func textsOf(v reflect.Value) (out []reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.CanSet() && v.Len() > 0 {
			out = append(out, v)
		}
	case reflect.Pointer:
		out = textsOf(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			out = append(out, textsOf(v.Field(i))...)
		}
	case reflect.Slice:
		for i := range v.Len() {
			out = append(out, textsOf(v.Index(i))...)
		}
	}
	return out
}

func TestPrintable(t *testing.T) {
	require.Equal(t, "no quorum: zähler 1", Printable("no quorum:\n\tzähler\x1b1"))
	for _, s := range []string{strings.Repeat("é", 2000), "a\xff\xfeb", strings.Repeat("\x1b", 5000), "x" + strings.Repeat("日", 2000)} {
		require.NoError(t, checkText("reason", Printable(s), maxReason))
	}
}

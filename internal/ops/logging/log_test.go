package logging

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

type marshaled struct{ text *string }

func (m marshaled) MarshalText() ([]byte, error) { return []byte(*m.text), nil }

// The only control characters in a coloured record are the log's own colours and its line end.
func TestTextStaysText(t *testing.T) {
	t.Setenv("NO_COLOR", "")
	t.Setenv("TERM", "xterm")
	ownColours := regexp.MustCompile(`\x1b\[(0|2|92)m`)
	for _, text := range []string{"\x1b]0;title\a", "\x1b[2J", `a \x1b[2J`, "a\nERR forged", "\r", "\u009b2J", "\x9b2J", "\u202eabc", "\x7f"} {
		var out strings.Builder
		log, _ := New(&out, Options{Terminal: true})
		log.With("group", text).Info(text, "peer", text, "err", errors.New(text), "addrs", []string{text}, "role", marshaled{&text})
		require.Regexp(t, ownColours, out.String())
		plain := ownColours.ReplaceAllString(strings.TrimSuffix(out.String(), "\n"), "")
		require.False(t, strings.ContainsFunc(plain, func(r rune) bool { return !unicode.IsPrint(r) }), "%q", plain)
		require.Contains(t, plain, "peer="+strconv.Quote(text))
	}
}

// Package show formats the output of commands for people: numbers, sizes, rates, times and
// tables.
//
// Sizes are SI: a kB is 1,000 bytes. Widths are columns of a terminal, so that wide
// and combining characters of names do not break a table.
package show

import (
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
)

// None is shown for a value that is unknown or meaningless.
const None = "-"

// Unknown is shown for a value that this node cannot know.
const Unknown = "?"

// Count formats n with a comma between thousands.
func Count[T ~int | ~int64 | ~uint64](n T) string {
	if n < 0 {
		return "-" + Count(uint64(-n))
	}
	s := strconv.FormatUint(uint64(n), 10)
	for at := len(s) - 3; at > 0; at -= 3 {
		s = s[:at] + "," + s[at:]
	}
	return s
}

var units = []string{"kB", "MB", "GB", "TB", "PB", "EB"}

// Size formats n bytes with a unit and one decimal.
func Size[T ~int | ~int64 | ~uint64 | ~float64](n T) string {
	v, unit := float64(n), "B"
	for _, next := range units {
		if v < 999.95 { // larger values are rounded to 1000.0
			break
		}
		v, unit = v/1000, next
	}
	if unit == "B" {
		return strconv.FormatFloat(v, 'f', 0, 64) + " B"
	}
	return strconv.FormatFloat(v, 'f', 1, 64) + " " + unit
}

// Rate formats bytes per second with a unit.
func Rate(perSec float64) string { return Size(perSec) + "/s" }

// Speed formats entries per second. It has a decimal only below 10.
func Speed(perSec float64) string {
	if perSec >= 10 || perSec == 0 {
		return Count(uint64(perSec+0.5)) + "/s"
	}
	return strconv.FormatFloat(perSec, 'f', 1, 64) + "/s"
}

// Share formats part as a percentage of whole. It is 0 if whole is 0.
func Share(part, whole uint64) string {
	if whole == 0 {
		return "0 %"
	}
	return strconv.FormatFloat(100*float64(part)/float64(whole), 'f', 1, 64) + " %"
}

// Took formats a duration: below a minute as seconds with one decimal, otherwise as
// minutes and seconds.
func Took(d time.Duration) string {
	if d < time.Minute {
		return strconv.FormatFloat(d.Seconds(), 'f', 1, 64) + " s"
	}
	return d.Round(time.Second).String()
}

// Left formats a remaining time. A negative one is unknown.
func Left(d time.Duration) string {
	if d < 0 {
		return "time left unknown"
	}
	return Took(d) + " left"
}

// RTT formats a round trip in milliseconds, with two decimals below 10. It returns None
// for 0, which means that the round trip was not measured.
func RTT(d time.Duration) string {
	if d <= 0 {
		return None
	}
	ms := float64(d) / float64(time.Millisecond)
	digits := 0
	if ms < 10 {
		digits = 2
	}
	return strconv.FormatFloat(ms, 'f', digits, 64) + " ms"
}

// Clean turns s into one line without control characters. Text from peers may contain
// anything, and a terminal would obey control characters.
func Clean(s string) string {
	return strings.Map(func(r rune) rune {
		if isControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "\ufffd"))
}

// isControl reports whether a character controls a terminal, or changes the place of
// others, instead of being shown.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r == '\u2028' || r == '\u2029' || unicode.Is(unicode.Bidi_Control, r)
}

// Escape returns s with escapes like \x1b for all characters that control a terminal.
// Newlines and tabs stay.
func Escape(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if broken := r == utf8.RuneError && size == 1; broken || isControl(r) && r != '\n' && r != '\t' {
			quoted := strconv.Quote(s[:size])
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// Width returns the width of s in columns. Colour codes have no width.
func Width(s string) int { return ansi.StringWidth(s) }

// Cut shortens s to at most width columns. It marks a cut with an ellipsis, and removes
// blanks at the end.
func Cut(s string, width int) string {
	if Width(s) > width {
		s = ansi.Truncate(s, max(width, 0), "…")
	}
	return strings.TrimRight(s, " ")
}

// Pad appends blanks to s up to width columns.
func Pad(s string, width int) string {
	return s + strings.Repeat(" ", max(0, width-Width(s)))
}

// PadLeft prepends blanks to s up to width columns.
func PadLeft(s string, width int) string {
	return strings.Repeat(" ", max(0, width-Width(s))) + s
}

// Wrap breaks s at blanks into lines of at most width columns. It returns at most the
// given number of lines. If there are more, the last one ends with an ellipsis.
func Wrap(s string, width, most int) []string {
	lines := strings.Split(ansi.Wrap(Clean(s), width, ""), "\n")
	if len(lines) > most {
		rest := strings.Join(lines[most-1:], " ")
		lines = append(lines[:most-1], Cut(rest, width))
	}
	return lines
}

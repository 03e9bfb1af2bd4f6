package value

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
)

// maxDigits limits the integers that are read, because the time for it grows with the square of their length.
const maxDigits = 1000

// marked converts a value whose kind the JSON tells, and reads the end of its object.
func (p *parser) marked(f *Form, kind, text string) error {
	switch {
	case kind == "time":
		p.out = appendHead(p.out, majorTag, 0)
	case kind == "int" && f.kind == "float" && p.exact:
		kind = "float" // to which the decoder would round it
	case kind != "int" && kind != "float" && kind != "bytes" && kind != "cbor":
		return errors.New("a name cannot begin with $, except $int, $float, $time, $bytes and $cbor: write it as $cbor: and the base64 of its CBOR")
	}
	if err := p.scalar(f, kind, text); err != nil {
		return err
	}
	_, err := p.token()
	return err
}

// scalar converts a value of some kind, which is not an array or object.
func (p *parser) scalar(f *Form, kind, text string) (err error) {
	switch kind {
	case "text":
		p.out = append(appendHead(p.out, majorText, uint64(len(text))), text...)
		return nil
	case "time":
		at, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return fmt.Errorf("%.100q is no time as in 2026-01-02T03:04:05Z", text)
		}
		data, err := plain.Marshal(at)
		if err != nil {
			return fmt.Errorf("the time %.100q: %w", text, err)
		}
		p.out = append(p.out, data...)
		return nil
	case "int", "uint":
		p.out, err = appendInteger(p.out, text)
		return err
	case "float":
		x, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return fmt.Errorf("%.100q is no number of 64 bits", text)
		}
		if p.exact && !keeps(text, x, f.bits) {
			return fmt.Errorf("a float of %d bits cannot hold %.100s", f.bits, text)
		}
		p.out = append(p.out, must(plain.Marshal(x))...)
		return nil
	case "bytes", "cbor":
		return p.binary(f, kind, text)
	}
	return fmt.Errorf("%.100q is no %s", text, kind)
}

func appendInteger(b []byte, text string) ([]byte, error) {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return appendHead(b, majorUint, n), nil
	}
	if len(text) > maxDigits {
		return nil, fmt.Errorf("%.100q is no integer of at most %d digits", text, maxDigits)
	}
	x, ok := new(big.Int).SetString(text, 10)
	if !ok {
		return nil, fmt.Errorf("%.100q is no integer", text)
	}
	return append(b, must(plain.Marshal(x))...), nil
}

// keeps reports whether a float of some bits keeps the number in a text, which is x with 64 bits. A fraction may be rounded,
// as 0.1 always is. A whole number may not, and no number may become zero or infinite.
func keeps(text string, x float64, bits int) bool {
	rounded := x
	if bits == 32 {
		rounded, _ = strconv.ParseFloat(text, 32) // infinite if it is too large
	}
	digits, _, scaled := strings.Cut(strings.ToLower(strings.TrimLeft(text, "+-")), "e")
	whole, fraction, _ := strings.Cut(digits, ".")
	switch {
	case math.IsNaN(x) || math.IsInf(x, 0):
		return true
	case math.IsInf(rounded, 0):
		return false
	case rounded == 0:
		return strings.Trim(digits, "0.") == ""
	case scaled || strings.Trim(fraction, "0") != "":
		return true
	}
	// Programs write a large float with all its digits, or with zeros in place of those that it does not need.
	rounded, whole = math.Abs(rounded), strings.TrimLeft(whole, "0")
	return whole == strconv.FormatFloat(rounded, 'f', 0, 64) || whole == strconv.FormatFloat(rounded, 'f', -1, 64) || whole == strconv.FormatFloat(rounded, 'f', -1, bits)
}

// binary converts the base64 of bytes or of CBOR.
func (p *parser) binary(f *Form, kind, text string) error {
	data, err := base64.StdEncoding.DecodeString(text)
	switch {
	case err != nil:
		return fmt.Errorf("%.100q is no base64: %w", text, err)
	case kind == "cbor":
		mode := lenient
		if p.exact {
			mode = readable
		}
		if err := mode.Wellformed(data); err != nil {
			return fmt.Errorf("$cbor: %w", err)
		}
	case p.exact && f.fixed && len(data) != f.length:
		return fmt.Errorf("there are %d bytes, and the type has %d", len(data), f.length)
	default:
		p.out = appendHead(p.out, majorBytes, uint64(len(data)))
	}
	p.out = append(p.out, data...)
	return nil
}

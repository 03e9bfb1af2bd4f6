package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// The CBOR major types (RFC 8949 §3.1) and booleans (§3.3) that members use.
const (
	cborUint  = 0 << 5
	cborBytes = 2 << 5
	cborText  = 3 << 5
	cborArray = 4 << 5
	cborMap   = 5 << 5

	cborFalse = 0xf4
	cborTrue  = 0xf5
)

// Limits for the CBOR of every message type. A decoded item takes at most some 70
// bytes more than its encoding. So maxItems bounds the memory for a small message
// of many small items.
const (
	maxItems = 8192 // CBOR data items, keys not counted; the greatest legal Answer has 6,854
	maxDepth = 6    // nested arrays and maps; the deepest, Answer, has 5
	maxArray = 1024 // items of one array
	maxPairs = 16   // keys of one map
)

// appendCBORHead appends a head in its shortest form.
func appendCBORHead(dst []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(dst, major|byte(n))
	case n < 1<<8:
		return append(dst, major|24, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(dst, major|25), uint16(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(dst, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, major|27), n)
}

// cborReader reads heads in their shortest form. It keeps the first error, and then
// every read returns zero.
type cborReader struct {
	rest []byte
	err  error
}

var (
	errShort    = errors.New("it ends too early")
	errNotShort = errors.New("a number is not in its shortest form")
	errAfter    = errors.New("bytes after the end")
	errKeys     = errors.New("map keys are doubled or out of order")
	errLimits   = errors.New("too many items, or nested too deeply")
)

func (r *cborReader) fail(err error) uint64 {
	if r.err == nil {
		r.err = err
	}
	r.rest = nil
	return 0
}

// number reads one head of any major type and returns its number.
func (r *cborReader) number() uint64 {
	if len(r.rest) == 0 {
		return r.fail(errShort)
	}
	return r.head(r.rest[0] & 0xe0)
}

// head reads one head of the given major type and returns its number.
func (r *cborReader) head(major byte) uint64 {
	if len(r.rest) == 0 {
		return r.fail(errShort)
	}
	if r.rest[0]&0xe0 != major {
		return r.fail(fmt.Errorf("byte %#x is not of CBOR major type %d", r.rest[0], major>>5))
	}
	var n, least uint64
	info, rest := r.rest[0]&0x1f, r.rest[1:]
	switch {
	case info < 24:
		n = uint64(info)
	case info == 24 && len(rest) >= 1:
		n, least, rest = uint64(rest[0]), 24, rest[1:]
	case info == 25 && len(rest) >= 2:
		n, least, rest = uint64(binary.BigEndian.Uint16(rest)), 1<<8, rest[2:]
	case info == 26 && len(rest) >= 4:
		n, least, rest = uint64(binary.BigEndian.Uint32(rest)), 1<<16, rest[4:]
	case info == 27 && len(rest) >= 8:
		n, least, rest = binary.BigEndian.Uint64(rest), 1<<32, rest[8:]
	case info > 27:
		return r.fail(fmt.Errorf("byte %#x is not allowed here", r.rest[0]))
	default:
		return r.fail(errShort)
	}
	if n < least {
		return r.fail(errNotShort)
	}
	r.rest = rest
	return n
}

func (r *cborReader) uint() uint64 { return r.head(cborUint) }

func (r *cborReader) bool() bool {
	if len(r.rest) == 0 || r.rest[0] != cborFalse && r.rest[0] != cborTrue {
		r.fail(errors.New("a boolean is missing"))
		return false
	}
	b := r.rest[0] == cborTrue
	r.rest = r.rest[1:]
	return b
}

// end returns the first error. Bytes that were not read are an error, too.
func (r *cborReader) end() error {
	if len(r.rest) != 0 {
		r.fail(errAfter)
	}
	return r.err
}

// key reads a key of a map, which must be n.
func (r *cborReader) key(n uint64) { r.expect(cborUint, n) }

// expect reads a head that must have the number n.
func (r *cborReader) expect(major byte, n uint64) {
	if got := r.head(major); r.err == nil && got != n {
		r.fail(fmt.Errorf("%d stands where %d must stand", got, n))
	}
}

// uints appends an array of at most limit unsigned integers to dst.
func (r *cborReader) uints(dst []uint64, limit uint64) []uint64 {
	n := r.head(cborArray)
	if n > limit {
		r.fail(fmt.Errorf("an array of %d, at most %d are allowed", n, limit))
	}
	for ; n > 0 && r.err == nil; n-- {
		dst = append(dst, r.uint())
	}
	return dst
}

// bytes reads a byte string of at most limit bytes. It does not copy the bytes.
func (r *cborReader) bytes(limit uint64) []byte {
	n := r.head(cborBytes)
	if n > limit {
		r.fail(fmt.Errorf("a byte string of %d bytes, at most %d are allowed", n, limit))
	}
	if n > uint64(len(r.rest)) {
		r.fail(errShort)
	}
	if r.err != nil {
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// checkShape walks data, one CBOR item, and allocates nothing. It accepts only
// the items that messages use: unsigned integers, byte and text strings, arrays,
// maps with ascending unsigned keys, true and false; definite lengths, every
// number in its shortest form, nothing after the end.
func checkShape(data []byte) error {
	s := shape{cborReader: cborReader{rest: data}}
	s.item(maxDepth)
	return s.end()
}

type shape struct {
	cborReader
	items int
}

// item walks one item that may nest depth levels.
func (s *shape) item(depth int) {
	if s.items++; s.items > maxItems {
		s.fail(errLimits)
	}
	if len(s.rest) == 0 {
		s.fail(errShort)
		return
	}
	first := s.rest[0]
	if first == cborFalse || first == cborTrue {
		s.rest = s.rest[1:]
		return
	}
	n := s.number()
	switch first & 0xe0 {
	case cborUint:
	case cborBytes, cborText:
		if n > uint64(len(s.rest)) {
			s.fail(errShort)
			return
		}
		s.rest = s.rest[n:]
	case cborArray:
		if depth == 0 || n > maxArray {
			s.fail(errLimits)
		}
		for ; n > 0 && s.err == nil; n-- {
			s.item(depth - 1)
		}
	case cborMap:
		if depth == 0 || n > maxPairs {
			s.fail(errLimits)
		}
		for i, last := uint64(0), uint64(0); i < n && s.err == nil; i++ {
			key := s.uint()
			if i > 0 && key <= last {
				s.fail(errKeys)
			}
			last = key
			s.item(depth - 1)
		}
	default:
		s.fail(fmt.Errorf("byte %#x is not allowed in a message", first))
	}
}

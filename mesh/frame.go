package mesh

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// Streams and functions use one protocol. The dialing node sends an open frame. The
// other node answers with any number of items and an end. Then the same connection can
// carry the next call. A frame is a kind (1 byte), a number and a length (uvarint), and
// a body.
const (
	frameOpen     = 1 // stream: number of the next item wanted, epoch · function: milliseconds left, argument
	frameStart    = 2 // stream: number of the first item, epoch
	frameItem     = 3 // number, value
	frameEnd      = 4 // outcome, texts of the error
	frameReceived = 5 // stream, from the consumer: items received on this connection and those that it continues
	frameMove     = 6 // stream, in place of an open frame and as its answer: this connection continues the other one
)

// The outcomes in an end frame.
const (
	endDone     = 0
	endFailed   = 1 // the function returned an error
	endRefused  = 2 // nothing ran, and the connection ends
	endBusy     = 3 // nothing ran; another node may have room
	endMistyped = 4 // nothing ran; the argument has another type
	endMoved    = 5 // the next items of the stream are on the connection that began with a move frame
)

const (
	maxValue      = 1 << 20
	maxHead       = 1 + 2*binary.MaxVarintLen64 // bytes of a frame before its body
	maxEpoch      = 64                          // bytes
	handshakeTime = 10 * time.Second            // for the first frame, and for each 64 KiB of an argument
)

var errFrame = errors.New("mesh: malformed frame")

func appendFrame(dst []byte, kind byte, n uint64, body []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kind), n)
	dst = binary.AppendUvarint(dst, uint64(len(body)))
	return append(dst, body...)
}

// A frame refers to the bytes that it was parsed from.
type frame struct {
	kind byte
	n    uint64
	body []byte
}

// parseFrame returns the first frame of b and its size. If b ends within the frame, size
// is greater than len(b), and at most the size of the whole frame.
func parseFrame(b []byte) (f frame, size int, err error) {
	if len(b) < 3 {
		return f, 3, nil
	}
	n, i := binary.Uvarint(b[1:])
	length, j := uint64(0), 0
	if i > 0 {
		length, j = binary.Uvarint(b[1+i:])
	}
	if i < 0 || j < 0 || length > maxValue || len(b) >= maxHead && (i == 0 || j == 0) {
		return f, 0, errFrame
	}
	if i == 0 || j == 0 {
		return f, len(b) + 1, nil
	}
	head := 1 + i + j
	size = head + int(length)
	if size <= len(b) {
		f = frame{kind: b[0], n: n, body: b[head:size:size]}
	}
	return f, size, nil
}

// readFrame reads a frame with a body of at most limit bytes.
func readFrame(r *bufio.Reader, limit uint64) (frame, error) {
	f, size, err := readHead(r, limit)
	if err == nil {
		f.body, err = readBody(r, size, func() {})
	}
	return f, err
}

// readHead reads a frame up to its body, and returns the size of the body.
func readHead(r *bufio.Reader, limit uint64) (f frame, size int, err error) {
	if f.kind, err = r.ReadByte(); err != nil {
		return f, 0, err
	}
	if f.n, err = binary.ReadUvarint(r); err != nil {
		return f, 0, err
	}
	n, err := binary.ReadUvarint(r)
	if err != nil || n > limit {
		return f, 0, errFrame
	}
	return f, int(n), nil //nolint:gosec // limit is small
}

// readBody reads the body of a frame. It takes memory only as the data arrive, and calls
// arrived after each part.
func readBody(r io.Reader, size int, arrived func()) (body []byte, err error) {
	for have := 0; have < size; have = len(body) {
		body = slices.Grow(body, min(size-have, 64<<10))[:have+min(size-have, 64<<10)]
		if _, err := io.ReadFull(r, body[have:]); err != nil {
			return nil, err
		}
		arrived()
	}
	return body, nil
}

// skipBody is readBody without the result.
func skipBody(r *bufio.Reader, size int, arrived func()) error {
	for size > 0 {
		n, err := r.Discard(min(size, 64<<10))
		if err != nil {
			return err
		}
		size -= n
		arrived()
	}
	return nil
}

func refuse(c io.Writer, reason string) { end(c, endRefused, errors.New(reason)) }

// end writes the last frame of an exchange. If that fails, the other side is gone.
func end(c io.Writer, outcome uint64, err error) {
	_, _ = c.Write(appendFrame(nil, frameEnd, outcome, value.EncodeError(err)))
}

func encode[T any](v T) (b []byte, err error) {
	if raw, ok := any(v).([]byte); ok {
		b = raw
	} else if b, err = value.Encode(v); err != nil {
		return nil, fmt.Errorf("mesh: %w", err)
	}
	if len(b) > maxValue {
		return nil, fmt.Errorf("mesh: a %T of %d bytes exceeds the limit of 1 MiB", v, len(b))
	}
	return b, nil
}

// decode returns a value that does not refer to b.
func decode[T any](how func([]byte, any) error, b []byte) (v T, err error) {
	if raw, ok := any(&v).(*[]byte); ok {
		own := make([]byte, len(b)) // the compiler does not clear memory that a copy fills
		copy(own, b)
		*raw = own
		return v, nil
	}
	return v, how(b, &v)
}

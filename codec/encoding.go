package codec

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// Message is a message in a frame: a pointer to a struct of message.go.
type Message interface {
	frameType() FrameType
	check() error
}

// TypeOf returns the frame type of m.
func TypeOf(m Message) FrameType { return m.frameType() }

// encMode is the canonical form: RFC 8949, Core Deterministic Encoding.
var encMode = func() cbor.UserBufferEncMode {
	opts := cbor.CoreDetEncOptions()
	opts.NilContainers = cbor.NilContainerAsEmpty
	mode, err := opts.UserBufferEncMode()
	if err != nil {
		panic("cbor: " + err.Error()) // the options are constants
	}
	return mode
}()

// ErrMessage is wrapped by every error of Decode.
var ErrMessage = errors.New("bad message")

// Check returns an error for a value that Decode would refuse, or that exceeds its limit.
func Check(m Message) error { return m.check() }

// Encode returns the canonical encoding of m. It fails only on a value that Decode
// would refuse, or that exceeds its limit.
func Encode(m Message) ([]byte, error) { return appendMessage(nil, m) }

// appendMessage appends what Encode returns. After an error it returns nil.
func appendMessage(dst []byte, m Message) ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("encode %v: %w", m.frameType(), err)
	}
	start := len(dst)
	if batch, ok := m.(*RaftBatch); ok {
		dst = batch.append(slices.Grow(dst, batch.size()))
	} else {
		buf := bytes.NewBuffer(dst)
		if err := encMode.MarshalToBuffer(m, buf); err != nil {
			return nil, fmt.Errorf("encode %v: %w", m.frameType(), err)
		}
		dst = buf.Bytes()
	}
	if size, limit := len(dst)-start, m.frameType().Limit(); size > limit {
		return nil, fmt.Errorf("encode %v: %d bytes, at most %d are allowed", m.frameType(), size, limit)
	}
	return dst, nil
}

// Decode decodes the canonical encoding of a message into m, which must be a pointer to
// a zero value. Errors wrap ErrMessage, and m is then undefined. Decode uses at most
// twice the input's size and 1 MiB of memory. m keeps at most the input's size and 1
// MiB.
func Decode(data []byte, m Message) error {
	t := m.frameType()
	if len(data) > t.Limit() {
		return fmt.Errorf("%w: %v of %d bytes, at most %d are allowed", ErrMessage, t, len(data), t.Limit())
	}
	var err error
	if batch, ok := m.(*RaftBatch); ok {
		err = batch.decode(data)
	} else {
		err = decodeCanonical(data, m)
	}
	if err != nil {
		return fmt.Errorf("%w: %v: %w", ErrMessage, t, err)
	}
	return nil
}

// checked is a value that can check itself.
type checked interface{ check() error }

var errNotCanonical = errors.New("not in canonical form")

// decodeCanonical decodes data, checks the result, and refuses it unless
// encoding it gives the same bytes.
func decodeCanonical(data []byte, v checked) error {
	if err := checkShape(data); err != nil {
		return err
	}
	if err := cbor.Unmarshal(data, v); err != nil {
		return err
	}
	if err := v.check(); err != nil {
		return err
	}
	again := bytes.NewBuffer(make([]byte, 0, len(data)))
	if err := encMode.MarshalToBuffer(v, again); err != nil {
		return err
	}
	if !bytes.Equal(data, again.Bytes()) {
		return errNotCanonical
	}
	return nil
}

// EncodeConfigContext returns the canonical encoding of c.
func EncodeConfigContext(c ConfigContext) ([]byte, error) { return encodeValue(&c) }

// DecodeConfigContext decodes the output of EncodeConfigContext.
func DecodeConfigContext(data []byte) (c ConfigContext, err error) {
	return c, decodeValue(data, &c)
}

// EncodeConfiguration returns the canonical encoding of c, which the ledger stores.
func EncodeConfiguration(c Configuration) ([]byte, error) { return encodeValue(&c) }

// DecodeConfiguration decodes the output of EncodeConfiguration.
func DecodeConfiguration(data []byte) (c Configuration, err error) {
	return c, decodeValue(data, &c)
}

func encodeValue(v checked) ([]byte, error) {
	if err := v.check(); err != nil {
		return nil, err
	}
	return encMode.Marshal(v)
}

func decodeValue(data []byte, v checked) error {
	if err := decodeCanonical(data, v); err != nil {
		return fmt.Errorf("%w: %w", ErrMessage, err)
	}
	return nil
}

// blocksHeadMax limits the bytes before the data in an encoded Blocks.
const blocksHeadMax = 32

// AppendBlocksHead appends the encoding of a Blocks message without its data. The data,
// with size bytes, must follow.
func AppendBlocksHead(dst []byte, lease, number uint64, zstd bool, size int) []byte {
	dst = appendCBORHead(dst, cborMap, 4)
	dst = appendCBORHead(dst, cborUint, 1)
	dst = appendCBORHead(dst, cborUint, lease)
	dst = appendCBORHead(dst, cborUint, 2)
	dst = appendCBORHead(dst, cborUint, number)
	compressed := byte(cborFalse)
	if zstd {
		compressed = cborTrue
	}
	dst = append(dst, 3, compressed, 4)
	return appendCBORHead(dst, cborBytes, uint64(size))
}

// DecodeBlocks decodes a Blocks message. Its data refer to body.
func DecodeBlocks(body []byte) (Blocks, error) {
	var m Blocks
	r := cborReader{rest: body}
	r.expect(cborMap, 4)
	r.key(1)
	m.Lease = r.uint()
	r.key(2)
	m.Number = r.uint()
	r.key(3)
	m.Zstd = r.bool()
	r.key(4)
	m.Data = r.bytes(MaxBlock)
	err := r.end()
	if err == nil {
		err = m.check()
	}
	if err != nil {
		return Blocks{}, fmt.Errorf("%w: Blocks: %w", ErrMessage, err)
	}
	return m, nil
}

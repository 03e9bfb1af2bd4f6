package ledger

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// Every value except blocks and tree nodes ends in a CRC-32C of its key and its
// body. So a record is valid only under the key that it was written for. Hashes
// protect blocks and nodes.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const sumSize = 4

func sumOf(key, body []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, body)
}

// withSum appends the checksum to body.
func withSum(key, body []byte) []byte {
	return binary.BigEndian.AppendUint32(body, sumOf(key, body))
}

var (
	errSum     = errors.New("its checksum does not match")
	errSize    = errors.New("it has a wrong size")
	errGone    = errors.New("it is missing")
	errLeaf    = errors.New("it does not match its leaf in the block tree")
	errContent = errors.New("it cannot be decoded")
)

// bodyOf checks and removes the checksum.
func bodyOf(key, value []byte) ([]byte, error) {
	if len(value) < sumSize {
		return nil, errSize
	}
	body := value[: len(value)-sumSize : len(value)-sumSize]
	if binary.BigEndian.Uint32(value[len(body):]) != sumOf(key, body) {
		return nil, errSum
	}
	return body, nil
}

// fixed returns the body of a record of fixed size: the numbers and hashes in v.
func fixed(v any) []byte {
	body, err := binary.Append(make([]byte, 0, 64), binary.BigEndian, v)
	if err != nil {
		panic(err) // v has no fixed size
	}
	return body
}

// readFixed decodes a body that fixed made.
func readFixed[T any](body []byte) (v T, err error) {
	if binary.Size(v) != len(body) {
		return v, errSize
	}
	_, err = binary.Decode(body, binary.BigEndian, &v)
	return v, err
}

// bounds are the beginnings of the raft view and of its tail.
type bounds struct {
	Prev   codec.Cursor // just before the first entry that Raft sees
	Sealed codec.Cursor // last entry of the last block that the view sealed
	Blocks uint64       // number of blocks that end at or before Sealed
}

// span is the place of a block in the log.
type span struct {
	First codec.Index
	Last  codec.Cursor
	Size  uint64 // of the encoding, in bytes
}

// readSpan is a faster readFixed: Open decodes the span of every block.
func readSpan(body []byte) (span, error) {
	if len(body) != 4*8 {
		return span{}, errSize
	}
	n := func(i int) uint64 { return binary.BigEndian.Uint64(body[8*i:]) }
	return span{First: codec.Index(n(0)), Last: codec.Cursor{Index: codec.Index(n(1)), Term: codec.Term(n(2))}, Size: n(3)}, nil
}

// head is the end of the synced view.
type head struct {
	Blocks uint64
	Last   codec.Cursor // end of the last block
	Root   codec.Hash
}

// applied is the last entry that Raft applied, and the configuration there.
type applied struct {
	index  codec.Index
	config codec.Configuration
}

func readApplied(body []byte) (a applied, err error) {
	if len(body) < 8 {
		return a, errSize
	}
	a.index = codec.Index(binary.BigEndian.Uint64(body))
	a.config, err = readConfig(body[8:])
	return a, err
}

func readConfig(body []byte) (codec.Configuration, error) {
	c, err := codec.DecodeConfiguration(body)
	if err != nil {
		err = fmt.Errorf("%w: %w", errContent, err)
	}
	return c, err
}

// owner identifies the node and the group of a ledger.
type owner struct {
	group codec.GroupID
	salt  [16]byte
	peer  codec.PeerID
}

func ownerBody(o owner) []byte { return slices.Concat(o.group[:], o.salt[:], []byte(o.peer)) }

func readOwner(body []byte) (o owner, err error) {
	if len(body) <= len(o.group)+len(o.salt) {
		return o, errSize
	}
	body = body[copy(o.group[:], body):]
	o.peer = codec.PeerID(body[copy(o.salt[:], body):])
	return o, nil
}

// entryHead is the size of the fields before an entry's data: term and kind.
const entryHead = 8 + 1

// readEntry decodes the record of entry i; its data are a view of value.
func readEntry(i codec.Index, value []byte) (codec.Entry, error) {
	body, err := bodyOf(numbered(prefixEntry, i), value)
	if err != nil {
		return codec.Entry{}, err
	}
	if len(body) < entryHead {
		return codec.Entry{}, errSize
	}
	e := codec.Entry{Index: i, Term: codec.Term(binary.BigEndian.Uint64(body)), Kind: codec.Kind(body[8]), Data: body[entryHead:]}
	if e.Term == 0 {
		return e, errors.New("it has no term")
	}
	return e, codec.CheckEntry(e)
}

// formatVersion is the version of everything in FORMAT.md. A ledger gets restrictedVersion with the first configuration of
// a restricted group, because older programs cannot read that and would repair it. Other versions are refused.
const (
	formatVersion     = 2
	restrictedVersion = 3
)

// The first byte of a key says what the record is; numbers in keys are 8 bytes,
// big-endian, so that they sort. FORMAT.md has the table.
const (
	prefixApplied = 'a' // raft-applied and the configuration there
	prefixBlock   = 'b' // block number → encoding
	prefixConfig  = 'c' // number of blocks → configuration after them
	prefixEntry   = 'e' // index → entry of the tail
	prefixFormat  = 'f' // format version
	prefixGaps    = 'g' // blocks that a repair could not save
	prefixHard    = 'h' // hard state
	prefixFirst   = 'i' // first index of a block → its number
	prefixLog     = 'l' // log id
	prefixSpan    = 'n' // block number → its place in the log
	prefixOwner   = 'o' // group, peer and salt
	prefixBase    = 'p' // what is left of the blocks that were deleted
	prefixHead    = 's' // head of the synced view
	prefixNode    = 't' // level and number → node of the block tree
	prefixView    = 'v' // bounds of the raft view
	prefixRemoved = 'x' // index of the entry that removed this node
)

func single(prefix byte) []byte { return []byte{prefix} }

func numbered[T ~uint64](prefix byte, n T) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), prefix), uint64(n))
}

// numberOf is the number at the end of a key that numbered or nodeKey made.
func numberOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

func nodeKey(level uint, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{prefixNode, byte(level)}, number)
}

// after is the first key behind all keys that begin with prefix.
func after(prefix byte) []byte { return []byte{prefix + 1} }

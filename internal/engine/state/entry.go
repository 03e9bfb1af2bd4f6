package state

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/zeebo/blake3"

	"github.com/logmesh/logmesh/codec"
)

// GroupSession is the client session of the entries that the leader itself writes. No
// client can have it, because entry 1 founds the group.
const GroupSession codec.SessionID = 1

// Result tells how a request ended.
type Result byte

// The results. Only ResultOK changes rows.
const (
	ResultOK       Result = iota // Answer is the procedure's result
	ResultRejected               // Answer is the error that the procedure returned
	ResultConflict               // something that the Update read has changed: run it again
	ResultNotYet                 // the procedure waits for a change: run it again then
	ResultOlder                  // the leader's program does not know the procedure, or a field
	ResultExpired                // the group forgot the client session
	maxResult
)

// Entry is the payload of a command in the log: what one request wrote, and how it ended.
//
//	8 bytes   the first bytes of the running hash of the state on which it was computed
//	8 bytes   the group's time, in Unix nanoseconds
//	1 byte    the Result
//	bytes     Answer, with its length before it
//	writes    until the end
type Entry struct {
	On     [8]byte
	Time   int64
	Result Result
	Answer []byte
	Writes []Write
}

func (e *Entry) append(b []byte) []byte {
	b = append(b, e.On[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Time))
	b = appendBytes(append(b, byte(e.Result)), e.Answer)
	return appendWrites(b, e.Writes)
}

// parse decodes an entry. Answer and Writes refer to data.
func (e *Entry) parse(data []byte) error {
	r := reader{rest: data}
	copy(e.On[:], r.take(8))
	if b := r.take(8); b != nil {
		e.Time = int64(binary.BigEndian.Uint64(b))
	}
	e.Result = Result(r.byte())
	e.Answer = r.bytes()
	e.Writes = r.writes(e.Writes[:0])
	if e.Result >= maxResult || e.Time < 0 {
		r.fail()
	}
	return r.err()
}

// Hash is the running hash of a state: of all entries that changed it. Members with equal
// hashes have equal rows.
type Hash = codec.Digest

// next returns the hash after an entry. It uses the buffer, which it returns.
func next(h Hash, entry, buf []byte) (Hash, []byte) {
	buf = append(append(buf[:0], h[:]...), entry...)
	return blake3.Sum256(buf), buf
}

// Request is what a client asks the leader to do. It is a call of a procedure, or an
// Update that ran on the client's node.
type Request struct {
	Procedure string // empty: an Update
	Argument  []byte
	Token     string // the secret of the HTTP client for which the node calls the procedure, or empty

	Version uint64 // of the state that the Update read
	Reads   Reads
	Reserve Reserve
	Writes  []Write // expiry times are durations from the commit on
}

// Reads are the rows and ranges that a transaction read.
type Reads struct {
	keys  map[string]struct{}
	spans []span
	// compared is Tx.Compared of a Watch, which keeps its view while it waits if that is not empty. It may be nil.
	compared *[]string

	// Set by order, which the methods that search need.
	ordered bool
	sorted  []string // the keys
}

// order sorts the keys and ranges, and joins ranges that meet.
func (r *Reads) order() {
	if r.ordered {
		return
	}
	r.sorted = slices.Sorted(maps.Keys(r.keys))
	slices.SortFunc(r.spans, func(a, b span) int { return strings.Compare(a.from, b.from) })
	joined := r.spans[:0]
	for _, s := range r.spans {
		if n := len(joined); n > 0 && s.from <= joined[n-1].to {
			joined[n-1].to = max(joined[n-1].to, s.to)
		} else {
			joined = append(joined, s)
		}
	}
	r.spans, r.ordered = joined, true
}

// joinedKey is the length to which join cuts keys.
const joinedKey = 128

// join replaces the rows and ranges by fewer ranges around them, which take about n bytes. So the Update may
// conflict with a change of a row that it has not read.
func (r *Reads) join(n int) {
	r.order()
	all := slices.Clone(r.spans)
	for _, key := range r.sorted {
		all = append(all, span{key, key + "\x00"})
	}
	slices.SortFunc(all, func(a, b span) int { return strings.Compare(a.from, b.from) })
	most := max(n/(2*joinedKey+8), 1)
	r.keys, r.spans, r.ordered = nil, nil, false
	for part := range slices.Chunk(all, max((len(all)+most-1)/most, 1)) {
		s := part[0]
		for _, other := range part {
			s.to = max(s.to, other.to)
		}
		s.from = s.from[:min(len(s.from), joinedKey)]
		if len(s.to) > joinedKey {
			s.to = End(s.to[:joinedKey])
		}
		r.spans = append(r.spans, s)
	}
}

// has reports whether a row was read.
func (r *Reads) has(key string) bool {
	_, read := r.keys[key]
	return read || r.overlaps(span{key, key + "\x00"})
}

// overlaps reports whether something in a range was read, besides single keys.
func (r *Reads) overlaps(s span) bool {
	n := sort.Search(len(r.spans), func(i int) bool { return r.spans[i].from >= s.to })
	return n > 0 && s.overlaps(r.spans[n-1])
}

// touches reports whether something in a range was read.
func (r *Reads) touches(s span) bool {
	n, _ := slices.BinarySearch(r.sorted, s.from)
	return n < len(r.sorted) && r.sorted[n] < s.to || r.overlaps(s)
}

// Append appends the encoding of a request.
func (q *Request) Append(b []byte) []byte {
	b = appendBytes(b, q.Procedure)
	if q.Procedure != "" {
		if q.Token != "" {
			b = appendBytes(append(b, tokenByte), q.Token)
		}
		return append(b, q.Argument...)
	}
	b = binary.AppendUvarint(b, q.Version)
	if q.Reserve.ID == 0 {
		b = binary.AppendUvarint(b, uint64(len(q.Reads.keys)))
	} else {
		b = binary.AppendUvarint(b, uint64(len(q.Reads.keys)+1))
		b = appendBytes(b, q.Reserve.key())
	}
	for _, key := range slices.Sorted(maps.Keys(q.Reads.keys)) {
		b = appendBytes(b, key)
	}
	b = binary.AppendUvarint(b, uint64(len(q.Reads.spans)))
	for _, s := range q.Reads.spans {
		b = appendBytes(appendBytes(b, s.from), s.to)
	}
	return appendWrites(b, q.Writes)
}

func (q *Request) parse(data []byte) error {
	r := reader{rest: data}
	if q.Procedure = string(r.bytes()); q.Procedure != "" {
		if len(r.rest) > 0 && r.rest[0] == tokenByte {
			r.byte()
			q.Token = string(r.bytes())
		}
		q.Argument = r.rest
		return r.err()
	}
	q.Version = r.number()
	q.Reads.keys = map[string]struct{}{}
	for n := r.number(); n > 0 && !r.failed; n-- {
		if key := r.bytes(); len(key) > 0 && key[0] == reserveKey {
			q.Reserve.parse(key)
		} else {
			q.Reads.keys[string(key)] = struct{}{}
		}
	}
	for n := r.number(); n > 0 && !r.failed; n-- {
		q.Reads.spans = append(q.Reads.spans, span{string(r.bytes()), string(r.bytes())})
	}
	q.Writes = r.writes(nil)
	for i := range q.Writes {
		if q.Writes[i].Key[0] != rowKeys {
			return fmt.Errorf("a write outside of the tables")
		}
	}
	q.Reads.order()
	return r.err()
}

// Position is where a state is in the log. Its row is written with each commit.
type Position struct {
	Index   codec.Index
	Term    codec.Term // of the entry at Index
	Version uint64     // number of entries that the hash includes
	Hash    Hash
	Time    int64 // of the newest such entry, in Unix nanoseconds

	Blocks   uint64 // blocks that ended up to Index
	Fill     codec.BlockFill
	BlockEnd codec.Index // index at which the last of them ended
	AtBlock  Hash        // the hash there
}

func (p *Position) append(b []byte) []byte {
	for _, n := range []uint64{uint64(p.Index), uint64(p.Term), p.Version, uint64(p.Time), p.Blocks, uint64(p.Fill.Entries), uint64(p.Fill.Bytes), uint64(p.BlockEnd)} {
		b = binary.AppendUvarint(b, n)
	}
	return append(append(b, p.Hash[:]...), p.AtBlock[:]...)
}

func (p *Position) parse(data []byte) error {
	r := reader{rest: data}
	p.Index, p.Term, p.Version, p.Time = codec.Index(r.number()), codec.Term(r.number()), r.number(), int64(r.number())
	p.Blocks, p.Fill.Entries, p.Fill.Bytes, p.BlockEnd = r.number(), int(r.number()), int(r.number()), codec.Index(r.number())
	copy(p.Hash[:], r.take(uint64(len(p.Hash))))
	copy(p.AtBlock[:], r.take(uint64(len(p.AtBlock))))
	return r.err()
}

// PositionIn returns the position that a commit writes.
func PositionIn(writes []Write) (p Position) {
	for i := range writes {
		if string(writes[i].Key) == string([]byte{appliedKey}) && p.parse(writes[i].Value) != nil {
			panic("state: a damaged position") // the state has just made it
		}
	}
	return p
}

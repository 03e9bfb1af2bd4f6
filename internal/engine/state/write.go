package state

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// The first byte of a key in a Store tells the kind of its row. VersionKey is another one.
const (
	digestKeys  = 'H' // the running hash after each block, by proof group
	appliedKey  = 'a' // the position of the state
	originKey   = 'b' // the rest of an Origin, until the log fits the state
	sessionKeys = 'c' // client sessions, by id
	rowKeys     = 't' // users' rows: machine, table, key
	expiryKeys  = 'x' // the time at which a row expires, and its key
)

// firstRow and lastRow begin and end the rows that members with equal running hashes have in common.
var firstRow, lastRow = string([]byte{sessionKeys}), string([]byte{expiryKeys + 1})

// Op is what a Write does.
type Op byte

// The operations.
const (
	OpSet    Op = 1 // sets Key to Value
	OpDelete Op = 2 // deletes Key
	OpClear  Op = 3 // deletes the keys from Key up to but not including Value
)

// Write is one change of the rows.
type Write struct {
	Op         Op
	Key, Value []byte
}

// A row's value begins with the time at which the row expires, in Unix nanoseconds as a
// variable-length integer; 0 means never.
func appendValue(b []byte, expires int64, data []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(expires)), data...)
}

func parseValue(value []byte) (expires int64, data []byte) {
	n, size := binary.Uvarint(value)
	if size <= 0 {
		panic(Abort{errors.New("a stored row is damaged")})
	}
	return int64(n), value[size:]
}

// expiryKey is the key of the index row of a row that expires.
func expiryKey(expires int64, key []byte) []byte {
	b := make([]byte, 0, 9+len(key))
	return append(binary.BigEndian.AppendUint64(append(b, expiryKeys), uint64(expires)), key...)
}

// valid reports whether an entry may have the write: any write of a table's row, and the
// deletion of an index row.
func (w *Write) valid() bool {
	if len(w.Key) == 0 || len(w.Key) > expiryHead+maxKey || w.Key[0] != rowKeys && (w.Op != OpDelete || w.Key[0] != expiryKeys) {
		return false
	}
	switch w.Op {
	case OpSet:
		expires, size := binary.Uvarint(w.Value)
		return size > 0 && expires <= math.MaxInt64
	case OpClear:
		return len(w.Value) > 0 && w.Value[0] <= rowKeys+1
	}
	return w.Op == OpDelete
}

// expiryHead is the length of an index row's key before the key of the row.
const expiryHead = 9

// expiryOf returns the time in the key of an index row.
func expiryOf(key string) int64 { return int64(binary.BigEndian.Uint64([]byte(key[1:expiryHead]))) }

// appendWrites appends the encoding of writes: for each an operation and its key, and the
// value unless the operation deletes the key.
func appendWrites(b []byte, writes []Write) []byte {
	for i := range writes {
		w := &writes[i]
		b = appendBytes(append(b, byte(w.Op)), w.Key)
		if w.Op != OpDelete {
			b = appendBytes(b, w.Value)
		}
	}
	return b
}

// reader decodes what append functions wrote. After an error, all reads return zero.
type reader struct {
	rest   []byte
	failed bool
}

var errEncoding = errors.New("malformed")

func (r *reader) err() error {
	if r.failed {
		return errEncoding
	}
	return nil
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) bytes() []byte { return r.take(r.number()) }

func (r *reader) byte() byte {
	if b := r.take(1); len(b) == 1 {
		return b[0]
	}
	return 0
}

func (r *reader) fail() { r.rest, r.failed = nil, true }

// writes decodes the rest as writes, appended to dst. Keys must be of users' rows.
func (r *reader) writes(dst []Write) []Write {
	for len(r.rest) > 0 {
		w := Write{Op: Op(r.byte()), Key: r.bytes()}
		if w.Op != OpDelete {
			w.Value = r.bytes()
		}
		if !w.valid() {
			r.fail()
		}
		dst = append(dst, w)
	}
	if r.failed {
		return dst[:0]
	}
	return dst
}

func appendBytes[T string | []byte](b []byte, data T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

// layer holds writes over other rows: the newest write of each key, and cleared ranges. A
// clear also removes earlier writes in its range, so each write in rows is newer than the
// clears that cover it.
type layer struct {
	rows   *tree
	clears []clearing // never changed in place
}

// row is a write of one key; nil data: the key is deleted.
type row struct {
	data    []byte // a value with its expiry
	version uint64 // of the entry that writes it; 0 in a transaction
}

type clearing struct {
	span
	version uint64
}

// span is a range of keys: from <= key < to.
type span struct{ from, to string }

func (s span) has(key string) bool { return s.from <= key && key < s.to }

func (s span) overlaps(other span) bool { return s.from < other.to && other.from < s.to }

func newLayer() layer { return layer{rows: new(tree)} }

// copy returns a layer that later changes of l do not affect.
func (l *layer) copy() layer { return layer{rows: l.rows.Copy(), clears: l.clears} }

// apply adds the writes of an entry.
func (l *layer) apply(writes []Write, version uint64) {
	for i := range writes {
		switch w := &writes[i]; w.Op {
		case OpSet:
			l.rows.Set(string(w.Key), row{w.Value, version})
			if expires, _ := parseValue(w.Value); expires != 0 {
				l.rows.Set(string(expiryKey(expires, w.Key)), row{[]byte{}, version})
			}
		case OpDelete:
			l.rows.Set(string(w.Key), row{nil, version})
		case OpClear:
			l.clear(span{string(w.Key), string(w.Value)}, version)
		}
	}
}

// forget removes writes that the rows below have now. version is the version of the rows below.
func (l *layer) forget(writes []Write, version uint64) {
	remove := func(key []byte) {
		if r, ok := l.rows.Get(string(key)); ok && r.version <= version {
			l.rows.Delete(string(key))
		}
	}
	for i := range writes {
		w := &writes[i]
		switch w.Op {
		case OpSet:
			if expires, _ := parseValue(w.Value); expires != 0 {
				remove(expiryKey(expires, w.Key))
			}
			remove(w.Key)
		case OpDelete:
			remove(w.Key)
		case OpClear:
			l.clears = slices.DeleteFunc(slices.Clone(l.clears), func(c clearing) bool { return c.version <= version })
		}
	}
}

func (l *layer) clear(s span, version uint64) {
	clearRange(l.rows, s.from, s.to)
	l.clears = append(slices.Clip(l.clears), clearing{s, version})
}

func (l *layer) cleared(key string) bool {
	return slices.ContainsFunc(l.clears, func(c clearing) bool { return c.has(key) })
}

// over returns base with the writes of l.
func (l *layer) over(base Rows) Rows {
	if l.rows.Len() == 0 && len(l.clears) == 0 {
		return base
	}
	return &layered{l, base}
}

// layered is a layer over other rows.
type layered struct {
	*layer
	base Rows
}

func (l *layered) Get(key string) ([]byte, bool) {
	if r, ok := l.rows.Get(key); ok {
		return r.data, r.data != nil
	}
	if l.cleared(key) {
		return nil, false
	}
	return l.base.Get(key)
}

// Scan merges the layer, as it is when Scan begins, with the base.
func (l *layered) Scan(from, to string, reverse bool, yield func(string, []byte) bool) {
	own := newCursor(l.rows.Copy(), from, to, reverse)
	clears := l.clears
	more := true
	emit := func(key string, data []byte) bool {
		if data != nil {
			more = yield(key, data)
		}
		return more
	}
	l.base.Scan(from, to, reverse, func(key string, data []byte) bool {
		for own.ok && own.before(key) {
			k, r := own.next()
			if !emit(k, r.data) {
				return false
			}
		}
		if own.ok && own.key() == key {
			_, r := own.next()
			return emit(key, r.data)
		}
		if slices.ContainsFunc(clears, func(c clearing) bool { return c.has(key) }) {
			return true
		}
		more = yield(key, data)
		return more
	})
	for more && own.ok {
		k, r := own.next()
		emit(k, r.data)
	}
}

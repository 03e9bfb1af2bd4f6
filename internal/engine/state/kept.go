package state

import (
	"encoding/binary"
	"time"
)

// The writes of an Update have lifetimes, which the leader counts from the commit. A row that keeps its expiry would so
// live longer with each write, and one that is written all the time would never expire. So the Request names these writes,
// and the time from which their lifetimes count. It carries that as the read of a row that cannot exist, which leaders
// of the releases ignore: keptKey, the time (number), and a bit for each write.
const keptKey = 1

// keptWrites names the writes that keep an expiry. The zero value names none.
type keptWrites struct {
	since int64  // their lifetimes count from this time, in Unix nanoseconds
	bits  []byte // one for each write
}

func (k keptWrites) has(i int) bool { return i/8 < len(k.bits) && k.bits[i/8]>>(i%8)&1 == 1 }

// SetLike writes a row that expires together with the row like, which it reads. The two keys may be equal.
// The row never expires if like does not exist.
func (t *Tx) SetLike(key string, data []byte, like string) { t.setLike(key, data, len(data), like) }

// setLike is SetLike for data that count as size bytes.
func (t *Tx) setLike(key string, data []byte, size int, like string) {
	left := t.Left(like)
	kept := left != 0 && (!t.wrote(like) || t.kept[like] == left)
	t.set(key, data, size, left)
	if !kept {
		delete(t.kept, key)
		return
	}
	if t.kept == nil {
		t.kept = map[string]time.Duration{}
	}
	t.kept[key] = left
}

// keptIn returns which of the transaction's writes keep an expiry.
func (t *Tx) keptIn(writes []Write) keptWrites {
	if len(t.kept) == 0 {
		return keptWrites{}
	}
	bits := make([]byte, (len(writes)+7)/8)
	for i, w := range writes {
		if left, ok := t.kept[string(w.Key)]; ok && w.Op == OpSet {
			if d, _ := parseValue(w.Value); d == int64(left) { // otherwise a later Set has replaced it
				bits[i/8] |= 1 << (i % 8)
			}
		}
	}
	return keptWrites{t.Now.UnixNano(), bits}
}

// addKeptRead adds the read that names the writes which keep an expiry.
func (t *Tx) addKeptRead(q *Request) {
	if k := t.keptIn(q.Writes); k.bits != nil {
		q.Reads.key(string(append(binary.AppendUvarint([]byte{keptKey}, uint64(k.since)), k.bits...)))
	}
}

// kept returns which writes of a parsed request keep an expiry.
func (q *Request) kept() keptWrites {
	if len(q.Reads.sorted) == 0 || q.Reads.sorted[0] == "" || q.Reads.sorted[0][0] != keptKey {
		return keptWrites{}
	}
	r := reader{rest: []byte(q.Reads.sorted[0][1:])}
	since := int64(r.number())
	return keptWrites{since, r.rest}
}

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

// SetLike writes a row that expires together with the row like, which it reads. The two keys may be equal.
// The row never expires if like does not exist.
func (t *Tx) SetLike(key string, data []byte, like string) {
	left := t.Left(like)
	kept := left != 0 && (!t.wrote(like) || t.kept[like] == left)
	t.Set(key, data, left)
	if !kept {
		delete(t.kept, key)
		return
	}
	if t.kept == nil {
		t.kept = map[string]time.Duration{}
	}
	t.kept[key] = left
}

// noteKept adds the read that names the writes which keep an expiry.
func (t *Tx) noteKept(q *Request) {
	if len(t.kept) == 0 {
		return
	}
	bits := make([]byte, (len(q.Writes)+7)/8)
	for i, w := range q.Writes {
		if left, ok := t.kept[string(w.Key)]; ok && w.Op == OpSet {
			if d, _ := parseValue(w.Value); d == int64(left) { // otherwise a later Set has replaced it
				bits[i/8] |= 1 << (i % 8)
			}
		}
	}
	q.Reads.key(string(append(binary.AppendUvarint([]byte{keptKey}, uint64(t.Now.UnixNano())), bits...)))
}

// keptWrites returns the writes of a parsed request. The lifetimes of all count from now, in Unix nanoseconds.
func (q *Request) keptWrites(now int64) []Write {
	if len(q.Reads.sorted) == 0 || q.Reads.sorted[0] == "" || q.Reads.sorted[0][0] != keptKey {
		return q.Writes
	}
	r := reader{rest: []byte(q.Reads.sorted[0][1:])}
	passed := now - int64(r.number())
	for i := range min(len(q.Writes), 8*len(r.rest)) {
		if w := &q.Writes[i]; w.Op == OpSet && r.rest[i/8]>>(i%8)&1 == 1 {
			left, data := parseValue(w.Value)
			w.Value = appendValue(nil, max(left-passed, 1), data)
		}
	}
	return q.Writes
}

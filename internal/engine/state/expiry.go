package state

import "time"

// firstIndexRow and lastIndexRow begin and end the index of the rows that expire.
var firstIndexRow, lastIndexRow = string([]byte{expiryKeys}), string([]byte{expiryKeys + 1})

// expiry is the leader's position in the index. Times are the group's, in Unix nanoseconds.
type expiry struct {
	due     int64  // no row expires before; 0: none ever does
	from    string // no index row before this key is left
	horizon int64  // until this time, expire reads no later index rows
}

const (
	// maxExpire and maxExpireBytes limit how many rows expire by one entry, and the bytes of their keys.
	maxExpire      = 1000
	maxExpireBytes = 256 << 10
	// lookAhead is the time between two searches of the whole index for the next row that expires. A search passes each
	// deleted index row that the store has not removed yet.
	lookAhead = 10 * time.Second
)

// written takes notice of the lifetimes in the writes of an entry.
func (x *expiry) written(writes []Write) {
	for i := range writes {
		if w := &writes[i]; w.Op == OpSet {
			at, _ := parseValue(w.Value)
			if at != 0 && (x.due == 0 || at < x.due) {
				x.due = at
			}
			if at != 0 && len(x.from) >= expiryHead && at <= expiryOf(x.from) { // a new leadership may begin at an earlier time
				x.from = string(expiryKey(at, nil))
			}
		}
	}
}

// expire returns the deletes of rows whose time has come. Of a stale index row, it deletes only the index row.
func (b *Batch) expire() (deletes []Write) {
	rows, x := b.ahead.over(b.view), b.expiry // a read may fail
	x.due = 0
	to, size, blocked := lastIndexRow, 0, false
	if b.now < x.horizon {
		to, x.due = string(expiryKey(x.horizon, nil)), x.horizon
	} else {
		x.horizon = b.now + int64(lookAhead)
	}
	from := x.from
	x.from = string(expiryKey(b.now, nil))
	rows.Scan(from, to, false, func(key string, _ []byte) bool {
		at := expiryOf(key)
		if at > b.now || len(deletes) >= 2*maxExpire || size >= maxExpireBytes {
			x.due, x.from = at, min(x.from, key)
			return false
		}
		if blocked = b.reserved.blockExpiry(key[expiryHead:]); blocked {
			x.due, x.from = b.now+int64(expiryRetry), min(x.from, key)
			return false
		}
		size += 2 * len(key)
		deletes = append(deletes, Write{Op: OpDelete, Key: []byte(key)})
		if value, ok := rows.Get(key[expiryHead:]); ok {
			if expires, _ := parseValue(value); expires != 0 && expires <= b.now {
				deletes = append(deletes, Write{Op: OpDelete, Key: []byte(key[expiryHead:])})
			}
		}
		return true
	})
	if !blocked {
		b.reserved.expiry = 0
	}
	b.expiry = x
	return deletes
}

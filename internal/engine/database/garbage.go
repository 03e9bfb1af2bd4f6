package database

import (
	"bytes"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// span is a range of keys that includes both ends.
type span struct{ from, to []byte }

func (s span) overlaps(o span) bool {
	return bytes.Compare(s.from, o.to) <= 0 && bytes.Compare(o.from, s.to) <= 0
}

// change is a write that may have left garbage: versions of rows that nobody reads any more.
type change struct {
	span
	deletes bool
}

const (
	// maxChanges is how many changes are remembered. After more, garbage may be anywhere.
	maxChanges = 4096
	// maxChangeKey limits the bytes that are remembered of a key.
	maxChangeKey = 256
	// largeValue is the size of the blocks at a key from which they are taken for one value. Smaller blocks have other rows too.
	largeValue = 512 << 10
	// overwritten is the part of such smaller blocks that counts as garbage after a write that is no delete.
	overwritten = 8
)

// suspicion says where a database may have garbage.
type suspicion struct {
	spans    []span
	anywhere bool
	bytes    int64 // a generous estimate
	certain  int64 // the part of it that deletes of large values have left
}

func (s *suspicion) add(o suspicion) {
	s.spans, s.bytes, s.certain = append(s.spans, o.spans...), s.bytes+o.bytes, s.certain+o.certain
	if s.anywhere = s.anywhere || o.anywhere || len(s.spans) > maxChanges; s.anywhere {
		s.spans = nil
	}
}

func (s *suspicion) covers(piece span) bool {
	return s.anywhere || slices.ContainsFunc(s.spans, piece.overlaps)
}

// changes collects the changes of a database. It costs a writer little, and nothing under load.
type changes struct {
	mu       sync.Mutex
	list     []change
	overflow bool
}

func (c *changes) add(from, to []byte, deletes bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.overflow = c.overflow || len(c.list) == maxChanges; c.overflow {
		return false
	}
	s := span{bytes.Clone(from[:min(len(from), maxChangeKey)]), bytes.Clone(to[:min(len(to), maxChangeKey)])}
	if len(to) > maxChangeKey {
		s.to = append(s.to, 0xff, 0xff)
	}
	c.list = append(c.list, change{s, deletes})
	return true
}

func (c *changes) empty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.list) == 0
}

// weigh forgets the changes, and returns the garbage that they may have left. It reads only the indexes of tables.
func (c *changes) weigh(db *pebble.DB) (s suspicion) {
	c.mu.Lock()
	list, overflow := c.list, c.overflow
	c.list, c.overflow = nil, false
	c.mu.Unlock()
	if overflow {
		return suspicion{anywhere: true, bytes: tableBytes(db)}
	}
	slices.SortStableFunc(list, func(a, b change) int { return bytes.Compare(a.from, b.from) })
	for _, ch := range slices.CompactFunc(list, func(a, b change) bool {
		return a.deletes == b.deletes && bytes.Equal(a.from, b.from) && bytes.Equal(a.to, b.to)
	}) {
		size, _ := db.EstimateDiskUsage(ch.from, ch.to) // a table that cannot be read cannot be compacted either
		if !ch.deletes && size < largeValue {
			size /= overwritten
		} else if ch.deletes && size >= largeValue {
			s.certain += int64(size)
		}
		s.spans, s.bytes = append(s.spans, ch.span), s.bytes+int64(size)
	}
	return s
}

// tableBytes returns the size of a database's tables.
func tableBytes(db *pebble.DB) int64 { return db.Metrics().Total().TablesSize }

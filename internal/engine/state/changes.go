package state

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/logmesh/logmesh/codec"
)

// change is what one entry wrote in the tables. Each member keeps more than 100,000 of them, which the garbage collector
// must visit. So a change is small, and has one pointer.
type change struct {
	version uint64
	index   codec.Index // of the entry; 0: it has none yet
	text    string      // see written
	weight  int32       // in recent
	schemas bool        // it wrote in SchemaTable
}

const (
	weightBytes = 256 // bytes of keys that weigh as much as a key
	lengthBytes = 4   // before each key in a change's text
)

func changeOf(version uint64, writes []Write) change {
	c := change{version: version, weight: 1}
	text := make([]byte, 0, 256)
	for i := range writes {
		w := &writes[i]
		c.schemas = c.schemas || describes(w)
		if w.Key[0] != rowKeys {
			continue
		}
		var end []byte
		if w.Op == OpClear {
			end = w.Value
		}
		for _, key := range [...][]byte{w.Key, end} {
			text = append(binary.BigEndian.AppendUint32(text, uint32(len(key))), key...) //nolint:gosec // a part of an entry
		}
		c.weight++
	}
	c.text = string(text)
	c.weight += int32(len(text) / weightBytes) //nolint:gosec // a part of an entry
	return c
}

// written yields each key that the entry has set or deleted, with an empty end, and each range that it has cleared.
func (c *change) written(yield func(key, end string) bool) {
	rest := c.text
	next := func() (key string) {
		n := lengthBytes + binary.BigEndian.Uint32([]byte(rest[:lengthBytes]))
		key, rest = rest[lengthBytes:n], rest[n:]
		return key
	}
	for rest != "" {
		if !yield(next(), next()) {
			return
		}
	}
}

// hits reports whether the entry changed something that was read. The reads are ordered.
func (c *change) hits(r *Reads) bool {
	for key, end := range c.written {
		if end == "" && r.has(key) || end != "" && r.touches(span{key, end}) {
			return true
		}
	}
	return false
}

// keptChanges is how many keys the memory of the newest changes may have. Long keys count as several.
const keptChanges = 1 << 18

// recent remembers the newest changes, in their order.
type recent struct {
	list   []change    // its elements never change, so that it can be read without a lock
	after  uint64      // the list has all changes with a greater version
	from   codec.Index // the index of the state with that version
	weight int
}

func (r *recent) add(c change) {
	if len(r.list) == cap(r.list) {
		r.list = slices.Grow(r.list, len(r.list)) // append would copy a long list four times as often
	}
	r.list = append(r.list, c)
	r.weight += int(c.weight)
	for r.weight > keptChanges && len(r.list) > 1 {
		r.after, r.from = r.list[0].version, r.list[0].index
		r.weight -= int(r.list[0].weight)
		r.list = r.list[1:]
	}
}

// since returns the changes after a version. It returns false if some are forgotten.
func (r *recent) since(version uint64) ([]change, bool) {
	if version < r.after {
		return nil, false
	}
	n, _ := slices.BinarySearchFunc(r.list, version+1, func(c change, v uint64) int { return cmp.Compare(c.version, v) })
	return r.list[n:], true
}

// keysAfter returns the lowest keys in a span that entries after an index have written, in order. It returns false if an entry is
// forgotten, or has cleared a part of the span.
func (r *recent) keysAfter(index codec.Index, area span, limit int) (keys []string, known bool) {
	if index < r.from {
		return nil, false
	}
	n, _ := slices.BinarySearchFunc(r.list, index+1, func(c change, i codec.Index) int { return cmp.Compare(c.index, i) })
	trim := func() {
		slices.Sort(keys)
		if keys = slices.Compact(keys); len(keys) > limit {
			keys, area.to = keys[:limit], keys[limit]
		}
	}
	whole := area
	for _, c := range r.list[n:] {
		for key, end := range c.written {
			if end != "" && whole.overlaps(span{key, end}) {
				return nil, false
			}
			if end == "" && area.has(key) {
				keys = append(keys, key)
			}
			if len(keys) > 2*limit {
				trim()
			}
		}
	}
	trim()
	return keys, true
}

// changed reports whether something in reads may have changed after one version and before another.
func (r *recent) changed(reads *Reads, after, before uint64) bool {
	list, known := r.since(after)
	return !known || slices.ContainsFunc(list, func(c change) bool { return c.version < before && c.hits(reads) })
}

// waits are functions to call at the next change of what somebody read.
type waits struct {
	next  uint64
	all   map[uint64]*wait
	keys  map[string]map[uint64]*wait
	spans map[span]map[uint64]*wait
}

type wait struct {
	reads *Reads
	wake  func()
}

func newWaits() waits {
	return waits{all: map[uint64]*wait{}, keys: map[string]map[uint64]*wait{}, spans: map[span]map[uint64]*wait{}}
}

func (w *waits) add(reads *Reads, wake func()) (id uint64) {
	w.next++
	one := &wait{reads, wake}
	w.all[w.next] = one
	for key := range reads.keys {
		insert(w.keys, key, w.next, one)
	}
	for _, s := range reads.spans {
		insert(w.spans, s, w.next, one)
	}
	return w.next
}

func insert[K comparable](m map[K]map[uint64]*wait, key K, id uint64, one *wait) {
	if m[key] == nil {
		m[key] = map[uint64]*wait{}
	}
	m[key][id] = one
}

func (w *waits) remove(id uint64) {
	one := w.all[id]
	if one == nil {
		return
	}
	delete(w.all, id)
	for key := range one.reads.keys {
		drop(w.keys, key, id)
	}
	for _, s := range one.reads.spans {
		drop(w.spans, s, id)
	}
}

func drop[K comparable](m map[K]map[uint64]*wait, key K, id uint64) {
	if delete(m[key], id); len(m[key]) == 0 {
		delete(m, key)
	}
}

// hit removes the waits that the changes end, and returns their functions in the order in
// which they were added.
func (w *waits) hit(list []change) (wake []func()) {
	if len(w.all) == 0 {
		return nil
	}
	due := map[uint64]*wait{}
	for i := range list {
		c := &list[i]
		clears := false
		for key, end := range c.written {
			if end != "" {
				clears = true
				continue
			}
			maps.Copy(due, w.keys[key])
			for s, waits := range w.spans {
				if s.has(key) {
					maps.Copy(due, waits)
				}
			}
		}
		if clears {
			for id, one := range w.all {
				if c.hits(one.reads) {
					due[id] = one
				}
			}
		}
	}
	return w.take(due)
}

// take removes waits and returns their functions.
func (w *waits) take(due map[uint64]*wait) (wake []func()) {
	for _, id := range slices.Sorted(maps.Keys(due)) {
		wake = append(wake, due[id].wake)
		w.remove(id)
	}
	return wake
}

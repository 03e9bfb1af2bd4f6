package state

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/codec"
)

// change is what one entry wrote in the tables.
type change struct {
	version uint64
	index   codec.Index // of the entry; 0: it has none yet
	keys    []string    // set or deleted
	clears  []span
	schemas bool // it wrote in SchemaTable
	weight  int  // in recent
}

// weightBytes is how many bytes of keys weigh as much as a key.
const weightBytes = 256

func changeOf(version uint64, writes []Write) change {
	c := change{version: version}
	size := 0
	for i := range writes {
		size += len(writes[i].Key)
	}
	var text strings.Builder // one allocation for all keys
	text.Grow(size)
	for i := range writes {
		w := &writes[i]
		c.schemas = c.schemas || describes(w)
		switch {
		case w.Key[0] != rowKeys:
		case w.Op == OpClear:
			c.clears = append(c.clears, span{string(w.Key), string(w.Value)})
		default:
			text.Write(w.Key)
			all := text.String()
			c.keys = append(c.keys, all[len(all)-len(w.Key):])
		}
	}
	c.weight = 1 + len(c.keys) + size/weightBytes
	return c
}

// hits reports whether the entry changed something that was read. The reads are ordered.
func (c *change) hits(r *Reads) bool {
	return slices.ContainsFunc(c.keys, r.has) || slices.ContainsFunc(c.clears, r.touches)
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
	r.list = append(r.list, c)
	r.weight += c.weight
	for r.weight > keptChanges && len(r.list) > 1 {
		r.after, r.from = r.list[0].version, r.list[0].index
		r.weight -= r.list[0].weight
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
		if slices.ContainsFunc(c.clears, whole.overlaps) {
			return nil, false
		}
		for _, key := range c.keys {
			if area.has(key) {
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
		for _, key := range c.keys {
			maps.Copy(due, w.keys[key])
			for s, waits := range w.spans {
				if s.has(key) {
					maps.Copy(due, waits)
				}
			}
		}
		if len(c.clears) > 0 {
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

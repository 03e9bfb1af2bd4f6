package disk

import (
	"slices"
	"sort"
	"sync"

	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	maxVacancies = 256
	manyDeleted  = 64 // deleted rows that are worth a vacancy
)

// A vacancy is a range from <= key < to in which no commit after an epoch has set a row. See cache for epochs.
type vacancy struct {
	from, to string
	epoch    uint64
	empty    bool // it has no rows from that epoch on
}

// vacancies lets scans leave out ranges whose rows are all deleted. Pebble passes each deleted row until it has compacted
// it, so the first row of a queue would cost as much as all rows that were taken before.
//
//  1. A scan that has passed many deleted rows adds their range. Later commits may have set rows there, so it is not empty yet.
//  2. update takes each key that a commit sets out of the ranges, before the database has the commit.
//  3. So a range is empty for good if a snapshot of its epoch or a later one has found no row in it.
type vacancies struct {
	mu    sync.RWMutex
	all   []vacancy // in order, and without overlaps
	epoch uint64    // that begins with the last commit which update has seen
}

// search returns the index of the first vacancy that ends after key.
func (v *vacancies) search(key string) int {
	return sort.Search(len(v.all), func(i int) bool { return v.all[i].to > key })
}

// update prepares the commit with which an epoch begins.
func (v *vacancies) update(writes []state.Write, epoch uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.epoch = epoch
	for n := 0; n < len(writes) && len(v.all) > 0; n++ {
		w := &writes[n]
		if w.Op != state.OpSet {
			continue
		}
		if i := v.search(string(w.Key)); i < len(v.all) && v.all[i].from <= string(w.Key) {
			below, above := v.all[i], v.all[i]
			below.to, above.from = string(w.Key), string(w.Key)+"\x00"
			v.replace(i, i+1, []vacancy{below, above})
		}
	}
}

// replace replaces all[i:j]. It forgets all vacancies if there are too many: scans find the useful ones again.
func (v *vacancies) replace(i, j int, parts []vacancy) {
	parts = slices.DeleteFunc(parts, func(x vacancy) bool { return x.from >= x.to })
	if v.all = slices.Replace(v.all, i, j, parts...); len(v.all) > maxVacancies {
		v.all = nil
	}
}

// add records that a snapshot of an epoch has no rows from <= key < to.
func (v *vacancies) add(from, to string, epoch uint64) {
	if from >= to {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	var parts []vacancy
	put := func(x vacancy) {
		last := len(parts) - 1
		switch {
		case x.from >= x.to:
		case last >= 0 && parts[last].empty && x.empty && parts[last].to == x.from && max(parts[last].epoch, x.epoch) < epoch:
			// The newest part stays apart, so that older snapshots can go on using the others.
			parts[last].to, parts[last].epoch = x.to, max(parts[last].epoch, x.epoch)
		default:
			parts = append(parts, x)
		}
	}
	first := v.search(from)
	end, next := first, from
	for ; end < len(v.all) && v.all[end].from < to; end++ {
		x := v.all[end]
		put(vacancy{from: next, to: x.from, epoch: v.epoch})
		next = x.to
		if x.empty || x.epoch > epoch {
			put(x)
			continue
		}
		put(vacancy{from: x.from, to: from, epoch: x.epoch})
		put(vacancy{max(x.from, from), min(x.to, to), v.epoch, true}) // the snapshot may have deletes after its epoch
		put(vacancy{from: to, to: x.to, epoch: x.epoch})
	}
	put(vacancy{from: next, to: to, epoch: v.epoch})
	v.replace(first, end, parts)
}

// span is a range of keys from <= key < to.
type span struct{ from, to string }

// occupied returns the parts of a range in which a snapshot of an epoch can have rows, in order.
func (v *vacancies) occupied(parts []span, from, to string, epoch uint64) []span {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for i := v.search(from); i < len(v.all) && v.all[i].from < to; i++ {
		if x := &v.all[i]; x.empty && x.epoch <= epoch {
			if from < x.from {
				parts = append(parts, span{from, x.from})
			}
			from = x.to
		}
	}
	if from < to {
		parts = append(parts, span{from, to})
	}
	return parts
}

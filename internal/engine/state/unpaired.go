package state

import (
	"slices"
	"strings"
	"sync"
)

// Pairing names two ranges of rows by their prefixes. A row of the first is paired if the second has a row whose key ends
// in the same way. A queue has its jobs in the first range, and a partner for each job that has to wait.
type Pairing struct{ Rows, Partners string }

// Unpaired calls yield, in order, with the ends of the keys of the rows that have no partner. It may stop at the first
// paired row behind until, which is such an end, too. It records no read.
//
// The node remembers how far it has searched, and then looks only at the keys that have changed. So the cost does not
// grow with the paired rows, nor with the deleted rows that the disk still has.
func (t *Tx) Unpaired(p Pairing, until string, yield func(end string) bool) {
	t.check()
	t.Step() // a disk may fail
	emit := func(end string) bool {
		t.check()
		t.Done() // the caller's code may panic and recover
		more := yield(end)
		t.Step()
		return more
	}
	var known search
	view, written := p.below(t.rows)
	if view != nil && t.state != nil {
		known = t.state.search(p, view, until)
	}
	ends := slices.Concat(known.found, slices.DeleteFunc(written, func(end string) bool { return !known.covers(end) }))
	slices.Sort(ends)
	stopped := slices.ContainsFunc(slices.Compact(ends), func(end string) bool { return p.unpaired(t.rows, end) && !emit(end) })
	if !stopped && !known.whole {
		p.scan(t.rows, known.next, until, emit)
	}
	t.Done()
}

// below returns the view below the layers of rows, and the ends of the keys that these have written in both ranges. The
// view is nil if a layer has cleared a part of a range.
func (p Pairing) below(rows Rows) (_ *View, written []string) {
	for {
		l, ok := rows.(*layered)
		if !ok {
			view, _ := rows.(*View)
			return view, written
		}
		if slices.ContainsFunc(l.clears, func(c clearing) bool { return p.overlaps(c.span) }) {
			return nil, nil
		}
		own := l.rows.Copy()
		for _, prefix := range [...]string{p.Rows, p.Partners} {
			for c := newCursor(own, prefix, End(prefix), false); c.ok; {
				key, _ := c.next()
				written = append(written, key[len(prefix):])
			}
		}
		rows = l.base
	}
}

func (p Pairing) overlaps(s span) bool {
	return s.overlaps(span{p.Rows, End(p.Rows)}) || s.overlaps(span{p.Partners, End(p.Partners)})
}

// unpaired reports whether a row exists and has no partner.
func (p Pairing) unpaired(rows Rows, end string) bool {
	if _, ok := rows.Get(p.Rows + end); !ok {
		return false
	}
	_, paired := rows.Get(p.Partners + end)
	return !paired
}

// scan yields the unpaired rows from one on. It returns the row at which it has stopped, or whole if there are no more.
func (p Pairing) scan(rows Rows, from, until string, yield func(end string) bool) (next string, whole bool) {
	whole = true
	rows.Scan(p.Rows+from, End(p.Rows), false, func(key string, _ []byte) bool {
		next = key[len(p.Rows):]
		if _, paired := rows.Get(p.Partners + next); paired {
			whole = next <= until
		} else {
			whole = yield(next)
		}
		return whole
	})
	return next, whole
}

// search has the first unpaired rows of one version of the state. It never changes once others can see it.
type search struct {
	version uint64
	found   []string // all unpaired rows that it covers, in order
	next    string   // it covers the rows before this one
	whole   bool     // it covers all rows
	passed  int      // about how many rows, also deleted ones, a new search would pass
}

const (
	maxFound    = 32   // rows of a search
	maxSearches = 4096 // that a node remembers
	// changesPerRow is how many entries' changes can be read in the time in which a search passes a row.
	changesPerRow = 16
)

func (s *search) covers(end string) bool { return s.whole || end < s.next }

// searches has the newest search of each Pairing.
type searches struct {
	mu sync.Mutex
	of map[Pairing]search
}

// search returns the first unpaired rows of a view.
func (s *State) search(p Pairing, view *View, until string) search {
	s.searches.mu.Lock()
	known, ok := s.searches.of[p]
	s.searches.mu.Unlock()
	s.mu.Lock()
	changes, remembered := s.recent.since(min(known.version, view.At.Version))
	s.mu.Unlock()
	if !ok || !remembered || len(changes) > (known.passed+1)*changesPerRow || !known.move(p, view, changes) {
		known = search{}
	}
	known.version = view.At.Version
	if !known.whole && len(known.found) < maxFound/2 {
		known.next, known.whole = p.scan(counted{view, &known.passed}, known.next, until, func(end string) bool {
			if len(known.found) == maxFound {
				return false
			}
			known.found = append(known.found, end)
			return true
		})
	}
	s.searches.keep(p, known)
	return known
}

// move makes a search right for a view, which may be older or newer. changes begin behind the older of the two. move
// returns false if an entry between them has cleared a part of a range.
func (s *search) move(p Pairing, view *View, changes []change) bool {
	var changed []string
	for i := 0; i < len(changes) && changes[i].version <= max(s.version, view.At.Version); i++ {
		for key, to := range changes[i].written {
			if to != "" && p.overlaps(span{key, to}) {
				return false
			}
			end, ok := strings.CutPrefix(key, p.Rows)
			if ok {
				s.passed++
			} else {
				end, ok = strings.CutPrefix(key, p.Partners)
			}
			if ok && s.covers(end) {
				changed = append(changed, end)
			}
		}
	}
	slices.Sort(changed)
	changed = slices.Compact(changed)
	found := slices.DeleteFunc(slices.Clone(s.found), func(end string) bool { _, ok := slices.BinarySearch(changed, end); return ok })
	for i, added := 0, 0; i < len(changed) && added <= maxFound; i++ {
		if p.unpaired(view, changed[i]) {
			found, added = append(found, strings.Clone(changed[i])), added+1 // the key is a part of a long text
		}
	}
	slices.Sort(found)
	if s.found = found; len(found) > maxFound {
		s.found, s.next, s.whole = found[:maxFound], found[maxFound], false
	}
	return true
}

// keep remembers a search, unless a newer one is known.
func (all *searches) keep(p Pairing, s search) {
	all.mu.Lock()
	defer all.mu.Unlock()
	old, ok := all.of[p]
	if !ok && (all.of == nil || len(all.of) >= maxSearches) {
		all.of = map[Pairing]search{}
	}
	if s.version >= old.version {
		s.found = slices.Clip(s.found)
		all.of[p] = s
	}
}

// counted counts the calls of Get.
type counted struct {
	Rows
	n *int
}

func (c counted) Get(key string) ([]byte, bool) {
	*c.n++
	return c.Rows.Get(key)
}

package state

import (
	"slices"
	"strings"
	"sync"
)

// Pairing names two ranges of rows by their prefixes. A row of the first is paired if the second has a row whose key has
// the same end. A queue has its jobs in the first range, and a partner for each job that has to wait. All ends are below lastEnd.
type Pairing struct{ Rows, Partners string }

const lastEnd = "\xff"

// Unpaired calls yield, in order, with the ends of the keys of the rows that have no partner. It may stop at the first
// paired row behind until, which is such an end, too. It records no read.
//
// The node remembers how far it has searched, and then looks only at the keys that have changed. So calls that follow each
// other do not pass the paired rows again, nor the deleted rows that the disk still has.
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
	ends := slices.Concat(known.found, written)
	slices.Sort(ends)
	ends = slices.Compact(ends)
	searched := func(s span) bool {
		return !slices.ContainsFunc(ends, func(end string) bool { return s.has(end) && p.unpaired(t.rows, end) && !emit(end) })
	}
	scanned := func(s span) bool { return p.scan(t.rows, s, until, emit) == s.to }
	_ = searched(span{"", known.next}) && scanned(span{known.next, known.paired.from}) &&
		searched(known.paired) && scanned(span{known.paired.to, lastEnd})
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

// scan yields the unpaired rows in a range of ends. It returns the row at which it has stopped, or the end of the range.
func (p Pairing) scan(rows Rows, s span, until string, yield func(end string) bool) (next string) {
	if next = s.to; s.from == s.to {
		return next
	}
	rows.Scan(p.Rows+s.from, p.Rows+s.to, false, func(key string, _ []byte) bool {
		end := key[len(p.Rows):]
		if _, paired := rows.Get(p.Partners + end); paired && end > until || !paired && !yield(end) {
			next = end
		}
		return next == s.to
	})
	return next
}

// search has the first unpaired rows of one version of the state. It never changes once others can see it.
type search struct {
	version uint64
	found   []string // all unpaired rows before next, in order
	next    string
	paired  span // has no unpaired rows, and does not begin before next. It outlasts a burst of more than maxFound rows
	cost    int  // of a new search, in entries whose changes can be read in that time
}

const (
	maxFound    = 32      // rows of a search
	maxSearches = 1 << 13 // that a node remembers
	maxPrefix   = 1 << 10 // bytes of a prefix whose search is remembered
	// rowCost is the cost of passing a row. Passing a deleted row costs 1.
	rowCost = 16
)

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
	if !ok || !remembered || len(changes) > known.cost+rowCost || !known.move(p, view, changes) {
		known = search{}
	}
	if known.version = view.At.Version; len(known.found) < maxFound/2 {
		known.extend(p, view, until)
	}
	s.searches.keep(p, known)
	return known
}

// extend searches on, until it has maxFound rows.
func (s *search) extend(p Pairing, view *View, until string) {
	rows := counted{view, &s.cost}
	add := func(end string) bool {
		if len(s.found) == maxFound {
			return false
		}
		s.found = append(s.found, end)
		return true
	}
	if s.next = p.scan(rows, span{s.next, s.paired.from}, until, add); s.next == s.paired.from {
		s.next = p.scan(rows, span{s.paired.to, lastEnd}, until, add)
		s.paired = span{s.next, s.next}
	}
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
				s.cost++
			} else {
				end, ok = strings.CutPrefix(key, p.Partners)
			}
			if ok && end < s.paired.to {
				changed = append(changed, end)
			}
		}
	}
	slices.Sort(changed)
	s.recheck(p, view, slices.Compact(changed))
	return true
}

// recheck looks at rows that have changed. They are in order.
func (s *search) recheck(p Pairing, view *View, changed []string) {
	found := slices.DeleteFunc(slices.Clone(s.found), func(end string) bool { _, ok := slices.BinarySearch(changed, end); return ok })
	for i, added := 0, 0; i < len(changed) && changed[i] < s.next && added <= maxFound; i++ {
		if p.unpaired(view, changed[i]) {
			found, added = append(found, strings.Clone(changed[i])), added+1 // the key is a part of a long text
		}
	}
	slices.Sort(found)
	if s.found = found; len(found) > maxFound {
		if s.paired.from == s.paired.to {
			s.paired = span{found[len(found)-1] + "\x00", s.next}
		}
		s.found, s.next = found[:maxFound], found[maxFound]
	}
	for _, end := range slices.Backward(changed) {
		if s.paired.has(end) && p.unpaired(view, end) {
			s.paired.from = end + "\x00"
		}
	}
}

// keep remembers a search, unless a newer one is known.
func (all *searches) keep(p Pairing, s search) {
	all.mu.Lock()
	defer all.mu.Unlock()
	old, known := all.of[p]
	if s.version < old.version || len(p.Rows) > maxPrefix {
		return
	}
	if all.of == nil {
		all.of = map[Pairing]search{}
	}
	if !known && len(all.of) >= maxSearches {
		for other := range all.of { // any
			delete(all.of, other)
			break
		}
	}
	s.found = slices.Clip(s.found)
	all.of[p] = s
}

// counted adds the cost of a row for each call of Get.
type counted struct {
	Rows
	cost *int
}

func (c counted) Get(key string) ([]byte, bool) {
	*c.cost += rowCost
	return c.Rows.Get(key)
}

package state

import (
	"slices"
	"strings"
	"time"
)

// An index row is stale if its row is gone or has another expiry. It does no harm, but it takes space until its time.
// So the leader adds to each entry the deletes of the index rows that the entry makes stale. If that takes too long or
// too much room, it sweeps the index in later entries. Each leadership begins with a sweep, because leaders of the
// releases leave stale index rows behind, and so does a leader whose sweep has not ended.

// sweep is the leader's search for stale index rows.
type sweep struct {
	// expiring has the tables with index rows. Only writes to these tables read the rows that they replace. A table may be
	// missing while all its index rows are ahead of the first pass.
	expiring tables

	present tables // whose index rows the running pass checks; empty: no pass runs
	next    tables // for the next pass
	from    string // the position of the running pass
	due     int64  // the group's time of the next step, if a pass runs
}

const (
	// maxReplaced limits the rows that the leader reads for the deletes in one entry.
	maxReplaced = 4096
	// A step of a sweep ends after sweepRows valid rows, or scanRows index rows. The next step comes after sweepPause.
	sweepRows  = 256
	sweepPause = 50 * time.Millisecond
	// sweepRetry is the pause of a sweep after a sign that a disk is full or damaged.
	sweepRetry = time.Minute
	// rowBytes is the size of a value that counts as a further row, for these limits.
	rowBytes = 4 << 10
)

// newSweep returns the sweep with which a leadership begins.
func newSweep() sweep { return sweep{present: tables{allTables}, from: firstIndexRow} }

// written takes notice of the lifetimes in the writes of an entry.
func (s *sweep) written(writes []Write) {
	for i := range writes {
		if w := &writes[i]; w.Op == OpSet && w.Value[0] != 0 {
			s.found(string(w.Key))
		}
	}
}

// found takes notice of a row with an index row. It returns false for an answer, which is written once and then expires.
func (s *sweep) found(key string) bool {
	if strings.HasPrefix(key, answerRows) {
		return false
	}
	if s.expiring.of(key) == "" {
		table := allTables
		if _, _, rest, err := ParsePrefix(key); err == nil {
			table = strings.Clone(key[:len(key)-len(rest)])
		}
		s.expiring.add(table)
	}
	return true
}

// touched returns the tables with index rows that a write may change.
func (s *sweep) touched(w *Write) (list tables) {
	for i, table := range s.expiring {
		switch {
		case w.Op == OpClear:
			if (span{table, End(table)}).overlaps(span{string(w.Key), string(w.Value)}) {
				list = append(list, table)
			}
		case len(w.Key) >= len(table) && string(w.Key[:len(table)]) == table:
			return s.expiring[i : i+1]
		}
	}
	return list
}

// advance begins the next pass, if tables wait for it and no pass runs.
func (s *sweep) advance() {
	if len(s.present) == 0 {
		s.present, s.next, s.from = s.next, nil, firstIndexRow
	}
}

// replaced returns the deletes of the index rows that writes make stale, which take up to room bytes in an entry. It
// leaves the other stale index rows to the sweep. The deletes must come before the writes, which may add the same index row.
func (b *Batch) replaced(writes []Write, room int) (deletes []Write) {
	if len(b.sweep.expiring) == 0 {
		return nil
	}
	var rows Rows
	reads := maxReplaced
	drop := func(key string, value []byte) bool {
		reads -= 1 + len(value)/rowBytes
		if expires, _ := parseValue(value); expires != 0 && KeyFits(key) {
			if room -= deleteHead + expiryHead + len(key); room >= 0 {
				deletes = append(deletes, Write{Op: OpDelete, Key: expiryKey(expires, []byte(key))})
			}
		}
		return room >= 0 && reads >= 0
	}
	for i := range writes {
		w := &writes[i]
		touched := b.sweep.touched(w)
		if len(touched) == 0 {
			continue
		}
		if rows == nil {
			rows = b.ahead.over(b.view.optional())
		}
		if room >= 0 && reads >= 0 && Protect(func() error {
			if w.Op == OpClear {
				rows.Scan(string(w.Key), string(w.Value), false, drop)
			} else if value, ok := rows.Get(string(w.Key)); ok {
				drop(string(w.Key), value)
			}
			return nil
		}) != nil {
			reads = -1 // the write itself needs no row
		}
		if room < 0 || reads < 0 {
			for _, table := range touched {
				b.sweep.next.add(table)
			}
		}
	}
	b.sweep.advance()
	return deletes
}

// deleteHead is the most that a delete takes in an entry besides its key, in bytes.
const deleteHead = 4

// sweepStep returns the deletes of the next stale index rows.
func (b *Batch) sweepStep() (deletes []Write) {
	rows, s := b.ahead.over(b.view.optional()), b.sweep // a read may fail
	scanned, valid, size, ended := 0, 0, 0, true
	rows.Scan(s.from, lastIndexRow, false, func(index string, _ []byte) bool {
		full := len(deletes) >= maxExpire || size >= maxExpireBytes
		if scanned++; full || valid >= sweepRows || scanned > scanRows {
			if s.from, ended = index, false; !full { // deletes go on at once, so that they keep up with the writers
				s.due = b.now + int64(sweepPause)
			}
			return false
		}
		key := index[expiryHead:]
		if !s.found(key) || s.present.of(key) == "" || !KeyFits(key) {
			return true
		}
		if value, ok := rows.Get(key); ok {
			valid += len(value) / rowBytes
			if expires, _ := parseValue(value); expires == expiryOf(index) {
				valid++
				return true
			}
		}
		size += len(index)
		deletes = append(deletes, Write{Op: OpDelete, Key: []byte(index)})
		return true
	})
	if ended {
		s.present = nil
		s.advance()
	}
	b.sweep = s
	return deletes
}

// tables has the prefixes of tables, or only allTables. Its elements never change, so a copy is independent.
type tables []string

// allTables is the prefix of all tables. It stands for more than maxTables.
const (
	allTables = string(rune(rowKeys))
	maxTables = 256
)

// of returns the prefix of a key, or "".
func (t tables) of(key string) string {
	for _, table := range t {
		if strings.HasPrefix(key, table) {
			return table
		}
	}
	return ""
}

func (t *tables) add(table string) {
	switch {
	case t.of(table) != "":
	case table == allTables || len(*t) >= maxTables:
		*t = tables{allTables}
	default:
		*t = append(slices.Clip(*t), table)
	}
}

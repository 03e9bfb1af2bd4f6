package diff

import (
	"encoding/binary"
	"fmt"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	// maxRead limits the old rows that are read for one page, in bytes. Its range may have many rows that the group has deleted.
	maxRead = 4 << 20
	// One fingerprint is enough for a match if the rows since the last match are at most nearNew new and nearOld old ones.
	nearNew = 2
	nearOld = 16
)

// Scan calls yield for the old rows with from <= key < to, in order, until yield returns false. It may end early.
type Scan func(from, to string, yield func(key string, value []byte) bool)

// Builder is the requester's side of one lease. It holds at most codec.MaxOutlines pages. The zero value is ready for use.
type Builder struct {
	drafts []draft // in the order of their outlines
}

// draft has the old rows of a page whose patch has not arrived.
type draft struct {
	number  uint64
	rows    []byte
	runs    []byte
	outline int // its size
}

// Page is a page, and how it came about. Its sizes are bytes.
type Page struct {
	Data    []byte
	Reused  int // old rows in Data
	Outline int
}

// Outline looks for the rows of an outline among the old rows, and returns the answer. It returns an error if the provider
// has sent too many outlines.
func (b *Builder) Outline(o *codec.Outline, old Scan) (*codec.WantRows, error) {
	if len(b.drafts) == codec.MaxOutlines {
		return nil, fmt.Errorf("more than %d outlines without their pages", codec.MaxOutlines)
	}
	m, read := newMatcher(o.Fingerprints), 0
	old(string(o.First), string(o.Last)+"\x00", func(key string, value []byte) bool {
		read += len(key) + len(value)
		return m.add(key, value) && read < maxRead
	})
	d := draft{number: o.Number, rows: m.rows, runs: runsOf(m.has), outline: Size(o)}
	b.drafts = append(b.drafts, d)
	return &codec.WantRows{Lease: o.Lease, Number: o.Number, Runs: d.runs, Own: codec.Leaf(d.rows)}, nil
}

// Page returns the page for the data of a Blocks message. Data that is no fitting patch is returned as it is: the page's proof
// decides about it.
func (b *Builder) Page(number uint64, data []byte) Page {
	if len(b.drafts) == 0 || b.drafts[0].number != number {
		return Page{Data: data}
	}
	d := b.drafts[0]
	b.drafts[0], b.drafts = draft{}, b.drafts[1:]
	whole := Page{Data: data, Outline: d.outline}
	if len(data) == 0 || data[0] != patchMark {
		return whole
	}
	own, patch := d.rows, data[1:]
	page := make([]byte, 0, len(own)+len(patch))
	err := eachRun(d.runs, func(has bool, rows uint64) error {
		if has {
			return move(&page, &own, rows)
		}
		return move(&page, &patch, rows)
	})
	if err != nil || len(patch) > 0 {
		return whole
	}
	return Page{Data: page, Reused: len(d.rows), Outline: d.outline}
}

// matcher finds the rows of an outline among old rows. Both are in the order of their keys. So it compares an old row only
// with the few rows behind the last match, which keeps false matches rare. Farther away, two rows in sequence must match.
type matcher struct {
	want  []uint16       // the outline's fingerprints
	pairs map[uint32]int // the place of the second of two fingerprints in want; nil until it is needed
	has   []bool         // for each of want
	rows  []byte         // the old rows that have matched

	next    int // the place behind the last match
	skipped int // old rows since then

	row, previous []byte // encoded
	pair          uint32 // their fingerprints
}

func newMatcher(fingerprints []byte) *matcher {
	n := len(fingerprints) / codec.FingerprintBytes
	m := &matcher{want: make([]uint16, n), has: make([]bool, n)}
	for i := range m.want {
		m.want[i] = binary.BigEndian.Uint16(fingerprints[i*codec.FingerprintBytes:])
	}
	return m
}

// add takes the next old row. It returns false if no further row can match.
func (m *matcher) add(key string, value []byte) bool {
	m.previous, m.row = m.row, state.AppendRow(m.previous[:0], key, value)
	if len(m.rows)+len(m.row) > codec.MaxBlock {
		m.skipped++
		m.row = m.row[:0]
		return true
	}
	m.pair = m.pair<<16 | uint32(fingerprint(m.row))
	if i, ok := m.near(); ok {
		m.take(i, m.row)
	} else if i, ok := m.far(); ok {
		m.take(i-1, m.previous)
		m.take(i, m.row)
	} else {
		m.skipped++
	}
	return m.next < len(m.want)
}

// near returns the row's place if the skipped rows have changed, or if few rows are new or deleted.
func (m *matcher) near() (place int, ok bool) {
	is := func(i int) bool { return i < len(m.want) && m.want[i] == uint16(m.pair) }
	if is(m.next + m.skipped) {
		return m.next + m.skipped, true
	}
	for i := m.next; i <= m.next+nearNew && m.skipped <= nearOld; i++ {
		if is(i) {
			return i, true
		}
	}
	return 0, false
}

// far returns the row's place if the skipped row before it matches too.
func (m *matcher) far() (place int, ok bool) {
	if m.skipped == 0 || len(m.previous) == 0 || len(m.rows)+len(m.previous)+len(m.row) > codec.MaxBlock {
		return 0, false
	}
	if m.pairs == nil {
		m.pairs = make(map[uint32]int, len(m.want))
		for i := 1; i < len(m.want); i++ {
			m.pairs[uint32(m.want[i-1])<<16|uint32(m.want[i])] = i
		}
	}
	place = m.pairs[m.pair]
	return place, place > m.next
}

func (m *matcher) take(place int, row []byte) {
	m.has[place], m.rows = true, append(m.rows, row...)
	m.next, m.skipped = place+1, 0
}

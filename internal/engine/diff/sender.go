package diff

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/state"
)

const (
	// outlineShare: a page is outlined only if it is this many times as large as its fingerprints.
	outlineShare = 4
	// While outlines save nothing, they may take maxWaste bytes, and one more for each wasteShare bytes of pages.
	maxWaste   = 32 << 10
	wasteShare = 256
)

// Sender is the provider's side of one stream. It decides which pages are outlined, and keeps the outlines' order. The zero
// value is ready for use.
type Sender struct {
	open    []outlined       // pages that were outlined and not sent, in order
	wanted  []codec.WantRows // the answers to the first ones of open
	patched bool             // the last frame was a patch

	useless bool // the last outline was larger than the rows that it saved
	waste   int  // bytes; see maxWaste
}

type outlined struct {
	number uint64
	size   int // of the outline
}

// Reset forgets the outlines of a lease that has ended.
func (s *Sender) Reset() { s.open, s.wanted = nil, nil }

// Owes reports whether a page was outlined and not sent. The lease must stay open then.
func (s *Sender) Owes() bool { return len(s.open) > 0 }

// Full reports whether further pages must wait until an outlined one is sent.
func (s *Sender) Full() bool { return len(s.open) >= codec.MaxOutlines }

// Want takes the requester's answer. It returns an error unless that is about the oldest outline without an answer.
func (s *Sender) Want(m codec.WantRows) error {
	if n := len(s.wanted); n == len(s.open) || s.open[n].number != m.Number {
		return fmt.Errorf("rows of page %d are wanted out of turn", m.Number)
	}
	s.wanted = append(s.wanted, m)
	return nil
}

// Due returns the outlined page that is to be sent now, if there is one. more says that the lease has further pages.
// They take turns with the patches, so that the link is busy during the round trip of an outline.
func (s *Sender) Due(more bool) (number uint64, ok bool) {
	if len(s.wanted) == 0 || more && s.patched && !s.Full() && s.waste < maxWaste {
		return 0, false
	}
	return s.wanted[0].Number, true
}

// Outline returns the outline of a page without its lease and number. It returns nil if the page is to be sent whole.
func (s *Sender) Outline(page []byte) *codec.Outline {
	if s.waste >= maxWaste {
		return nil
	}
	o := new(codec.Outline)
	for rest := page; len(rest) > 0; {
		key, next, ok := state.CutRow(rest)
		if !ok {
			return nil
		}
		if o.Last = key; o.First == nil {
			o.First = key
		}
		o.Fingerprints = binary.BigEndian.AppendUint16(o.Fingerprints, fingerprint(rest[:len(rest)-len(next)]))
		rest = next
	}
	if codec.Check(o) != nil || outlineShare*len(o.Fingerprints) > len(page) {
		return nil
	}
	o.First, o.Last = slices.Clone(o.First), slices.Clone(o.Last)
	return o
}

// Size returns the bytes of an outline's keys and fingerprints.
func Size(o *codec.Outline) int { return len(o.First) + len(o.Last) + len(o.Fingerprints) }

// Patch returns what to send for the page that is Due: a patch, or the page itself if the requester has taken a wrong row
// for one of its rows. It returns an error if the requester's runs do not fit the page.
func (s *Sender) Patch(page []byte) ([]byte, error) {
	m := &s.wanted[0]
	own, patch, rest := make([]byte, 0, len(page)), []byte{patchMark}, page
	err := eachRun(m.Runs, func(has bool, rows uint64) error {
		if has {
			return move(&own, &rest, rows)
		}
		return move(&patch, &rest, rows)
	})
	switch {
	case err != nil || len(rest) > 0:
		return nil, fmt.Errorf("page %d: %w", m.Number, errRuns)
	case len(own) == 0 || codec.Leaf(own) != m.Own:
		return page, nil
	}
	return patch, nil
}

// SentOutline records that an outline was sent.
func (s *Sender) SentOutline(o *codec.Outline) {
	s.open, s.patched = append(s.open, outlined{o.Number, Size(o)}), false
	if s.useless {
		s.waste += Size(o)
	}
}

// SentPatch records that the result of Patch was sent. The sizes are bytes.
func (s *Sender) SentPatch(page, patch int) {
	if s.useless = page-patch < s.open[0].size; !s.useless {
		s.waste = 0
	}
	s.open, s.wanted = s.open[1:], s.wanted[1:]
	s.SentWhole(page)
	s.patched = true
}

// SentWhole records that a page of this size was sent without an outline.
func (s *Sender) SentWhole(page int) {
	s.patched, s.waste = false, max(s.waste-page/wasteShare, 0)
}

package fetch

import (
	"errors"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/diff"
)

var errOutline = errors.New("the peer sent an outline that was not asked for")

// builder builds the pages of one lease. It takes one outline for each page that was asked for. So the plan's window bounds
// the old rows that peers can make this node read and hold.
type builder struct {
	diff.Builder
	allowed bool   // the lease allows outlines
	left    uint64 // outlines that may still come
}

// asked counts the pages of a Fetch or Extend.
func (b *builder) asked(ranges []codec.WantRange) {
	for _, r := range ranges {
		b.left += r.To - r.From
	}
}

// outline answers an outline of the open lease. It waits for the disk, which has the old rows.
func (f *fetcher) outline(o *codec.Outline) {
	if !f.builder.allowed || f.builder.left == 0 {
		f.lost(errOutline)
		return
	}
	f.builder.left--
	want, err := f.builder.Outline(o, f.cfg.OldRows.Scan)
	if err != nil {
		f.lost(err)
		return
	}
	f.write(want)
}

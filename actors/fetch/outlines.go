package fetch

import (
	"errors"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/diff"
)

var errOutline = errors.New("the peer sent an outline that was not asked for")

// newBuilder returns the builder for a lease, or nil if the lease allows no outlines.
func newBuilder(m codec.Fetch) *diff.Builder {
	if !m.Outlines {
		return nil
	}
	return new(diff.Builder)
}

// outline answers an outline of the open lease. It waits for the disk, which has the old rows.
func (f *fetcher) outline(o *codec.Outline) {
	if f.builder == nil {
		f.lost(errOutline)
		return
	}
	want, err := f.builder.Outline(o, f.cfg.OldRows.Scan)
	if err != nil {
		f.lost(err)
		return
	}
	f.write(want)
}

// page returns the block or page for which a peer has sent uncompressed data.
func (f *fetcher) page(b codec.Blocks) diff.Page {
	if f.builder == nil {
		return diff.Page{Data: b.Data}
	}
	return f.builder.Page(b.Number, b.Data)
}

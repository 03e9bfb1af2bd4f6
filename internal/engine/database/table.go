package database

import (
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ingestedFormat is the format of the tables that NewTable writes. It is Pebble's last format with rows, which
// take less processor time to write than its columns. Its footer has no checksum. But no changed bit there makes a
// reader return other rows, as it would with the versions 2 and 3. See also falseFooter.
const ingestedFormat = sstable.TableFormatPebblev4

// adaptive compresses blocks as Pebble's default does, but only as long as samples of them shrink.
var adaptive = func() *block.CompressionProfile {
	p := *block.DefaultCompression
	p.OtherBlocks, p.AdaptiveReductionCutoffPercent = block.NoCompression.OtherBlocks, p.MinReductionPercent
	return &p
}()

// NewTable returns the writer of a table that a database will ingest. Its Close syncs and closes the file. It chooses the
// format itself, and compresses unless opts has block.NoCompression.
func NewTable(file vfs.File, opts sstable.WriterOptions) *sstable.Writer {
	opts.TableFormat, opts.DisableValueBlocks = ingestedFormat, true // value blocks are for several versions of a key
	if opts.Compression != block.NoCompression {
		opts.Compression = adaptive
	}
	return sstable.NewWriter(newTableFile(file), opts)
}

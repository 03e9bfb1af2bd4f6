package database

import (
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// adaptive compresses blocks as Pebble's default does, but only as long as samples of them shrink.
var adaptive = func() *block.CompressionProfile {
	p := *block.DefaultCompression
	p.OtherBlocks, p.AdaptiveReductionCutoffPercent = block.NoCompression.OtherBlocks, p.MinReductionPercent
	return &p
}()

// NewTable returns the writer of a table that a database will ingest. Its Close syncs and closes the file. It compresses
// unless opts has block.NoCompression. The table has columns, because Pebble's faster writer of rows pools channels,
// which ends a process that uses testing/synctest.
func NewTable(file vfs.File, opts sstable.WriterOptions) *sstable.Writer {
	opts.TableFormat, opts.DisableValueBlocks = Format.MaxTableFormat(), true // value blocks are for several versions of a key
	if opts.Compression != block.NoCompression {
		opts.Compression = adaptive
	}
	return sstable.NewWriter(newTableFile(file), opts)
}

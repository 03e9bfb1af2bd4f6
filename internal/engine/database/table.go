package database

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
	"github.com/cockroachdb/pebble/v2/sstable/rowblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tableFormat is the format of a Table. Its blocks have one row after the other, so a row can go to its place at once.
	tableFormat = sstable.TableFormatPebblev2
	// footerHandles is the size of the footer before the format's version, in bytes.
	footerHandles = 41
	// restartRows is the distance of the rows that have their whole key.
	restartRows = 16
	// skippedBlocks is how many blocks stay uncompressed behind one that has not shrunk.
	skippedBlocks = 31
)

var errOrder = errors.New("the keys of a table must ascend")

// TableOptions configures a Table.
type TableOptions struct {
	BlockSize int                 // a block ends with the row that makes it reach this size, in bytes
	Filter    pebble.FilterPolicy // nil: the table has no filter
	Compress  bool
}

// Table writes a table that a database will ingest. It copies each row once, into the memory from which the disk gets it.
// Pebble's own writer copies a row four times, and takes three times as long.
//
// After an error, all methods return an error.
type Table struct {
	file *tableFile
	opts TableOptions
	err  error

	// The open block is file.buf from start on.
	start     int
	offset    uint64 // of the block in the file
	rows      int
	deletions int
	restarts  []byte
	last      []byte // the key of the last row

	skip     int // blocks until the next attempt to compress
	packed   []byte
	filter   pebble.FilterWriter // may be nil
	index    rowblk.Writer
	ranges   rowblk.Writer
	rangeEnd []byte // of the last deleted range
	counts   sstable.CommonProperties
}

// NewTable returns a writer of a table in an empty file.
func NewTable(file vfs.File, opts TableOptions) *Table {
	t := &Table{file: newTableFile(file), opts: opts}
	t.index.RestartInterval, t.ranges.RestartInterval = 1, 1
	if opts.Filter != nil {
		t.filter = opts.Filter.NewWriter(pebble.TableFilter)
	}
	return t
}

// Set adds a row. The keys of Set and Delete must ascend.
func (t *Table) Set(key, value []byte) error { return t.add(key, value, pebble.InternalKeyKindSet) }

// Delete adds the deletion of a row in an older table.
func (t *Table) Delete(key []byte) error {
	t.deletions++
	t.counts.NumDeletions++
	t.counts.RawPointTombstoneKeySize += uint64(len(key))
	return t.add(key, nil, pebble.InternalKeyKindDelete)
}

// DeleteRange adds the deletion of the rows of older tables in [from, to). The ranges must ascend, and must not overlap.
func (t *Table) DeleteRange(from, to []byte) error {
	if bytes.Compare(from, t.rangeEnd) < 0 || bytes.Compare(from, to) >= 0 {
		t.fail(errOrder)
	}
	t.rangeEnd = append(t.rangeEnd[:0], to...)
	t.counts.NumDeletions++
	t.counts.NumRangeDeletions++
	t.counts.NumEntries++
	t.counts.RawKeySize += uint64(len(from) + len(to))
	t.fail(t.ranges.Add(pebble.MakeInternalKey(from, 0, pebble.InternalKeyKindRangeDelete), to))
	return t.err
}

func (t *Table) fail(err error) { t.err = cmp.Or(t.err, err) }

// trailerSize is the size of what follows each stored key: its kind and a sequence number, which is 0 for ingestion.
const trailerSize = 8

func (t *Table) add(key, value []byte, kind pebble.InternalKeyKind) error {
	shared := sharedPrefix(key, t.last)
	first := t.counts.NumEntries == t.counts.NumRangeDeletions
	if !first && (shared == len(key) || shared < len(t.last) && key[shared] < t.last[shared]) {
		t.fail(errOrder)
	}
	if t.err != nil {
		return t.err
	}
	t.last = append(t.last[:shared], key[shared:]...)
	b := t.file.buf
	if t.rows%restartRows == 0 {
		t.restarts, shared = binary.LittleEndian.AppendUint32(t.restarts, uint32(len(b)-t.start)), 0
	}
	b = binary.AppendUvarint(b, uint64(shared))
	b = binary.AppendUvarint(b, uint64(len(key)-shared+trailerSize))
	b = binary.AppendUvarint(b, uint64(len(value)))
	b = binary.LittleEndian.AppendUint64(append(b, key[shared:]...), uint64(kind))
	t.file.buf = append(b, value...)
	t.rows++
	t.counts.NumEntries++
	t.counts.RawKeySize += uint64(len(key) + trailerSize)
	t.counts.RawValueSize += uint64(len(value))
	if t.filter != nil {
		t.filter.AddKey(key)
	}
	if len(t.file.buf)-t.start >= t.opts.BlockSize {
		t.endRows()
	}
	return t.err
}

// sharedPrefix returns the length of the longest prefix of both a and b.
func sharedPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for n+8 <= most && binary.LittleEndian.Uint64(a[n:]) == binary.LittleEndian.Uint64(b[n:]) {
		n += 8
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

// endRows ends a block of rows, and adds it to the index.
func (t *Table) endRows() {
	t.file.buf = binary.LittleEndian.AppendUint32(append(t.file.buf, t.restarts...), uint32(len(t.restarts)/4))
	t.counts.NumDataBlocks++
	if t.deletions > sstable.DefaultNumDeletionsThreshold { // Pebble compacts tables with many such blocks
		t.counts.NumTombstoneDenseBlocks++
	}
	t.restarts, t.rows, t.deletions = t.restarts[:0], 0, 0
	handle := t.endBlock(t.compress())
	t.fail(t.index.Add(pebble.InternalKey{UserKey: t.last}, handle)) // the trailer 0 sorts behind all others
}

// compress compresses the open block if that saves space.
func (t *Table) compress() block.CompressionIndicator {
	if t.skip--; !t.opts.Compress || t.skip >= 0 {
		return block.NoCompressionIndicator
	}
	compressor := block.MakeCompressor(block.SnappyCompression)
	defer compressor.Close()
	var how block.CompressionIndicator
	if how, t.packed = compressor.Compress(t.packed[:0], t.file.buf[t.start:], blockkind.SSTableData); how == block.NoCompressionIndicator {
		t.skip = skippedBlocks
	} else {
		t.file.buf = append(t.file.buf[:t.start], t.packed...)
	}
	return how
}

// endBlock ends the open block with its checksum. It returns the block's handle, which has its offset and size.
func (t *Table) endBlock(how block.CompressionIndicator) (handle []byte) {
	size := uint64(len(t.file.buf) - t.start)
	handle = binary.AppendUvarint(binary.AppendUvarint(make([]byte, 0, 2*binary.MaxVarintLen32), t.offset), size)
	t.file.buf = append(t.file.buf, byte(how))
	t.file.buf = binary.LittleEndian.AppendUint32(t.file.buf, blockChecksum(t.file.buf[t.start:]))
	t.fail(t.file.flush())
	t.start, t.offset = len(t.file.buf), t.offset+size+block.TrailerLen
	return handle
}

// addBlock adds a block that has no rows, and returns its handle.
func (t *Table) addBlock(data []byte) (handle []byte) {
	t.file.buf = append(t.file.buf, data...)
	return t.endBlock(block.NoCompressionIndicator)
}

// addMap adds a block with names and their values, and returns its handle.
func (t *Table) addMap(values map[string][]byte) (handle []byte) {
	w := rowblk.Writer{RestartInterval: 1}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		t.fail(w.AddRawString(name, values[name]))
	}
	return t.addBlock(w.Finish())
}

// Close writes the rest of the table, and syncs and closes the file. Call it once.
func (t *Table) Close() error {
	if t.rows == 0 && t.counts.NumDataBlocks == 0 { // a table needs a block, and a block a restart
		t.restarts = make([]byte, 4)
	}
	if len(t.restarts) > 0 {
		t.endRows()
	}
	properties, blocks := t.properties(), map[string][]byte{}
	if t.filter != nil {
		properties["rocksdb.filter.policy"] = []byte(t.opts.Filter.Name())
		blocks["fullfilter."+t.opts.Filter.Name()] = t.addBlock(t.filter.Finish(nil))
	}
	index := t.addBlock(t.index.Finish())
	if t.counts.NumRangeDeletions > 0 {
		blocks["rocksdb.range_del2"] = t.addBlock(t.ranges.Finish())
	}
	blocks["rocksdb.properties"] = t.addMap(properties)
	footer := slices.Concat([]byte{byte(block.ChecksumTypeCRC32c)}, t.addMap(blocks), index, make([]byte, footerHandles))[:footerHandles]
	if t.err != nil {
		t.file.abort()
		return t.err
	}
	t.file.buf = append(append(t.file.buf, footer...), tableEnd(tableFormat)...)
	return t.file.finish()
}

// tableEnd returns the last bytes of all tables in a format.
func tableEnd(format sstable.TableFormat) []byte {
	magic, version := format.AsTuple()
	return append(binary.LittleEndian.AppendUint32(nil, version), magic...)
}

// properties returns what Pebble needs to know for its choice of compactions. Call it behind the last rows.
func (t *Table) properties() map[string][]byte {
	number := func(n uint64) []byte { return binary.AppendUvarint(nil, n) }
	return map[string][]byte{
		"pebble.num.tombstone-dense-blocks":   number(t.counts.NumTombstoneDenseBlocks),
		"pebble.raw.point-tombstone.key.size": number(t.counts.RawPointTombstoneKeySize),
		"rocksdb.comparator":                  []byte(pebble.DefaultComparer.Name),
		"rocksdb.data.size":                   number(t.offset),
		"rocksdb.deleted.keys":                number(t.counts.NumDeletions),
		"rocksdb.num.data.blocks":             number(t.counts.NumDataBlocks),
		"rocksdb.num.entries":                 number(t.counts.NumEntries),
		"rocksdb.num.range-deletions":         number(t.counts.NumRangeDeletions),
		"rocksdb.raw.key.size":                number(t.counts.RawKeySize),
		"rocksdb.raw.value.size":              number(t.counts.RawValueSize),
	}
}

package database

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/bits"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// largeBlock is the size from which checkedTable checks a block.
const largeBlock = 64 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checkedTable is a table whose large blocks are checked as they are read. When a checksum is wrong, Pebble looks for the
// flipped bit, and computes the sum 327,680 times. That takes many seconds for a large block, at each read.
type checkedTable struct{ vfs.File }

// ReadAt takes a large read for a block, which ends with its checksum. Pebble reads nothing else of that size from a table.
func (f checkedTable) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	switch {
	case bytes.HasSuffix(p[:n], damagedEnd):
		return 0, fmt.Errorf("%w: a bit of the table's format has changed", pebble.ErrCorruption)
	case n == len(p) && n >= largeBlock && blockChecksum(p[:n-4]) != binary.LittleEndian.Uint32(p[n-4:]):
		return 0, fmt.Errorf("%w: checksum mismatch in %d bytes at offset %d", pebble.ErrCorruption, n, off)
	}
	return n, err
}

// damagedEnd ends a Table in which one bit has changed: its footer has no checksum. Pebble would cut the first byte off
// each value. It notices all other changes that matter, and no version of this program writes this format.
var damagedEnd = tableEnd(sstable.TableFormatPebblev3)

// blockChecksum returns the checksum of a block with its type, masked as Pebble stores it.
func blockChecksum(b []byte) uint32 {
	return bits.RotateLeft32(crc32.Checksum(b, castagnoli), 17) + 0xa282ead8
}

// Tables returns the numbers of the files with a database's tables, in order.
func Tables(db *pebble.DB) (numbers []uint64, err error) {
	levels, err := db.SSTables()
	for _, t := range slices.Concat(levels...) {
		numbers = append(numbers, uint64(t.BackingSSTNum))
	}
	slices.Sort(numbers)
	return slices.Compact(numbers), err
}

// TableError says that the file of a table is damaged.
type TableError struct {
	Path  string
	Cause error
}

func (e *TableError) Error() string { return fmt.Sprintf("file %s is damaged: %v", e.Path, e.Cause) }
func (e *TableError) Unwrap() error { return e.Cause }

// Pace is called after each read with its size, and may wait. An error ends the reading.
type Pace func(bytes int) error

// CheckTable reads a table of the database in dir past all caches of the process, and compares its checksums. It returns a
// *TableError if the table is damaged. tables returns the present Tables: a compaction may delete this one at any time.
func CheckTable(disk *FS, dir string, number uint64, tables func() ([]uint64, error), pace Pace) error {
	path := tablePath(disk, dir, number)
	f := &pacedFile{pace: pace}
	var err error
	if f.File, err = disk.Open(path); err == nil {
		err = checkBlocks(f)
	}
	switch {
	case f.ended != nil:
		return f.ended
	case err == nil || FromSystem(err) && !errors.Is(err, syscall.EIO): // EIO is a sector that cannot be read
		return err
	}
	if present, listErr := tables(); listErr != nil || !slices.Contains(present, number) {
		return listErr
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fs.ErrNotExist // without the path
	}
	return &TableError{Path: path, Cause: err}
}

// checkBlocks reads all blocks of a table, and closes it.
func checkBlocks(f vfs.File) error {
	table, err := openTable(f)
	if err != nil {
		return err
	}
	return errors.Join(table.ValidateBlockChecksums(), table.Close())
}

// readerOptions are those of Pebble's databases.
var readerOptions = sync.OnceValue(func() sstable.ReaderOptions {
	var opts pebble.Options
	opts.EnsureDefaults()
	return opts.MakeReaderOptions()
})

// openTable returns a reader without a cache, whose Close closes f. After an error, f is closed.
func openTable(f vfs.File) (*sstable.Reader, error) {
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	table, err := sstable.NewReader(context.Background(), readable, readerOptions())
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}
	return table, nil
}

// pacedFile calls a Pace after each read.
type pacedFile struct {
	vfs.File
	pace  Pace
	ended error // of pace
}

func (f *pacedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if err == nil {
		f.ended = f.pace(n)
		err = f.ended
	}
	return n, err
}

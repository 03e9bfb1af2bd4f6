package database

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
)

const (
	maxCursors   = 4 // tables that a Flushed keeps open
	readsPerFind = 8 // at least, on average: readers at many places would otherwise open a table for each value
)

// Flushed reads large values of neighbouring keys from the files of a database's tables. It reuses its memory, where
// Pebble's cache allocates and clears new memory for each value, and evicts what other readers need.
//
// It sees the tables of the moment when it was made, and keeps their files and the database's memory from being freed.
// It is not safe for concurrent use.
type Flushed struct {
	disk    *FS
	dir     string
	durable *pebble.Iterator
	tables  []pebble.SSTableInfo // of two tables with the same key, the newer one is first
	cursors []*cursor            // least recently used first
	debt    int                  // readsPerFind for each find, less one for each read
}

// NewFlushed returns a reader for the keys in [from, to) of the database in dir. Close it before the database.
func NewFlushed(disk *FS, dir string, db *pebble.DB, from, to []byte) (*Flushed, error) {
	durable, err := db.NewIter(&pebble.IterOptions{OnlyReadGuaranteedDurable: true})
	if err != nil {
		return nil, err
	}
	levels, err := db.SSTables(pebble.WithKeyRangeFilter(from, to))
	if err != nil {
		return nil, errors.Join(err, durable.Close())
	}
	slices.SortFunc(levels[0], func(a, b pebble.SSTableInfo) int { return cmp.Compare(b.LargestSeqNum, a.LargestSeqNum) })
	return &Flushed{disk: disk, dir: dir, durable: durable, tables: slices.Concat(levels...)}, nil
}

// Lookup returns the value of any key in the tables, or nil. It reads through the database, so it knows of deletions.
// The value is valid until the next call.
func (f *Flushed) Lookup(key []byte) ([]byte, error) {
	if !f.durable.SeekGE(key) || !bytes.Equal(f.durable.Key(), key) {
		return nil, f.durable.Error()
	}
	return f.durable.ValueAndErr()
}

// Get returns the value that was last set for a key in the tables, even if a range with the key was deleted later. The value
// is valid until the next call. It is nil if there is none, or if the database is the better way to it. An error is no
// proof of damage.
func (f *Flushed) Get(key []byte) ([]byte, error) {
	f.debt = max(f.debt-1, 0)
	if i := slices.IndexFunc(f.cursors, func(c *cursor) bool { return c.covers(key) }); i >= 0 {
		c := f.cursors[i]
		f.cursors = slices.Delete(f.cursors, i, i+1)
		if next, value, err := c.seek(key); err == nil && bytes.Equal(next, key) {
			f.cursors = append(f.cursors, c)
			return value, nil
		} else if err = errors.Join(err, c.close()); err != nil {
			return nil, err
		}
	}
	if f.debt > maxCursors*readsPerFind {
		return nil, nil
	}
	f.debt += readsPerFind
	if len(f.cursors) == maxCursors {
		oldest := f.cursors[0]
		f.cursors = slices.Delete(f.cursors, 0, 1)
		if err := oldest.close(); err != nil {
			return nil, err
		}
	}
	return f.find(key)
}

// find looks for the newest table with a key, and keeps a cursor in it.
func (f *Flushed) find(key []byte) ([]byte, error) {
	var to []byte // the lowest key above key in the newer tables
	for i := range f.tables {
		t := &f.tables[i]
		next := t.Smallest.UserKey
		switch {
		case bytes.Compare(t.Largest.UserKey, key) < 0:
			continue
		case bytes.Compare(next, key) > 0:
		case t.Virtual: // its file has more than it
			return nil, nil
		default:
			c, err := openCursor(f.disk, tablePath(f.disk, f.dir, uint64(t.BackingSSTNum)))
			if err != nil {
				return nil, err
			}
			var value []byte
			if next, value, err = c.seek(key); err == nil && bytes.Equal(next, key) {
				c.from, c.last, c.to = slices.Clone(key), t.Largest.UserKey, to
				f.cursors = append(f.cursors, c)
				return value, nil
			}
			next = slices.Clone(next)
			if err := errors.Join(err, c.close()); err != nil {
				return nil, err
			}
		}
		if next != nil && (to == nil || bytes.Compare(next, to) < 0) {
			to = next
		}
	}
	return nil, nil
}

// Close ends the use.
func (f *Flushed) Close() error {
	err := f.durable.Close()
	for _, c := range f.cursors {
		err = errors.Join(err, c.close())
	}
	return err
}

// cursor reads one table.
type cursor struct {
	table *sstable.Reader
	rows  sstable.Iterator
	pool  block.BufferPool
	at    []byte // the key at which rows is, or nil

	from, to []byte // no newer table has a key in [from, to); a nil to is no limit
	last     []byte // the table has no key above it
}

func openCursor(disk *FS, path string) (*cursor, error) {
	file, err := disk.Open(path)
	if err != nil {
		return nil, err
	}
	c := new(cursor)
	if c.table, err = openTable(file); err != nil {
		return nil, err
	}
	c.pool.Init(4) // two levels of the index, and a block before and after its decompression
	c.rows, err = c.table.NewPointIter(context.Background(), sstable.IterOptions{
		FilterBlockSizeLimit: sstable.NeverUseFilterBlock, ReaderProvider: sstable.MakeTrivialReaderProvider(c.table),
		Env: sstable.ReadEnv{Block: block.ReadEnv{BufferPool: &c.pool}}, BlobContext: sstable.AssertNoBlobHandles,
	})
	if err != nil {
		c.pool.Release()
		return nil, errors.Join(err, c.table.Close())
	}
	return c, nil
}

func (c *cursor) covers(key []byte) bool {
	return bytes.Compare(c.from, key) <= 0 && bytes.Compare(key, c.last) <= 0 && (c.to == nil || bytes.Compare(key, c.to) < 0)
}

// seek returns the first key from key on, or nil, and its newest value. The value of a deleted key is nil.
func (c *cursor) seek(key []byte) (next, value []byte, err error) {
	if c.at != nil && bytes.Compare(c.at, key) < 0 {
		if row := c.rows.Next(); row != nil && bytes.Equal(row.K.UserKey, key) { // a seek would read the index again
			return c.arrive(row.K, row.Value)
		}
	}
	if row := c.rows.SeekGE(key, 0); row != nil {
		return c.arrive(row.K, row.Value)
	}
	c.at = nil
	return nil, nil, c.rows.Error()
}

// arrive returns the results of seek for a row.
func (c *cursor) arrive(key pebble.InternalKey, read func([]byte) ([]byte, bool, error)) (next, value []byte, err error) {
	if c.at = key.UserKey; key.Kind() == pebble.InternalKeyKindSet || key.Kind() == pebble.InternalKeyKindSetWithDelete {
		value, _, err = read(nil)
	}
	return c.at, value, err
}

func (c *cursor) close() error {
	err := c.rows.Close()
	c.pool.Release()
	return errors.Join(err, c.table.Close())
}

package ledger

import (
	"sync"
	"time"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// directTime is how long direct keeps one set of tables. Their space is not freed meanwhile.
const directTime = time.Second

// direct reads blocks for peers from the files of Pebble's tables, past the database. It leaves all else to the
// database: blocks that are not flushed yet, and errors, which the database then reports.
type direct struct {
	mu     sync.Mutex
	tables *database.Flushed // nil: none is open
	blocks uint64            // tables has the blocks below this number
	age    int               // of the ledger's cache before tables was made
	expiry *time.Timer       // of tables
}

// read reads a block of the ledger into buf, which may grow. It returns nil if it cannot. age is that of the
// ledger's cache, which changes when blocks are dropped.
func (d *direct) read(s *store, age int, number uint64, buf *[]byte) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.tables == nil || d.age != age {
		d.open(s, age)
	}
	if number >= d.blocks {
		return nil
	}
	data, err := d.tables.Get(numbered(prefixBlock, number))
	if err != nil {
		d.blocks = 0
	}
	if data == nil || err != nil {
		return nil
	}
	*buf = append((*buf)[:0], data...)
	return *buf
}

func (d *direct) open(s *store, age int) {
	d.release()
	tables, err := database.NewFlushed(s.disk, s.dir, s.db, single(prefixBlock), after(prefixBlock))
	if err != nil {
		return
	}
	d.tables, d.blocks, d.age = tables, s.flushedBlocks(tables), age
	d.expiry = time.AfterFunc(directTime, d.close)
}

// close closes the tables. The next read opens them again.
func (d *direct) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.release()
}

func (d *direct) release() {
	if d.tables != nil {
		d.expiry.Stop()
		_ = d.tables.Close() // they were only read
		d.tables, d.blocks = nil, 0
	}
}

// flushedBlocks returns the number of blocks in the head that the tables have. It returns 0 unless these blocks begin the
// present log. They may have been replaced since the last flush, after a Drop or a repair.
func (s *store) flushedBlocks(tables *database.Flushed) uint64 {
	if holes, err := tables.Lookup(single(prefixGaps)); holes != nil || err != nil {
		return 0
	}
	value, err := tables.Lookup(single(prefixHead))
	if err != nil {
		return 0
	}
	body, err := bodyOf(single(prefixHead), value)
	if err != nil {
		return 0
	}
	flushed, err := readFixed[head](body)
	if err != nil {
		return 0
	}
	frontier, err := s.nodes(codec.RangeNodes(0, flushed.Blocks))
	if err != nil {
		return 0
	}
	if tree, err := codec.TreeFrom(flushed.Blocks, frontier); err != nil || tree.Root() != flushed.Root {
		return 0
	}
	return flushed.Blocks
}

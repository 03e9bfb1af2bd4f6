package disk

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/state"
)

// copyCache is the size of the cache for reading a copy, which is read once from the beginning to the end.
const copyCache = 8 << 20

// Keep links the files of the database into a directory of their own. Commits wait meanwhile. So the copy is
// opened only when it is read.
func (d *Store) Keep() (state.Copy, error) {
	if err := d.db.Flush(); err != nil { // a checkpoint of Pebble lacks what is in memory
		return nil, err
	}
	at, _, err := d.look()
	if err != nil {
		return nil, err
	}
	c := d.copyAt(uint64(at.Index))
	if err := errors.Join(d.fs.RemoveAll(d.in(newCopyName)), d.fs.RemoveAll(d.in(c.name))); err != nil {
		return nil, err
	}
	return c, d.db.Checkpoint(d.in(newCopyName))
}

// DropCopies deletes the copies of the rows in a directory that no program uses. It reports whether there were any.
func DropCopies(fs vfs.FS, root string) bool {
	h := readHome(fs, root)
	list, _ := h.numbers(copyPrefix) // without the directory there are none
	for _, n := range list {
		if h.remove(h.in(dirName(copyPrefix, n))) != nil {
			return false
		}
	}
	return len(list) > 0
}

// look is state.Look for the present rows.
func (d *Store) look() (at state.Position, aligned bool, err error) {
	rows, err := d.Snapshot()
	if err != nil {
		return at, false, err
	}
	at, aligned, err = state.Look(rows)
	return at, aligned, errors.Join(err, rows.Close())
}

// Kept returns the newest copy.
func (d *Store) Kept() (state.Copy, error) {
	number, err := d.newest(copyPrefix)
	if number == 0 || err != nil {
		return nil, err
	}
	return d.copyAt(number), nil
}

func (d *Store) copyAt(index uint64) *storedCopy {
	name := dirName(copyPrefix, index)
	return &storedCopy{home: d.home, name: name, pages: pageFile{fs: d.fs, dir: d.in(name)}}
}

// storedCopy is a state.Copy. It opens its database when it is first read.
type storedCopy struct {
	*home
	name  string
	pages pageFile
	begin sync.Once
	store *Store
	rows  state.Snapshot
	err   error // why it could not be opened
}

func (c *storedCopy) open() state.Snapshot {
	c.begin.Do(func() {
		if _, err := c.fs.Stat(c.in(c.name)); err != nil { // Keep has made it just now
			c.err = c.rename(newCopyName, c.name)
		}
		if c.err == nil {
			c.store, c.err = c.openStore(c.name, true)
		}
		if c.err == nil {
			c.rows, c.err = c.store.Snapshot()
		}
	})
	if c.err != nil {
		panic(state.Abort{Err: c.err})
	}
	return c.rows
}

func (c *storedCopy) Get(key string) ([]byte, bool) { return c.open().Get(key) }

func (c *storedCopy) Scan(from, to string, reverse bool, yield func(string, []byte) bool) {
	c.open().Scan(from, to, reverse, yield)
}

// PageCache implements state.Copy. A page comes from a scan, so the copy is open when one is added.
func (c *storedCopy) PageCache() state.PageCache { return &c.pages }

func (c *storedCopy) Close() error {
	c.begin.Do(func() { c.err = errClosed })
	if c.store == nil {
		return nil
	}
	return errors.Join(c.pages.close(), c.rows.Close(), c.store.db.Close())
}

var errClosed = errors.New("it is closed")

func (c *storedCopy) Discard() error { return errors.Join(c.Close(), c.remove(c.in(c.name))) }

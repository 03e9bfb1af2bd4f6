package disk

import (
	"errors"
	"hash/crc32"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/database"
)

const (
	// pageFileName is in the directory of a copy. Pebble ignores it.
	pageFileName = "PAGES"
	// maxPageFile is the greatest size of a page file, in bytes.
	maxPageFile = 1 << 30
	// pageFileFloor is the free space, in bytes, that a page file leaves on the disk.
	pageFileFloor = 2 << 30
	// writebackEvery is the number of bytes after which a page file begins to write its dirty pages to the disk. Many
	// dirty pages would stall the syncs of the log.
	writebackEvery = 1 << 20
	// fullSyncEvery replaces writebackEvery on a file system that cannot begin to write without waiting for the disk.
	fullSyncEvery = 8 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// pageFile is a state.PageCache in a file. It has the first pages of a copy, as far as there was room for them. The file need
// not be durable, because no later process reads it: the places of the pages are only in memory.
type pageFile struct {
	fs  *database.FS
	dir string

	file  vfs.File // nil: no page was added
	pages []filedPage
	size  int64 // bytes of the pages
	ended bool  // a page was not added, so no later one is

	writtenBack int64 // size at the last writeback
	waits       bool  // the last writeback was a full sync
}

type filedPage struct {
	offset int64
	size   int
	sum    uint32 // a peer would take a damaged page for a lie
}

func (p *pageFile) path() string { return p.fs.PathJoin(p.dir, pageFileName) }

// Add appends a page. If the disk becomes tight or fails, Add deletes the file.
func (p *pageFile) Add(page []byte) {
	size := int64(len(page))
	if p.ended = p.ended || p.size+size > maxPageFile; p.ended {
		return
	}
	if p.fs.Free(p.dir)-size < pageFileFloor || p.write(page) != nil {
		_ = p.close() // the copy's directory takes a remaining file with it
		return
	}
	p.pages = append(p.pages, filedPage{p.size, len(page), crc32.Checksum(page, castagnoli)})
	p.size += size
}

func (p *pageFile) write(page []byte) (err error) {
	if p.file == nil {
		if p.file, err = p.fs.OpenReadWrite(p.path(), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
	}
	if _, err = p.file.WriteAt(page, p.size); err != nil {
		return err
	}
	return p.writeBack(p.size + int64(len(page)))
}

// writeBack begins to write the file to the disk if enough of it is dirty. The pages stay in the page cache.
func (p *pageFile) writeBack(size int64) (err error) {
	if dirty := size - p.writtenBack; dirty >= fullSyncEvery || dirty >= writebackEvery && !p.waits {
		p.writtenBack = size
		p.waits, err = p.file.SyncTo(size)
	}
	return err
}

// Page reads a page into buf. It reports false if the file lacks the page, or has other bytes than were added.
func (p *pageFile) Page(number uint64, buf *[]byte) ([]byte, bool) {
	if number >= uint64(len(p.pages)) {
		return nil, false
	}
	at := p.pages[number]
	*buf = slices.Grow((*buf)[:0], at.size)[:at.size]
	n, _ := p.file.ReadAt(*buf, at.offset) // a short read has an error
	return *buf, n == at.size && crc32.Checksum(*buf, castagnoli) == at.sum
}

// close deletes the file.
func (p *pageFile) close() error {
	file := p.file
	p.file, p.pages, p.ended = nil, nil, true
	if file == nil {
		return nil
	}
	return errors.Join(file.Close(), p.fs.RemoveAll(p.path()))
}

// removePageFiles deletes the page files that a crash has left.
func (h *home) removePageFiles() {
	list, _ := h.numbers(copyPrefix) // the caller lists the same directory
	for _, n := range list {
		_ = h.fs.RemoveAll(h.fs.PathJoin(h.in(dirName(copyPrefix, n)), pageFileName)) // as in Add
	}
}

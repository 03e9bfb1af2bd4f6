package database

import (
	"fmt"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The free space, in bytes, that background work leaves for the write-ahead log of the ledger.
const (
	flushFloor = 2 << 20
	// compactionFloor is for a disk with twice that room. Otherwise a compaction leaves half of the free space.
	compactionFloor = 32 << 20
)

// Pebble's categories of the files that its background work writes.
const (
	flushFile      vfs.DiskWriteCategory = "pebble-memtable-flush"
	compactionFile vfs.DiskWriteCategory = "pebble-compaction"
)

// errHeadroom ends background work that does not fit.
var errHeadroom = fmt.Errorf("a table would take the last free space: %w", syscall.ENOSPC)

// headroom is a file system on which flushes and compactions fail before the disk is full. Pebble repeats such work
// without harm, but a failed write of the log stops the group. It has an effect only while FS.Waits is set: a start and a
// stop take what room there is.
type headroom struct {
	vfs.FS
	disk    *FS
	dir     string
	floor   atomic.Int64 // for the running compactions
	refused func()       // called when a compaction does not fit
}

func (h *headroom) Unwrap() vfs.FS { return h.FS }

// compactionBegins sets the floor.
func (h *headroom) compactionBegins() {
	h.floor.Store(max(min(h.disk.Free(h.dir)/2, compactionFloor), flushFloor))
}

func (h *headroom) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := h.FS.Create(name, c)
	compaction := c == compactionFile
	if err != nil || !compaction && c != flushFile {
		return file, err
	}
	return &headroomFile{File: file, fs: h, compaction: compaction}, nil
}

type headroomFile struct {
	vfs.File
	fs         *headroom
	compaction bool
	credit     int64 // bytes that may be written before the free space is read again
}

func (f *headroomFile) Write(p []byte) (int, error) {
	if f.credit -= int64(len(p)); f.credit >= 0 || !f.fs.disk.Waits.Load() {
		return f.File.Write(p)
	}
	floor := int64(flushFloor)
	if f.compaction {
		floor = f.fs.floor.Load()
	}
	if f.credit = (f.fs.disk.Free(f.fs.dir) - floor - int64(len(p))) / 8; f.credit >= 0 { // others write too
		return f.File.Write(p)
	}
	if f.compaction {
		f.fs.refused()
	}
	return 0, errHeadroom
}

package database

import (
	"errors"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tablePiece is the size of the pieces in which a table is written. The sync of a log on the same disk waits for one
	// piece, so they are small.
	tablePiece = 256 << 10
	// tableBuffer has room for a piece and a block of the ledger that completes it.
	tableBuffer = 2*tablePiece + tablePiece/4
	// queuedPieces is how many pieces may wait for the disk, which then need not wait for the next one.
	queuedPieces = 8
	// page is the alignment and the unit of direct writes, in memory and in the file.
	page = 4096
)

// tableFile writes a table. One goroutine writes its pieces to the disk, one at a time, while the next ones are made.
//
// If possible, the writes bypass the page cache. A table is written once and not read
// soon, and the copy to the cache may cost more processor time than all other work on
// its blocks.
type tableFile struct {
	buf    []byte // not written yet; append to it, and call flush
	pieces chan []byte
	failed atomic.Pointer[error] // of a write; later pieces are dropped
	done   chan struct{}         // closed when the goroutine has ended

	// Owned by the goroutine until then.
	file    vfs.File
	written int64
	direct  bool // only whole pages may be written
	waits   bool // the file system cannot begin to write without waiting for the disk
}

// tableBuffers has the memory of pieces.
var tableBuffers = sync.Pool{New: func() any { return new([tableBuffer]byte) }}

func getTableBuffer() []byte { return tableBuffers.Get().(*[tableBuffer]byte)[:0] }

func putTableBuffer(b []byte) {
	if cap(b) == tableBuffer { // otherwise a large row has replaced it
		tableBuffers.Put((*[tableBuffer]byte)(b[:tableBuffer]))
	}
}

// newTableFile returns the file of a table. End it with finish or abort.
func newTableFile(file vfs.File) *tableFile {
	t := &tableFile{buf: getTableBuffer(), pieces: make(chan []byte, queuedPieces), done: make(chan struct{}), file: file}
	t.direct = setDirect(file, true)
	go func() {
		defer close(t.done)
		for piece := range t.pieces {
			if t.err() == nil {
				t.write(piece)
			}
			putTableBuffer(piece)
		}
	}()
	return t
}

// flush queues the whole pages in buf once they are a piece. It returns the error of an earlier write.
func (t *tableFile) flush() error {
	if len(t.buf) >= tablePiece {
		whole := len(t.buf) / page * page
		piece := t.buf[:whole]
		t.buf = append(getTableBuffer(), t.buf[whole:]...)
		t.pieces <- piece
	}
	return t.err()
}

func (t *tableFile) err() error {
	if err := t.failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (t *tableFile) write(piece []byte) {
	if t.direct && !paged(piece) {
		t.direct = setDirect(t.file, false)
	}
	n, err := t.file.Write(piece)
	t.written += int64(n)
	if err == nil && !t.direct && !t.waits {
		t.waits, err = t.file.SyncTo(t.written)
	}
	if err != nil {
		t.failed.Store(&err)
	}
}

// paged reports whether p consists of whole pages. Go aligns memory of this size so, but does not promise it.
func paged(p []byte) bool {
	return uintptr(unsafe.Pointer(unsafe.SliceData(p)))%page == 0 && len(p)%page == 0
}

// finish writes the rest, and syncs and closes the file.
func (t *tableFile) finish() error {
	t.pieces <- t.buf
	t.stop()
	err := t.err()
	if err == nil {
		err = t.file.Sync()
	}
	return errors.Join(err, t.file.Close())
}

func (t *tableFile) abort() {
	t.stop()
	_ = t.file.Close() // the table is of no use
}

// stop waits until the queued pieces are written.
func (t *tableFile) stop() {
	close(t.pieces)
	<-t.done
	t.buf = nil
}

package database

import (
	"errors"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tablePiece is the size of the pieces in which a table is written.
	tablePiece = 1 << 20
	// tableBuffer has room for a piece and the block that completes it.
	tableBuffer = tablePiece + tablePiece/4 + 16*page
	// queuedPieces is how many pieces may wait for the disk, which then need not wait for the next one.
	queuedPieces = 3
	// page is the alignment and the unit of direct writes, in memory and in the file.
	page = 4096
)

// tableFile writes a table. Its pieces go to the disk one at a time, while the next ones are made. Each has a goroutine that
// waits for the one before, so none stays behind a table that is never finished.
//
// If possible, the writes bypass the page cache. A table is written once and not read
// soon, and the copy to the cache may cost more processor time than all other work on
// its blocks.
type tableFile struct {
	buf    []byte                // not written yet; append to it, and call flush
	queue  chan struct{}         // has a token for each piece that is not written yet
	last   chan struct{}         // closed when the last piece is written
	failed atomic.Pointer[error] // of a write; later pieces are dropped

	// Owned by the goroutine whose turn it is.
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
	t := &tableFile{buf: getTableBuffer(), queue: make(chan struct{}, queuedPieces), last: make(chan struct{}), file: file, direct: setDirect(file, true)}
	close(t.last)
	return t
}

// flush queues the whole pages in buf once they are a piece. It returns the error of an earlier write.
func (t *tableFile) flush() error {
	if len(t.buf) >= tablePiece {
		whole := len(t.buf) / page * page
		piece := t.buf[:whole]
		t.buf = append(getTableBuffer(), t.buf[whole:]...)
		t.enqueue(piece)
	}
	return t.err()
}

func (t *tableFile) enqueue(piece []byte) {
	t.queue <- struct{}{}
	before, done := t.last, make(chan struct{})
	t.last = done
	go func() {
		if <-before; t.err() == nil {
			t.write(piece)
		}
		putTableBuffer(piece)
		<-t.queue
		close(done)
	}()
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
	switch {
	case err != nil:
	case t.direct: // the disk's own cache has the piece, and the next sync of a log on that disk would wait for all such pieces
		err = t.file.SyncData()
	case !t.waits:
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
	t.enqueue(t.buf)
	t.buf = nil
	<-t.last
	err := t.err()
	if err == nil {
		err = t.file.Sync()
	}
	return errors.Join(err, t.file.Close())
}

func (t *tableFile) abort() {
	<-t.last
	_ = t.file.Close() // the table is of no use
}

package database

import (
	"errors"
	"sync"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tablePiece is the size of the pieces in which a table is written.
	tablePiece = 1 << 20
	// tableBuffer has room for a piece and the block that completes it.
	tableBuffer = tablePiece + tablePiece/4
	// page is the alignment and the unit of direct writes, in memory and in the file.
	page = 4096
)

// tableFile writes a table. It writes one piece to the disk while the next is made.
//
// If possible, the writes bypass the page cache. A table is written once and not read
// soon, and the copy to the cache may cost more processor time than all other work on
// its blocks.
type tableFile struct {
	file    vfs.File
	buf     []byte // not written yet; append to it, and call flush
	other   []byte // memory of the previous piece
	written int64
	direct  bool       // only whole pages may be written
	waits   bool       // the file system cannot begin to write without waiting for the disk
	writes  chan error // result of the current write; nil: there is none
}

// tableBuffers has the memory for two pieces of a table.
var tableBuffers = sync.Pool{New: func() any {
	return &[2][]byte{make([]byte, 0, tableBuffer), make([]byte, 0, tableBuffer)}
}}

// newTableFile returns the file of a table. End it with finish or abort.
func newTableFile(file vfs.File) *tableFile {
	memory := tableBuffers.Get().(*[2][]byte)
	return &tableFile{file: file, buf: memory[0][:0], other: memory[1], direct: setDirect(file, true)}
}

// flush starts to write the whole pages in buf once they are a piece, after the previous
// write has ended.
func (t *tableFile) flush() error {
	if len(t.buf) < tablePiece {
		return nil
	}
	if err := t.wait(); err != nil {
		return err
	}
	whole := len(t.buf) / page * page
	piece, rest := t.buf[:whole], t.buf[whole:]
	t.buf, t.other = append(t.other[:0], rest...), t.buf
	if t.direct && !paged(piece) {
		t.direct = setDirect(t.file, false)
	}
	done := make(chan error, 1)
	t.writes = done
	go func() {
		n, err := t.file.Write(piece)
		t.written += int64(n)
		if err == nil && !t.direct && !t.waits {
			t.waits, err = t.file.SyncTo(t.written)
		}
		done <- err
	}()
	return nil
}

// paged reports whether p begins at a page. Go aligns memory of this size so, but does
// not promise it.
func paged(p []byte) bool { return uintptr(unsafe.Pointer(unsafe.SliceData(p)))%page == 0 }

// wait waits for the current write.
func (t *tableFile) wait() error {
	if t.writes == nil {
		return nil
	}
	err := <-t.writes
	t.writes = nil
	return err
}

// finish writes the rest, and syncs and closes the file.
func (t *tableFile) finish() error {
	err := t.wait()
	if t.direct {
		t.direct = setDirect(t.file, false) // the last page is not full
	}
	if err == nil {
		_, err = t.file.Write(t.buf)
	}
	if err == nil {
		err = t.file.Sync()
	}
	return errors.Join(err, t.close())
}

func (t *tableFile) abort() { _ = errors.Join(t.wait(), t.close()) }

func (t *tableFile) close() error {
	tableBuffers.Put(&[2][]byte{t.buf, t.other})
	t.buf, t.other = nil, nil
	return t.file.Close()
}

package ledger

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// zerosAhead is how far a write-ahead log is filled with zeros ahead of its records, in bytes.
	zerosAhead = 256 << 10
	// smallSync is the size of a sync up to which the zeros save more than they cost, in bytes.
	smallSync = 32 << 10
)

var zeros [zerosAhead]byte

// zeroedFile is a write-ahead log that grows in large steps. The sync of a file that has grown must also store its
// size, which takes as long again. Pebble reads zeros as the end of a log, like the old records in a file that it reuses.
type zeroedFile struct {
	vfs.File

	// Only Write uses these.
	written int64 // bytes of records
	size    int64 // of the file

	unsynced atomic.Int64 // bytes since the last sync
	lastSync atomic.Int64 // bytes that the last sync covered
}

// newZeroedFile wraps a log that is about to be written from its beginning. It closes the file after an error.
func newZeroedFile(file vfs.File) (vfs.File, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &zeroedFile{File: file, size: info.Size()}, nil
}

func (f *zeroedFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.written += int64(n)
	unsynced, last := f.unsynced.Add(int64(n)), f.lastSync.Load()
	if err == nil && f.written > f.size && last > 0 && max(last, unsynced) <= smallSync {
		f.size = f.written + zerosAhead
		_, err = f.WriteAt(zeros[:], f.written)
	}
	return n, err
}

func (f *zeroedFile) Sync() error {
	f.lastSync.Store(f.unsynced.Swap(0))
	return f.File.Sync()
}

func (f *zeroedFile) SyncData() error {
	f.lastSync.Store(f.unsynced.Swap(0))
	return f.File.SyncData()
}

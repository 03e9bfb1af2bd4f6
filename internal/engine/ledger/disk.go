package ledger

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/database"
)

// watch remembers the first failed write or sync. Pebble's own goroutines write
// too, and no caller of ours waits for their errors.
type watch struct {
	first atomic.Pointer[FailedError]
}

// record stores err as the failure of a write to path, unless there is an earlier
// one.
func (w *watch) record(path string, err error) {
	if err != nil {
		w.first.CompareAndSwap(nil, &FailedError{Path: path, Cause: err})
	}
}

// try runs do, which changes path, unless there was a failure. It returns nil: the watch
// has the error.
func (w *watch) try(path string, do func() error) error {
	if w.failure() == nil {
		w.record(path, do())
	}
	return nil
}

func (w *watch) failure() error {
	if f := w.first.Load(); f != nil {
		return f
	}
	return nil
}

// frozenFS is a file system that stops changing the disk at its first failed
// write, sync or change of a directory. The disk then has the state that a crash
// at that moment would leave. Later operations go to memory and succeed, so that
// reads continue. If Pebble got the error, it would panic, end the process or
// wait for ever, depending on the operation. No failure is hidden, because every
// commit checks the watch before it returns.
type frozenFS struct {
	vfs.FS
	w   *watch
	mem *vfs.MemFS // the files made since
}

func newFrozenFS(fs vfs.FS, w *watch) frozenFS {
	return frozenFS{FS: fs, w: w, mem: vfs.NewMem()}
}

func (f frozenFS) Unwrap() vfs.FS { return f.FS }

// create returns the file that do makes for writing, or a file in memory if the disk is
// frozen.
func (f frozenFS) create(name string, do func() (vfs.File, error)) (vfs.File, error) {
	if f.w.failure() == nil {
		file, err := do()
		f.w.record(name, err)
		if f.w.failure() == nil {
			return &frozenFile{File: file, name: name, fs: f}, nil
		}
		if file != nil {
			_ = file.Close()
		}
	}
	return f.createInMemory(name)
}

func (f frozenFS) createInMemory(name string) (vfs.File, error) {
	if err := f.mem.MkdirAll(f.mem.PathDir(name), 0o700); err != nil {
		return nil, err
	}
	return f.mem.Create(name, vfs.WriteCategoryUnspecified)
}

// markerPrefix is the prefix of Pebble's marker files. Their names identify its
// current files.
const markerPrefix = "marker."

// Create syncs the directory before it makes a marker file, so that the marker's
// target is durable first. Pebble syncs both names together. After a crash, some
// file systems could then have the marker without its target.
func (f frozenFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(f.PathBase(name), markerPrefix) {
		_ = f.w.try(name, func() error { return database.SyncDir(f.FS, f.PathDir(name)) })
	}
	return f.create(name, func() (vfs.File, error) { return f.FS.Create(name, c) })
}

func (f frozenFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.create(name, func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, opts...) })
}

func (f frozenFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.create(newname, func() (vfs.File, error) { return f.FS.ReuseForWrite(oldname, newname, c) })
}

func (f frozenFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if f.w.failure() != nil {
		if file, err := f.mem.Open(name); err == nil {
			return file, nil
		}
	}
	return f.FS.Open(name, opts...)
}

func (f frozenFS) OpenDir(name string) (vfs.File, error) {
	file, err := f.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &frozenFile{File: file, name: name, fs: f}, nil
}

func (f frozenFS) Rename(oldname, newname string) error {
	return f.w.try(newname, func() error { return f.FS.Rename(oldname, newname) })
}

func (f frozenFS) Link(oldname, newname string) error {
	return f.w.try(newname, func() error { return f.FS.Link(oldname, newname) })
}

func (f frozenFS) MkdirAll(dir string, perm os.FileMode) error {
	return f.w.try(dir, func() error { return f.FS.MkdirAll(dir, perm) })
}

// Remove ignores failures, because an extra file does no harm. It removes nothing
// when the disk is frozen.
func (f frozenFS) Remove(name string) error {
	if f.w.failure() != nil {
		return nil
	}
	return f.FS.Remove(name)
}

func (f frozenFS) RemoveAll(name string) error {
	if f.w.failure() != nil {
		return nil
	}
	return f.FS.RemoveAll(name)
}

// frozenFile is a file on a frozenFS.
type frozenFile struct {
	vfs.File
	name    string
	fs      frozenFS
	written int64    // bytes, by Write
	mem     vfs.File // gets the rest of a file that was being written when the disk froze
}

// Write writes to the disk. Once that is frozen, it writes to a copy in memory, because Pebble will read
// the whole file.
func (f *frozenFile) Write(p []byte) (int, error) {
	_ = f.fs.w.try(f.name, func() error { _, err := f.File.Write(p); return err })
	if f.fs.w.failure() == nil {
		f.written += int64(len(p))
		return len(p), nil
	}
	if f.mem == nil {
		if err := f.captureWrites(); err != nil {
			return 0, err
		}
	}
	return f.mem.Write(p)
}

// captureWrites copies to memory what was written.
func (f *frozenFile) captureWrites() error {
	mem, err := f.fs.createInMemory(f.name)
	if err != nil {
		return err
	}
	f.mem = mem
	if from, err := f.fs.FS.Open(f.name); err == nil { // otherwise Pebble has renamed or deleted it
		_, _ = io.CopyN(mem, from, f.written) // a later read finds what is missing
		_ = from.Close()
	}
	return nil
}

func (f *frozenFile) WriteAt(p []byte, off int64) (int, error) {
	return len(p), f.fs.w.try(f.name, func() error { _, err := f.File.WriteAt(p, off); return err })
}

// Preallocate ignores failures, because many file systems cannot reserve space. A full disk fails the next
// write, too. It reserves nothing on a disk that is nearly full: the tables need the room.
func (f *frozenFile) Preallocate(offset, length int64) error {
	usage, err := f.fs.GetDiskUsage(f.fs.PathDir(f.name))
	if f.fs.w.failure() == nil && (err != nil || usage.AvailBytes > uint64(length)+DefaultReserve) {
		_ = f.File.Preallocate(offset, length)
	}
	return nil
}

func (f *frozenFile) Sync() error     { return f.fs.w.try(f.name, f.File.Sync) }
func (f *frozenFile) SyncData() error { return f.fs.w.try(f.name, f.File.SyncData) }

func (f *frozenFile) SyncTo(length int64) (full bool, err error) {
	err = f.fs.w.try(f.name, func() (err error) { full, err = f.File.SyncTo(length); return err })
	return full, err
}

// readOnlyFS opens a ledger for reading on a file system without write access, such as a
// snapshot or another user's backup.
type readOnlyFS struct{ vfs.FS }

func (r readOnlyFS) Unwrap() vfs.FS { return r.FS }

// Lock locks like vfs.FS, which creates the lock file. If it cannot create the file, it
// locks the existing one.
func (r readOnlyFS) Lock(name string) (io.Closer, error) {
	lock, err := r.FS.Lock(name)
	var open *fs.PathError
	if errors.As(err, &open) && (errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission)) {
		return lockForReading(name)
	}
	return lock, err
}

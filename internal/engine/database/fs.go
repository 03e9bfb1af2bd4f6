package database

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/errno"
)

// FS is the file system of a database. It does what Pebble needs and some file systems
// lack: it copies files that cannot be linked, and ignores that a directory cannot be
// synced. It waits for file descriptors, and does not repeat failed work without a pause.
type FS struct {
	vfs.FS
	log *slog.Logger

	// Waits makes FS wait for a file descriptor when the process or the system has none
	// left. The disk is not at fault then, and closed connections free descriptors. Set it
	// while the database is open. A start without descriptors fails, and a stop does not
	// wait for them.
	Waits atomic.Bool

	failures
}

// NewFS returns a file system that logs to log what it waits for.
func NewFS(fs vfs.FS, log *slog.Logger) *FS { return &FS{FS: fs, log: log} }

// Unwrap returns the file system below.
func (f *FS) Unwrap() vfs.FS { return f.FS }

// Free returns how many bytes this user may still write in a directory, or math.MaxInt64 if the file system does not tell.
func (f *FS) Free(dir string) int64 {
	usage, err := f.GetDiskUsage(dir)
	if err != nil {
		return math.MaxInt64
	}
	return int64(min(usage.AvailBytes, math.MaxInt64))
}

// retryEvery is the interval between attempts to open a file.
const retryEvery = 50 * time.Millisecond

// retry calls do again as long as it fails for lack of a descriptor.
func (f *FS) retry(do func() (vfs.File, error)) (vfs.File, error) {
	for tries := 0; ; tries++ {
		file, err := do()
		if err == nil {
			return counted{file}, nil
		}
		if !errno.NoDescriptor(err) || !f.Waits.Load() {
			return nil, err
		}
		if tries == 0 {
			f.log.Warn("the database waits for a free file descriptor", "err", err.Error()) // the text alone: Pebble adds a stack
		}
		time.Sleep(retryEvery)
	}
}

// Create makes a file. A table has to wait if background work has just failed.
func (f *FS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	time.Sleep(f.pauseFor(name, c))
	return f.retry(func() (vfs.File, error) { return f.FS.Create(name, c) })
}

// Open opens a file for reading.
func (f *FS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.retry(func() (vfs.File, error) { return f.FS.Open(name, opts...) })
	if err == nil && path.Ext(name) == ".sst" {
		file = checkedTable{file}
	}
	return file, err
}

// OpenReadWrite opens or makes a file.
func (f *FS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.retry(func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite renames the file and then opens it. Only the second step is retried. If the old file was deleted for
// its space, it makes a new one.
func (f *FS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(oldname, newname, c)
	if errno.NoDescriptor(err) {
		return f.OpenReadWrite(newname, c)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return f.Create(newname, c)
	}
	if err != nil {
		return nil, err
	}
	return counted{file}, nil
}

// OpenDir opens a directory, whose Sync does nothing if the file system cannot sync directories.
func (f *FS) OpenDir(name string) (vfs.File, error) {
	dir, err := f.retry(func() (vfs.File, error) { return f.FS.OpenDir(name) })
	if err != nil {
		return nil, err
	}
	return directory{dir}, nil
}

type directory struct{ vfs.File }

func (d directory) Sync() error     { return synced(d.File.Sync()) }
func (d directory) SyncData() error { return d.Sync() }

// synced returns the error of a sync of a directory, or nil if it means that the file system has none.
func synced(err error) error {
	for _, none := range []error{syscall.EINVAL, syscall.EBADF, errors.ErrUnsupported} {
		if errors.Is(err, none) {
			return nil
		}
	}
	return err
}

// SyncDir makes the names in a directory durable, if the file system can do that. A nil disk stands for the
// operating system's.
func SyncDir(disk vfs.FS, dir string) error {
	if disk == nil {
		disk = vfs.Default
	}
	d, err := disk.OpenDir(dir)
	if err == nil {
		err = errors.Join(synced(d.Sync()), d.Close())
	}
	if err != nil {
		return fmt.Errorf("sync %s: %w", dir, err)
	}
	return nil
}

// Link copies the file if the file system cannot link it. Pebble would do the same, but not after EPERM,
// which is the answer of FAT and of some network file systems.
func (f *FS) Link(oldname, newname string) error {
	err := f.FS.Link(oldname, newname)
	if err == nil || errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err = vfs.Copy(f, oldname, newname); err != nil {
		err = errors.Join(err, f.Remove(newname))
	}
	return err
}

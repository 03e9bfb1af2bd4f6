// Package backups keeps backups in files: it writes a file whole or not at all, and does that on a schedule.
package backups

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/groupdir"
)

// WriteFile makes a file with the backup that write makes. The file gets its name when it is durable, and was read again
// without an error. about gets its description, and then accept, which may be nil, can refuse it. The error is
// fs.ErrExist if there is a file with that name.
func WriteFile(path string, write func(io.Writer) error, about any, accept func() error) (size int64, err error) {
	dir := filepath.Dir(path)
	if _, err := os.Lstat(path); err == nil {
		return 0, fs.ErrExist
	}
	sweep(dir)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".unfinished-*")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // the next backup tries again

	if runtime.GOOS != "windows" { // it locks the content, and keeps open files from being removed
		writing := flock.New(f.Name())
		_, _ = writing.TryLock() // without locks, others leave it alone
		defer writing.Close()    //nolint:errcheck // the end of the process unlocks it too
	}
	if err = write(f); err == nil {
		size, err = check(f, about)
	}
	if err = errors.Join(err, f.Close()); err == nil && accept != nil {
		err = accept()
	}
	if err == nil {
		err = name(f.Name(), path)
	}
	if err != nil {
		return 0, err
	}
	return size, database.SyncDir(nil, dir)
}

// check makes a backup durable, and reads it again.
func check(f *os.File, about any) (size int64, err error) {
	if err := f.Sync(); err != nil {
		return 0, err
	}
	if size, err = f.Seek(0, io.SeekEnd); err != nil {
		return 0, err
	}
	if _, err := groupdir.Inspect(io.NewSectionReader(f, 0, size), about); err != nil {
		return 0, fmt.Errorf("read the backup again: %w", err)
	}
	return size, nil
}

// name gives a file another name, unless that is taken.
func name(from, to string) error {
	err := os.Link(from, to)
	if err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	if _, err := os.Lstat(to); err == nil { // some file systems have no links
		return fs.ErrExist
	}
	return os.Rename(from, to)
}

// unfinished matches the names of backups that are not complete. Users do not choose such names.
var unfinished = regexp.MustCompile(`^\..+\.unfinished-[0-9]+$`)

// sweep removes incomplete backups from a directory. The process that writes one holds its lock. So it
// was killed if the lock is free.
func sweep(dir string) {
	entries, _ := os.ReadDir(dir) // the backup itself reports the error
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if !e.Type().IsRegular() || !unfinished.MatchString(e.Name()) || !wasBegun(path) {
			continue
		}
		lock := flock.New(path, flock.SetFlag(os.O_RDONLY))
		free, _ := lock.TryLock() // the next backup tries again
		if lock.Close() == nil && free {
			_ = os.Remove(path) // as above
		}
	}
}

// lockTime is longer than a process needs to lock the file that it has made.
const lockTime = time.Minute

// wasBegun reports whether a file begins like a backup, or has stayed empty.
func wasBegun(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it is only read
	if info, err := f.Stat(); err == nil && info.Size() == 0 {
		return time.Since(info.ModTime()).Abs() > lockTime
	}
	head := make([]byte, 64)
	n, _ := f.Read(head) // without bytes it is no backup
	return strings.HasPrefix(string(head[:n]), "logmesh backup ")
}

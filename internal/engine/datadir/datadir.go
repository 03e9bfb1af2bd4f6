// Package datadir writes and reads files in a node's data directory, for the library and
// the program.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/errno"
)

const listenFile = "listen"

// Listened returns the multiaddrs on which the last node of a directory listened.
func Listened(dir string) []string {
	data, _ := os.ReadFile(filepath.Join(dir, listenFile)) // it is missing before the first start
	return strings.Fields(string(data))
}

// OnLoopback reports whether all multiaddrs are of 127.0.0.1, where a node listens by default.
func OnLoopback(addrs []string) bool {
	return !slices.ContainsFunc(addrs, func(a string) bool { return !strings.HasPrefix(a, "/ip4/127.0.0.1/") })
}

// RecordListened stores what Listened returns.
func RecordListened(dir string, addrs []string) error {
	if slices.Equal(Listened(dir), addrs) {
		return nil
	}
	return Replace(filepath.Join(dir, listenFile), []byte(strings.Join(addrs, "\n")+"\n"))
}

// Replace replaces a file: readers see the old content or the new. Afterwards the new content outlasts a crash.
func Replace(path string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return database.SyncDir(nil, filepath.Dir(path))
}

const openFile = "open"

// Claim reports whether no other node has the directory open. Until release, Claim returns false to others.
func Claim(dir string) (alone bool, release func() error) {
	lock, err := (&database.FS{FS: vfs.Default}).Lock(filepath.Join(dir, openFile))
	if err != nil { // some file systems have no locks; the groups have their own
		return !errors.Is(err, database.ErrInUse) && !errno.Locked(err), func() error { return nil }
	}
	return true, sync.OnceValue(lock.Close)
}

// Check returns why a data directory cannot be used although there is something at its path: it is a link to
// nothing, perhaps on a disk that is not mounted, or this user may not read it. It changes nothing.
func Check(dir string) error {
	_, err := os.ReadDir(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Lstat(at); err != nil && at != filepath.Dir(at) {
			continue
		}
		_, err := os.Stat(at)
		if to, linkErr := os.Readlink(at); err != nil && linkErr == nil {
			return fmt.Errorf("%s is a link to %s, which is missing: mount its disk, or make that directory", at, to)
		}
		return nil
	}
}

// Make makes a data directory if it is missing.
func Make(dir string) error {
	if err := Check(dir); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o700)
}

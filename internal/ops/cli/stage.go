package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/logmesh/logmesh/internal/engine/database"
)

// stageName is the name of a stage in its target. Beside a new target, the target's name precedes it.
const stageName = ".logmesh-export-unfinished"

// Names in a stage.
const (
	stageFiles  = "files"
	stageLock   = "lock"
	stageMoving = "moving" // the target has some of the files
)

// stage is a directory in which an export collects its files. They move to the target when all are durable.
type stage struct {
	target  string
	root    *os.Root // the target; nil: it does not exist yet
	dir     string
	files   *os.Root
	lock    *flock.Flock
	resumed bool            // an earlier export has moved files to the target, and has not ended
	made    map[string]bool // directories in files
}

// openStage makes an empty stage for a target, and takes over one that an earlier export has left.
func openStage(target string) (_ *stage, err error) {
	s := &stage{made: map[string]bool{".": true}}
	if s.target, err = filepath.Abs(target); err != nil {
		return nil, err
	}
	s.dir = filepath.Join(s.target, stageName)
	if s.root, err = os.OpenRoot(target); errors.Is(err, fs.ErrNotExist) {
		s.dir = filepath.Join(filepath.Dir(s.target), "."+filepath.Base(s.target)+stageName)
	} else if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return nil, err
	}
	if info, err := os.Lstat(s.dir); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("%s is there and not a directory", s.dir)
	}
	s.lock = flock.New(filepath.Join(s.dir, stageLock))
	if free, err := s.lock.TryLock(); err == nil && !free { // some file systems have no locks
		return nil, hinted(fmt.Errorf("another export writes to %s", target), "wait for it, or name another directory")
	}
	s.resumed = exists(filepath.Join(s.dir, stageMoving))
	files := filepath.Join(s.dir, stageFiles)
	if err := errors.Join(os.RemoveAll(files), os.Mkdir(files, 0o755)); err != nil {
		return nil, err
	}
	s.files, err = os.OpenRoot(files)
	return s, err
}

// free returns an error if a file with a value cannot get its name in the target. A link on the way is refused, even one
// that stays inside.
func (s *stage) free(name string, value []byte, overwrite bool) error {
	if s.root == nil {
		return nil
	}
	for i := range len(name) + 1 {
		if i < len(name) && name[i] != '/' || s.made[name[:i]] {
			continue
		}
		info, err := s.root.Lstat(name[:i])
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case i < len(name) && !info.IsDir():
			return fmt.Errorf("%s is there and not a directory", quoted(name[:i]))
		case i == len(name) && !info.Mode().IsRegular():
			return errors.New("what is there under its name is not a regular file")
		}
	}
	if overwrite {
		return nil
	}
	if s.resumed {
		if old, err := s.root.ReadFile(name); err == nil && bytes.Equal(old, value) {
			return nil
		}
	}
	return errors.New("a file is there already (--overwrite replaces it)")
}

// write makes a file in the stage.
func (s *stage) write(name string, value []byte) error {
	if dir := path.Dir(name); !s.made[dir] {
		if err := s.files.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		s.made[dir] = true
	}
	f, err := s.files.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return errors.New("this file system takes its name for that of another key")
	}
	if err != nil {
		return err
	}
	_, err = f.Write(value)
	return errors.Join(err, f.Close())
}

// finish makes the files durable, and moves them to the target.
func (s *stage) finish() error {
	files := filepath.Join(s.dir, stageFiles)
	if err := errors.Join(syncTree(files), s.files.Close()); err != nil {
		return err
	}
	if s.root == nil {
		if err := os.Rename(files, s.target); err != nil {
			return err
		}
		return database.SyncDir(nil, filepath.Dir(s.target))
	}
	if err := os.WriteFile(filepath.Join(s.dir, stageMoving), nil, 0o644); err != nil { //nolint:gosec // it is empty
		return err
	}
	s.resumed = true
	if err := errors.Join(database.SyncDir(nil, s.dir), s.move(files)); err != nil {
		return err
	}
	if err := syncTree(s.target); err != nil {
		return err
	}
	s.resumed = false
	return nil
}

// move moves each file of a directory to its place in the target.
func (s *stage) move(files string) error {
	return fs.WalkDir(os.DirFS(files), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return s.root.MkdirAll(name, 0o755)
		}
		return s.root.Rename(path.Join(stageName, stageFiles, name), name)
	})
}

// close deletes the stage, unless the target has only a part of an export.
func (s *stage) close() {
	_, _ = s.files.Close(), s.lock.Close() // the files were closed and checked
	if s.root != nil {
		_ = s.root.Close() // as above
	}
	if !s.resumed {
		_ = os.RemoveAll(s.dir) // the next export tries again
	}
}

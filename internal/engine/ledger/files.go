package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
)

// The names in a ledger's directory.
const (
	databaseDir = "pebble"
	freshDir    = databaseDir + ".new" // being written by Repair
	staleDir    = databaseDir + ".old" // the damaged one, to be deleted
	markerFile  = "STOPPED"

	// Flags are files with facts for the next Open that are not in the database. Their
	// presence counts. Their text is for people.
	damagedFlag = "DAMAGED" // damage was found while the ledger was open; Repair removes it
	lostFlag    = "LOST"    // this ledger lost acknowledged entries; Recover removes it
)

// marker describes the content of a ledger at its clean stop. The file is outside
// the database, so it reveals a database that lost its newest files.
type marker struct {
	Version uint64
	Last    codec.Cursor // of the raft view
	Hard    codec.HardState
	Head    codec.Head
}

// marker returns the marker for the current content.
func (s *state) marker() marker {
	m := marker{Version: formatVersion, Hard: s.raft.hard, Head: s.synced.summary()}
	if s.raft.exists {
		m.Last = s.raft.end()
	}
	return m
}

// writeMarker writes the marker file, durably and atomically.
func writeMarker(fs vfs.FS, dir string, m marker) error {
	path := fs.PathJoin(dir, markerFile)
	err := writeFile(fs, path+".new", withSum([]byte(markerFile), fixed(m)))
	if err == nil {
		err = errors.Join(fs.Rename(path+".new", path), database.SyncDir(fs, dir))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// readMarker reads the marker file; found is false if the last stop was not
// clean, or there was none.
func readMarker(fs vfs.FS, dir string) (m marker, found bool, err error) {
	value, err := readFile(fs, fs.PathJoin(dir, markerFile))
	if err != nil || value == nil {
		return m, false, err
	}
	body, err := bodyOf([]byte(markerFile), value)
	if err == nil {
		m, err = readFixed[marker](body)
	}
	if err == nil && m.Version != formatVersion {
		err = formatError(dir, m.Version)
	}
	if err != nil {
		return m, false, damage(markerFile, 0, err)
	}
	return m, true, nil
}

// check compares the marker with the loaded state.
func (m marker) check(found marker) error {
	if m == found {
		return nil
	}
	lost := min(m.Last.Index, found.Last.Index) + 1
	if m.Head != found.Head && m.Last == found.Last {
		lost = min(m.Head.Last, found.Head.Last) + 1
	}
	return &DamageError{
		What: fmt.Sprintf("at its clean stop it held entry %v, hard state %+v and %v; now it holds %v, %+v and %v",
			m.Last, m.Hard, m.Head, found.Last, found.Hard, found.Head),
		Index: lost,
	}
}

// setFlag sets a flag, durably.
func (s *store) setFlag(flag string, why error) {
	err := errors.Join(writeFile(s.fs, s.in(flag), []byte(why.Error()+"\n")), database.SyncDir(s.fs, s.root))
	if err != nil {
		s.log.Error("ledger: the next start is not told", "dir", s.root, "why", why, "err", err)
	}
}

// flag returns the text of a flag, or an empty string if it is not set.
func (s *store) flag(name string) (why string, err error) {
	text, err := readFile(s.fs, s.in(name))
	if err != nil || text == nil {
		return "", err
	}
	return cmp.Or(strings.TrimSpace(string(text)), "no reason is given"), nil
}

// checkDamaged returns a *DamageError if an earlier run found damage.
func (s *store) checkDamaged() error {
	why, err := s.flag(damagedFlag)
	if err == nil && why != "" {
		err = &DamageError{What: "found by an earlier run", Cause: errors.New(why)}
	}
	return err
}

func (s *store) in(name string) string { return s.fs.PathJoin(s.root, name) }

func (s *store) exists(name string) bool {
	_, err := s.fs.Stat(s.in(name))
	return !errors.Is(err, fs.ErrNotExist)
}

// rename renames a directory within root, durably.
func (s *store) rename(from, to string) error {
	if err := errors.Join(s.fs.Rename(s.in(from), s.in(to)), database.SyncDir(s.fs, s.root), s.w.failure()); err != nil {
		return fmt.Errorf("rename %s: %w", s.in(from), err)
	}
	return nil
}

// remove deletes a file or directory in root, durably, if it exists.
func (s *store) remove(name string) error {
	if !s.exists(name) {
		return nil
	}
	if err := errors.Join(s.fs.RemoveAll(s.in(name)), database.SyncDir(s.fs, s.root), s.w.failure()); err != nil {
		return fmt.Errorf("remove %s: %w", s.in(name), err)
	}
	return nil
}

// readFile returns the content of a small file, or nil if there is none.
func readFile(disk vfs.FS, path string) ([]byte, error) {
	f, err := disk.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	const most = 4 << 10
	data, err := io.ReadAll(io.LimitReader(f, most))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return data, nil
}

// writeFile writes a file and syncs it, but not its directory.
func writeFile(disk vfs.FS, path string, data []byte) error {
	f, err := disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}

// makeDir makes dir and its missing parents durably. It syncs the parent of each
// directory on the path, also of existing ones: the process that made them may have
// stopped before its sync. It skips those of others.
func makeDir(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make %s: %w", dir, err)
	}
	for up := fs.PathDir(dir); up != dir; dir, up = up, fs.PathDir(up) {
		if err := database.SyncDir(fs, up); err != nil && !errors.Is(err, os.ErrPermission) && !errors.Is(err, syscall.EROFS) {
			return err
		}
	}
	return nil
}

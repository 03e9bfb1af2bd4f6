package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/state"
)

// Dir is the name of the rows' directory in a group's directory.
const Dir = "state"

// A home is the directory with all that belongs to the rows of a group:
//
//	N           a database with the rows; the one with the highest number counts
//	N.damaged   the rows in N are damaged
//	damaged-N   the rows that were N, until there are others
//	copy-I      a copy of the rows at index I, perhaps with a pageFile
//	from-I      pages of the checkpoint at index I, which are being received
//	new         a database that is being made
//	new-rows    a database that will replace damaged rows
//	new-copy    a copy that is being made, perhaps at the same time
//	new-table   a table that is being made
//	running     which call runs, see watchdog
type home struct {
	fs     *database.FS
	root   string
	files  int // that a database may keep open
	log    *slog.Logger
	former []string // see Log.Former

	lock     *pebble.Lock
	watchdog *watchdog
	serial   atomic.Uint64 // of the tables that were begun
}

const (
	damagedSuffix = ".damaged"
	asidePrefix   = "damaged-"
	copyPrefix    = "copy-"
	fromPrefix    = "from-"
	newName       = "new"
	draftName     = "new-rows"
	newCopyName   = "new-copy"
	newTableName  = "new-table"
	runningName   = "running"
)

func openHome(fs vfs.FS, root string, files int, log *slog.Logger) (*home, error) {
	h := &home{fs: database.NewFS(fs, log), root: root, files: files, log: log}
	err := h.fs.MkdirAll(root, 0o700)
	if err == nil {
		err = database.SyncDir(h.fs, h.fs.PathDir(root))
	}
	if err == nil {
		h.lock, err = database.Lock(h.fs, root)
	}
	if err != nil {
		return nil, err
	}
	if h.watchdog, err = openWatchdog(h.fs, h.in(runningName)); err != nil {
		return nil, errors.Join(err, h.lock.Close())
	}
	return h, nil
}

// readHome returns a home whose databases are only read, without a lock.
func readHome(fs vfs.FS, root string) *home {
	log := slog.New(slog.DiscardHandler)
	return &home{fs: database.NewFS(database.Unlocked(fs), log), root: root, log: log}
}

func (h *home) close() error { return errors.Join(h.watchdog.close(), h.lock.Close()) }

func (h *home) in(name string) string { return h.fs.PathJoin(h.root, name) }

// dirName returns the name of a numbered directory. Databases with rows have no prefix.
func dirName(prefix string, number uint64) string { return prefix + strconv.FormatUint(number, 10) }

// numbers returns the numbers behind a prefix in the names of the home's directories, in order.
func (h *home) numbers(prefix string) (list []uint64, err error) {
	names, err := h.fs.List(h.root)
	for _, name := range names {
		if number, found := strings.CutPrefix(name, prefix); found {
			if n, err := strconv.ParseUint(number, 10, 64); err == nil {
				list = append(list, n)
			}
		}
	}
	slices.Sort(list)
	return list, err
}

// remove deletes a directory and the mark beside it.
func (h *home) remove(dir string) error {
	return errors.Join(h.fs.RemoveAll(dir), h.fs.RemoveAll(dir+damagedSuffix))
}

// rename durably gives a finished directory another name.
func (h *home) rename(from, to string) error {
	if err := h.sync(); err != nil {
		return err
	}
	if err := h.fs.Rename(h.in(from), h.in(to)); err != nil {
		return err
	}
	return h.sync()
}

func (h *home) sync() error { return database.SyncDir(h.fs, h.root) }

// newest returns the highest number behind a prefix, and deletes the directories with lower ones.
func (h *home) newest(prefix string) (number uint64, err error) {
	list, err := h.numbers(prefix)
	if err != nil || len(list) == 0 {
		return 0, err
	}
	last := len(list) - 1
	for _, n := range list[:last] {
		err = errors.Join(err, h.remove(h.in(dirName(prefix, n))))
	}
	return list[last], err
}

// Log is what Open has to know about the group's log.
type Log struct {
	Has func(codec.Index, codec.Term) bool // reports whether the log has an entry
	// Whole says that the log has all entries from the first one on. Replay can make all rows again.
	Whole bool
	// Alone says that this node is the only member. No other one can send the rows.
	Alone bool
	// Former has directories that may have the rows of a former membership. The first such rows are read as state.OldRows.
	Former []string
}

// Open opens the state in a directory. If its rows are damaged, or do not fit the log, Open sets them aside
// and begins without any. Replay then makes them again from the log, or the other members send theirs. If
// neither is possible, or another version of the program wrote the rows, Open leaves them in place and fails.
func Open(fs vfs.FS, root string, files int, log *slog.Logger, entries Log) (*state.State, error) {
	h, err := openHome(fs, root, files, log)
	if err != nil {
		return nil, err
	}
	h.former = entries.Former
	s, err := h.openState(entries)
	if err != nil {
		return nil, errors.Join(err, h.close())
	}
	h.fs.Waits.Store(true)
	return s, nil
}

func (h *home) openState(log Log) (*state.State, error) {
	for _, name := range []string{newName, draftName, newCopyName, newTableName} {
		if err := h.fs.RemoveAll(h.in(name)); err != nil {
			return nil, err
		}
	}
	h.removePageFiles()
	number, err := h.newest("")
	if err != nil {
		return nil, err
	}
	number = max(number, 1)
	name := dirName("", number)
	why := errMarked
	if _, err := h.fs.Stat(h.in(name + damagedSuffix)); err != nil {
		s, err := h.openNumber(number)
		if err == nil {
			at := s.At()
			if at.Index == 0 && !log.Whole && log.Alone {
				return h.takeBack(s, number, log)
			}
			if at.Index == 0 {
				return s, nil
			}
			if s.Origin() != nil || log.Has(at.Index, at.Term) {
				return s, errors.Join(h.removeAside(0), h.removeReceived(at.Index))
			}
			if err = s.Detach(); err == nil {
				err = &misfitError{at}
			}
		}
		if database.FromSystem(err) { // the rows may be whole
			return nil, err
		}
		why = err
	}
	if err := log.mayLose(database.Explain(h.fs, h.in(name), why)); err != nil {
		return nil, err
	}
	h.log.Warn("the stored rows cannot be used; they are made again", "dir", h.root, "err", why)
	err = h.removeAside(number)
	if _, gone := h.fs.Stat(h.in(name)); gone == nil { // otherwise a crash came between the next two steps
		err = errors.Join(err, h.rename(name, asidePrefix+name))
	}
	if err = errors.Join(err, h.fs.RemoveAll(h.in(name+damagedSuffix))); err != nil {
		return nil, fmt.Errorf("set damaged rows aside: %w", err)
	}
	return h.openNumber(number + 1)
}

// takeBack returns to rows that were set aside, because there are no others: s has none, and nobody can make them.
func (h *home) takeBack(s *state.State, number uint64, log Log) (*state.State, error) {
	if err := s.Detach(); err != nil {
		return nil, err
	}
	list, err := h.numbers(asidePrefix)
	if err == nil && len(list) == 0 {
		err = log.mayLose(errMissing)
	}
	if err != nil {
		return nil, err
	}
	aside := dirName(asidePrefix, list[len(list)-1])
	if err := database.CheckFormat(h.fs, h.in(aside)); err != nil {
		return nil, err
	}
	h.log.Warn("the rows are missing; trying those that were set aside", "dir", h.in(aside))
	if err := h.rename(aside, dirName("", number+1)); err != nil {
		return nil, err
	}
	return h.openState(log)
}

// removeAside deletes the rows that were set aside, except those with a number. In a group that has
// deleted old entries, they may be the only copy.
func (h *home) removeAside(except uint64) error {
	list, err := h.numbers(asidePrefix)
	for _, n := range list {
		if n != except {
			err = errors.Join(err, h.fs.RemoveAll(h.in(dirName(asidePrefix, n))))
		}
	}
	return err
}

// removeReceived deletes pages of checkpoints that are not ahead of the rows.
func (h *home) removeReceived(at codec.Index) error {
	names, err := h.fs.List(h.root)
	for _, name := range names {
		var index codec.Index
		if n, _ := fmt.Sscanf(name, fromPrefix+"%d-", &index); n == 1 && index <= at {
			err = errors.Join(err, h.fs.RemoveAll(h.in(name)))
		}
	}
	return err
}

var (
	errMarked  = errors.New("an earlier run found damage in them")
	errMissing = errors.New("there are none")
	errContent = errors.New("they are malformed")
)

// misfitError says that rows are not those of the log.
type misfitError struct{ at state.Position }

func (e *misfitError) Error() string {
	return fmt.Sprintf("the log does not have their last entry, at index %d of term %d", e.at.Index, e.at.Term)
}

// mayLose returns an error unless the rows can be set aside because of why.
func (l Log) mayLose(why error) error {
	switch {
	case errors.As(why, new(*database.FormatError)):
		return why
	case l.Whole:
		return nil
	case l.Alone:
		return fmt.Errorf("the stored rows cannot be used, and neither the log nor another member has them. Nothing was changed. Restore a backup into another directory: %w", why)
	case !isCorrupt(why):
		return fmt.Errorf("the stored rows cannot be opened, and the log begins too late to make them again. "+
			"Nothing was changed. If other members have the state, move these rows aside: %w", why)
	}
	return nil
}

// isCorrupt reports whether rows failed with why because their files have changed. Pebble marks only some of its
// errors.
func isCorrupt(why error) bool {
	for _, known := range []error{errMarked, errContent, fs.ErrNotExist, io.EOF, io.ErrUnexpectedEOF} {
		if errors.Is(why, known) {
			return true
		}
	}
	return pebble.IsCorruptionError(why) || errors.As(why, new(*misfitError)) || strings.Contains(why.Error(), "size mismatch")
}

func (h *home) openNumber(number uint64) (*state.State, error) {
	store, err := h.openStore(dirName("", number), false)
	if err != nil {
		return nil, err
	}
	s, err := state.Open(store)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", errContent, err), store.close())
	}
	return s, nil
}

// CheckFormat returns a *database.FormatError if another version of the program wrote the rows in a directory, or a
// copy of them, and this one cannot read them. It changes and locks nothing, so a node may start meanwhile.
func CheckFormat(fs vfs.FS, root string) error {
	h := readHome(fs, root)
	copies, err := h.numbers(copyPrefix)
	if err != nil {
		return nil //nolint:nilerr // there are no rows yet
	}
	for _, n := range copies {
		if err := database.CheckFormat(fs, h.in(dirName(copyPrefix, n))); err != nil {
			return err
		}
	}
	list, err := h.numbers("")
	if err != nil || len(list) == 0 {
		return err
	}
	name := dirName("", list[len(list)-1])
	store, err := h.openStore(name, true)
	if err == nil {
		return store.db.Close()
	}
	if err = database.Explain(fs, h.in(name), err); errors.As(err, new(*database.FormatError)) {
		return err
	}
	return nil // Open reports other errors
}

// Look returns the position of the rows in a directory that no program uses. aligned is false if they come
// from other members, and the log does not continue them yet. Look changes nothing.
func Look(fs vfs.FS, root string) (at state.Position, aligned bool, err error) {
	h := readHome(fs, root)
	list, err := h.numbers("")
	if err != nil {
		return at, false, err
	}
	if len(list) == 0 {
		return at, false, errors.New("there are no rows")
	}
	name := dirName("", list[len(list)-1])
	if _, err := fs.Stat(h.in(name + damagedSuffix)); err == nil {
		return at, false, errors.New("the rows are damaged")
	}
	store, err := h.openStore(name, true)
	if err != nil {
		return at, false, err
	}
	at, aligned, err = store.look()
	return at, aligned, errors.Join(err, store.db.Close())
}

package ledger

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/logmesh/logmesh/internal/engine/database"
	"github.com/logmesh/logmesh/internal/engine/memory"
	"github.com/logmesh/logmesh/internal/engine/openfiles"
)

// store is the Pebble database of a ledger. It remembers the first failure.
type store struct {
	disk      *database.FS
	receipts  *receiptFS
	fs        vfs.FS // a frozenFS over receipts over disk
	root      string // the ledger's directory, which is locked
	dir       string // of the database
	w         *watch
	log       *slog.Logger
	lock      *pebble.Lock
	db        *pebble.DB
	reclaimer *database.Reclaimer // of db
	onDamage  func(*DamageError)  // called for damage that Pebble finds in the background; may be nil

	// shelf keeps the released blocks of a ledger in memory, by number, without copying
	// them. A table would copy each block three times, and once more for each read. It is
	// nil if the ledger is on disk.
	shelf *sync.Map

	syncTook func(time.Duration) // called after each synced write; may be nil
	counters *counters
}

// Memory limits of one ledger.
const (
	memTableBytes = 16 << 20
	cacheBytes    = 16 << 20
)

// lockStore locks the ledger's directory root, and finishes a swap of databases
// that a crash interrupted. It makes a missing directory. With readOnly it writes
// nothing. It does not open the database. The errors are ErrInUse and those of
// the file system.
func lockStore(disk vfs.FS, root string, log *slog.Logger, readOnly bool) (*store, error) {
	if readOnly {
		disk = readOnlyFS{disk}
	}
	s := &store{disk: database.NewFS(disk, log), root: root, w: &watch{}, log: log, counters: &counters{}}
	s.at(databaseDir)
	if err := s.needDir(root, readOnly); err != nil {
		return nil, err
	}
	var err error
	if s.lock, err = database.Lock(s.fs, root); err != nil {
		return nil, err
	}
	if err := errors.Join(s.finishSwap(readOnly), s.w.failure()); err != nil {
		return nil, errors.Join(err, s.unlock())
	}
	return s, nil
}

// at sets the database to a directory in root.
func (s *store) at(name string) {
	s.dir = s.disk.PathJoin(s.root, name)
	s.receipts = &receiptFS{FS: s.disk, dir: s.dir}
	s.fs = newFrozenFS(s.receipts, s.w)
}

// needDir makes a directory of the ledger. With readOnly it only checks that the directory exists.
func (s *store) needDir(dir string, readOnly bool) error {
	if !readOnly {
		return makeDir(s.disk, dir)
	}
	if _, err := s.fs.Stat(dir); err != nil {
		return fmt.Errorf("no ledger in %s: %w", s.root, err)
	}
	return nil
}

func (s *store) openDB(readOnly bool) error {
	if err := s.needDir(s.dir, readOnly); err != nil {
		return err
	}
	if err := s.checkReceipts(); err != nil {
		return err
	}
	return s.openWith(s.options(readOnly))
}

func (s *store) openWith(opts *pebble.Options) error {
	if err := database.CheckFormat(s.fs, s.dir); err != nil {
		return err
	}
	db, err := pebble.Open(s.dir, opts)
	if failed := s.w.failure(); failed != nil {
		if err == nil {
			_ = db.Close()
		}
		return failed
	}
	if err != nil && !database.FromSystem(err) {
		return &DamageError{What: "its database cannot be opened", Index: firstLost(s.fs, s.dir), Cause: err}
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", s.dir, err)
	}
	s.db = db
	return nil
}

func (s *store) options(readOnly bool) *pebble.Options {
	opts := &pebble.Options{
		FS:                          s.fs,
		Logger:                      pebbleLogger{s},
		ReadOnly:                    readOnly,
		ErrorIfNotExists:            readOnly,
		FormatMajorVersion:          database.Format,
		MemTableSize:                memory.Fit[uint64](memTableBytes),
		MemTableStopWritesThreshold: 4,
		CacheSize:                   memory.Fit[int64](cacheBytes),
		MaxOpenFiles:                openfiles.Mine().Database,
		L0StopWritesThreshold:       64,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 2 },
	}
	opts.EventListener = &pebble.EventListener{
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			if s.onDamage != nil {
				s.onDamage(&DamageError{What: "file " + info.Path, Cause: info.Details})
			}
		},
	}
	s.reclaimer = database.NewReclaimer(s.disk, s.dir, opts)
	return opts
}

// pebbleLogger drops Pebble's informational messages. It records a fatal error as
// a failure, and does not end the process.
type pebbleLogger struct{ s *store }

func (l pebbleLogger) Infof(string, ...any) {}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.s.log.Warn("ledger: the database complains", "dir", l.s.dir, "err", fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.s.w.record(l.s.dir, fmt.Errorf(format, args...))
}

// reopen closes the database and opens it again.
func (s *store) reopen() error {
	err := s.failed(s.db.Close())
	s.db = nil
	if err != nil {
		return err
	}
	return s.openDB(false)
}

// failed records err as the failure, unless there is one, and returns the
// failure.
func (s *store) failed(err error) error {
	s.w.record(s.dir, err)
	return s.w.failure()
}

// close flushes everything to tables and closes the database. The checksums of
// tables detect a lost end, which those of a log do not. The directory stays
// locked unless close returns an error.
func (s *store) close() error {
	s.reclaimer.Stop()
	var err error
	if s.w.failure() == nil {
		err = s.db.Flush()
	}
	if err := s.failed(errors.Join(err, s.db.Close(), s.receipts.close())); err != nil {
		return errors.Join(err, s.unlock())
	}
	return nil
}

// abandon closes the database without a flush and unlocks the directory.
func (s *store) abandon() error {
	if s.db == nil {
		return s.unlock()
	}
	return errors.Join(s.db.Close(), s.unlock())
}

func (s *store) unlock() error { return errors.Join(s.receipts.close(), s.lock.Close()) }

// diskBytes is the size of all files of the database.
func (s *store) diskBytes() int64 {
	m := s.db.Metrics()
	n := m.DiskSpaceUsage()
	if live := m.WAL.Size; live > m.WAL.PhysicalSize { // the log that is being written
		n += live - m.WAL.PhysicalSize
	}
	return int64(min(n, math.MaxInt64))
}
